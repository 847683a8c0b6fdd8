/**
 * Deduplicates scheduled records by the ID that their sender chose. Such a record enters the log as an incoming entry.
 * The leader resolves incoming entries in send order and writes each decision to the log, because a replica that
 * replays a compacted log could not repeat it.
 *
 * Invariant: an entry with a deduplication ID is delivered only after every record that was acknowledged before its due
 * time has been resolved.
 */
import { present } from '../../../../base/assert.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import {
  deadOffsetIn,
  jobIdIn,
  withDeadOffset,
} from '../../../../protocol/core/record/job-id-header.ts'
import { aliasedEntryOf, resolveAlias } from './aliases.ts'
import { scheduleIdOf } from '../api/scheduled.ts'
import { type Entry, scopeOf } from './entry.ts'
import { outboxIdOf, windowEndOf } from './receipts.ts'
import { deduplicationKey, type ClockStamp } from './records.ts'
import { type Round, type StoredEntry } from './round.ts'
import { timeFor } from './schedule-clock.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { definitionTextOf } from '../settings/stored-definition.ts'
import { type JobLocation } from './repeating/repeating.ts'

/** Returns where the job of a receipt was delivered. It has an `id` only if it came from an outbox. */
export function deliveredJobOf(entry: Entry): JobLocation | undefined {
  const { topic, topicId, partition, receipt } = entry
  if (receipt?.outcome !== 'delivered' || receipt.offset === undefined) return undefined
  const id = outboxIdOf(entry)
  const job = { group: queueOf(topic), topicId, partition, offset: receipt.offset }
  return id === undefined ? job : { ...job, id }
}

/** A delivered job that has the ID of an incoming entry. */
export interface Rival extends JobLocation {
  readonly isUnique: boolean
}

/**
 * Returns the rival of an incoming entry, if only other partitions know whether it still holds the ID. A unique job
 * holds it until it has finished. Any other holds it for its window, unless it has added children and is cancelled.
 */
export function deliveredRivalOf(
  round: Round,
  { entry }: StoredEntry,
  scheduledPartition: number,
): Rival | undefined {
  const { name, deduplication, incoming } = entry
  const { image } = round.validator
  if (name === undefined || incoming?.ifPending !== 'keep' || incoming.isAlias) return undefined
  const isOfJobQueue = deduplication?.queue !== undefined
  if (!isOfJobQueue && definitionTextOf(image, entry.topic) === '') return undefined
  const holder = round.named(deduplicationKey(scopeOf(entry), name), name)
  const job = holder && deliveredJobOf(holder.entry)
  if (holder === undefined || job === undefined || !image.topics.has(job.topicId)) return undefined
  const isUnique = deduplication?.queue?.isUnique === true
  const mayBeInFlow =
    !isOfJobQueue || job.id !== undefined || round.flows?.flowStateOf(holder) !== undefined
  if (!isUnique && !(mayBeInFlow && sentAtMsOf(entry, round) < windowEndOf(holder.entry)))
    return undefined
  const id = isOfJobQueue ? scheduleIdOf(scheduledPartition, holder.id) : undefined
  return { ...(id !== undefined && { id }), ...job, isUnique }
}

/** A record is compared by the time of its send, however long it has waited to be resolved. */
function sentAtMsOf({ deduplication }: Entry, { now }: Round): number {
  return deduplication?.sentAtMs ?? now.elapsedMs
}

/**
 * Makes an incoming entry pending, or discards it as a duplicate of the entry that has its ID. `isHeldByRival` is
 * about the result of `deliveredRivalOf`, at some time after the entry was sent. It is undefined without a rival.
 */
export function resolveIncoming(round: Round, stored: StoredEntry, isHeldByRival?: boolean): void {
  const { id, entry } = stored
  const name = present(entry.name, 'the deduplication ID of an incoming entry')
  const { kind, ifPending, isAlias } = present(entry.incoming, 'the options of an incoming entry')
  if (isAlias === true) {
    resolveAlias(round, stored, name)
    return
  }
  const key = deduplicationKey(scopeOf(entry), name)
  const holder = round.named(key, name)
  const isPending =
    holder !== undefined && holder.entry.kind !== 'receipt' && !round.isBeingDelivered(holder)
  const sentAtMs = sentAtMsOf(entry, round)
  if (holder !== undefined && ifPending === 'keep') {
    const isTaken =
      isHeldByRival ??
      (entry.deduplication?.queue?.isUnique === true
        ? holder.entry.kind !== 'receipt'
        : isPending || sentAtMs < windowEndOf(holder.entry))
    if (isTaken) {
      round.remove(stored, { outcome: 'duplicate', originalId: holder.id })
      return
    }
  }
  // With a maximum wait, a record that is due is left to be delivered. A steady stream would otherwise always replace it.
  const replaces =
    isPending && !(hasMaximumWait(entry) && elapsedDueOf(holder.entry, round.now) <= sentAtMs)
  if (replaces) {
    // Replacing a record cancels it, and needs the same permission.
    const denial = round.validator.authorizeChange(entry, holder.entry)
    if (denial !== undefined) {
      round.deadLetter(stored, `it may not replace another sender's record: ${denial.message}`)
      return
    }
    round.remove(holder, { outcome: 'replaced', replacedBy: id })
  }
  const pending = { ...entry, kind, incoming: undefined }
  if (entry.deduplication?.queue?.isUnique === true) admitUnique(round, stored, pending, key)
  else {
    round.write(id, withMaximumWait(pending, replaces ? holder.entry : undefined, round.now))
    round.assign(key, id)
  }
}

