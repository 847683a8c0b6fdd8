/**
 * Passes extents to the segment table once their bytes are durable, in order per log, and runs the background fsyncs of
 * `flush=interval`. Each segment file is synced after at most 16 MiB, so that the kernel never has to throttle its
 * writers, and all dirty files are synced every `log.flush.interval.ms`.
 */
import { type File } from '../../../ports/file-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type SegmentHandle } from '../files/segment-files.ts'
import { type LogState } from '../log/log-state.ts'
import { type Extent } from '../table/extent.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type CommittedGroup, type JournalGeneration } from './journal-ring.ts'

/**
 * How much is written to a file before it is synced. The writes of `flush=ack`, such as offset commits, queue behind a
 * sync in the disk, so beside them syncs are small. Alone, large syncs give more throughput.
 */
const syncBytes = { alone: 16 * 1024 * 1024, besideAck: 2 * 1024 * 1024 } as const
const concurrentSyncsMax = 4

interface DirtyFile {
  readonly file: File
  readonly syncing: Coalescer
  /** For a journal file, its current generation. Once that is retired, the file needs no sync. */
  generation: JournalGeneration | undefined
  /** Held while the file is dirty. */
  handles: SegmentHandle[]
  writes: UnsyncedWrite[]
  /** Bytes written since the last sync was triggered. */
  bytes: number
  /** The last `flush=ack` group when `bytes` was 0. */
  ackGroup: number
  /** Counts writes. A sync does not cover writes made after it began, so the file then stays dirty. */
  writeCount: number
}

/** Extents of one log that are written to a segment file but have no table rows yet. */
export interface PlacedExtents {
  readonly log: LogState
  readonly extents: readonly Extent[]
  /** The last journal group that the extents cover. */
  readonly group: number
  /** The generation of each journal entry that the extents cover. */
  readonly holds: readonly JournalGeneration[]
}

interface UnsyncedWrite {
  readonly placed: PlacedExtents
  readonly file: File | undefined
  isSynced: boolean
}

export class IntervalFlush {
  readonly #deps: TableDeps
  readonly #dirty = new Map<File, DirtyFile>()
  readonly #waiting = new Map<LogState, UnsyncedWrite[]>()
  readonly #flushing = new Coalescer(async () => this.#flush())
  readonly #arrival = new Notifier()
  readonly #expedited = new Notifier()
  #isDue = false
  #lastGroup = 0

  constructor(deps: TableDeps) {
    this.#deps = deps
  }

  /**
   * Registers extents that were written to a file. Unless `isDurable`, this class syncs them first. Takes over the
   * reference to `handle`.
   */
  addExtents(handle: SegmentHandle, written: readonly PlacedExtents[], isDurable: boolean): void {
    if (isDurable) {
      this.#deps.files.release(handle)
      for (const placed of written) this.addDurableExtents(placed)
      return
    }
    const dirty = this.#dirtyOf(handle.file)
    dirty.handles.push(handle)
    for (const placed of written) {
      const waiting: UnsyncedWrite = { placed, file: handle.file, isSynced: false }
      dirty.writes.push(waiting)
      const queue = this.#waiting.get(placed.log)
      if (queue === undefined) this.#waiting.set(placed.log, [waiting])
      else queue.push(waiting)
      for (const { length } of placed.extents) dirty.bytes += length
    }
    dirty.writeCount += 1
    this.#syncSoon(dirty)
  }

  /** Passes on extents that are already durable, after any earlier extents of their log. */
  addDurableExtents(placed: PlacedExtents): void {
    const queue = this.#waiting.get(placed.log)
    if (queue === undefined) this.#toTable(placed)
    else queue.push({ placed, file: undefined, isSynced: true })
  }

  /**
   * Records that a group has reached the page cache. Its journal file waits for the next `flush`. By then most journal
   * files are retired, and so are never synced.
   */
  recordGroup({ number, generation }: CommittedGroup): void {
    const dirty = this.#dirtyOf(generation.file.file)
    dirty.generation = generation
    dirty.writeCount += 1
    this.#lastGroup = number
  }

