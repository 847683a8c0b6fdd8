/**
 * The commit mark: what was answered, apart from journal and table, so that recovery can tell a torn
 * tail from lost data. A two-slot file. It names only what is durable already.
 *
 * Invariants:
 * - `answered` of a ring is a group that is durable with all that it names, or lower;
 * - no journal file is used again before both slots say that its groups are below the floor;
 * - an id below a bound in the mark may be in use, one at or above it never was.
 */
import { ByteReader, ByteWriter } from '../../../base/bytes.ts'
import { epoch, offset } from '../../../base/id.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type FileStore } from '../../ports/file-store.ts'
import { Bell } from '../../runtime/bell.ts'
import { Coalescer } from '../../runtime/coalescer.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Guard } from './guard.ts'
import { type FlushMode } from '../log-policy.ts'
import { type MarkedEnd } from '../log-query.ts'
import { TwoSlotFile } from './two-slot-file.ts'

/** Its file in the log directory. */
export const markName = 'mark'

const delayMs = 100
const idBlock = 1024
const formatNumber = 1

/** How far one journal ring has come. */
export interface RingMark {
  /** `ack`: the last group answered; `interval`: the last group that was synced with all it names. */
  readonly answered: number
  /** The first group that may still be needed. */
  readonly floor: number
}

/** Ids are reserved in blocks of 1024: each number here is the first id that certainly was never given out. */
export interface IdBounds {
  readonly file: number
  readonly log: number
  readonly life: number
}

export interface MarkState {
  readonly rings: Readonly<Record<FlushMode, RingMark>>
  /** Number of the last table batch that was synced. */
  readonly tableNumber: number
  readonly ids: IdBounds
  /** End of the metadata log when its last group was answered; absent in data directories. */
  readonly end: MarkedEnd | undefined
}

const unused: RingMark = { answered: 0, floor: 1 }
const initial: MarkState = {
  rings: { ack: unused, interval: unused },
  tableNumber: 0,
  ids: { file: 1, log: 1, life: 1 },
  end: undefined,
}

export interface CommitMarkParts {
  readonly clock: Clock
  readonly guard: Guard
}

/** Reads the mark of a directory that another process may have open. */
export async function readMark(files: FileStore, directory: string): Promise<MarkState> {
  const file = await openMark(files, directory, 'read')
  await file.close()
  return stateIn(file)
}

/** Refuses an empty mark: a new directory gets one with contents, so somebody cut this file. */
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

/** Keeps the mark of an open directory. */
export class CommitMark {
  readonly #file: TwoSlotFile
  readonly #clock: Clock
  readonly #noted = new Bell()
  readonly #writes: Coalescer
  readonly #next: { file: number; log: number; life: number }
  #state: MarkState
  #written: MarkState
  #isBothWanted = false

  private constructor(file: TwoSlotFile, by: CommitMarkParts) {
    this.#file = file
    this.#clock = by.clock
    this.#state = stateIn(file)
    this.#written = this.#state
    this.#next = { ...this.#state.ids }
    this.#writes = new Coalescer(async () => by.guard.run(async () => this.#write()))
  }

  /** Makes the file of a new directory. */
  static async create(files: FileStore, directory: string): Promise<void> {
    const file = await TwoSlotFile.create(files, `${directory}/${markName}`)
    await file.writeBoth(encode(initial))
    await file.close()
  }

  /** Opens the mark of a directory. */
  static async open(files: FileStore, directory: string, by: CommitMarkParts): Promise<CommitMark> {
    return new CommitMark(await openMark(files, directory, 'write'), by)
  }

  /** The state of the mark, the latest notes included. */
  state(): MarkState {
    return this.#state
  }

  /** Takes note of what a ring has reached; written soon, with whatever else is noted by then. */
  noteRing(mode: FlushMode, reached: Partial<RingMark>): void {
    const { rings } = this.#state
    const ring = { ...rings[mode], ...reached }
    this.#state = { ...this.#state, rings: { ...rings, [mode]: ring } }
    this.#noted.ring()
  }

  /** Takes note of a synced table batch. */
  noteTable(tableNumber: number): void {
    this.#state = { ...this.#state, tableNumber }
    this.#noted.ring()
  }

  /** Takes note of the end of the one log whose every group is marked; `write` makes it durable. */
  noteEnd(end: MarkedEnd | undefined): void {
    this.#state = { ...this.#state, end }
  }

  /** A fresh id. */
  async takeId(kind: keyof IdBounds): Promise<number> {
    const id = this.#next[kind]
    this.#next[kind] += 1
    if (id >= this.#state.ids[kind])
      this.#state = { ...this.#state, ids: { ...this.#state.ids, [kind]: id + idBlock } }
    if (id >= this.#written.ids[kind]) await this.writeBoth()
    return id
  }

  /** Writes notes within 100 ms, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (let isDue = false; !signal.aborted;)
      if (this.#state === this.#written) await this.#noted.wait({ signal })
      else if (isDue) {
        isDue = false
        await this.write()
      } else {
        await sleep(this.#clock, delayMs, signal)
        isDue = true
      }
  }

  /** Makes all notes durable in one slot. */
  async write(): Promise<void> {
    await this.#writes.run()
  }

  /** Makes all notes durable in both slots. */
  async writeBoth(): Promise<void> {
    this.#isBothWanted = true
    await this.#writes.run()
  }

  /** Closes the file; notes not yet written are lost. */
  async close(): Promise<void> {
    await this.#file.close()
  }

  async #write(): Promise<void> {
    const state = this.#state
    const isBoth = this.#isBothWanted
    this.#isBothWanted = false
    await (isBoth ? this.#file.writeBoth(encode(state)) : this.#file.write(encode(state)))
    this.#written = state
  }
}

function stateIn(file: TwoSlotFile): MarkState {
  const bytes = file.load()
  return bytes === undefined ? initial : decode(bytes)
}

function encode(state: MarkState): Uint8Array {
  const { rings, ids, end } = state
  const writer = new ByteWriter(128).uint8(formatNumber)
  for (const ring of [rings.ack, rings.interval]) writer.int64(ring.answered).int64(ring.floor)
  writer.int64(state.tableNumber).int64(ids.file).int64(ids.log).int64(ids.life)
  writer.uint8(end === undefined ? 0 : 1)
  if (end !== undefined) writer.int32(end.epoch).int64(end.endOffset)
  return writer.finish()
}

function decode(bytes: Uint8Array): MarkState {
  const reader = new ByteReader(bytes)
  reader.uint8()
  const ring = (): RingMark => ({ answered: reader.int64(), floor: reader.int64() })
  return {
    rings: { ack: ring(), interval: ring() },
    tableNumber: reader.int64(),
    ids: { file: reader.int64(), log: reader.int64(), life: reader.int64() },
    end:
      reader.uint8() === 1
        ? { epoch: epoch(reader.int32()), endOffset: offset(reader.int64()) }
        : undefined,
  }
}
