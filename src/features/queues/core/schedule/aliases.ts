/**
 * An alias leads from the ID that an outbox gave a job to where the cluster has stored that job. Its sender writes it
 * after the job, in the same transaction. The leader turns it into a receipt that has the ID as its name, so it is
 * looked up, renewed and backed up like the receipt of a delayed job. It is never delivered.
 *
 * Invariant: the alias of a scheduled job is in that job's partition of `__scheduled`.
 */
import { lenientTextOf } from '../../../../base/bytes.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import { aliasNameOf } from './alias-names.ts'
import { type Entry, type Receipt, scopeOf } from './entry.ts'
import { deduplicationKey } from './records.ts'
import { type Round, type StoredEntry } from './round.ts'

/** The job of an alias: an offset in the alias's target partition, or an entry of `__scheduled`. */
interface AliasTarget {
  readonly scheduledPartition: number | undefined
  readonly offset: Offset
}

/** The value of an alias is the job's offset or its `scheduleId`. Returns undefined for any other. */
export function aliasTargetOf(value: Uint8Array | undefined): AliasTarget | undefined {
  const [, partition, at] =
    /^(?:(\d{1,4})-)?(\d{1,15})$/.exec(value ? lenientTextOf(value) : '') ?? []
  if (at === undefined) return undefined
  const scheduledPartition = partition === undefined ? undefined : Number(partition)
  return { scheduledPartition, offset: offset(Number(at)) }
}

/** Replaces an incoming alias with its receipt. An ID keeps its first job, so that no sender can redirect it. */
export function resolveAlias(round: Round, { id, entry }: StoredEntry, name: string): void {
  const key = deduplicationKey(scopeOf(entry), name)
  const receipt = round.named(key, name) === undefined ? receiptFor(round, entry) : undefined
  if (receipt === undefined) {
    round.write(id, undefined)
    return
  }
  round.remove({ id, entry: { ...entry, kind: 'delay' } }, receipt)
  round.assign(key, id)
}

/** Returns the ID of the scheduled job that has this alias in the queue of `entry`. */
export function aliasedEntryOf(round: Round, entry: Entry, jobId: string): Offset | undefined {
  const name = aliasNameOf(jobId)
  const receipt = round.named(deduplicationKey(scopeOf(entry), name), name)?.entry.receipt
  return receipt?.outcome === 'duplicate' ? receipt.originalId : undefined
}

function receiptFor(round: Round, alias: Entry): Receipt | undefined {
  const target = aliasTargetOf(alias.value)
  if (target === undefined) return undefined
  if (target.scheduledPartition === undefined)
    return { outcome: 'delivered', offset: target.offset }
  const entry = round.read(target.offset)
  if (entry?.topic !== alias.topic) return undefined
  // The receipt of a duplicate expires within minutes, so the alias leads to the original.
  const { receipt } = round.latest({ id: target.offset, entry }).entry
  return receipt?.outcome === 'duplicate'
    ? receipt
    : { outcome: 'duplicate', originalId: target.offset }
}