  /** Returns the last group that this incarnation has acknowledged, or 0. */
  lastGroup(): number {
    return this.#lastGroup
  }

  /** Syncs every file that the log's pending extents are waiting for. Their rows are queued when this resolves. */
  async syncWaiting(log: LogState): Promise<void> {
    for (;;) {
      const [first] = this.#waiting.get(log) ?? []
      if (first?.file === undefined) return
      await this.#dirtyOf(first.file).syncing.run()
    }
  }

  /** Syncs dirty files every `log.flush.interval.ms`, or sooner after `expedite`, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, guard, settings } = this.#deps
    const timeout = { clock, ms: settings.flushIntervalMs }
    while (!signal.aborted && guard.failure() === undefined)
      if (this.#dirty.size === 0) await this.#arrival.wait({ signal })
      else if (this.#isDue) {
        this.#isDue = false
        await this.flush()
      } else {
        await this.#expedited.wait({ signal, timeout })
        this.#isDue = true
      }
  }

  /** Starts a background flush now. */
  expedite(): void {
    this.#isDue = true
    this.#expedited.notify()
  }

  /** Syncs all dirty files, and records in the commit mark that all earlier groups survive a power loss. */
  async flush(): Promise<void> {
    await this.#flushing.run()
  }

  async #flush(): Promise<void> {
    const { mark } = this.#deps
    const through = this.#lastGroup
    await mapBounded(concurrentSyncsMax, [...this.#dirty.values()], async ({ syncing }) =>
      syncing.run(),
    )
    if (through > mark.state().rings.interval.acknowledged)
      mark.recordAcknowledged('interval', through)
  }

  #dirtyOf(file: File): DirtyFile {
    let dirty = this.#dirty.get(file)
    if (dirty === undefined) {
      const fresh: DirtyFile = {
        file,
        syncing: new Coalescer(async () => this.#deps.guard.run(async () => this.#sync(fresh))),
        generation: undefined,
        handles: [],
        writes: [],
        bytes: 0,
        ackGroup: this.#lastAckGroup(),
        writeCount: 0,
      }
      dirty = fresh
      this.#dirty.set(file, fresh)
      this.#arrival.notify()
    }
    return dirty
  }

  #syncSoon(dirty: DirtyFile): void {
    const isBesideAck = dirty.ackGroup !== this.#lastAckGroup()
    if (dirty.bytes < (isBesideAck ? syncBytes.besideAck : syncBytes.alone)) return
    this.#resetBytes(dirty)
    this.#deps.lifecycle.spawn('interval-sync', async () => dirty.syncing.run())
  }

  #resetBytes(dirty: DirtyFile): void {
    dirty.bytes = 0
    dirty.ackGroup = this.#lastAckGroup()
  }

  #lastAckGroup(): number {
    return this.#deps.mark.acknowledged('ack')
  }

  async #sync(dirty: DirtyFile): Promise<void> {
    if (this.#dirty.get(dirty.file) !== dirty) return
    if (dirty.generation?.isRetired === true) {
      this.#dirty.delete(dirty.file)
      return
    }
    const { handles, writes, writeCount } = dirty
    dirty.handles = []
    dirty.writes = []
    this.#resetBytes(dirty)
    await dirty.file.sync()
    for (const waiting of writes) waiting.isSynced = true
    for (const { placed } of writes) this.#release(placed.log)
    for (const handle of handles) this.#deps.files.release(handle)
    if (dirty.writeCount === writeCount) this.#dirty.delete(dirty.file)
  }

  /** Passes a log's oldest waiting extents to the table, up to the first that is not synced. */
  #release(log: LogState): void {
    const queue = this.#waiting.get(log)
    while (queue?.[0]?.isSynced === true) {
      const waiting = queue.shift()
      if (waiting !== undefined) this.#toTable(waiting.placed)
    }
    if (queue?.length === 0) this.#waiting.delete(log)
  }

  #toTable({ log, extents, group, holds }: PlacedExtents): void {
    const act = { type: 'extents' as const, extents }
    this.#deps.table.enqueue({ log, act, settledThrough: group, holds })
  }
}
