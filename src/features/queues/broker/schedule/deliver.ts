/**
 * Sends one delivery batch to the leader of its target partition, and retries until it is accepted or permanently
 * rejected. Every attempt, by this broker or an earlier leader, uses the same producer ID, epoch and sequence, so the
 * target appends the batch at most once. The target forgets an idle producer, so a batch is not sent after that time.
 */
import { epoch, offset, type Offset } from '../../../../base/id.ts'
import {
  isRetriable,
  outcomeOf,
  type ErrorCode,
  type ItemError,
} from '../../../../protocol/core/api/error-code.ts'
import { type PartitionProduced } from '../../../../protocol/core/api/produce.ts'
import { dynamicSetting } from '../../../../config/effective-config.ts'
import { rejectMirrorWrite } from '../../../../cluster/metadata/core/image/read-only.ts'
import { encodeBatch } from '../../../../protocol/core/record/batch-writer.ts'
import { markInDoubt } from '../../core/schedule/entry.ts'
import { topicDeletedReason } from '../../core/schedule/entry-validator.ts'
import { type DeliveryBatch } from '../../core/schedule/records.ts'
import { type StoredEntry } from '../../core/schedule/round.ts'
import { type LeaderLookup } from '../../../../log/state-machine/leader-calls.ts'
import { type ScheduleDeps } from './schedule-deps.ts'
import {
  hasJobIdPlaceholder,
  withJobIdHeader,
} from '../../../../protocol/core/record/job-id-header.ts'
import { scheduleIdOf } from '../../core/api/scheduled.ts'

export interface DeliveryJob {
  readonly delivery: DeliveryBatch
  readonly entries: readonly StoredEntry[]
  /** The partition of `__scheduled` that holds the entries. */
  readonly scheduledPartition: number
  /** An earlier leader created the batch and may have sent it. */
  readonly isInherited: boolean
  readonly timeOfDayMs: () => number
  readonly elapsedMs: () => number
  /** Called with the error of each attempt. */
  readonly onError: (error: ItemError) => void
}

/** The outcome of a delivery. Without a `reason` or `isStale`, the records are in their topic. */
export interface DeliveryResult {
  readonly reason?: string
  /** The offset of the first record in its topic. */
  readonly baseOffset?: Offset
  /** The target has none of the records, and might accept some of them in a smaller batch. */
  readonly canSplit?: boolean
  /** The target has none of the records, and they need a new batch. */
  readonly isStale?: true
}

/** Errors with which a single record can fail its whole batch. */
const recordErrorCodes: readonly ErrorCode[] = [
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
]

/**
 * Ages of a batch, as shares of `producer.id.expiration.ms`. One that may have arrived is given up shortly before the
 * target can forget it. Any other is replaced early, so that a later leader has most of that time to resend it.
 */
const ageRatioMax = { inDoubt: 0.9, undelivered: 0.1 }
const forgottenReason =
  'the delivery was not confirmed within producer.id.expiration.ms, so its topic might not recognize a duplicate'

const requestTimeoutMs = 10_000
/** A delivery that takes longer than this is logged once. */
const warnAfterMs = 10_000

