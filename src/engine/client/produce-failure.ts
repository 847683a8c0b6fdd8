/**
 * Turns the refusal or fault of a produce request into what it means for its batches, and into the errors
 * that users see.
 */
import { isRetriable, outcomeOf, type ErrorCode } from '../../core/api/error-code.ts'
import { scheduledTopic } from '../../core/api/internal-topics.ts'
import { type PartitionQueue, type PendingBatch } from '../../core/client/partition-queue.ts'
import { wantsMetadata } from '../../core/client/retry-policy.ts'
import { readRecords } from '../../core/record/batch-reader.ts'
import { faultOutcome, StorageFault, TransportFault } from '../ports/fault.ts'
import { type Delivery } from './deliveries.ts'
import { SluiceError } from './errors.ts'
import { shownText } from './shown-record.ts'

/** Why a try failed. */
export interface SendFailure {
  readonly code: ErrorCode | 'BROKER_UNREACHABLE' | 'CLOSED'
  readonly message: string
  readonly outcome: 'refused' | 'unknown'
  readonly isRetriable: boolean
  readonly isStale: boolean
}

/** The failure of records that are left when the producer is closed. */
export const closed: SendFailure = {
  code: 'CLOSED',
  message: 'the producer was closed before the record was acknowledged',
  outcome: 'refused',
  isRetriable: false,
  isStale: false,
}

/** The failure of records behind a lost one: they may be in the log, or get there late. */
export const gap: SendFailure = {
  code: 'OUT_OF_ORDER_SEQUENCE_NUMBER',
  message: 'an earlier record was lost',
  outcome: 'unknown',
  isRetriable: false,
  isStale: false,
}

/** The broker lacks the batches before these, or does not know the producer any more. */
export const sequenceCodes: ReadonlySet<SendFailure['code']> = new Set<SendFailure['code']>([
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'INVALID_PRODUCER_EPOCH',
  'UNKNOWN_PRODUCER_ID',
])

/** Refusals that may be the fault of one record: the others of its batch are sent without it. */
const recordCodes: ReadonlySet<SendFailure['code']> = new Set<SendFailure['code']>([
  'CORRUPT_MESSAGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'UNSUPPORTED_COMPRESSION_TYPE',
])

/** Whether one record may be why its batch was refused. Records for later share batches, whatever their topics. */
export function mayBeOfRecord(queue: PartitionQueue<Delivery>, { code }: SendFailure): boolean {
  if (code === 'TOPIC_AUTHORIZATION_FAILED') return queue.topic === scheduledTopic
  return recordCodes.has(code)
}

/** A partition as people write it. */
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
  const place = `${nameOf(queue)}: `
  const reason = failure.message.startsWith(place)
    ? failure.message.slice(place.length)
    : failure.message
  const outcome = isUnknown ? 'unknown' : 'refused'
  // The reason names the record's own topic; where it was to wait means nothing to its sender.
  if (queue.topic === scheduledTopic)
    return new SluiceError(failure.code, `scheduling a record: ${reason}`, { outcome })
  const why =
    recordCodes.has(failure.code) && batch.writer.recordCount === 1
      ? `${place}${recordName(batch)}: ${reason}`
      : place + reason
  return new SluiceError(failure.code, `sending to ${why}`, { outcome })
}

/** How an error names the one record of a batch. */
function recordName({ writer }: PendingBatch<Delivery>): string {
  const [record] = readRecords(writer.bytes, writer.start)
  const key = record?.key()
  if (key === undefined) return 'a record without a key'
  return `the record with key ${shownText(key) ?? `of ${key.length} bytes`}`
}

/** The failure that a broker's refusal means. */
export function failureOfCode(code: ErrorCode, message: string): SendFailure {
  return {
    code,
    message,
    outcome: outcomeOf(code),
    isRetriable: isRetriable(code),
    isStale: wantsMetadata(code),
  }
}

/** Anything but a transport fault (a codec that fails, a bug) is final. */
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
