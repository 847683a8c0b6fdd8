/**
 * Converts the batches that a producer sends to `__scheduled` into batches of entries. It runs synchronously with the
 * append, because each entry is keyed by the offset that it is about to get. Each entry records the sender as the
 * broker authenticated it. Producer IDs, sequences and transactional flags are preserved, so retries and markers work
 * as in any other log.
 */
import { ByteWriter, concatBytes, MalformedBytesError } from '../../../../base/bytes.ts'
import { epoch, offset, partitionIndex, type Offset } from '../../../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { deduplicationProblem } from '../api/scheduled.ts'
import {
  decodeScheduleHeader,
  type ScheduleSpec,
} from '../../../../protocol/core/record/schedule-header.ts'
import {
  baseSequence,
  batchBytes,
  isTransactional,
  producerEpoch,
  producerId,
  recordCount,
} from '../../../../protocol/core/record/batch-header.ts'
import {
  deltaMsMax,
  deltaMsMin,
  readRecords,
  type RecordView,
} from '../../../../protocol/core/record/batch-reader.ts'
import { encodeBatch, type RecordToEncode } from '../../../../protocol/core/record/batch-writer.ts'
import { encodeEntry, type Entry, type Sender } from './entry.ts'
import {
  ItemCounter,
  requestItemCountMax,
  TooManyItemsError,
} from '../../../../protocol/core/api/request-limits.ts'
import { type EntryValidator } from './entry-validator.ts'
import { entryKey, type ClockStamp } from './records.ts'
import { requireLevel, safeDefaultsLevel } from '../../../../cluster/metadata/core/features.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'

const dayMs = 86_400_000

export interface Admission {
  readonly validator: EntryValidator
  readonly sender: Sender
  readonly now: ClockStamp
  /** The offset that the first record will get. */
  readonly endOffset: Offset
  readonly rejectIfFull?: (entry: Entry) => Rejection | undefined
}

/**
 * Returns the batches to append in place of the given valid, uncompressed ones, or the reason that one of their records
 * is rejected.
 */
export function admit(batches: Uint8Array, admission: Admission): Outcome<Uint8Array> {
  try {
    return entryBatches(batches, admission)
  } catch (cause) {
    if (cause instanceof TooManyItemsError) {
      const message = `more than ${requestItemCountMax} scheduled records and headers were sent for one partition: send fewer in one request`
      return reject('INVALID_RECORD', message)
    }
    if (!(cause instanceof MalformedBytesError)) throw cause
    return reject('INVALID_RECORD', `a record cannot be decoded (${cause.message}): re-encode it`)
  }
}

function entryBatches(bytes: Uint8Array, admission: Admission): Outcome<Uint8Array> {
  const batches: Uint8Array[] = []
  const timestampMs = admission.now.timeOfDayMs
  let id: number = admission.endOffset
  const items = new ItemCounter(requestItemCountMax)
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    const records: RecordToEncode[] = []
    const writer = new ByteWriter(2 * batchBytes(bytes, at))
    items.add(recordCount(bytes, at))
    for (const record of readRecords(bytes, at)) {
      items.add(record.headerCount())
      const entry = entryOf(record, admission)
      if (!entry.ok) return entry
      records.push({ key: entryKey(id++), value: encodeEntry(entry.value, writer), timestampMs })
    }
    const producer = {
      id: producerId(bytes, at),
      epoch: producerEpoch(bytes, at),
      baseSequence: baseSequence(bytes, at),
    }
    const unstamped = { baseOffset: offset(0), leaderEpoch: epoch(0) }
    batches.push(
      encodeBatch({ records, producer, isTransactional: isTransactional(bytes, at), ...unstamped }),
    )
  }
  return { ok: true, value: concatBytes(batches) }
}

