/**
 * Classifies the error response or transport fault of a produce request, and builds the errors that the application
 * sees.
 */
import { isRetriable, outcomeOf, type ErrorCode } from '../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { decodeScheduleHeader } from '../../protocol/core/record/schedule-header.ts'
import { type PartitionQueue, type PendingBatch } from '../core/partition-queue.ts'
import { needsMetadataRefresh } from '../core/retry-policy.ts'
import { readRecords } from '../../protocol/core/record/batch-reader.ts'
import { type Clock } from '../../ports/clock.ts'
import { faultOutcome, StorageFault, TransportFault } from '../../ports/fault.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError } from '../errors.ts'
import { formatText } from '../format-record.ts'

/** Why a produce attempt failed. */
export interface SendFailure {
  readonly code: ErrorCode | 'BROKER_UNREACHABLE' | 'CLOSED'
  readonly message: string
  readonly outcome: 'refused' | 'unknown'
  readonly isRetriable: boolean
  readonly isStale: boolean
}

/** The failure of records that are still buffered when the producer closes. */
export const closedFailure: SendFailure = {
  code: 'CLOSED',
  message: 'the producer was closed before the record was acknowledged',
  outcome: 'refused',
  isRetriable: false,
  isStale: false,
}

/** The failure of records that follow a lost one. They may be in the log already, or arrive there later. */
export const sequenceGapFailure: SendFailure = {
  code: 'OUT_OF_ORDER_SEQUENCE_NUMBER',
  message: 'an earlier record was lost',
  outcome: 'unknown',
  isRetriable: false,
  isStale: false,
}

/** Errors which mean that the broker is missing earlier batches, or no longer knows the producer. */
export const sequenceCodes: ReadonlySet<SendFailure['code']> = new Set<SendFailure['code']>([
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'INVALID_PRODUCER_EPOCH',
  'UNKNOWN_PRODUCER_ID',
])

/** Errors that a single record can cause. The batch is split so that its other records can be sent. */
const recordCodes: ReadonlySet<SendFailure['code']> = new Set<SendFailure['code']>([
  'CORRUPT_MESSAGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'UNSUPPORTED_COMPRESSION_TYPE',
])

/**
 * Whether a single record may have caused the rejection. Scheduled records for different topics share batches, so for
 * them this includes an authorization failure.
 */
export function mayBeRecordError(queue: PartitionQueue<Delivery>, { code }: SendFailure): boolean {
  if (code === 'TOPIC_AUTHORIZATION_FAILED') return queue.topic === scheduledTopic
  return recordCodes.has(code)
}

/** Formats a partition as `topic-0`. */
export function nameOf(queue: PartitionQueue<Delivery>): string {
  return `${queue.topic}-${queue.partition}`
}

/** The error with which the sends of a batch's records reject. */
export function errorOf(
  queue: PartitionQueue<Delivery>,
  batch: PendingBatch<Delivery>,
  failure: SendFailure,
): SluiceError {
  const isUnknown = batch.mayHaveHappened || failure.outcome === 'unknown'
  const prefix = `${nameOf(queue)}: `
  const reason = failure.message.startsWith(prefix)
    ? failure.message.slice(prefix.length)
    : failure.message
  const outcome = isUnknown ? 'unknown' : 'refused'
  // The reason names the record's target topic. The partition of `__scheduled` would mean nothing to the application.
  if (queue.topic === scheduledTopic)
    return new SluiceError(failure.code, `scheduling a record: ${reason}`, { outcome })
  const why =
    recordCodes.has(failure.code) && batch.writer.recordCount === 1
      ? `${prefix}${recordName(batch)}: ${reason}`
      : prefix + reason
  return new SluiceError(failure.code, `sending to ${why}`, { outcome })
}

/** The error for an expired delivery timeout. `last` is the latest known reason for the delay. */
export function timeoutErrorOf(
  queue: PartitionQueue<Delivery>,
  batch: PendingBatch<Delivery>,
  delivery: {
    readonly last: SluiceError | undefined
    readonly lastOutcome: SendFailure['outcome']
    readonly limitMs: number
  },
): SluiceError {
  const { last, lastOutcome, limitMs } = delivery
  const hint = `its partition has no leader: sluice topic describe ${queue.topic}`
  return new SluiceError(
    'TIMED_OUT',
    `a record for ${nameOf(queue)} was not acknowledged within ${limitMs} ms: ${last?.message ?? hint}`,
    { outcome: batch.mayHaveHappened ? 'unknown' : lastOutcome, cause: last },
  )
}

/** On the testkit's virtual clock, a time from `Date.now()` is a common reason for a rejected timestamp or due time. */
export function withDateAdvice(
  failure: SendFailure,
  { writer }: PendingBatch<Delivery>,
  { virtual }: Clock,
): SendFailure {
  const isTimestamp = failure.code === 'INVALID_TIMESTAMP'
  if (virtual === undefined || !(isTimestamp || failure.message.includes('scheduled.delay.max.ms')))
    return failure
  for (const record of readRecords(writer.bytes, writer.start)) {
    const due = decodeScheduleHeader(record.headers(1)[0])
    if (!isTimestamp && due?.kind !== 'at') continue
    const advice = virtual.adviceFor(isTimestamp || due === undefined ? record.timestampMs : due.ms)
    if (advice !== '') return { ...failure, message: failure.message + advice }
  }
  return failure
}

/** Identifies the only record of a batch in an error message. */
function recordName({ writer }: PendingBatch<Delivery>): string {
  const [record] = readRecords(writer.bytes, writer.start)
  const key = record?.key()
  if (key === undefined) return 'a record without a key'
  return `the record with key ${formatText(key) ?? `of ${key.length} bytes`}`
}

/** Classifies an error response. */
export function failureOfCode(code: ErrorCode, message: string): SendFailure {
  return {
    code,
    message,
    outcome: outcomeOf(code),
    isRetriable: isRetriable(code),
    isStale: needsMetadataRefresh(code),
  }
}

/** Classifies a thrown error. Transport faults are retriable. Others, such as a codec failure or a bug, are final. */
export function failureOf(cause: unknown): SendFailure {
  const message = cause instanceof Error ? cause.message : String(cause)
  if (cause instanceof StorageFault && cause.code === 'no-codec')
    return failureOfCode('UNSUPPORTED_COMPRESSION_TYPE', message)
  if (!(cause instanceof TransportFault)) return failureOfCode('UNKNOWN_SERVER_ERROR', message)
  return {
    code: 'BROKER_UNREACHABLE',
    message,
    outcome: faultOutcome(cause),
    isRetriable: true,
    isStale: true,
  }
}
