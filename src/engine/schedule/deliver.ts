/**
 * Sends one shipment to the leader of its target, again and again until the target has it or refuses it for good.
 * Every try, of this broker or of one that led before it, has the same producer, epoch and sequence, so the target
 * appends one of them at most.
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
import { type Shipment } from '../../core/schedule/records.ts'
import { type Kept } from '../../core/schedule/round.ts'
import { type LeaderLookup } from '../term/leader-calls.ts'
import { type ScheduleParts } from './schedule-parts.ts'

export interface Cargo {
  readonly shipment: Shipment
  readonly entries: readonly Kept[]
  /** An earlier leader made the shipment, and may have sent it. */
  readonly isInherited: boolean
  readonly timeOfDayMs: () => number
}

/** How a shipment ended: without a reason, its records are in their topic. */
export interface ShipmentEnd {
  readonly reason?: string
  /** The target has none of the records, and may take some of them without the others. */
  readonly isDivisible?: boolean
}

/** Refusals that one record may bring upon its whole batch. */
const recordCodes: readonly ErrorCode[] = [
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'MESSAGE_TOO_LARGE',
]

const requestTimeoutMs = 10_000
/** A shipment that has not arrived after so long is told of, once. */
const patienceMs = 10_000

/** Undefined when `signal` aborted first. */
export async function deliver(
  parts: ScheduleParts,
  cargo: Cargo,
  signal: AbortSignal,
): Promise<ShipmentEnd | undefined> {
  const { clock, telemetry } = parts.ports
  const topic = cargo.entries[0]?.entry.topic
  // After an unclean election a compacted log may have a shipment, and neither its end nor its entries.
  if (topic === undefined) return {}
  const { topicId, partition, ids } = cargo.shipment
  const leader: LeaderLookup = () =>
    parts.metadata.current().topics.get(topicId)?.partitions.at(partition)?.leader
  const retries = parts.leaderCalls.retries(leader, { signal })
  let tellAtMs = clock.nowMs() + patienceMs
  let mayHaveArrived = cargo.isInherited
  while (!signal.aborted) {
    const image = parts.metadata.current()
    if (!image.topics.has(topicId))
      return { reason: withDoubt(goneReason(image, topic), mayHaveArrived) }
    const error = await sendOnce(parts, cargo, leader, signal)
    // A later epoch at the target is of a later shipment, and that is made only after this one has ended.
    if (error === undefined || error.code === 'INVALID_PRODUCER_EPOCH') return {}
    if (isFinal(error, cargo)) {
      // Records that may have arrived must not go again under another epoch.
      const isDivisible = !mayHaveArrived && ids.length > 1 && recordCodes.includes(error.code)
      return { reason: withDoubt(error.message, mayHaveArrived), isDivisible }
    }
    mayHaveArrived ||= outcomeOf(error.code) === 'unknown'
    if (clock.nowMs() >= tellAtMs) {
      tellAtMs = Infinity
      const why = { topic, partition, count: ids.length, code: error.code, reason: error.message }
      telemetry.log('warn', 'scheduled-records-late', why)
    }
    if (!(await retries.backOff())) break
  }
  return undefined
}

/** Whether the target would refuse the records however often they came. */
function isFinal({ code }: ItemError, { entries }: Cargo): boolean {
  // The time of delivery is refused only while the clocks of two brokers differ.
  if (code === 'INVALID_TIMESTAMP') return entries.some(({ entry }) => entry.timestampMs !== -1)
  const isOfBrokers = code.endsWith('_AUTHORIZATION_FAILED') || code.startsWith('SASL_')
  return !isRetriable(code) && outcomeOf(code) === 'refused' && !isOfBrokers
}

/** Undefined when the target has the records. */
async function sendOnce(
  { leaderCalls }: ScheduleParts,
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

/** Made anew for each try: a leader keeps the bytes that it appends. */
function batchOf({ shipment, entries, timeOfDayMs }: Cargo): Uint8Array {
  const nowMs = timeOfDayMs()
  return encodeBatch({
    records: entries.map(({ entry: { key, value, headers, timestampMs } }) => ({
      ...(key && { key }),
      ...(value && { value }),
      headers,
      timestampMs: timestampMs === -1 ? nowMs : timestampMs,
    })),
    producer: { id: shipment.producerId, epoch: shipment.producerEpoch, baseSequence: 0 },
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
}
