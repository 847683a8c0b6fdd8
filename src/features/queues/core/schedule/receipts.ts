/**
 * A receipt is what remains of an entry once it is delivered, cancelled or discarded as a duplicate. It keeps the entry's
 * ID, drops its record, and holds its deduplication ID for the rest of the window. An entry leaves one if it has a
 * deduplication window, or as `sluice.scheduled.receipt.ms` of its topic says.
 *
 * Invariant: a receipt outlives its window, so the sender of a duplicate can still look up the original.
 */
import { type Offset } from '../../../../base/id.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type ScheduledOutcome } from '../api/scheduled.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { originsKey, parseOrigins, partitionOrigins } from '../../../../config/record-origins.ts'
import { receiptKey } from '../settings/schedule-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import {
  hasJobIdPlaceholder,
  isOutboxId,
  jobIdIn,
  withJobIdHeader,
} from '../../../../protocol/core/record/job-id-header.ts'
import { retryHeaderName } from '../../../../protocol/core/record/retry-headers.ts'
import { aliasIdOf } from './alias-names.ts'
import { type Entry, type Receipt, type Sender } from './entry.ts'
import { type EntryValidator } from './entry-validator.ts'
import { occurrenceIn } from './repeating/occurrence-headers.ts'
import { type ClockStamp } from './records.ts'
import { dueUpTo } from './schedule-clock.ts'

/** How long a receipt remains after its window. It exceeds the default `deliveryTimeoutMs` of a producer. */
const retentionMs = 300_000
/** Receipts expire together, so that few rounds are needed for it. */
const expiryStepMs = 10_000
/** How long the ID of a delayed job lasts by default. */
const defaultRetentionMs = 86_400_000
/** Lists show the ID of a dead job for the week that its status lasts, and its retries may have taken another. */
const jobQueueRetentionMs = 14 * 86_400_000
/** The part of `scheduled.pending.max.records` above which only requested receipts are written. */
const defaultShare = 0.1
const replacementStepsMax = 16

/**
 * Returns how long an entry's topic keeps its receipt, in a partition that has `receiptCount`. By default only the possible
 * jobs of a queue get one, and no sender knows the ID of an occurrence or of a retry record.
 */
export function topicRetentionMsOf(
  entry: Entry,
  validator: EntryValidator,
  receiptCount: number,
): number {
  const { image } = validator
  const ms = validator.config(entry.topic)[receiptKey]
  const hasRoom = receiptCount + 1 <= defaultShare * validator.pendingCountMax()
  // Such a job has no other ID. A receipt has no placeholder, but keeps the scope.
  const isOfJobQueue =
    hasJobIdPlaceholder(entry.headers) ||
    entry.deduplication?.queue !== undefined ||
    isOutboxId(jobIdIn(entry.headers))
  if (ms <= 0 && isOfJobQueue)
    return hasRoom && entry.kind !== 'incoming' ? jobQueueRetentionMs : retentionMs
  if (ms === 0 || (ms < 0 && !image.topicIds.has(shareStateTopic))) return 0
  if (ms > 0) return ms
  const isJob =
    occurrenceIn(entry) === undefined && !entry.headers.some(({ name }) => name === retryHeaderName)
  return isJob && hasRoom ? defaultRetentionMs : 0
}

export function outboxIdOf({ name, headers }: Entry): string | undefined {
  const id = aliasIdOf(name) ?? jobIdIn(headers)
  return isOutboxId(id) ? id : undefined
}

export function hasWindow({ deduplication }: Entry): boolean {
  return (deduplication?.windowMs ?? 0) > 0
}

/** Returns the elapsed time at which the entry's deduplication window ends. */
export function windowEndOf({ deduplication }: Entry): number {
  return deduplication === undefined || deduplication.windowMs === 0
    ? -Infinity
    : deduplication.sentAtMs + deduplication.windowMs
}

