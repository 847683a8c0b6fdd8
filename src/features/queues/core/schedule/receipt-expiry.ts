/**
 * Decides what becomes of a receipt that is due. The ID of a delayed job leads to the job only through its receipt, so
 * that is renewed until the job has finished.
 */
import { type Offset } from '../../../../base/id.ts'
import { isAliasName } from './alias-names.ts'
import { deliveredJobOf } from './deduplication.ts'
import { type Entry, type Receipt, type Target } from './entry.ts'
import { laterReplacement, topicRetentionMsOf } from './receipts.ts'
import { type JobLocation } from './repeating/repeating.ts'
import { type Round, type StoredEntry } from './round.ts'

/** Whether a queue may still run the record at an offset. */
export type MayBeUnfinished = (job: Target & { readonly offset: Offset }) => boolean

const renewalMsMin = 3_600_000

/**
 * The flow of a job from an outbox is in another partition. If its receipt holds a `uniqueId`, it stays due until
 * `isInOpenFlow` has an answer.
 */
export function expireReceipt(
  round: Round,
  stored: StoredEntry,
  mayBeUnfinished: MayBeUnfinished,
  isInOpenFlow: (job: JobLocation) => boolean | undefined,
): void {
  const { id, entry } = stored
  const retentionMs = topicRetentionMsOf(entry, round.validator, 0)
  let receipt =
    round.flows?.flowStateOf(stored) === 'open'
      ? entry.receipt
      : stillNeeded(round, entry, mayBeUnfinished)
  const job = entry.deduplication?.queue?.isUnique === true ? deliveredJobOf(entry) : undefined
  if (receipt === undefined && job?.id !== undefined) {
    const isOpen = isInOpenFlow(job)
    if (isOpen === undefined) return
    if (isOpen) ({ receipt } = entry)
  }
  if (receipt === undefined) round.expire(stored)
  else
    round.write(id, {
      ...entry,
      receipt,
      dueMs: round.now.elapsedMs + Math.max(retentionMs, renewalMsMin),
    })
}

/** Returns the receipt to keep. One of a long series of replacements skips ahead, so that it reaches the end in time. */
function stillNeeded(
  round: Round,
  entry: Entry,
  mayBeUnfinished: MayBeUnfinished,
): Receipt | undefined {
  const isUnfinished = (job: Entry | undefined): boolean => {
    if (job?.receipt === undefined) return job !== undefined
    if (job.receipt.outcome !== 'delivered') return job.receipt.outcome === 'replaced'
    // A restored topic has another ID.
    const [topicId, { offset }] = [round.validator.image.topicIds.get(job.topic), job.receipt]
    return (
      topicId !== undefined &&
      offset !== undefined &&
      mayBeUnfinished({ topicId, partition: job.partition, offset })
    )
  }
  const { receipt } = entry
  if (receipt?.outcome === 'replaced') {
    const replacedBy = laterReplacement(receipt.replacedBy, (id) => round.read(id))
    return isUnfinished(round.read(replacedBy)) ? { ...receipt, replacedBy } : undefined
  }
  // The receipt of a long delay is written much later than its alias.
  if (receipt?.outcome === 'duplicate' && isAliasName(entry.name))
    return round.read(receipt.originalId) && receipt
  return isUnfinished(receipt?.outcome === 'duplicate' ? round.read(receipt.originalId) : entry)
    ? receipt
    : undefined
}
