/**
 * The commit mark records what was acknowledged, independently of the journal and the table, so that recovery can
 * distinguish a torn tail from lost data. It is stored in a two-slot file and refers only to data that is already
 * durable.
 *
 * Invariants:
 * - Every group up to a ring's `acknowledged` number is durable, together with the segment data that it references.
 * - A journal file is reused only after both slots say that its groups are below the floor.
 * - An ID below its limit in the mark may be in use. An ID at or above the limit has never been used, except in a
 *   copy of a running node, whose mark can be older than its other files. Recovery therefore calls `skipIds`.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts'
import { epoch, offset } from '../../../base/id.ts'
import { type Clock } from '../../../ports/clock.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type FileStore } from '../../../ports/file-store.ts'
import { MarkWriter } from './mark-writer.ts'
import { type WriteGuard } from './write-guard.ts'
import { type FlushMode } from '../log-policy.ts'
import { type MarkedEnd } from '../log-query.ts'
import { TwoSlotFile } from './two-slot-file.ts'

/** The name of the commit mark's file in the log directory. */
export const markName = 'mark'

const idBlockSize = 1024
/** No node allocates this many IDs while it is copied. A higher one is a foreign file name, and could exhaust the IDs. */
const skippedIdCountMax = 2 ** 24
const formatNumber = 1

/** The progress of one journal ring. */
export interface RingMark {
  /**
   * For `ack`, the last acknowledged group. For `interval`, the last group that is synced with all the data it
   * references.
   */
  readonly acknowledged: number
  /** The first group that recovery may still need. */
  readonly floor: number
}

/** IDs are reserved in blocks of 1024. Each field is the first ID that has certainly never been allocated. */
export interface IdLimits {
  readonly file: number
  readonly log: number
  readonly generation: number
}

export interface MarkState {
  readonly rings: Readonly<Record<FlushMode, RingMark>>
  /** The number of the last synced table batch. */
  readonly tableNumber: number
  readonly ids: IdLimits
  /** The end of the metadata log when its last group was acknowledged. Undefined in data directories. */
  readonly end: MarkedEnd | undefined
}

const unused: RingMark = { acknowledged: 0, floor: 1 }
const initial: MarkState = {
  rings: { ack: unused, interval: unused },
  tableNumber: 0,
  ids: { file: 1, log: 1, generation: 1 },
  end: undefined,
}

export interface CommitMarkDeps {
  readonly clock: Clock
  readonly guard: WriteGuard
}

/** Reads the commit mark of a directory, which another process may have open. */
export async function readMark(files: FileStore, directory: string): Promise<MarkState> {
  const file = await openMark(files, directory, 'read')
  await file.close()
  return loadState(file)
}

/** Rejects an empty mark. Formatting always writes one, so an empty file must have been truncated externally. */
async function openMark(
  files: FileStore,
  directory: string,
  mode: 'read' | 'write',
): Promise<TwoSlotFile> {
  const path = `${directory}/${markName}`
  const file = await TwoSlotFile.open(files, path, mode)
  if (file.load() !== undefined) return file
  await file.close()
  throw new StorageFault(
    'corrupt',
    `${path} is empty: it is unknown which writes were acknowledged`,
  )
}

/** The commit mark of an open directory. Updates are collected in memory and written together. */
export class CommitMark {
  readonly #file: TwoSlotFile
  readonly #writer: MarkWriter<MarkState>
  readonly #next: { file: number; log: number; generation: number }
  #state: MarkState
  /** The last acknowledged group of each ring. Every group changes it, so `state` applies it only when it is called. */
  readonly #acknowledged: Record<FlushMode, number>

  private constructor(file: TwoSlotFile, deps: CommitMarkDeps) {
    this.#file = file
    this.#state = loadState(file)
    this.#next = { ...this.#state.ids }
    const { ack, interval } = this.#state.rings
    this.#acknowledged = { ack: ack.acknowledged, interval: interval.acknowledged }
    this.#writer = new MarkWriter(this.#state, { ...deps, file, state: () => this.state(), encode })
  }

  /** Creates the commit mark of a new directory. */
  static async create(files: FileStore, directory: string): Promise<void> {
    const file = await TwoSlotFile.create(files, `${directory}/${markName}`)
    await file.writeBoth(encode(initial))
    await file.close()
  }

