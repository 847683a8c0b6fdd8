/**
 * The state of one partition while it is assigned to a group member: which records are delivered, done and committed.
 */
import { type Clock } from '../../ports/clock.ts'
import { offset, type Offset, type TopicId } from '../../base/id.ts'
import { CommitTracker } from '../core/commit-tracker.ts'
import { type PartitionReader, type StartSpec } from '../core/partition-reader.ts'
import { Notifier, type WaitOptions } from '../../runtime/notifier.ts'
import { type RecordTracker } from '../consumer/consumed-record.ts'

/**
 * - `starting`: the committed offset is being fetched.
 * - `reading`: records are being delivered.
 * - `leaving`: the partition is being revoked. Delivery has stopped, and in-flight records are awaited.
 * - `lost`: another member may own the partition, so nothing can be committed.
 */
export type PartitionPhase = 'starting' | 'reading' | 'leaving' | 'lost'

/** After their signal aborts, handlers get this long to finish before the partition is released anyway. */
export const stopGraceMs = 1000

/** The member that owns the partition. */
export interface PartitionHolder {
  /** Commits the records that are done. Resolves with false if the partition belongs to another member. */
  readonly commit: (partition: GroupPartition) => Promise<boolean>
  /** Defers a mark until earlier writes or the open transaction end. Returns false if it need not wait. */
  readonly defer?: (mark: () => void) => boolean
  /** Called when a handler has marked a record as done. */
  readonly marked: () => void
  /** Replaces the default metadata of committed offsets. */
  readonly metadata?: () => string
}

/** Tracks delivered records until the next seek. */
export interface PartitionTracker extends RecordTracker {
  /** False after a seek or rewind, when the records that it tracks no longer count. */
  readonly isCurrent: () => boolean
}

/** A record whose handler has failed. */
export interface FailedRecord {
  readonly offset: Offset
  readonly attemptCount: number
  readonly reason: string
}

/** One partition of one member. */
export class GroupPartition {
  readonly reader: PartitionReader
  readonly topicId: TopicId
  phase: PartitionPhase = 'starting'
  /** The group's committed offset. */
  committed: Offset | undefined
  /** The highest offset of the commits sent since the last acknowledged one. The coordinator may have applied it. */
  unacknowledged: Offset | undefined
  /**
   * The topic's partition count when the group first consumed it. Partitions added later are consumed from the
   * beginning.
   */
  firstPartitionCount = 0
  /** The target of a `seek` that was called while the committed offset was being fetched. */
  pendingSeek: StartSpec | undefined
  /** The record whose handler failed last, if any. */
  failed: FailedRecord | undefined
  /** Notified when no record is in progress any more. */
  readonly #idle = new Notifier()
  readonly #abort = new AbortController()
  readonly #revoking = new AbortController()
  readonly #holder: PartitionHolder
  #tracker = new CommitTracker()
  /** The record at which the application exited its loop, if it was the only unfinished one. */
  #exitedAt: number | undefined

  constructor(reader: PartitionReader, topicId: TopicId, holder: PartitionHolder) {
    this.reader = reader
    this.topicId = topicId
    reader.topicId = topicId
    reader.isTopicFixed = true
    this.#holder = holder
  }

  /** Aborts when handlers of this partition should stop immediately. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** Aborts when no more records may be started. Records in progress may finish. */
  get revoking(): AbortSignal {
    return this.#revoking.signal
  }

  /** The first delivered record that is not done. */
  get unfinished(): Offset | undefined {
    const first = this.#tracker.firstUnfinished
    return first === undefined ? undefined : offset(first)
  }

  /**
   * The offset below which all records are done. Undefined before the start offset is resolved, and after the partition
   * is lost.
   */
  committable(): Offset | undefined {
    if (this.phase === 'lost') return undefined
    return this.unfinished ?? this.reader.resumeOffset()
  }

  /** The metadata that is committed with its offset. */
  commitMetadata(): string {
    return this.#holder.metadata?.() ?? `first ${this.firstPartitionCount}`
  }

