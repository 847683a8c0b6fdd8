/**
 * The ring of preallocated, recycled journal files for one flush mode. Each use of a file is a *generation* with a
 * unique number, and groups are appended to the newest generation. A file is reused only when synced table batches
 * cover all of its entries and both slots of the commit mark say so.
 *
 * Invariants:
 * - Generation and group numbers increase in write order, across all files.
 * - Generations retire strictly oldest first.
 * - A file in `#free` is allocated and synced, its directory entry is synced, and its next generation number is
 *   reserved.
 */
import { assert, present } from '../../../base/assert.ts'
import { type DirectoryId } from '../../../base/id.ts'
import { type CacheMode, type File, writeAt } from '../../../ports/file-store.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { closeOnFailure } from '../directory/close-on-failure.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { aligned } from '../files/page-alignment.ts'
import {
  encodeGroup,
  ringSeed,
  groupHeadBytes,
  type GroupHeader,
  type JournalEntry,
} from './journal-group.ts'
import { type FlushMode } from '../log-policy.ts'

function journalFileName(mode: FlushMode, number: number): string {
  return `${mode}-${String(number).padStart(6, '0')}.journal`
}

/** Returns undefined for a foreign file, such as `ack-000001.journal.bak`. */
export function journalNumberOf(mode: FlushMode, name: string): number | undefined {
  const number = Number.parseInt(name.slice(mode.length + 1), 10)
  return number > 0 && name === journalFileName(mode, number) ? number : undefined
}

/** An open journal file. */
export interface RingFile {
  readonly path: string
  readonly file: File
  readonly capacity: number
}

interface FreeFile extends RingFile {
  readonly generation: number
}

/** One use of a journal file, from its first group until it is retired. */
export interface JournalGeneration {
  readonly ring: JournalRing
  readonly generation: number
  readonly file: RingFile
  readonly firstGroup: number
  /** The position of the next group. */
  position: number
  /** The number of entries that no synced table batch covers yet. */
  heldCount: number
  /** True once the file may be overwritten. */
  isRetired: boolean
}

/** A group that is durable under its flush mode. */
export interface CommittedGroup {
  readonly number: number
  readonly generation: JournalGeneration
}

/** The state of a ring after recovery. */
export interface RecoveredRing {
  /** The generations that are still needed, oldest first. */
  readonly generations: readonly Pick<JournalGeneration, 'generation' | 'file' | 'firstGroup'>[]
  readonly freeFiles: readonly RingFile[]
  readonly lastGeneration: number
  /** The last group that recovery kept. */
  readonly lastGroup: number
  /** Higher than every group number recorded anywhere, including those of discarded groups. */
  readonly nextGroup: number
  readonly lastCrc: number
  readonly fileCount: number
}

/** The header and entries of a group, and where the group is to be written. */
export interface GroupHead extends CommittedGroup {
  readonly position: number
  readonly bytes: Uint8Array
}

const freeCountMax = 3
const growthFactor = 4
const groupBytesMax = 8 * 1024 * 1024

export class JournalRing {
  readonly mode: FlushMode
  /** Only recovery reads the journal, but `flush=interval` must not wait for the disk. */
  readonly cacheMode: CacheMode
  readonly #deps: IncarnationDeps
  readonly #directory: string
  readonly #seed: number
  readonly #retiring: Coalescer
  readonly #generations: JournalGeneration[]
  readonly #free: FreeFile[] = []
  #fileCount: number
  #previousGeneration: number
  #nextGroup: number
  #keptThrough: number
  #previousCrc: number
  #isPreparing = false
  /** Files that are deleted instead of reused, because they may hold deleted records. */
  readonly #expired = new Set<File>()
  /** False if no record was written since the files last expired. */
  #mayHoldRecords = true
  #isRollDue = false
  /** Undefined after a change of the newest generation or of `#free`. */
  #bodiesBytesMax: number | undefined
  /** False until recovery has replayed the existing generations. */
  #mayRetire = false
  /** The generation that this process writes to. Recovered generations are read-only. */
  #current: JournalGeneration | undefined