/** Returns the receipt that replaces an entry, or undefined if it leaves none. */
export function receiptOf(
  entry: Entry,
  receipt: Receipt,
  now: ClockStamp,
  topicRetentionMs: number,
): Entry | undefined {
  if (!hasWindow(entry) && topicRetentionMs === 0) return undefined
  const outboxId = outboxIdOf(entry)
  const usedUntilMs = receipt.outcome === 'delivered' ? windowEndOf(entry) : 0
  const expiresAtMs = Math.max(
    now.elapsedMs + topicRetentionMs,
    hasWindow(entry) ? Math.max(usedUntilMs, now.elapsedMs) + retentionMs : 0,
  )
  return {
    ...entry,
    kind: 'receipt',
    dueMs: Math.ceil(expiresAtMs / expiryStepMs) * expiryStepMs,
    reason: '',
    key: undefined,
    value: undefined,
    // The job's flow, if it adds children, is stored under that ID.
    headers: outboxId === undefined ? [] : withJobIdHeader([], outboxId),
    incoming: undefined,
    receipt,
  }
}

export interface OutcomeQuery {
  readonly topic: string
  readonly caller: Sender
  /** The principal of the node that forwards the request. The records that it has forwarded are stored as its own. */
  readonly via?: string
  readonly validator: EntryValidator
  readonly now: ClockStamp
  readonly read: (id: Offset) => Entry | undefined
}

/**
 * Returns what has become of an entry. For a duplicate, that is what has become of the original. The caller must be the
 * sender, or have read permission on the topic.
 */
export function outcomeOfEntry(id: Offset, query: OutcomeQuery): ScheduledOutcome {
  const { topic, caller, validator, read } = query
  const entry = read(id)
  if (entry?.topic !== topic) return { state: 'unknown' }
  const isSender = entry.principal === caller.principal || entry.principal === query.via
  if (!isSender && validator.authorize(caller, 'read', topic)) return { state: 'unknown' }
  if (entry.receipt?.outcome !== 'duplicate') return stateOf(entry, query)
  const { originalId } = entry.receipt
  return { ...stateOf(read(originalId), query), originalId }
}

function stateOf(
  entry: Entry | undefined,
  { validator, now, read }: OutcomeQuery,
): ScheduledOutcome {
  if (entry === undefined || entry.kind === 'repeat') return { state: 'unknown' }
  const { kind, dueMs, partition, receipt, reason } = entry
  if (kind === 'dead') return { state: 'dead', partition, reason }
  if (receipt?.outcome === 'delivered') {
    const { offset } = receipt
    const isThere = offset !== undefined && isInCurrentTopic(validator.image, entry, offset)
    const jobId = outboxIdOf(entry)
    return {
      state: 'delivered',
      partition,
      ...(isThere && { offset }),
      ...(jobId !== undefined && { jobId }),
    }
  }
  if (receipt?.outcome === 'replaced')
    return { state: 'cancelled', partition, replacedBy: laterReplacement(receipt.replacedBy, read) }
  if (receipt !== undefined) return { state: 'cancelled', partition }
  // A new leader's elapsed time can be slightly behind that of the leader that admitted the record.
  const wasDueAtOnce = kind === 'delay' && dueMs <= (entry.deduplication?.sentAtMs ?? -1)
  const isDue = kind !== 'incoming' && (wasDueAtOnce || dueMs <= dueUpTo(kind, now))
  return { state: isDue ? 'due' : 'pending', partition }
}

/** Follows the records that replaced each other, for a limited number of steps. */
export function laterReplacement(first: Offset, read: OutcomeQuery['read']): Offset {
  let id = first
  for (let count = 0; count < replacementStepsMax; count++) {
    const receipt = read(id)?.receipt
    if (receipt?.outcome !== 'replaced') break
    id = receipt.replacedBy
  }
  return id
}

/** A recreated topic uses the offset for another record, unless it was restored with the delivered one. */
export function isInCurrentTopic(
  image: MetadataImage,
  entry: Pick<Entry, 'topic' | 'topicId' | 'partition'>,
  offset: Offset,
): boolean {
  if (image.topics.has(entry.topicId)) return true
  const origins = parseOrigins(image.configs.get(topicResource(entry.topic))?.[originsKey] ?? '')
  return partitionOrigins(origins ?? [], entry.partition).some(
    ({ topicId, endOffset }) => topicId === entry.topicId && offset < endOffset,
  )
}
