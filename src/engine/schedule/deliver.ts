/**
 * Sends one delivery batch to the leader of its target partition, and retries until it is accepted or permanently
 * rejected. Every attempt, by this broker or an earlier leader, uses the same producer ID, epoch and sequence, so the
 * target appends the batch at most once.
 */
import { epoch, offset } from '../../base/id.ts'
import {
  isRetriable,
  outcomeOf,
  type ErrorCode,
  type ItemError,
} from '../../core/api/error-code.ts'
import { encodeBatch } from '../../core/record/batch-writer.ts'
import { withDoubt } from '../../core/schedule/entry.ts'
import { goneReason } from '../../core/schedule/judge.ts'
import { type DeliveryBatch } from '../../core/schedule/records.ts'
import { type Kept } from '../../core/schedule/round.ts'
import { type LeaderLookup } from '../term/leader-calls.ts'
import { type ScheduleDeps } from './schedule-parts.ts'

export interface Cargo {
  readonly shipment: DeliveryBatch
  readonly entries: readonly Kept[]
  /** An earlier leader created the batch and may have sent it. */
  readonly isInherited: boolean
  readonly timeOfDayMs: () => number
}

/** The outcome of a delivery. Without a `reason`, the records are in their topic. */
export interface DeliveryResult {
  readonly reason?: string
  /** The target has none of the records, and might accept some of them in a smaller batch. */
  readonly isDivisible?: boolean
}

/** Errors with which a single record can fail its whole batch. */
const recordCodes: readonly ErrorCode[] = [
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
]

const requestTimeoutMs = 10_000
/** A delivery that takes longer than this is logged once. */
const warnAfterMs = 10_000

/** Returns undefined if `signal` aborts first. */
export async function deliver(
  deps: ScheduleDeps,
  cargo: Cargo,
  signal: AbortSignal,
): Promise<DeliveryResult | undefined> {
  const { clock, telemetry } = deps.ports
  const topic = cargo.entries[0]?.entry.topic
  // After an unclean election, a compacted log may contain a delivery batch but neither its tombstone nor its entries.
  if (topic === undefined) return {}
  const { topicId, partition, ids } = cargo.shipment
  const leader: LeaderLookup = () =>
    deps.metadata.current().topics.get(topicId)?.partitions.at(partition)?.leader
  const retries = deps.leaderCalls.retries(leader, { signal })
  let warnAtMs = clock.nowMs() + warnAfterMs
  let mayHaveArrived = cargo.isInherited
  while (!signal.aborted) {
    const image = deps.metadata.current()
    if (!image.topics.has(topicId))
      return { reason: withDoubt(goneReason(image, topic), mayHaveArrived) }
    const error = await sendOnce(deps, cargo, leader, signal)
    // A newer epoch at the target belongs to a later batch, which is created only after this one has finished.
    if (error === undefined || error.code === 'INVALID_PRODUCER_EPOCH') return {}
    if (isFinal(error, cargo)) {
      // Records that may have been delivered must not be resent under another epoch.
      const isDivisible = !mayHaveArrived && ids.length > 1 && recordCodes.includes(error.code)
      return { reason: withDoubt(error.message, mayHaveArrived), isDivisible }
    }
    mayHaveArrived ||= outcomeOf(error.code) === 'unknown'
    if (clock.nowMs() >= warnAtMs) {
      warnAtMs = Infinity
      const why = { topic, partition, count: ids.length, code: error.code, reason: error.message }
      telemetry.log('warn', 'scheduled-records-late', why)
    }
    if (!(await retries.backOff())) break
  }
  return undefined
}

/** Whether the target would reject the records on every retry. */
function isFinal({ code }: ItemError, { entries }: Cargo): boolean {
  // A timestamp assigned at delivery is rejected only while the two brokers' clocks disagree.
  if (code === 'INVALID_TIMESTAMP') return entries.some(({ entry }) => entry.timestampMs !== -1)
  const isOfBrokers = code.endsWith('_AUTHORIZATION_FAILED') || code.startsWith('SASL_')
  return !isRetriable(code) && outcomeOf(code) === 'refused' && !isOfBrokers
}

/** Returns undefined if the target accepted the records. */
async function sendOnce(
  { leaderCalls }: ScheduleDeps,
  cargo: Cargo,
  leader: LeaderLookup,
  signal: AbortSignal,
): Promise<ItemError | undefined> {
  const { topicId, partition } = cargo.shipment
  const to = leader()
  if (to === undefined)
    return { code: 'LEADER_NOT_AVAILABLE', message: 'the partition has no leader' }
  const partitions = [{ topicId, partition, records: batchOf(cargo) }]
  const call = { api: 'produce', request: { acks: 'all', partitions } } as const
  const outcome = await leaderCalls.attempt(leader, call, { timeoutMs: requestTimeoutMs, signal })
  if (outcome?.ok === false) return outcome
  const produced = outcome?.value.partitions[0]
  if (produced !== undefined) return produced.error
  return { code: 'REQUEST_TIMED_OUT', message: `broker ${to} does not respond` }
}

/** Encodes the batch again for each attempt, because a leader takes ownership of the bytes that it appends. */
function batchOf({ shipment: delivery, entries, timeOfDayMs }: Cargo): Uint8Array {
  const nowMs = timeOfDayMs()
  return encodeBatch({
    records: entries.map(({ entry: { key, value, headers, timestampMs } }) => ({
      ...(key && { key }),
      ...(value && { value }),
      headers,
      timestampMs: timestampMs === -1 ? nowMs : timestampMs,
    })),
    producer: { id: delivery.producerId, epoch: delivery.producerEpoch, baseSequence: 0 },
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
}
