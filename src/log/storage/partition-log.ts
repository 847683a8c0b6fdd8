/**
 * The log of one partition replica, and the storage engine's main interface (compare Kafka's `UnifiedLog`). It holds
 * record batches from `startOffset` to `endOffset`. `LogDirectory` creates it, and the handle stays valid when the
 * directory is reopened after a full disk or the log moves to another directory.
 */
import {
  type DirectoryId,
  type Epoch,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
import { type EpochHistory } from '../../protocol/core/record/epoch-history.ts'
import { parseBatches, type ParsedBatches } from '../../protocol/core/record/parsed-batches.ts'
import { type EpochRange } from '../partitions/core/repair/range-parts.ts'
import { type DiskSpace } from './directory/directory-space.ts'
import { type DiskHang, hangFault, unlessHung } from '../../runtime/disk-hang.ts'
import { type LogPolicy } from './log-policy.ts'
import {
  type AppendListener,
  type CommitProgress,
  type MaxTimestampQuery,
  type LogQuery,
  type LogRead,
  type MarkedEnd,
  type ProducersSnapshot,
  type SegmentView,
  type TimeQuery,
} from './log-query.ts'
import { type HeldEntry } from './log/held-entries.ts'
import { type CheckedRange } from './log/log-reader.ts'
import { extentBytesMax } from './log/placement.ts'
import { type CorruptRange } from './log/log-state.ts'
import { batchAtTime, greatestTimestampMs } from './log/timestamp-search.ts'
import { type OpenLog } from './log/open-log.ts'
import { clean, type CompactionResult, type CompactionTask } from './maintenance/cleaner.ts'
import {
  inspectRange,
  type Replacement,
  replaceRange,
  type StoredRange,
} from './maintenance/range-repair.ts'

/**
 * Which writes a directory accepts. Reads work in every state.
 *
 * - `low`: produce requests are rejected, and all other writes continue.
 * - `full`: nothing is appended until space is freed.
 * - `offline`: nothing is written until the process restarts.
 */
export type DirectoryState = 'online' | 'low' | 'full' | 'offline'

/** The directory that contains a log. */
export interface ParentDirectory {
  readonly directoryId: DirectoryId
  readonly path: string
  readonly state: () => DirectoryState
  readonly hang: DiskHang
  readonly space: () => Promise<DiskSpace>
  /** Resolves when reads may resume. Undefined unless the directory is being reopened. */
  readonly reopening: Promise<void> | undefined
}

export class PartitionLog {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  #directory: ParentDirectory
  #log: OpenLog

  constructor(
    name: { readonly topicId: TopicId; readonly partition: PartitionIndex },
    directory: ParentDirectory,
    log: OpenLog,
  ) {
    this.topicId = name.topicId
    this.partition = name.partition
    this.#directory = directory
    this.#log = log
  }

  /** Returns the directory that currently contains the log. */
  directory(): ParentDirectory {
    return this.#directory
  }

  /** Points this handle at `log`, after a directory reopen or a move. Only `LogDirectory` calls this. */
  attachTo(directory: ParentDirectory, log: OpenLog): void {
    this.#directory = directory
    this.#log = log
  }

  /** Returns the offset of the first local record. */
  startOffset(): Offset {
    return this.#log.state.start
  }

  /** Returns the log end offset, including appends in flight. */
  endOffset(): Offset {
    return this.#log.state.end
  }

  /** Returns the offset after the last record that is durable under this log's flush mode. */
  durableOffset(): Offset {
    return this.#log.state.durable
  }

  /** Returns the first offset known to be corrupt. */
  corruptFrom(): Offset | undefined {
    return this.#log.state.corruptFrom()
  }

  /** Returns the known corrupt ranges in offset order. The array is replaced whenever they change. */
  corruptRanges(): readonly CorruptRange[] {
    return this.#log.state.damaged
  }

  /**
   * Reads the stored range that contains `at`, even if it is quarantined, and divides it into intact and corrupt parts.
   * Returns undefined if the offset is deleted or has no row yet.
   */
  async inspect(at: Offset): Promise<StoredRange | undefined> {
    await this.#directory.reopening
    return inspectRange(this.#log.deps, this.#log.state, at)
  }

  /** Replaces a range that `inspect` returned. Resolves when durable, or with false if the range has changed since. */
  async replace(stored: StoredRange, replacement: Replacement): Promise<boolean> {
    return replaceRange(this.#log.deps, this.#log.state, stored, replacement)
  }

  /** Verifies the next batches on disk, and quarantines what is corrupt. Returns undefined if none has a row. */
  async verify(from: Offset): Promise<CheckedRange | undefined> {
    await this.#directory.reopening
    return this.#log.deps.reader.check(this.#log.state, from, extentBytesMax)
  }

  /** Appends offsets whose records are unknown, as a corrupt range. Nothing else may be appended until it resolves. */
  async appendHole(range: EpochRange): Promise<void> {
    return this.#log.appendHole(range)
  }

  /** Resolves when every earlier append has its row. */
  async checkpoint(): Promise<void> {
    return this.#log.checkpoint()
  }

  /** Returns the leader epoch history, including appends in flight. Callers must not modify it. */
  epochs(): EpochHistory {
    return this.#log.state.epochs
  }

  /** Returns the leader epoch of the last batch, or undefined if the log is empty. */
  lastEpoch(): Epoch | undefined {
    return this.#log.state.epochs.lastEpoch()
  }

  /**
   * Returns the acknowledged end of the metadata log according to the commit mark, or undefined for other logs. If it
   * is beyond `lastEpoch()` and `endOffset()`, the log has lost records, and this voter must not vote until it has
   * fetched past the mark.
   */
  markedEnd(): MarkedEnd | undefined {
    const { mark, markEachGroup } = this.#log.deps
    return markEachGroup ? mark.state().end : undefined
  }

  /**
   * Appends complete batches of one leader epoch, whose offsets are already assigned and start at `endOffset()`. The
   * end offset advances immediately. Takes ownership of the bytes, which must never be modified again, and releases that
   * slice when it leaves memory. `mayHaveGaps` allows offset gaps, for batches from a log that may be compacted.
   */
  submit(batches: ParsedBatches, mayHaveGaps: boolean, listener: AppendListener): void {
    this.#log.append(batches, mayHaveGaps, listener)
  }

  /** Like `submit`. Resolves with the durable offset, or rejects with a `StorageFault` if the outcome is unknown. */
  async append(bytes: Uint8Array, mayHaveGaps = false): Promise<Offset> {
    const { state } = this.#log
    return await new Promise((resolve, reject) => {
      this.submit(parseBatches(bytes), mayHaveGaps, (failure) => {
        if (failure === undefined) resolve(state.durable)
        else reject(failure)
      })
    })
  }

  /** Like `append`, for batches that another replica stored. */
  async appendFetched(bytes: Uint8Array): Promise<Offset> {
    return await this.append(bytes, true)
  }

  /**
   * Reads batches, starting with the one that contains `from`. Returns synchronously if they are in memory. Throws or
   * rejects with a `StorageFault`: `not-found` if the offset is out of range, `corrupt` if the data fails verification,
   * `io` if the disk hangs. A read that waited for it would hold up the fetches, uploads and backups of other directories.
   */
  read(query: LogQuery): LogRead | Promise<LogRead> {
    const { reopening, hang } = this.#directory
    const hung = hang.oldest()
    if (hung !== undefined && query.isMemoryOnly !== true) {
      const read = this.read({ ...query, isMemoryOnly: true })
      const isAtEnd = query.from >= Math.min(query.upTo ?? Infinity, this.endOffset())
      if (read instanceof Promise || read.bytes > 0 || isAtEnd) return read
      throw hangFault(hung)
    }
    if (reopening !== undefined) return this.#readAfter(reopening, query)
    const read = this.#log.deps.reader.read(this.#log.state, query)
    return read instanceof Promise ? unlessHung([this.#directory], async () => read) : read
  }

  /** Returns the offset below which the log is compacted (Kafka's cleaner checkpoint). */
  cleanedTo(): Offset {
    return this.#log.state.table.cleanedTo
  }

  /**
   * Returns the offset below which lie all the newer records for whose sake compaction removed older ones. Truncating
   * below it could remove the newer record too, leaving its key with no value.
   */
  supersededBy(): Offset {
    return this.#log.state.supersededBy()
  }

  /**
   * Raises `supersededBy()` to the leader's value, because batches fetched from a compacted log may lack records too.
   */
  raiseSuperseded(below: Offset): void {
    if (this.#log.state.raiseSuperseded(below)) this.#log.writeTail()
  }

  /**
   * Limits `supersededBy()` to the durable end when this replica becomes leader. Records that it lacks after an unclean
   * election no longer exist anywhere.
   */
  clampSuperseded(): void {
    if (this.#log.state.clampSuperseded()) this.#log.writeTail()
  }

  /**
   * Compacts sealed segments, one task at a time. Rejects with a `StorageFault`: `closed` if the task was aborted or
   * the log was truncated meanwhile, `corrupt` if existing data cannot be read. The log stays valid after a failure.
   */
  async compact(task: CompactionTask): Promise<CompactionResult> {
    return clean(this.#log.deps, this.#log.state, task)
  }

  /** The time from the first to the last append that is only in the journal. Replayed appends do not count. */
  heldSpanMs(): number {
    const { held } = this.#log.state
    const isDated = ({ atMs }: HeldEntry): boolean => atMs !== undefined
    return (held.findLast(isDated)?.atMs ?? 0) - (held.find(isDated)?.atMs ?? 0)
  }

  /**
   * Requests a prompt checkpoint of this log's appends from the journal into their segment. By default a checkpoint
   * waits for enough data, and until then the segment cannot roll, however old it is.
   */
  checkpointSoon(): void {
    this.#log.deps.checkpointer.checkpointSoon(this.#log.state)
  }

  /** Starts a new segment with the next records that leave the journal. */
  rollSoon(): void {
    this.#log.state.writer.expire()
  }

  /** Ends the active segment without waiting for an append, so that it can be compacted. Returns the sealed segments. */
  async roll(): Promise<readonly SegmentView[]> {
    const log = this.#log
    await log.checkpoint('roll')
    return log.state.table.sealedSegments().map((segment) => ({ ...segment, isActive: false }))
  }

  /** Removes all records at or after `offset`, including the entire batch that contains it. Resolves when durable. */
  async truncateTo(offset: Offset): Promise<void> {
    return this.#log.truncateTo(offset)
  }

  /** Empties the log and restarts it at `offset` (Kafka's `truncateFullyAndStartAt`). Resolves when durable. */
  async restartAt(offset: Offset): Promise<void> {
    return this.#log.restartAt(offset)
  }

  /**
   * Finds the first batch whose header has a maximum timestamp of at least `timestampMs`. The caller must decode the
   * records to confirm a match. Rejects like `read`.
   */
  async batchAtTime(query: TimeQuery): Promise<Uint8Array | undefined> {
    await this.#directory.reopening
    return unlessHung([this.#directory], async () =>
      batchAtTime(this.#log.deps, this.#log.state, query),
    )
  }

  /** Returns the maximum timestamp in the batch headers, or -1 if none has one. Rejects like `read`. */
  async greatestTimestampMs(query: MaxTimestampQuery): Promise<number> {
    await this.#directory.reopening
    return unlessHung([this.#directory], async () =>
      greatestTimestampMs(this.#log.deps, this.#log.state, query),
    )
  }

  /** Returns the segments, oldest first. An empty log has none. */
  segments(): readonly SegmentView[] {
    return this.#log.state.segments()
  }

  /**
   * Advances the log start offset to `offset`, which must not exceed the end offset, and resolves when that is durable.
   * Appends continue meanwhile.
   *
   * Segments entirely below the new start are dropped: their rows soon, and their files once no reader holds them and
   * `fileDeleteDelayMs` has passed. Calling this with the current start offset drops segments that had to be kept
   * before.
   */
  async startAt(offset: Offset): Promise<void> {
    return this.#log.startAt(offset)
  }

  /** Applies `policy`. A new flush mode takes effect only after the log is checkpointed and synced. */
  async configure(policy: LogPolicy): Promise<void> {
    return this.#log.configure(policy)
  }

  /**
   * States that the log's new records are unlikely to be read from disk soon, so that large writes need not fill the
   * page cache. It is a hint, which a reopened directory forgets.
   */
  setRarelyRead(isRarelyRead: boolean): void {
    this.#log.state.setRarelyRead(isRarelyRead && this.#log.deps.settings.usesDirectIo)
  }

  /**
   * Keeps batches above the high watermark in the tail cache while it has space, however long followers take to fetch
   * them. It is a hint, which the log forgets when its tail is empty.
   */
  cacheUntilCommitted(progress: CommitProgress): void {
    this.#log.state.tail.cacheUntilCommitted(progress)
  }

  /** Returns the newest producer snapshot that is valid for this log's records. */
  producersSnapshot(): ProducersSnapshot | undefined {
    return this.#log.state.producers.newest(this.#log.state)
  }

  /**
   * Stores a producer snapshot, which becomes durable together with the table rows of the records that it covers. Does
   * nothing if the directory does not accept writes.
   */
  saveProducers(snapshot: ProducersSnapshot): void {
    const { state, deps } = this.#log
    if (!deps.guard.isWritable()) return
    state.producers.offer(snapshot)
    // A snapshot beyond the table's end is written later, with the extents that reach its offset.
    if (snapshot.endOffset <= state.table.end) this.#log.writeTail()
  }

  async #readAfter(reopening: Promise<void>, query: LogQuery): Promise<LogRead> {
    await reopening
    return this.#log.deps.reader.read(this.#log.state, query)
  }
}