/** Returns undefined if `signal` aborts first. */
export async function deliver(
  deps: ScheduleDeps,
  job: DeliveryJob,
  signal: AbortSignal,
): Promise<DeliveryResult | undefined> {
  const { clock, telemetry } = deps.ports
  const topic = job.entries[0]?.entry.topic
  // After an unclean election, a compacted log may contain a delivery batch but neither its tombstone nor its entries.
  if (topic === undefined) return {}
  const { topicId, partition, ids, createdAtMs = job.elapsedMs() } = job.delivery
  const leader: LeaderLookup = () =>
    deps.metadata.current().topics.get(topicId)?.partitions.at(partition)?.leader
  const retries = deps.leaderCalls.retries(leader, { signal })
  let warnAtMs = clock.nowMs() + warnAfterMs
  let mayHaveArrived = job.isInherited
  while (!signal.aborted) {
    const image = deps.metadata.current()
    if (!image.topics.has(topicId))
      return { reason: markInDoubt(topicDeletedReason(image, topic), mayHaveArrived) }
    const expirationMs = dynamicSetting(image, deps.nodeConfig, 'producer.id.expiration.ms')
    const ageRatio = (job.elapsedMs() - createdAtMs) / expirationMs
    if (mayHaveArrived && ageRatio >= ageRatioMax.inDoubt)
      return { reason: markInDoubt(forgottenReason, true) }
    const { error, baseOffset } = await sendOnce(deps, job, leader, signal)
    if (error === undefined) return baseOffset === undefined ? {} : { baseOffset }
    // A newer epoch at the target belongs to a later batch, which is created only after this one has finished.
    if (error.code === 'INVALID_PRODUCER_EPOCH') return {}
    job.onError(error)
    // Apart from a mirror, only a full queue and a leader that has not yet seen the end of a restore reject writes by policy.
    const isLocked = error.code === 'POLICY_VIOLATION' && !rejectMirrorWrite(image, topicId)
    if (!isLocked && isFinal(error, job)) {
      // Records that may have been delivered must not be resent under another epoch.
      const canSplit = !mayHaveArrived && ids.length > 1 && recordErrorCodes.includes(error.code)
      return { reason: markInDoubt(error.message, mayHaveArrived), canSplit }
    }
    mayHaveArrived ||= outcomeOf(error.code) === 'unknown'
    if (clock.nowMs() >= warnAtMs) {
      warnAtMs = Infinity
      const fields = {
        topic,
        partition,
        count: ids.length,
        code: error.code,
        reason: error.message,
      }
      telemetry.log('warn', 'scheduled-records-late', fields)
    }
    if (!(await retries.backOff())) break
    if (!mayHaveArrived && ageRatio >= ageRatioMax.undelivered) return { isStale: true }
  }
  return undefined
}

/** Whether the target would reject the records on every retry. */
function isFinal({ code }: ItemError, { entries }: DeliveryJob): boolean {
  // A timestamp assigned at delivery is rejected only while the two brokers' clocks disagree.
  if (code === 'INVALID_TIMESTAMP') return entries.some(({ entry }) => entry.timestampMs !== -1)
  const isInterBrokerAuthError = code.endsWith('_AUTHORIZATION_FAILED') || code.startsWith('SASL_')
  return !isRetriable(code) && outcomeOf(code) === 'refused' && !isInterBrokerAuthError
}

/** Without an error, the target accepted the records. */
async function sendOnce(
  { leaderCalls }: ScheduleDeps,
  job: DeliveryJob,
  leader: LeaderLookup,
  signal: AbortSignal,
): Promise<Partial<Pick<PartitionProduced, 'error' | 'baseOffset'>>> {
  const { topicId, partition } = job.delivery
  const to = leader()
  if (to === undefined)
    return { error: { code: 'LEADER_NOT_AVAILABLE', message: 'the partition has no leader' } }
  const partitions = [{ topicId, partition, records: batchOf(job) }]
  const call = { api: 'produce', request: { acks: 'all', partitions } } as const
  const outcome = await leaderCalls.attempt(leader, call, { timeoutMs: requestTimeoutMs, signal })
  if (outcome?.ok === false) return { error: outcome }
  const produced = outcome?.value.partitions[0]
  if (produced !== undefined) return produced
  return { error: { code: 'REQUEST_TIMED_OUT', message: `broker ${to} does not respond` } }
}

/** Encodes the batch again for each attempt, because a leader takes ownership of the bytes that it appends. */
function batchOf({ delivery, entries, scheduledPartition, timeOfDayMs }: DeliveryJob): Uint8Array {
  const nowMs = timeOfDayMs()
  return encodeBatch({
    records: entries.map(({ id, entry: { key, value, headers, timestampMs } }) => ({
      ...(key && { key }),
      ...(value && { value }),
      headers: hasJobIdPlaceholder(headers)
        ? withJobIdHeader(headers, scheduleIdOf(scheduledPartition, id))
        : headers,
      timestampMs: timestampMs === -1 ? nowMs : timestampMs,
    })),
    producer: { id: delivery.producerId, epoch: delivery.producerEpoch, baseSequence: 0 },
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
}
