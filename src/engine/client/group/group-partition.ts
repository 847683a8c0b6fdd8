/** A partition while it belongs to a member of a group: what is read of it, what is done, and what is committed. */
import { offset, type Offset, type TopicId } from '../../../base/id.ts'
import { CommitTracker } from '../../../core/client/commit-tracker.ts'
import { type PartitionReader } from '../../../core/client/partition-reader.ts'
import { Bell, type BellWait } from '../../runtime/bell.ts'
import { type RecordOwner } from '../consumed-record.ts'
import { type StartQuestion } from '../fetcher.ts'

/**
 * `starting`: where it goes on is being asked. `reading`: records are handed over. `leaving`: no more
 * are, and those under way are waited for. `lost`: others may read it, nothing can be committed.
 */
export type PartitionPhase = 'starting' | 'reading' | 'leaving' | 'lost'

/** The member that owns the partition. */
export interface PartitionHolder {
  /** Commits what is done; false when the partition belongs to another member. */
  readonly commit: (partition: GroupPartition) => Promise<boolean>
  /** Keeps a mark for the end of the open transaction; false if there is none. */
  readonly defer?: (mark: () => void) => boolean
  /** Called when a handler has marked a record as done. */
  readonly marked: () => void
  /** Replaces the default metadata of committed offsets. */
  readonly metadata?: () => string
}

/** The owner of records until reading goes on elsewhere. */
export interface PartitionOwner extends RecordOwner {
  /** False once these records were given up: they are handed over again, or others are. */
  readonly isCurrent: () => boolean
}

/** A record that was tried in vain. */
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
  /** The offset that the group would go on at. */
  committed: Offset | undefined
  /** The highest offset of the commits that were not answered since the last that was: the group may be there. */
  unanswered: Offset | undefined
  /** How many partitions the topic had when the group first read it: those that came later begin at their beginning. */
  firstPartitionCount = 0
  /** The user sent the consumer there while it was being asked where the group is. */
  soughtTo: StartQuestion | undefined
  /** The record whose handler failed last, if any. */
  failed: FailedRecord | undefined
  /** Rung when nobody works on its records any more. */
  readonly #settled = new Bell()
  readonly #abort = new AbortController()
  readonly #leaving = new AbortController()
  readonly #holder: PartitionHolder
  #work = new CommitTracker()
  /** The record at which a loop was left, while it was the only one that was not done. */
  #leftAt: number | undefined

  constructor(reader: PartitionReader, topicId: TopicId, holder: PartitionHolder) {
    this.reader = reader
    this.topicId = topicId
    this.#holder = holder
  }

  /** Aborted when whoever works on its records should stop at once. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** Aborted when no more of its records are to be begun; those that are worked on may end. */
  get leaving(): AbortSignal {
    return this.#leaving.signal
  }

  /** The first record that was handed over and is not done. */
  get unfinished(): Offset | undefined {
    const first = this.#work.firstUnfinished
    return first === undefined ? undefined : offset(first)
  }

  /** Offset before which everything is done; undefined before the start is known, and when nothing can be committed. */
  committable(): Offset | undefined {
    if (this.phase === 'lost') return undefined
    return this.unfinished ?? this.reader.position
  }

  /** The metadata that is committed with its offset. */
  commitMetadata(): string {
    return this.#holder.metadata?.() ?? `first ${this.firstPartitionCount}`
  }

  /** The owner of the records that are handed over from now until the next seek. */
  owner(): PartitionOwner {
    const work = this.#work
    const finish = (from: number, to: number): void => {
      const mark = (): void => {
        work.done(from, to)
        this.#holder.marked()
        if (work.unfinishedCount === 0) this.#settled.ring()
      }
      if (this.#holder.defer?.(mark) !== true) mark()
    }
    return {
      isCurrent: () => work === this.#work,
      handedOver: (record) => {
        work.handedOver(record)
      },
      batchHandedOver: (start) => {
        work.batchHandedOver(start)
      },
      split: (batch, offsets) => {
        work.split(batch, offsets)
      },
      done: finish,
      commit: async (to) => {
        finish(0, to)
        return work === this.#work && (await this.#holder.commit(this))
      },
    }
  }

  /** Everything handed over before an offset is done. */
  finishedBefore(to: Offset): void {
    this.#work.done(0, to)
    if (this.isSettled()) this.#settled.ring()
  }

  /** Reading goes on elsewhere: what was handed over before does not count any more. */
  forgetWork(): void {
    this.#work = new CommitTracker()
    this.#leftAt = undefined
    this.#settled.ring()
  }

  /** The record at this offset and all after it were not begun: they are handed over again. */
  takeBack(from: Offset): void {
    this.#work.takeBack(from)
    this.#leftAt = undefined
    this.reader.seek(from)
    if (this.isSettled()) this.#settled.ring()
  }

  /** Goes back to the first record that is not done: from there on records are handed over again. */
  rewind(): void {
    const first = this.#work.firstUnfinished
    this.forgetWork()
    if (first !== undefined) this.reader.seek(offset(first))
  }

  /** True when nobody works on its records. */
  isSettled(): boolean {
    return this.#work.unfinishedCount === 0
  }

  /** Waits until nobody works on its records; false when the wait ended first. */
  async settled(wait: BellWait): Promise<boolean> {
    return this.#settled.until(() => this.isSettled(), wait)
  }

  /** A loop was left. If a single record is not done, its body has ended with it, so most likely nobody works on it. */
  loopLeft(): void {
    if (this.#work.unfinishedCount !== 1) return
    this.#leftAt = this.#work.firstUnfinished
    this.#settled.ring()
  }

  /** As `settled`, but does not wait for the record at which a loop was left. */
  async settledOrLeft(wait: BellWait): Promise<boolean> {
    const isLeft = (): boolean =>
      this.#work.unfinishedCount === 1 && this.#work.firstUnfinished === this.#leftAt
    return this.#settled.until(() => this.isSettled() || isLeft(), wait)
  }

  /** Hands over no more records, and lets those that are worked on end. */
  leave(): void {
    this.phase = 'leaving'
    this.#leaving.abort()
  }

  /** Nothing of it can be committed any more, and who works on its records should stop. */
  lose(): void {
    this.phase = 'lost'
    this.#leaving.abort()
    this.stop()
  }

  /** Tells who works on its records to stop. */
  stop(): void {
    this.#abort.abort()
  }
}