/** The retry of a dead job takes the place of that job's receipt, so that later duplicates get the job's one ID. */
function admitUnique(round: Round, stored: StoredEntry, pending: Entry, key: Uint8Array): void {
  const deadOffset = deadOffsetIn(pending.headers)
  const dead = deadOffset === undefined ? undefined : receiptOfJob(round, pending)
  if (dead !== undefined) {
    round.remove(stored, { outcome: 'duplicate', originalId: dead.id })
    // Another call has retried the job, which has finished since.
    const isSameLog =
      dead.entry.topicId === pending.topicId && dead.entry.partition === pending.partition
    if (isSameLog && dead.deliveredAt > (deadOffset ?? Infinity)) return
    round.expire(dead)
  }
  const { id } = dead ?? stored
  round.write(id, { ...pending, headers: withDeadOffset(pending.headers, undefined) })
  round.assign(key, id)
}

/** Any sender can write the header with the job's ID, so the receipt must have the same topic and `uniqueId`. */
function receiptOfJob(
  round: Round,
  retry: Entry,
): (StoredEntry & { readonly deliveredAt: number }) | undefined {
  const { headers, topic, name } = retry
  const jobId = jobIdIn(headers) ?? ''
  const digits = /^\d+-(\d+)$/.exec(jobId)?.[1]
  const id = digits === undefined ? aliasedEntryOf(round, retry, jobId) : offset(Number(digits))
  if (id === undefined) return undefined
  const entry = round.hasChanged(id) ? undefined : round.read(id)
  if (entry?.receipt?.outcome !== 'delivered' || entry.topic !== topic || entry.name !== name)
    return undefined
  return { id, entry, deliveredAt: entry.receipt.offset ?? -1 }
}

function hasMaximumWait({ deduplication }: Entry): boolean {
  return (deduplication?.debounceMsMax ?? 0) > 0
}

/** Limits the due time to the maximum wait, which counts from the first of the records that replaced each other. */
function withMaximumWait(entry: Entry, replaced: Entry | undefined, now: ClockStamp): Entry {
  if (entry.deduplication === undefined || !hasMaximumWait(entry)) return entry
  const { sentAtMs } = replaced?.deduplication ?? entry.deduplication
  const limitMs = sentAtMs + entry.deduplication.debounceMsMax
  const continued = { ...entry, deduplication: { ...entry.deduplication, sentAtMs } }
  return elapsedDueOf(entry, now) <= limitMs
    ? continued
    : { ...continued, kind: 'delay', dueMs: limitMs }
}

function elapsedDueOf({ kind, dueMs }: Entry, now: ClockStamp): number {
  return dueMs - timeFor(kind, now) + now.elapsedMs
}

/**
 * Tracks the time before which every acknowledged record has been resolved. Under load the index never reaches the
 * high watermark, so this waits for an earlier high watermark instead.
 */
export class ResolvedTime {
  #resolved: ClockStamp | undefined
  #awaited: { readonly now: ClockStamp; readonly end: Offset } | undefined

  /** `end` is the high watermark at `now` or later. `resolvedEnd` is the offset before which nothing is incoming. */
  advance(now: ClockStamp, end: Offset, resolvedEnd: Offset): void {
    if (this.#awaited !== undefined && this.#awaited.end <= resolvedEnd) {
      this.#resolved = this.#awaited.now
      this.#awaited = undefined
    }
    if (end <= resolvedEnd) this.#resolved = now
    else this.#awaited ??= { now, end }
  }

  /** Receipts expire by this time, so that none is deleted before the duplicates in its window are resolved. */
  get elapsedMs(): number | undefined {
    return this.#resolved?.elapsedMs
  }

  /** Returns the due entries of a lane up to the first one that an unresolved record could still replace. */
  deliverable(entries: readonly StoredEntry[]): readonly StoredEntry[] {
    const resolved = this.#resolved
    const count = entries.findIndex(
      ({ entry: { name, kind, dueMs } }) =>
        name !== undefined && (resolved === undefined || dueMs > timeFor(kind, resolved)),
    )
    return count === -1 ? entries : entries.slice(0, count)
  }
}