function entryOf(record: RecordView, admission: Admission): Outcome<Entry> {
  const { validator, sender, now } = admission
  const [first, ...headers] = record.headers()
  const spec = decodeScheduleHeader(first)
  if (spec === undefined || spec.ms < 0) {
    const message = `${scheduledTopic} accepts only scheduled records: send records to their target topic, with deliverAtMs or delayMs`
    return reject('INVALID_TOPIC_EXCEPTION', message)
  }
  if (spec.metadataOffset > validator.image.offset)
    return reject(
      'NOT_READY',
      `this broker’s metadata for ${spec.topic} is older than the producer’s`,
    )
  const topic = validator.rejectIfDeleted(spec.topic) ?? validator.writable(sender, spec.topic)
  if (!topic.ok) return topic
  if (topic.value.partitions[spec.partition] === undefined)
    return reject('INVALID_RECORD', `${spec.topic} has no partition ${spec.partition}`)
  const waitMs = spec.kind === 'delay' ? spec.ms : Math.max(0, spec.ms - now.timeOfDayMs)
  if (waitMs > validator.delayMsMax()) {
    const message = `a record for ${spec.topic} is due in ${waitMs} ms (${Math.round(waitMs / dayMs)} days), but scheduled.delay.max.ms is ${validator.delayMsMax()}: use a shorter delay or raise the limit`
    return reject('INVALID_RECORD', message)
  }
  if (now.lacksOutage === true && startsTimer(spec)) {
    const message = `the delay or deduplication window of a record for ${spec.topic} cannot start until the cluster time is confirmed: see sluice doctor`
    return reject('NOT_READY', message)
  }
  const timestampMs = spec.keepsTimestamp ? record.timestampMs : -1
  // An entry stores its timestamp with the same encoding as a delta.
  if (timestampMs < deltaMsMin || timestampMs > deltaMsMax) {
    const message = `a scheduled record for ${spec.topic} has the timestamp ${timestampMs}, which is out of range: use milliseconds since 1970`
    return reject('INVALID_TIMESTAMP', message)
  }
  const entry: Entry = {
    topicId: topic.value.id,
    partition: partitionIndex(spec.partition),
    kind: spec.kind,
    // The elapsed time is rounded down, so add 1 ms to ensure that no delay is shorter than requested.
    dueMs: spec.kind === 'delay' ? now.elapsedMs + waitMs + 1 : spec.ms,
    topic: spec.topic,
    principal: sender.principal,
    peer: sender.peer,
    reason: '',
    timestampMs,
    key: record.key(),
    value: record.value(),
    headers,
  }
  return (
    admission.rejectIfFull?.(entry) ??
    validator.validateRecord(entry, now.timeOfDayMs + waitMs) ??
    withDeduplication(entry, spec, validator, now)
  )
}

/** Such a timer would end early once an earlier outage is added to the elapsed time. */
function startsTimer({ kind, ms, deduplication }: ScheduleSpec): boolean {
  if (kind === 'delay' && ms > 0) return true
  return (
    deduplication !== undefined &&
    deduplication.scope !== 'unique' &&
    deduplication.scope !== 'alias'
  )
}

/** The index may lag the log here, so a later round compares the deduplication ID with those of the pending entries. */
function withDeduplication(
  entry: Entry,
  { kind, ms, deduplication }: ScheduleSpec,
  validator: EntryValidator,
  { elapsedMs }: ClockStamp,
): Outcome<Entry> {
  if (deduplication === undefined) return { ok: true, value: entry }
  const { id: name, ifPending, windowMs = 0, debounceMsMax = 0, scope } = deduplication
  const problem = deduplicationProblem(deduplication)
  if (problem !== undefined) return reject('INVALID_RECORD', problem)
  const isAlias = scope === 'alias'
  const rejection = isAlias
    ? requireLevel(validator.image, safeDefaultsLevel, 'A job from an outbox')
    : undefined
  if (rejection !== undefined) return rejection
  const incoming = { kind, ifPending, ...(isAlias && { isAlias }) }
  const value: Entry = { ...entry, kind: 'incoming', name, incoming }
  if (windowMs + debounceMsMax === 0 && scope === undefined) return { ok: true, value }
  const option = windowMs > 0 ? 'deduplicationWindowMs' : 'debounceMsMax'
  if (windowMs > validator.delayMsMax()) {
    const message = `${option} is ${windowMs}, but scheduled.delay.max.ms is ${validator.delayMsMax()}: use a shorter window or raise the limit`
    return reject('INVALID_RECORD', message)
  }
  const dueMs = kind === 'delay' && ms === 0 ? elapsedMs : entry.dueMs
  const timed = { ...value, dueMs, deduplication: { sentAtMs: elapsedMs, windowMs, debounceMsMax } }
  if (scope === undefined) return { ok: true, value: timed }
  // The ID can discard the jobs of the queue's own topic, so it needs the permission to write them.
  const own = validator.writable(entry, queueOf(entry.topic))
  if (!own.ok) return own
  const queue = { topicId: own.value.id, isUnique: scope === 'unique' }
  const scoped = { ...timed, deduplication: { ...timed.deduplication, queue } }
  return { ok: true, value: scoped }
}
