/**
 * Commits what is done: at an interval, and at once for whoever asks. One request is under way at a
 * time; those who ask meanwhile share the next.
 *
 * Invariants: an offset is committed only when all before it is done, and only by the partition's owner. No
 * commit undoes a later one of the member, be that made here or in a transaction.
 */
import { type Offset } from '../../../base/id.ts'
import { type CommitOffsetsResponse } from '../../../core/api/group-offsets.ts'
import { Coalescer } from '../../runtime/coalescer.ts'
import { type ClientPorts } from '../cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { type CoordinatorCalls } from '../coordinator-calls.ts'
import { type GroupPartition } from './group-partition.ts'
import { type Membership } from './membership.ts'

export interface CommitParts {
  readonly ports: ClientPorts
  readonly calls: CoordinatorCalls
  readonly membership: () => Membership | undefined
  readonly partitions: () => Iterable<GroupPartition>
  readonly timeoutMs: number
}

interface DueCommit {
  readonly partition: GroupPartition
  readonly offset: Offset
}

/** The partitions whose offsets the coordinator has refused in one round, and why. */
type Refused = Map<GroupPartition, SluiceError>

/** How long a commit under an old member epoch waits for the heartbeat that brings the new one. */
export const epochPatienceMs = 1000

/** The commits of one member. */
export class Commits {
  readonly #parts: CommitParts
  readonly #rounds: Coalescer
  #commitCount = 0
  /** For each open transaction that has the member's offsets: the marks that wait for its end. */
  readonly #deferred = new Set<(() => void)[]>()

  constructor(parts: CommitParts) {
    this.#parts = parts
    this.#rounds = new Coalescer(async () => this.#commitAll())
  }

  /** Resolves when everything that is done now is safe, or belongs to others. */
  async flush(): Promise<void> {
    await this.#rounds.run()
  }

  /** As `flush`, for one partition: false when it belongs to another member. */
  async commit(partition: GroupPartition): Promise<boolean> {
    const wanted = partition.committable()
    if (wanted !== undefined && !isAt(partition, wanted)) await this.flush()
    return wanted !== undefined && partition.phase !== 'lost'
  }

  /**
   * Called before a transaction brings offsets of these partitions. A commit that may take one of them back is made
   * and answered first: sent or sent again after the transaction, it would have its records handed over twice.
   */
  async clearWayFor(partitions: readonly GroupPartition[]): Promise<void> {
    const isInTheWay = (due: DueCommit): boolean =>
      partitions.includes(due.partition) && (due.partition.unanswered !== undefined || isBack(due))
    if (this.#due().some(isInTheWay)) await this.flush()
  }

  /**
   * Defers marks until the returned function is called. A record that an open transaction covers must not be committed
   * outside it: after an abort it would be skipped, and its output lost.
   */
  deferMarks(): () => void {
    const marks: (() => void)[] = []
    this.#deferred.add(marks)
    return () => {
      this.#deferred.delete(marks)
      for (const mark of marks) if (!this.defer(mark)) mark()
    }
  }

  /** Keeps a mark for the end of the open transaction; false if there is none. */
  defer(mark: () => void): boolean {
    if (this.#deferred.size === 0) return false
    const [marks] = this.#deferred
    marks?.push(mark)
    return true
  }

  /** Numbers a commit of the member, in a transaction or not: the coordinator refuses older ones after it. */
  nextNumber(): number {
    return ++this.#commitCount
  }

  /** A partition that is refused, as one of a deleted topic is, fails the round only after the others are committed. */
  async #commitAll(): Promise<void> {
    const refused: Refused = new Map()
    await this.#commitDue(refused)
    const [failure] = refused.values()
    if (failure !== undefined) throw failure
  }

  async #commitDue(refused: Refused): Promise<void> {
    const { calls, ports, timeoutMs } = this.#parts
    const atMs = ports.clock.nowMs() + timeoutMs
    for (;;) {
      // After a seek the group does go back. Such partitions have a request of their own, so that the others only go forward.
      const all = this.#due().filter(({ partition }) => !refused.has(partition))
      const goesBack = all.some(isBack)
      const due = goesBack ? all.filter(isBack) : all
      const membership = this.#parts.membership()
      const member = membership?.claim()
      if (due.length === 0 || membership === undefined || member === undefined) return
      const partitions = due.map(({ partition, offset }) => ({
        topicId: partition.topicId,
        partition: partition.reader.partition,
        offset,
        metadata: partition.commitMetadata(),
      }))
      for (const { partition, offset } of due)
        if (offset >= (partition.unanswered ?? 0)) partition.unanswered = offset
      const request = {
        groupId: calls.key,
        member,
        partitions,
        commitNumber: this.nextNumber(),
        ...(!goesBack && { onlyForward: true as const }),
      }
      const outcome = await calls.ask('commit-offsets', request, { atMs })
      if (outcome.ok) {
        settle(due, outcome.value, refused)
        if (due.length === all.length) return
        continue
      }
      const isBehind = outcome.code === 'STALE_MEMBER_EPOCH' && ports.clock.nowMs() < atMs
      // The group went on without the member, as its next heartbeat will hear.
      if (outcome.code === 'UNKNOWN_MEMBER_ID' || outcome.code === 'FENCED_INSTANCE_ID') {
        for (const { partition } of due) partition.lose()
      } else if (!isBehind) throw new SluiceError(outcome.code, outcome.message)
      if (isBehind) calls.asksAgain(`committing for group ${calls.key}`, outcome, atMs - timeoutMs)
      membership.reportSoon()
      await membership.changed.wait({ timeout: { clock: ports.clock, ms: epochPatienceMs } })
    }
  }

  #due(): readonly DueCommit[] {
    return [...this.#parts.partitions()].flatMap((partition) => {
      const offset = partition.committable()
      return offset === undefined || isAt(partition, offset) ? [] : [{ partition, offset }]
    })
  }
}

/** Whether the group is certainly at this offset. */
function isAt({ committed, unanswered }: GroupPartition, offset: Offset): boolean {
  return offset === committed && unanswered === undefined
}

/** Whether the group is past this offset, or may be. */
function isBack({ partition, offset }: DueCommit): boolean {
  return offset < Math.max(partition.committed ?? 0, partition.unanswered ?? 0)
}

function settle(
  due: readonly DueCommit[],
  { partitions }: CommitOffsetsResponse,
  refused: Refused,
): void {
  for (const [index, { partition, offset }] of due.entries()) {
    const error = partitions[index]?.error
    if (error === undefined) {
      partition.committed = offset
      partition.unanswered = undefined
    } else if (error.code === 'STALE_MEMBER_EPOCH') partition.lose()
    else refused.set(partition, new SluiceError(error.code, error.message))
  }
}
