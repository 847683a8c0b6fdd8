/**
 * Commits a group member's offsets, periodically and on demand. One request is in flight at a time, and callers that
 * arrive meanwhile share the next one.
 *
 * Invariants: an offset is committed only when all earlier records are done, and only by the partition's owner. No
 * commit overwrites a later commit of the same member, whether that was made here or in a transaction.
 */
import { type Offset } from '../../base/id.ts'
import { type CommitOffsetsResponse } from '../../protocol/core/api/group-offsets.ts'
import { type Timer } from '../../ports/clock.ts'
import { endWith } from '../../ports/tracer.ts'
import { Coalescer } from '../../runtime/coalescer.ts'
import { type ClientPorts } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { type CoordinatorClient } from '../cluster/coordinator-client.ts'
import { type GroupPartition } from './group-partition.ts'
import { type Membership } from './membership.ts'

export interface CommitDeps {
  readonly ports: ClientPorts
  readonly calls: CoordinatorClient
  readonly membership: () => Membership | undefined
  readonly partitions: () => Iterable<GroupPartition>
  readonly timeoutMs: number
}

interface DueCommit {
  readonly partition: GroupPartition
  readonly offset: Offset
}

/** The partitions whose commits the coordinator rejected in one round, with their errors. */
type CommitErrors = Map<GroupPartition, SluiceError>

/** How long a commit with a stale member epoch waits for a heartbeat to bring the new one. */
export const epochWaitMs = 1000

/** Commits the offsets of one member. */
export class OffsetCommitter {
  readonly #deps: CommitDeps
  readonly #coalescer: Coalescer
  readonly #cancel = new AbortController()
  #commitCount = 0
  /**
   * For each open transaction that includes this member's offsets, the `done` marks that are deferred until it ends.
   */
  readonly #deferred = new Set<(() => void)[]>()

  constructor(deps: CommitDeps) {
    this.#deps = deps
    this.#coalescer = new Coalescer(async () => {
      const tracer = deps.ports.diagnostics?.tracer()
      if (tracer === undefined || this.#due().length === 0) return this.#commitAll()
      return endWith(tracer.start({ name: 'commit', group: deps.calls.key }), this.#commitAll())
    })
  }

  /** Resolves when every record that is done now is committed, or its partition belongs to another member. */
  async flush(): Promise<void> {
    await this.#coalescer.run()
  }

  /** After `delayMs`, cancels the commit in flight and all later ones. */
  cancelAfter(delayMs: number): Timer {
    return this.#deps.ports.clock.after(delayMs, () => {
      this.#cancel.abort()
    })
  }

  /** Like `flush`, for one partition. Resolves with false if the partition belongs to another member. */
  async commit(partition: GroupPartition): Promise<boolean> {
    const target = partition.committable()
    if (target !== undefined && !isCommittedAt(partition, target)) await this.flush()
    return target !== undefined && partition.phase !== 'lost'
  }

  /**
   * Called before a transaction commits offsets for these partitions. Any commit that could move one of them backward
   * must be acknowledged first. If it were sent or retried after the transaction, records would be delivered twice.
   */
  async flushConflicting(partitions: readonly GroupPartition[]): Promise<void> {
    const conflicts = (due: DueCommit): boolean =>
      partitions.includes(due.partition) &&
      (due.partition.unacknowledged !== undefined || isRewind(due))
    if (this.#due().some(conflicts)) await this.flush()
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

  /** Defers a mark until the open transaction ends. Returns false if no transaction is open. */
  defer(mark: () => void): boolean {
    if (this.#deferred.size === 0) return false
    const [marks] = this.#deferred
    marks?.push(mark)
    return true
  }

  /**
   * Returns the member's next commit number, for transactional and plain commits alike. The coordinator rejects lower
   * numbers afterwards.
   */
  nextNumber(): number {
    return ++this.#commitCount
  }

  /**
   * A partition error, such as that of a deleted topic, fails the round only after the other partitions are committed.
   */
  async #commitAll(): Promise<void> {
    const errors: CommitErrors = new Map()
    await this.#commitDue(errors)
    const [failure] = errors.values()
    if (failure !== undefined) throw failure
  }

  async #commitDue(errors: CommitErrors): Promise<void> {
    const { calls, ports, timeoutMs } = this.#deps
    const { signal } = this.#cancel
    const atMs = ports.clock.nowMs() + timeoutMs
    for (;;) {
      // After a seek, a committed offset may move backward. Such partitions get a separate request, so that the others
      // can be forward-only.
      const all = this.#due().filter(({ partition }) => !errors.has(partition))
      const hasRewind = all.some(isRewind)
      const due = hasRewind ? all.filter(isRewind) : all
      const membership = this.#deps.membership()
      const member = membership?.identity()
      if (due.length === 0 || membership === undefined || member === undefined) return
      const partitions = due.map(({ partition, offset }) => ({
        topicId: partition.topicId,
        partition: partition.reader.partition,
        offset,
        metadata: partition.commitMetadata(),
      }))
      for (const { partition, offset } of due)
        if (offset >= (partition.unacknowledged ?? 0)) partition.unacknowledged = offset
      const request = {
        groupId: calls.key,
        member,
        partitions,
        commitNumber: this.nextNumber(),
        ...(!hasRewind && { onlyForward: true as const }),
      }
      const outcome = await calls.request('commit-offsets', request, { atMs, signal })
      if (outcome.ok) {
        applyResponse(due, outcome.value, errors)
        if (due.length === all.length) return
        continue
      }
      const isEpochStale = outcome.code === 'STALE_MEMBER_EPOCH' && ports.clock.nowMs() < atMs
      // The member was removed from the group, as its next heartbeat will reveal.
      if (outcome.code === 'UNKNOWN_MEMBER_ID' || outcome.code === 'FENCED_INSTANCE_ID') {
        for (const { partition } of due) partition.lose()
      } else if (!isEpochStale) throw new SluiceError(outcome.code, outcome.message)
      if (isEpochStale)
        calls.reportRetry(`committing for group ${calls.key}`, outcome, atMs - timeoutMs)
      membership.heartbeatSoon()
      await membership.changed.wait({ timeout: { clock: ports.clock, ms: epochWaitMs } })
    }
  }

  #due(): readonly DueCommit[] {
    return [...this.#deps.partitions()].flatMap((partition) => {
      const offset = partition.committable()
      return offset === undefined || isCommittedAt(partition, offset) ? [] : [{ partition, offset }]
    })
  }
}

/** Whether the committed offset is known to equal `offset`. */
function isCommittedAt({ committed, unacknowledged }: GroupPartition, offset: Offset): boolean {
  return offset === committed && unacknowledged === undefined
}

/** Whether the committed offset is, or may be, beyond the offset to commit. */
function isRewind({ partition, offset }: DueCommit): boolean {
  return offset < Math.max(partition.committed ?? 0, partition.unacknowledged ?? 0)
}

function applyResponse(
  due: readonly DueCommit[],
  { partitions }: CommitOffsetsResponse,
  errors: CommitErrors,
): void {
  for (const [index, { partition, offset }] of due.entries()) {
    const error = partitions[index]?.error
    if (error === undefined) {
      partition.committed = offset
      partition.unacknowledged = undefined
    } else if (error.code === 'STALE_MEMBER_EPOCH') partition.lose()
    else errors.set(partition, new SluiceError(error.code, error.message))
  }
}