  static async open(
    files: FileStore,
    directory: string,
    deps: CommitMarkDeps,
  ): Promise<CommitMark> {
    return new CommitMark(await openMark(files, directory, 'write'), deps)
  }

  /** Returns the current state, including updates that are not yet written. */
  state(): MarkState {
    const { ack, interval } = this.#acknowledged
    const { rings } = this.#state
    if (rings.ack.acknowledged !== ack || rings.interval.acknowledged !== interval)
      this.#state = {
        ...this.#state,
        rings: {
          ack: { acknowledged: ack, floor: rings.ack.floor },
          interval: { acknowledged: interval, floor: rings.interval.floor },
        },
      }
    return this.#state
  }

  acknowledged(mode: FlushMode): number {
    return this.#acknowledged[mode]
  }

  /** Records a ring's progress. It is written soon, together with other pending updates. */
  recordRing(mode: FlushMode, reached: RingMark): void {
    this.#acknowledged[mode] = reached.acknowledged
    this.#state = { ...this.#state, rings: { ...this.#state.rings, [mode]: reached } }
    this.#writer.writeSoon()
  }

  /** Like `recordRing`, for the last acknowledged group alone. */
  recordAcknowledged(mode: FlushMode, acknowledged: number): void {
    this.#acknowledged[mode] = acknowledged
    this.#writer.writeSoon()
  }

  /** Records that a table batch is synced. */
  recordTable(tableNumber: number): void {
    this.#state = { ...this.#state, tableNumber }
    this.#writer.writeSoon()
  }

  /** Records the end of the metadata log. The caller makes it durable with `write`. */
  recordEnd(end: MarkedEnd | undefined): void {
    this.#state = { ...this.#state, end }
  }

  /** Allocates an ID that has never been used, first reserving a new block on disk if necessary. */
  async allocateId(kind: keyof IdLimits): Promise<number> {
    const id = this.#next[kind]
    this.#next[kind] += 1
    if (id >= this.#state.ids[kind])
      this.#state = { ...this.#state, ids: { ...this.#state.ids, [kind]: id + idBlockSize } }
    if (id >= this.#writer.written.ids[kind]) await this.writeBoth()
    return id
  }

  /** Rules out every ID up to the highest of `used`. Must precede the first `allocateId`. */
  skipIds(kind: keyof IdLimits, used: readonly number[]): void {
    const reserved = this.#state.ids[kind]
    const limit = used
      .filter((id) => id < reserved + skippedIdCountMax)
      .reduce((most, id) => Math.max(most, id + 1), reserved)
    this.#next[kind] = limit
    this.#state = { ...this.#state, ids: { ...this.#state.ids, [kind]: limit } }
  }

  /** Writes pending updates within 100 ms, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#writer.run(signal)
  }

  /** Makes all pending updates durable in one slot. */
  async write(): Promise<void> {
    await this.#writer.write('one')
  }

  /** Makes all pending updates durable in both slots. */
  async writeBoth(): Promise<void> {
    await this.#writer.write('both')
  }

  /** Closes the file. Unwritten updates are lost. */
  async close(): Promise<void> {
    await this.#file.close()
  }
}

function loadState(file: TwoSlotFile): MarkState {
  const bytes = file.load()
  return bytes === undefined ? initial : decode(bytes)
}

function encode(state: MarkState): Uint8Array {
  const { rings, ids, end } = state
  const writer = new ByteWriter(128).uint8(formatNumber)
  for (const ring of [rings.ack, rings.interval]) writer.int64(ring.acknowledged).int64(ring.floor)
  writer.int64(state.tableNumber).int64(ids.file).int64(ids.log).int64(ids.generation)
  writer.uint8(end === undefined ? 0 : 1)
  if (end !== undefined) writer.int32(end.epoch).int64(end.endOffset)
  return writer.finish()
}

function decode(bytes: Uint8Array): MarkState {
  const reader = new ByteReader(bytes)
  reader.uint8()
  const ring = (): RingMark => ({ acknowledged: reader.int64(), floor: reader.int64() })
  return {
    rings: { ack: ring(), interval: ring() },
    tableNumber: reader.int64(),
    ids: { file: reader.int64(), log: reader.int64(), generation: reader.int64() },
    end:
      reader.uint8() === 1
        ? { epoch: epoch(reader.int32()), endOffset: offset(reader.int64()) }
        : undefined,
  }
}
