/**
 * The disk of one simulated machine: a directory tree over inodes. Durable state is tracked separately from the state
 * that a running process sees. The disk outlives the processes that use it.
 *
 * Invariants:
 * - A create, rename or removal is only guaranteed to survive a power loss after its directory has been synced.
 * - Only `powerLoss` and `evictCleanPages` discard state that a process could see.
 */
import { type Random } from '../../../base/random.ts'
import { type SimDatabase } from './sim-database.ts'
import { DiskFaults } from './sim-disk-faults.ts'
import { SimInode } from './sim-inode.ts'
import { type SimProcess } from '../runtime/sim-process.ts'
import { tickMs } from '../runtime/sim-scheduler.ts'

/** What a path refers to. */
export type DiskEntry =
  | { readonly type: 'file'; readonly inode: SimInode }
  | { readonly type: 'directory' }
  | { readonly type: 'database'; readonly database: SimDatabase }

/** The directory tree, keyed by absolute path. */
export type Namespace = Map<string, DiskEntry>

interface NamespaceChange {
  readonly directories: readonly string[]
  readonly apply: (names: Namespace) => void
}

/** The files, locks and faults of one machine's disk. */
export class SimDisk {
  readonly faults = new DiskFaults()
  readonly random: Random
  /** Writes that would exceed this capacity fail with `no-space`. */
  capacityBytes = Infinity
  /** The capacity of each directory that is a separate volume, which replaces `capacityBytes` there. */
  readonly volumeBytes = new Map<string, number>()
  /** Multiplier for the latency of every operation. */
  latencyFactor = 1
  /** The probability that `File.readCached` finds its bytes in the page cache. */
  cachedFraction = 0
  /** Added to the latency. `path` is empty unless the operation writes or syncs a file. */
  extraLatencyMs: ((operation: string, path: string) => number) | undefined
  readonly #hangs = new Set<{ readonly prefix: string; readonly waiting: (() => void)[] }>()
  readonly #locks = new Map<string, SimProcess>()
  #names: Namespace = new Map()
  readonly #durableNames: Namespace = new Map()
  #changes: NamespaceChange[] = []
  #inodeCount = 0
  #bootNumber: number

  constructor(random: Random) {
    this.random = random
    this.#bootNumber = random.below(0x40000000)
  }

  /** Returns an ID that changes at every power loss. */
  bootId(): string {
    return `sim-boot-${this.#bootNumber}`
  }

  /** Returns the entry that is currently at `path`. */
  find(path: string): DiskEntry | undefined {
    return path === '' || path === '/' ? { type: 'directory' } : this.#names.get(path)
  }

