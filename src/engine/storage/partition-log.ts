/**
 * One replica's log of one partition: batches at offsets from `startOffset` up to `endOffset`,
 * appended at the end, read anywhere, cut at the end. It stays the same object while its directory
 * is reopened after the disk was full; `LogDirectory` makes it.
 */
import {
  type DirectoryId,
  type Epoch,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
import { type EpochHistory } from '../../core/record/epoch-history.ts'
import { type DiskSpace } from './directory/directory-space.ts'
import { type LogPolicy } from './log-policy.ts'
import {
  type GreatestQuery,
  type LogQuery,
  type LogRead,
  type MarkedEnd,
  type ProducersSnapshot,
  type SegmentView,
  type TimeQuery,
} from './log-query.ts'
import { type DamagedRange } from './log/log-state.ts'
import { batchAtTime, greatestTimestampMs } from './log/log-times.ts'
import { type OpenLog } from './log/open-log.ts'
import { clean } from './upkeep/cleaner.ts'
import { type CompactionResult, type CompactionTask } from './upkeep/compaction-task.ts'

/**
 * `low`: takes no records of producers, all else goes on; `full`: nothing is appended until space returns;
 * `offline`: nothing is written in this life of the process. Reads go on.
 */
export type DirectoryState = 'online' | 'low' | 'full' | 'offline'

/** The directory that a log lives in. */
export interface LogHome {
  readonly directoryId: DirectoryId
  readonly path: string
  readonly state: () => DirectoryState
  readonly space: () => Promise<DiskSpace>
  /** Resolves when reads may go on; absent unless the directory is being reopened. */
  readonly reopening: Promise<void> | undefined
}

export class PartitionLog {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  #home: LogHome
  #log: OpenLog

  constructor(
    name: { readonly topicId: TopicId; readonly partition: PartitionIndex },
    home: LogHome,
    log: OpenLog,
  ) {
    this.topicId = name.topicId
    this.partition = name.partition
    this.#home = home
    this.#log = log
  }

  /** The directory that it lives in now. */
  home(): LogHome {
    return this.#home
  }

  /** This is the log from now on: its directory was opened again, or it has moved. For `LogDirectory` alone. */
  openIn(home: LogHome, log: OpenLog): void {
    this.#home = home
    this.#log = log
  }

  /** Offset of the first record that is there. */
  startOffset(): Offset {
    return this.#log.state.start
  }

  /** Offset after the last record, appends in flight included. */
  endOffset(): Offset {
    return this.#log.state.end
  }

  /** Offset after the last record that would survive by this log's flush mode. */
  durableOffset(): Offset {
    return this.#log.state.durable
  }

  /** Where known damage starts: from here on nothing can be vouched for until it is cut off. */
  damagedFrom(): Offset | undefined {
    return this.#log.state.damagedFrom()
  }

  /** The ranges that are known to be damaged, in order; another array whenever they change. */
  damagedRanges(): readonly DamagedRange[] {
    return this.#log.state.damaged
  }

  /** Which leader epoch starts at which offset, appends in flight included. Callers must not change it. */
  epochs(): EpochHistory {
    return this.#log.state.epochs
  }

  /** Epoch of the last batch; absent while the log is empty. */
  lastEpoch(): Epoch | undefined {
    return this.#log.state.epochs.lastEpoch()
  }

  /**
   * The end of the metadata log that its commit mark says was answered; undefined for other logs. When that
   * lies beyond `lastEpoch()` and `endOffset()`, the log has lost records: this voter may not vote until it
   * has fetched past the mark.
   */
  markedEnd(): MarkedEnd | undefined {
    const { mark, markEachGroup } = this.#log.parts
    return markEachGroup ? mark.state().end : undefined
  }

  /**
   * Appends whole stamped batches of one leader epoch, offsets going on at `endOffset()`, which
   * moves at once. Takes ownership: the bytes are never written to again, by anybody. Resolves with
   * the durable end; rejects with `StorageFault` when it is unknown whether they are there.
   */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- one promise a batch: async would add two
  append(bytes: Uint8Array): Promise<Offset> {
    return this.#log.append(bytes, false)
  }

  /** As `append`, for what a leader sent: offsets may be missing, since its log may have been compacted. */
  async appendFetched(bytes: Uint8Array): Promise<Offset> {
    return this.#log.append(bytes, true)
  }

  /**
   * Batches from the one that holds `from` on; at once when they are in memory. Rejects, or throws,
   * with `StorageFault`: `not-found` outside the log, `corrupt` when the disk gives other bytes.
   */
  read(query: LogQuery): LogRead | Promise<LogRead> {
    const { reopening } = this.#home
    if (reopening !== undefined) return this.#readAfter(reopening, query)
    return this.#log.parts.reader.read(this.#log.state, query)
  }

  /** Compaction has gone through everything below this offset. */
  cleanedTo(): Offset {
    return this.#log.state.table.cleanedTo
  }

  /**
   * Compaction has dropped records because newer ones of their keys lie below this offset. If the log were
   * cut below it, the newer ones would go as well, and such a key would have no value at all.
   */
  supersededBy(): Offset {
    return this.#log.state.supersededBy()
  }

  /**
   * Raises `supersededBy()` to that of the leader: its log was compacted, so what is fetched from now on may
   * lack records, too.
   */
  noteSuperseded(below: Offset): void {
    if (this.#log.state.noteSuperseded(below)) this.#log.writeTail()
  }

  /**
   * This log leads: records that it lacks after an unclean election exist nowhere, so `supersededBy()` need
   * not lie beyond its end.
   */
  noteWhole(): void {
    if (this.#log.state.noteWhole()) this.#log.writeTail()
  }

  /**
   * Compacts sealed segments as planned, one call at a time. Rejects with `StorageFault`: `closed`
   * when it was aborted or the log was cut meanwhile, `corrupt` when what is there cannot be read;
   * the log is as good as before.
   */
  async compact(task: CompactionTask): Promise<CompactionResult> {
    return clean(this.#log.parts, this.#log.state, task)
  }

  /**
   * Asks for the log's appends to be copied from the journal to their segment now. Otherwise that waits until
   * there are enough of them, and until then the segment is not closed, however old it is.
   */
  settleSoon(): void {
    this.#log.parts.settler.settleSoon(this.#log.state)
  }

  /** Drops all records at and after `offset`, and those before it in the same batch; resolves when durable. */
  async truncateTo(offset: Offset): Promise<void> {
    return this.#log.truncateTo(offset)
  }

  /** Empties the log; it goes on at `offset`. Resolves when durable. */
  async restartAt(offset: Offset): Promise<void> {
    return this.#log.restartAt(offset)
  }

  /**
   * The first batch, by offset, whose header claims a timestamp of at least `timestampMs`. Whether a
   * record of it is that late, only its records tell. Rejects as `read` does.
   */
  async batchAtTime(query: TimeQuery): Promise<Uint8Array | undefined> {
    await this.#home.reopening
    return batchAtTime(this.#log.parts, this.#log.state, query)
  }

  /** The greatest timestamp that a header claims; -1 when none has one. Rejects as `read` does. */
  async greatestTimestampMs(query: GreatestQuery): Promise<number> {
    await this.#home.reopening
    return greatestTimestampMs(this.#log.parts, this.#log.state, query)
  }

  /** The segments, oldest first; none while the log is empty. */
  segments(): readonly SegmentView[] {
    return this.#log.state.segments()
  }

  /**
   * Moves the start of the log to `offset`, which is at most the end; resolves when that is durable. Segments
   * that lie wholly below go: their rows soon, their files when nobody reads them and `fileDeleteDelayMs` is
   * over. Appends go on meanwhile. Called with the present start, it drops segments that had to stay before.
   */
  async startAt(offset: Offset): Promise<void> {
    return this.#log.startAt(offset)
  }

  /** Runs the log by `policy`. A change of the flush mode settles and syncs the log before it counts. */
  async configure(policy: LogPolicy): Promise<void> {
    return this.#log.configure(policy)
  }

  /** The newest producers snapshot that is valid for the records that the log has. */
  producersSnapshot(): ProducersSnapshot | undefined {
    return this.#log.state.producers.newest(this.#log.state)
  }

  /**
   * Keeps a snapshot; it becomes durable with the table rows of the records that it covers. Does nothing when
   * the directory takes no writes.
   */
  saveProducers(snapshot: ProducersSnapshot): void {
    const { state, parts } = this.#log
    if (!parts.guard.isWritable()) return
    state.producers.offer(snapshot)
    // A snapshot beyond the table's end is written later, with the extents that reach it.
    if (snapshot.endOffset <= state.table.end) this.#log.writeTail()
  }

  async #readAfter(reopening: Promise<void>, query: LogQuery): Promise<LogRead> {
    await reopening
    return this.#log.parts.reader.read(this.#log.state, query)
  }
}
