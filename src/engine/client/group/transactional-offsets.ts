/**
 * Commits a group consumer's offsets as part of a transaction (KIP-447). The delivered records count as done if the
 * transaction commits, and are redelivered if it does not.
 */
import { type Offset } from '../../../base/id.ts'
import { type TransactionOf } from '../../../core/api/transactions.ts'
import { errorOfRejection, SluiceError } from '../errors.ts'
import { before, type Deadline } from '../waiting.ts'
import { type CommitDeps, type Commits, epochWaitMs } from './commits.ts'
import { type GroupPartition } from './group-partition.ts'

export interface TransactionalDeps extends Omit<CommitDeps, 'timeoutMs'> {
  /** The member's non-transactional committer, if it has one. */
  readonly commits?: Commits
  /** True if a partition was reassigned to another member while its records were in progress. */
  readonly isRobbed: boolean
  /** Restarts partitions from their committed offsets. */
  readonly startAgain: (partitions: readonly GroupPartition[]) => void
}

interface HandedOver {
  readonly partition: GroupPartition
  /** The first offset that is not done, and the offset after the last delivered record. */
  readonly from: Offset
  readonly to: Offset
}

/** The offsets for one transaction, captured at construction. */
export class TransactionalOffsets {
  readonly #deps: TransactionalDeps
  #work: readonly HandedOver[]
  /**
   * An attempt opens the transaction at its coordinator even if the group rejects the commit, so the transaction must
   * be ended.
   */
  #isTried = false

  constructor(deps: TransactionalDeps) {
    this.#deps = deps
    this.#work = [...deps.partitions()].flatMap((partition) => {
      const from = partition.committable()
      const to = partition.reader.position
      if (from === undefined || to === undefined || partition.phase === 'starting') return []
      return from === to && from === partition.committed ? [] : [{ partition, from, to }]
    })
  }

  /** True if there are no uncommitted delivered records and no offsets were sent. */
  isEmpty(): boolean {
    return this.#work.length === 0 && !this.#deps.isRobbed && !this.#isTried
  }

  /** Adds the offsets to the transaction. They take effect when it commits. */
  async commitIn(transaction: TransactionOf, deadline: Deadline): Promise<void> {
    const { calls, ports, membership, isRobbed, commits } = this.#deps
    if (this.isEmpty()) return
    if (commits !== undefined) {
      const cleared = commits.clearWayFor(this.#work.map(({ partition }) => partition))
      const what = `committing for group ${calls.key}`
      await before(cleared, deadline, { clock: ports.clock, what, outcome: 'refused' })
    }
    for (;;) {
      // A released partition may be assigned to this member again before the next attempt, with a much higher committed
      // offset.
      const held = new Set(this.#deps.partitions())
      this.#work = this.#work.filter((each) => held.has(each.partition) || !leftClean(each))
      if (this.#work.length === 0 && !isRobbed) return
      const isGone = ({ partition }: HandedOver): boolean =>
        partition.phase === 'lost' || !held.has(partition)
      const host = membership()
      const member = host?.claim()
      const isLost = isRobbed || this.#work.some(isGone)
      if (host === undefined || member === undefined || isLost) {
        const message = `partitions consumed in this transaction were reassigned to other members of group ${calls.key}`
        throw new SluiceError('UNKNOWN_MEMBER_ID', message)
      }
      const partitions = this.#work.map(({ partition, to }) => ({
        ...topicIdPartitionOf(partition),
        offset: to,
        metadata: partition.commitMetadata(),
      }))
      const numbered = commits && { commitNumber: commits.nextNumber() }
      const request = { groupId: calls.key, member, transaction, partitions, ...numbered }
      this.#isTried = true
      const outcome = await calls.request('commit-offsets', request, deadline)
      const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome
      if (error === undefined) return
      const isBehind = error.code === 'STALE_MEMBER_EPOCH' && ports.clock.nowMs() < deadline.atMs
      if (!isBehind) throw errorOfRejection({ ok: false, ...error })
      host.reportSoon()
      await host.changed.wait({ timeout: { clock: ports.clock, ms: epochWaitMs } })
    }
  }

  /** Called when the transaction has committed. */
  committed(): void {
    for (const { partition, to } of this.#work) {
      partition.finishedBefore(to)
      partition.committed = to
    }
  }

  /**
   * Called when the transaction has aborted or its outcome is unknown. The consumer resumes from the committed offsets.
   */
  goBack(): void {
    this.#deps.startAgain(this.#work.map(({ partition }) => partition))
  }
}

/** Whether a released partition has no record in the transaction and its offset is already committed. */
function leftClean({ partition, from, to }: HandedOver): boolean {
  return partition.phase === 'leaving' && from === to && (partition.committed ?? -1) >= to
}

function topicIdPartitionOf({ topicId, reader }: GroupPartition) {
  return { topicId, partition: reader.partition }
}
