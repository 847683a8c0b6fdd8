/**
 * Commits what a consumer of a group has handed over with a transaction: those records are done when the
 * transaction commits, and handed over again when it does not.
 */
import { type Offset } from '../../../base/id.ts'
import { type TransactionOf } from '../../../core/api/transactions.ts'
import { errorOfRefusal, SluiceError } from '../errors.ts'
import { before, type Deadline } from '../waiting.ts'
import { type CommitParts, type Commits, epochPatienceMs } from './commits.ts'
import { type GroupPartition } from './group-partition.ts'

export interface TransactionalParts extends Omit<CommitParts, 'timeoutMs'> {
  /** The member's commits outside transactions; absent if it makes none. */
  readonly commits?: Commits
  /** True when partitions went to other members while their records were being worked on. */
  readonly isRobbed: boolean
  /** Reads partitions again from where the group is. */
  readonly startAgain: (partitions: readonly GroupPartition[]) => void
}

interface HandedOver {
  readonly partition: GroupPartition
  /** The first offset that is not done, and the one after the last handed over. */
  readonly from: Offset
  readonly to: Offset
}

/** The work of one transaction, as it is when this is made. */
export class TransactionalOffsets {
  readonly #parts: TransactionalParts
  #work: readonly HandedOver[]
  /** A try opens the transaction at its coordinator even when the group refuses it: that has to be ended. */
  #isTried = false

  constructor(parts: TransactionalParts) {
    this.#parts = parts
    this.#work = [...parts.partitions()].flatMap((partition) => {
      const from = partition.committable()
      const to = partition.reader.position
      if (from === undefined || to === undefined || partition.phase === 'starting') return []
      return from === to && from === partition.committed ? [] : [{ partition, from, to }]
    })
  }

  /** True when nothing was handed over that is not committed, and no offsets were sent. */
  isEmpty(): boolean {
    return this.#work.length === 0 && !this.#parts.isRobbed && !this.#isTried
  }

  /** Puts the offsets into the transaction: they count once it commits. */
  async commitIn(transaction: TransactionOf, deadline: Deadline): Promise<void> {
    const { calls, ports, membership, isRobbed, commits } = this.#parts
    if (this.isEmpty()) return
    if (commits !== undefined) {
      const cleared = commits.clearWayFor(this.#work.map(({ partition }) => partition))
      const what = `committing for group ${calls.key}`
      await before(cleared, deadline, { clock: ports.clock, what, outcome: 'refused' })
    }
    for (;;) {
      // A partition that was given away may be the member's again by the next try, and the group far ahead in it.
      const held = new Set(this.#parts.partitions())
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
      const outcome = await calls.ask('commit-offsets', request, deadline)
      const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : outcome
      if (error === undefined) return
      const isBehind = error.code === 'STALE_MEMBER_EPOCH' && ports.clock.nowMs() < deadline.atMs
      if (!isBehind) throw errorOfRefusal({ ok: false, ...error })
      host.reportSoon()
      await host.changed.wait({ timeout: { clock: ports.clock, ms: epochPatienceMs } })
    }
  }

  /** The transaction is committed. */
  committed(): void {
    for (const { partition, to } of this.#work) {
      partition.finishedBefore(to)
      partition.committed = to
    }
  }

  /** The transaction ended otherwise, or nobody knows how: the consumer goes on where the group is. */
  goBack(): void {
    this.#parts.startAgain(this.#work.map(({ partition }) => partition))
  }
}

/** Whether the transaction has no record of a partition that was given away, and the group got its offset before. */
function leftClean({ partition, from, to }: HandedOver): boolean {
  return partition.phase === 'leaving' && from === to && (partition.committed ?? -1) >= to
}

function topicIdPartitionOf({ topicId, reader }: GroupPartition) {
  return { topicId, partition: reader.partition }
}
