/**
 * Commits a group consumer's offsets as part of a transaction (KIP-447). The delivered records count as done if the
 * transaction commits, and are redelivered if it does not.
 */
import { type Offset } from '../../base/id.ts'
import { type TransactionIdentity } from '../../protocol/core/api/transactions.ts'
import { errorOfRejection, SluiceError } from '../errors.ts'
import { withDeadline, type Deadline } from '../cluster/deadline.ts'
import { type CommitDeps, type OffsetCommitter, epochWaitMs } from './offset-committer.ts'
import { type GroupPartition } from './group-partition.ts'

export interface TransactionalDeps extends Omit<CommitDeps, 'timeoutMs'> {
  /** The member's non-transactional committer, if it has one. */
  readonly commits?: OffsetCommitter
  /** True if a partition was reassigned to another member while its records were in progress. */
  readonly hasLostWork: boolean
  /** Restarts partitions from their committed offsets. */
  readonly restartFromCommitted: (partitions: readonly GroupPartition[]) => void
}

interface DeliveredRange {
  readonly partition: GroupPartition
  /** The first offset that is not done, and the offset after the last delivered record. */
  readonly from: Offset
  readonly to: Offset
}

/** The offsets for one transaction, captured at construction. */
export class TransactionalOffsets {
  readonly #deps: TransactionalDeps
  #ranges: readonly DeliveredRange[]
  /**
   * An attempt opens the transaction at its coordinator even if the group rejects the commit, so the transaction must
   * be ended.
   */
  #isAttempted = false

  constructor(deps: TransactionalDeps) {
    this.#deps = deps
    this.#ranges = [...deps.partitions()].flatMap((partition) => {
      const from = partition.committable()
      const to = partition.reader.resumeOffset()
      if (from === undefined || to === undefined || partition.phase === 'starting') return []
      return from === to && from === partition.committed ? [] : [{ partition, from, to }]
    })
  }

  /** True if there are no uncommitted delivered records and no offsets were sent. */
  isEmpty(): boolean {
    return this.#ranges.length === 0 && !this.#deps.hasLostWork && !this.#isAttempted
  }

  /** Adds the offsets to the transaction. They take effect when it commits. */
  async commitIn(transaction: TransactionIdentity, deadline: Deadline): Promise<void> {
    const { calls, ports, membership, hasLostWork, commits } = this.#deps
    if (this.isEmpty()) return
    if (commits !== undefined) {
      const flushed = commits.flushConflicting(this.#ranges.map(({ partition }) => partition))
      const what = `committing for group ${calls.key}`
      await withDeadline(flushed, deadline, { clock: ports.clock, what, outcome: 'refused' })
    }
    for (;;) {
      // A released partition may be assigned to this member again before the next attempt, with a much higher committed
      // offset.
      const held = new Set(this.#deps.partitions())
      this.#ranges = this.#ranges.filter(
        (each) => held.has(each.partition) || !wasReleasedCleanly(each),
      )
      if (this.#ranges.length === 0 && !hasLostWork) return
      const isGone = ({ partition }: DeliveredRange): boolean =>
        partition.phase === 'lost' || !held.has(partition)
      const host = membership()
      const member = host?.identity()
      const isLost = hasLostWork || this.#ranges.some(isGone)
      if (host === undefined || member === undefined || isLost) {
        const message = `partitions consumed in this transaction were reassigned to other members of group ${calls.key}`
        throw new SluiceError('UNKNOWN_MEMBER_ID', message)
      }
      const partitions = this.#ranges.map(({ partition, to }) => ({
        ...topicIdPartitionOf(partition),
        offset: to,
        metadata: partition.commitMetadata(),
      }))
      const numbered = commits && { commitNumber: commits.nextNumber() }
      const request = { groupId: calls.key, member, transaction, partitions, ...numbered }
      this.#isAttempted = true
      const outcome = await calls.request('commit-offsets', request, deadline)
      const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome
      if (error === undefined) return
      const isEpochStale =
        error.code === 'STALE_MEMBER_EPOCH' && ports.clock.nowMs() < deadline.atMs
      if (!isEpochStale) throw errorOfRejection({ ok: false, ...error })
      host.heartbeatSoon()
      await host.changed.wait({ timeout: { clock: ports.clock, ms: epochWaitMs } })
    }
  }

  /** Called when the transaction has committed. */
  committed(): void {
    for (const { partition, to } of this.#ranges) {
      partition.markDoneBefore(to)
      partition.committed = to
    }
  }

  /**
   * Called when the transaction has aborted or its outcome is unknown. The consumer resumes from the committed offsets.
   */
  goBack(): void {
    this.#deps.restartFromCommitted(this.#ranges.map(({ partition }) => partition))
  }
}

/** Whether a released partition has no record in the transaction and its offset is already committed. */
function wasReleasedCleanly({ partition, from, to }: DeliveredRange): boolean {
  return partition.phase === 'leaving' && from === to && (partition.committed ?? -1) >= to
}

function topicIdPartitionOf({ topicId, reader }: GroupPartition) {
  return { topicId, partition: reader.partition }
}