  /** Returns the names in a directory, sorted. */
  list(directory: string): readonly string[] {
    const prefix = `${directory === '/' ? '' : directory}/`
    const names: string[] = []
    for (const path of this.#names.keys())
      if (path.startsWith(prefix) && !path.includes('/', prefix.length))
        names.push(path.slice(prefix.length))
    return names.sort()
  }

  /** Returns the paths of all files, sorted. */
  filePaths(): readonly string[] {
    return [...this.#names].flatMap(([path, entry]) => (entry.type === 'file' ? [path] : [])).sort()
  }

  /** Creates an empty file that is not yet linked into the tree. */
  newInode(): SimInode {
    this.#inodeCount += 1
    return new SimInode(this.#inodeCount)
  }

  /** Changes the namespace immediately. The change becomes durable when one of `directories` is synced. */
  change(directories: readonly string[], apply: (names: Namespace) => void): void {
    apply(this.#names)
    this.#changes.push({ directories, apply })
  }

  /** Makes the pending namespace changes of a directory durable. */
  syncDirectory(directory: string): void {
    const kept: NamespaceChange[] = []
    for (const change of this.#changes)
      if (change.directories.includes(directory)) change.apply(this.#durableNames)
      else kept.push(change)
    this.#changes = kept
  }

  /** Makes all pending namespace changes durable. */
  syncNames(): void {
    for (const change of this.#changes) change.apply(this.#durableNames)
    this.#changes = []
  }

  /** Locks a directory for a process. Returns false if a live process holds the lock. */
  lock(directory: string, process: SimProcess): boolean {
    const holder = this.#locks.get(directory)
    if (holder?.isAlive === true) return false
    this.#locks.set(directory, process)
    return true
  }

  unlock(directory: string, process: SimProcess): void {
    if (this.#locks.get(directory) === process) this.#locks.delete(directory)
  }

  /** Returns the total size of all files and databases, or of those in one directory. */
  usedBytes(directory = ''): number {
    let bytes = 0
    for (const [path, entry] of this.#names) {
      if (!path.startsWith(directory)) continue
      if (entry.type === 'file') bytes += entry.inode.size
      if (entry.type === 'database') bytes += entry.database.usedBytes()
    }
    return bytes
  }

  /** Returns the volume that holds `path`. Its directory is empty if it is the whole disk. */
  volumeOf(path: string): { readonly directory: string; readonly capacityBytes: number } {
    for (const [directory, capacityBytes] of this.volumeBytes)
      if (path.startsWith(directory)) return { directory, capacityBytes }
    return { directory: '', capacityBytes: this.capacityBytes }
  }

  /** Whether another `bytes` fit on the volume of `path`. */
  hasSpace(bytes: number, path: string): boolean {
    const { directory, capacityBytes } = this.volumeOf(path)
    return capacityBytes === Infinity || this.usedBytes(directory) + bytes <= capacityBytes
  }

  /** No write or sync of a file under `prefix` completes until the returned function is called. */
  hang(prefix: string): () => void {
    const hang = { prefix, waiting: [] as (() => void)[] }
    this.#hangs.add(hang)
    return () => {
      this.#hangs.delete(hang)
      for (const resume of hang.waiting.splice(0)) resume()
    }
  }

  /** Completes an operation on `path` after `delayMs`, or later if the path hangs. Held operations keep their order. */
  complete(process: SimProcess, path: string, delayMs: number, work: () => void): void {
    process.after(delayMs, () => {
      for (const { prefix, waiting } of this.#hangs) {
        if (!path.startsWith(prefix)) continue
        const heldCount = waiting.length
        waiting.push(() => {
          this.complete(process, path, heldCount * tickMs, work)
        })
        return
      }
      work()
    })
  }

  /** Draws the latency of an operation, in virtual milliseconds. */
  latencyMs(operation: 'read' | 'write' | 'sync' | 'name', path = ''): number {
    const base = { read: 0.05, write: 0.02, sync: 0.2, name: 0.03 }[operation]
    const isSlow = this.random.chance(0.01)
    const extraMs = this.extraLatencyMs?.(operation, path) ?? 0
    return extraMs + base * (0.5 + this.random.next()) * (isSlow ? 10 : 1) * this.latencyFactor
  }

  /**
   * Simulates a power loss: a random subset of the changes that were not durable survives, and the boot ID changes. The
   * caller must kill the machine's processes first.
   */
  powerLoss(): void {
    const { random } = this
    const style = random.below(3)
    let isKeeping = style !== 0
    for (const change of this.#changes) {
      if (style === 1) isKeeping &&= random.chance(0.7)
      if (isKeeping && (style === 1 || random.chance(0.5))) change.apply(this.#durableNames)
    }
    this.#changes = []
    this.#names = new Map(this.#durableNames)
    this.#locks.clear()
    this.#bootNumber += 1
    for (const path of [...this.#names.keys()].sort()) {
      const entry = this.#names.get(path)
      if (entry?.type === 'file') entry.inode.crash(random)
      if (entry?.type === 'database') entry.database.powerLoss(random)
    }
  }

  /** Removes a directory and its contents, as if its volume had been replaced by an empty one. */
  wipe(directory: string): void {
    for (const names of [this.#names, this.#durableNames])
      for (const path of [...names.keys()])
        if (path === directory || path.startsWith(`${directory}/`)) names.delete(path)
  }

  /** Empties the page cache without a reboot. Returns true if that may have discarded bytes whose sync had failed. */
  evictCleanPages(): boolean {
    let hasDiscarded = false
    for (const entry of this.#names.values())
      if (entry.type === 'file' && entry.inode.evictCleanPages()) hasDiscarded = true
    return hasDiscarded
  }

  /** Permanently flips one bit of a file. */
  flipBit(path: string, position: number, bit = 0): void {
    const entry = this.find(path)
    if (entry?.type === 'file') entry.inode.flipBit(position, bit)
  }
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')))
}