  /** Returns the tracker for records delivered from now until the next seek. */
  owner(): PartitionTracker {
    const tracker = this.#tracker
    const finish = (from: number, to: number): void => {
      const mark = (): void => {
        tracker.done(from, to)
        this.#holder.marked()
        if (tracker.unfinishedCount === 0) this.#idle.notify()
      }
      if (this.#holder.defer?.(mark) !== true) mark()
    }
    return {
      isCurrent: () => tracker === this.#tracker,
      delivered: (record) => {
        tracker.delivered(record)
      },
      batchDelivered: (start) => {
        tracker.batchDelivered(start)
      },
      split: (batch, offsets) => {
        tracker.split(batch, offsets)
      },
      done: finish,
      commit: async (to) => {
        finish(0, to)
        return tracker === this.#tracker && (await this.#holder.commit(this))
      },
    }
  }

  /** Marks all delivered records below `to` as done. */
  markDoneBefore(to: Offset): void {
    this.#tracker.done(0, to)
    if (this.isIdle()) this.#idle.notify()
  }

  /** Forgets all delivered records, because the position is changing. */
  resetTracking(): void {
    this.#tracker = new CommitTracker()
    this.#exitedAt = undefined
    this.#idle.notify()
  }

  /** Redelivers the records from this offset on. None of them may have been started. */
  redeliverFrom(from: Offset): void {
    this.#tracker.forgetFrom(from)
    this.#exitedAt = undefined
    this.reader.seek(from)
    if (this.isIdle()) this.#idle.notify()
  }

  /** Seeks back to the first unfinished record, so that it and all later records are redelivered. */
  rewind(): void {
    const first = this.#tracker.firstUnfinished
    this.resetTracking()
    if (first !== undefined) this.reader.seek(offset(first))
  }

  /** True if no record is in progress. */
  isIdle(): boolean {
    return this.#tracker.unfinishedCount === 0
  }

  /** Waits until no record is in progress. Resolves with false if the wait times out or is aborted first. */
  async waitIdle(wait: WaitOptions): Promise<boolean> {
    return this.#idle.until(() => this.isIdle(), wait)
  }

  /**
   * Called when the application exits its loop. If exactly one record is unfinished, the loop most likely exited at
   * that record, and nothing is processing it.
   */
  loopExited(): void {
    if (this.#tracker.unfinishedCount !== 1) return
    this.#exitedAt = this.#tracker.firstUnfinished
    this.#idle.notify()
  }

  /** Like `waitIdle`, but does not wait for the record at which the loop exited. */
  async waitIdleOrExited(wait: WaitOptions): Promise<boolean> {
    const hasExited = (): boolean =>
      this.#tracker.unfinishedCount === 1 && this.#tracker.firstUnfinished === this.#exitedAt
    return this.#idle.until(() => this.isIdle() || hasExited(), wait)
  }

  /** Waits for the records in flight. After the timeout, aborts their handlers and waits `stopGraceMs` longer. */
  async drain(
    timeout: { readonly clock: Clock; readonly ms: number },
    isClosing: boolean,
  ): Promise<void> {
    // Until `close`, the record at which a loop was left may be worked on in a transaction.
    await (isClosing ? this.waitIdleOrExited({ timeout }) : this.waitIdle({ timeout }))
    if (this.isIdle()) return
    this.stop()
    await this.waitIdle({ timeout: { ...timeout, ms: stopGraceMs } })
  }

  /** Whether the partition has been neither released nor lost. */
  isHeld(): boolean {
    return this.phase !== 'leaving' && this.phase !== 'lost'
  }

  /** Stops delivery, and lets records in progress finish. */
  revoke(): void {
    this.phase = 'leaving'
    this.#revoking.abort()
  }

  /** Marks the partition as lost: nothing more can be committed, and its handlers should stop. */
  lose(): void {
    this.phase = 'lost'
    this.#revoking.abort()
    this.stop()
  }

  /** Signals the partition's handlers to stop. */
  stop(): void {
    this.#abort.abort()
  }
}