  private constructor(deps: IncarnationDeps, { mode, directoryId, recovered }: OpenRingOptions) {
    this.mode = mode
    this.cacheMode = mode === 'ack' ? 'uncached' : 'cached'
    this.#deps = deps
    this.#directory = `${deps.path}/journal`
    this.#seed = ringSeed(directoryId, mode)
    this.#generations = recovered.generations.map((generation) => newGeneration(this, generation))
    this.#fileCount = recovered.fileCount
    this.#previousGeneration = recovered.lastGeneration
    this.#keptThrough = recovered.lastGroup
    this.#nextGroup = recovered.nextGroup
    this.#previousCrc = recovered.lastCrc
    this.#retiring = new Coalescer(async () => this.#retire())
  }

  /**
   * Opens the ring and starts a new generation. Its first group is synced before anything else is written. That group
   * records the last group kept from the previous generation, so discarded groups can never reappear.
   */
  static async open(deps: IncarnationDeps, options: OpenRingOptions): Promise<JournalRing> {
    const ring = new JournalRing(deps, options)
    try {
      await ring.#begin(options.recovered.freeFiles)
      return ring
    } catch (cause) {
      await ring.close() // Do not leak handles: on a full disk, the open is retried repeatedly.
      throw cause
    }
  }

  async #begin(freeFiles: readonly RingFile[]): Promise<void> {
    const spare = freeFiles
      .filter((file) => this.#isUsable(file))
      .sort((a, b) => b.capacity - a.capacity)
    const unusable = freeFiles.filter((file) => !this.#isUsable(file))
    for (const file of [...unusable, ...spare.splice(freeCountMax)]) await this.#discard(file)
    for (const file of spare) await this.#addFree(file)
    // Start small, because opening the directory waits for this file. Larger files follow on demand.
    if (this.#free.length === 0) await this.#prepare(this.#deps.settings.journalFirstBytes)
    const { bytes, generation, position } = this.encode([], 0)
    await writeAt(generation.file.file, position, [bytes])
    await generation.file.file.sync()
  }

  /** False for a foreign file, and for one that is too short, because its allocation failed or it was truncated. */
  #isUsable({ path, capacity }: RingFile): boolean {
    if (journalNumberOf(this.mode, path.slice(this.#directory.length + 1)) === undefined)
      return false
    return capacity >= this.#deps.settings.journalFirstBytes
  }

  /** Makes the next group start a new file. All existing files are deleted as soon as they are retired. */
  async expireFiles(): Promise<void> {
    await this.#retiring.run() // A file that is being retired is in neither list.
    if (!this.#mayHoldRecords) return
    this.#mayHoldRecords = false
    for (const { file } of [...this.#generations.map((each) => each.file), ...this.#free])
      this.#expired.add(file)
    await this.#prepare(this.#newest().file.capacity)
    const unused = this.#free.filter(({ file }) => this.#expired.has(file))
    for (const file of unused) this.#free.splice(this.#free.indexOf(file), 1)
    this.#bodiesBytesMax = undefined
    const newest = this.#newest()
    this.#isRollDue = this.#expired.has(newest.file.file)
    if (this.#isRollDue) newest.position = newest.file.capacity
    for (const file of unused) await this.#discard(file)
  }

  hasExpiredFiles(): boolean {
    return this.#expired.size > 0
  }

  /** True if a group is needed even without entries, because the newest generation cannot retire. */
  get isRollDue(): boolean {
    return this.#isRollDue && this.#deps.guard.isWritable()
  }

  /** Returns the number of the last encoded group. */
  lastGroup(): number {
    return this.#nextGroup - 1
  }

  /** Returns all generations except the newest `journalKeptCount`. Their entries should be checkpointed. */
  staleGenerations(): readonly JournalGeneration[] {
    return this.#generations.slice(0, -this.#deps.settings.journalKeptCount)
  }

  /** Returns the generations in use, oldest first, including the current one. */
  generations(): readonly JournalGeneration[] {
    return this.#generations
  }

  /**
   * Returns the limit on a group's bodies: at most a third of the smallest file, because entries can take as much
   * again.
   */
  bodiesBytesMax(): number {
    this.#bodiesBytesMax ??= bodiesBytesMaxOf([this.#newest().file, ...this.#free])
    return this.#bodiesBytesMax
  }

  /** True if a group of this size fits now. Starts preparing a new file once the current one is half full. */
  hasSpace(bytes: number): boolean {
    const newest = this.#newest()
    const isHalfFull = 2 * (newest.position + bytes) > newest.file.capacity
    if (isHalfFull && this.#free.length === 0 && !this.#isPreparing) {
      this.#isPreparing = true
      this.#deps.lifecycle.spawn('prepare-journal', async () =>
        this.#prepare(this.#nextFileBytes()),
      )
    }
    const length = aligned(bytes)
    if (this.#current !== undefined && newest.position + length <= newest.file.capacity) return true
    return (this.#free[0]?.capacity ?? 0) >= length
  }

  /** Assigns a group its position and encodes its header and entries. The caller must have checked `hasSpace`. */
  encode(entries: readonly JournalEntry[], bodiesBytes: number): GroupHead {
    const number = this.#nextGroup
    const length = aligned(groupHeadBytes(entries.length) + bodiesBytes)
    const generation = this.#generationFor(length, number)
    const header: GroupHeader = {
      generation: generation.generation,
      number,
      acknowledged: this.#deps.mark.acknowledged(this.mode),
      previousGeneration: this.#previousGeneration,
      keptThrough: this.#keptThrough,
      previousCrc: this.#previousCrc,
    }
    const { bytes, crc } = encodeGroup(header, entries, { bodiesBytes, seed: this.#seed })
    const position = generation.position
    generation.position += length
    this.#mayHoldRecords ||= bodiesBytes > 0
    this.#keptThrough = number
    this.#nextGroup += 1
    this.#previousCrc = crc
    return { number, generation, position, bytes }
  }

  /** Counts an entry against its generation, which stays in use until the table covers the entry. */
  hold(generation: JournalGeneration): void {
    generation.heldCount += 1
  }

  /** Releases an entry that a synced table batch now covers. */
  release(generation: JournalGeneration): void {
    generation.heldCount -= 1
    assert(generation.heldCount >= 0, 'a journal entry was released twice')
    if (generation.heldCount === 0 && generation === this.#generations[0]) this.#retireSoon()
  }

  /** Allows generations that hold no entries to retire. Called once recovery has counted the entries of all of them. */
  async beginRetiring(): Promise<void> {
    this.#mayRetire = true
    await this.#retiring.run()
  }

  /**
   * Retires every generation that holds no entries. If nothing is held at all, the commit mark is updated so that the
   * next open has nothing to replay.
   */
  async retireAll(): Promise<void> {
    await this.#retiring.run()
    const newest = this.#newest()
    if (this.#generations.length > 1 || newest.heldCount > 0) return
    const last = this.lastGroup()
    this.#deps.mark.recordRing(this.mode, { acknowledged: last, floor: last + 1 })
  }

  async close(): Promise<void> {
    for (const { file } of [
      ...this.#generations.map((generation) => generation.file),
      ...this.#free,
    ])
      await file.close()
  }

  #newest(): JournalGeneration {
    return present(this.#generations.at(-1), 'a generation of the journal ring')
  }

  #generationFor(length: number, number: number): JournalGeneration {
    const current = this.#current
    if (current !== undefined && current.position + length <= current.file.capacity) return current
    const file = this.#free.shift()
    assert(file !== undefined && length <= file.capacity, 'no journal file is ready')
    this.#previousGeneration = current?.generation ?? this.#previousGeneration
    this.#current = newGeneration(this, { generation: file.generation, file, firstGroup: number })
    this.#generations.push(this.#current)
    this.#isRollDue = false
    this.#bodiesBytesMax = undefined
    this.#retireSoon()
    return this.#current
  }

  #retireSoon(): void {
    const oldest = this.#generations[0]
    if (oldest === undefined || oldest.heldCount > 0 || this.#generations.length === 1) return
    if (!this.#mayRetire) return
    this.#deps.lifecycle.spawn('retire-journal', async () => this.#retiring.run())
  }

  async #retire(): Promise<void> {
    while (await this.#retireOldest()) this.#deps.capacityFreed.notify()
  }

  /** Retires the oldest generations that hold no entries. Returns false if the oldest is still needed. */
  async #retireOldest(): Promise<boolean> {
    const retired: JournalGeneration[] = []
    for (const [index, generation] of this.#generations.entries()) {
      if (generation.heldCount > 0 || index === this.#generations.length - 1) break
      retired.push(generation)
    }
    const next = this.#generations[retired.length]
    if (retired.length === 0 || next === undefined) return false
    const acknowledged = this.#deps.mark.acknowledged(this.mode)
    const floor = next.firstGroup
    this.#deps.mark.recordRing(this.mode, {
      acknowledged: Math.max(acknowledged, floor - 1),
      floor,
    })
    await this.#deps.mark.writeBoth()
    this.#generations.splice(0, retired.length)
    for (const generation of retired) {
      const { file } = generation
      generation.isRetired = true
      const isSmall = file.capacity < this.#deps.settings.journalBytes && this.#free.length > 0
      if (
        isSmall ||
        this.#expired.has(file.file) ||
        !this.#isUsable(file) ||
        this.#free.length >= freeCountMax
      )
        await this.#discard(file)
      else await this.#addFree(file)
    }
    return true
  }

  #nextFileBytes(): number {
    const largest = this.#generations.reduce((most, { file }) => Math.max(most, file.capacity), 0)
    const { journalBytes, journalFirstBytes } = this.#deps.settings
    return Math.min(journalBytes, Math.max(journalFirstBytes, largest * growthFactor))
  }

  async #prepare(capacity: number): Promise<void> {
    this.#fileCount += 1
    const path = `${this.#directory}/${journalFileName(this.mode, this.#fileCount)}`
    const file = await this.#deps.fileStore.open(path, {
      mode: 'create',
      durable: this.mode === 'ack',
    })
    await closeOnFailure(file, async () => {
      await file.allocate(capacity, this.cacheMode)
      await file.sync()
      await this.#deps.fileStore.syncDirectory(this.#directory)
      await this.#addFree({ path, file, capacity })
    })
    this.#isPreparing = false
    this.#deps.capacityFreed.notify()
  }

  async #addFree(file: RingFile): Promise<void> {
    const generation = await this.#deps.mark.allocateId('generation')
    this.#free.push({ ...file, generation })
    this.#bodiesBytesMax = undefined
  }

  async #discard(file: RingFile): Promise<void> {
    await file.file.close()
    await this.#deps.fileStore.remove(file.path)
    this.#expired.delete(file.file)
  }
}

export interface OpenRingOptions {
  readonly mode: FlushMode
  /** Part of the CRC seed of the ring's groups. */
  readonly directoryId: DirectoryId
  readonly recovered: RecoveredRing
}

function bodiesBytesMaxOf(files: readonly RingFile[]): number {
  return Math.min(groupBytesMax, ...files.map(({ capacity }) => Math.floor(capacity / 3)))
}

function newGeneration(
  ring: JournalRing,
  generation: RecoveredRing['generations'][number],
): JournalGeneration {
  return { ...generation, ring, position: 0, heldCount: 0, isRetired: false }
}
