/**
 * Records the share fetches of one member as events for the queue checker. It also injects faults that `SimNetwork`
 * rarely aims at these requests: a lost response, or a request that arrives long after the member has retried it. A
 * `return` may even arrive just after the member has received records again.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import {
  unpackAccepts,
  unpackAcquired,
} from '../../../../src/features/queues/core/api/packed-shares.ts'
import {
  type OffsetRange,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from '../../../../src/features/queues/core/api/share-groups.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Transport } from '../../../../src/ports/transport.ts'
import { type QueueEvent } from '../checker/queue-checker.ts'
import { wrapRequests } from '../network/wrap-requests.ts'

export interface QueueRecorder {
  readonly member: string
  /** The simulation's clock. A member's own clock fires no timers while the member is paused. */
  readonly clock: Clock
  readonly random: Random
  /** Probability of a fault for a request that carries acknowledgements or returns records. */
  readonly faultChance: number
  /** Whether requests with a `return` are often held back until the next delivery. */
  readonly delaysReturns?: boolean
  readonly record: (event: QueueEvent) => void
  readonly nameOf: (topicId: string, partition: number) => string
}

const delayMsMax = 1500

/** Wraps a transport, so that share fetches are recorded and sometimes fail. */
export function withQueueRecorder(transport: Transport, recorder: QueueRecorder): Transport {
  const { clock, random, faultChance } = recorder
  const heldBack: (() => void)[] = []
  return wrapRequests(transport, (channel) => async (api, request, options) => {
    if (api !== 'share-fetch') return channel.request(api, request, options)
    const packed = request as ShareFetchRequest
    const partitions = packed.partitions.map(unpackAccepts)
    const sent = { request: { ...packed, partitions }, sentAtMs: clock.nowMs() }
    const hasAcknowledgements = recordAcknowledgements(recorder, sent)
    const sendLate = (): void => {
      const ignore = (): void => undefined
      channel.request(api, request, { timeoutMs: options.timeoutMs }).then(ignore, ignore)
    }
    if (recorder.delaysReturns === true && hasReturn(sent.request) && random.chance(0.5)) {
      heldBack.push(sendLate)
      throw new TransportFault('disconnected', 'the return is delayed')
    }
    if (hasAcknowledgements && random.chance(faultChance / 2)) {
      clock.after(random.next() * delayMsMax, sendLate)
      throw new TransportFault('disconnected', 'the request is delayed')
    }
    const outcome = await channel.request(api, request, options)
    const response = outcome as Outcome<ShareFetchResponse>
    if (!response.ok || response.value.partitions.length === 0) return outcome
    const fetched = { ...response.value, partitions: response.value.partitions.map(unpackAcquired) }
    recordResponse(recorder, { ...sent, broker: String(channel.peer()?.nodeId) }, fetched)
    if (fetched.partitions.some(({ acquired }) => acquired.length > 0))
      for (const send of heldBack.splice(0)) clock.after(1, send)
    if (random.chance(faultChance / 2))
      throw new TransportFault('disconnected', 'the response is lost')
    return outcome
  })
}

function hasReturn({ partitions }: ShareFetchRequest): boolean {
  return partitions.some((one) => one.acknowledgements.some(({ type }) => type === 'return'))
}

interface SentFetch {
  readonly request: ShareFetchRequest
  readonly sentAtMs: number
}

function recordAcknowledgements(
  { member, record, nameOf }: QueueRecorder,
  { request, sentAtMs }: SentFetch,
): boolean {
  if (request.isLeaving === true) record({ type: 'leaves', member, sentAtMs })
  for (const { topicId, partition, acknowledgements } of request.partitions)
    for (const { type: acknowledgeType, deliveryCount, ...range } of acknowledgements)
      for (const at of offsetsIn(range)) {
        const recordName = `${nameOf(topicId, partition)}@${at}`
        record({ type: 'said', member, recordName, sentAtMs, acknowledgeType, deliveryCount })
      }
  return request.partitions.some(({ acknowledgements }) => acknowledgements.length > 0)
}

function recordResponse(
  { member, clock, record, nameOf }: QueueRecorder,
  { request, ...sent }: SentFetch & { readonly broker: string },
  response: ShareFetchResponse,
): void {
  const lock = request.worker && { lockMs: response.lockMs }
  for (const { topicId, partition, acknowledgeError, lost, acquired } of response.partitions) {
    const eventFields = (at: number) => {
      return {
        member,
        ...sent,
        atMs: clock.nowMs(),
        recordName: `${nameOf(topicId, partition)}@${at}`,
      }
    }
    const entry = request.partitions.find(
      (one) => one.topicId === topicId && one.partition === partition,
    )
    const acknowledged = acknowledgeError === undefined ? (entry?.acknowledgements ?? []) : []
    const lostOffsets = new Set(lost.flatMap(offsetsIn))
    for (const { type: acknowledgeType, deliveryCount, ...range } of acknowledged)
      for (const at of offsetsIn(range).filter((one) => !lostOffsets.has(one)))
        record({ type: 'taken', ...eventFields(at), acknowledgeType, deliveryCount })
    for (const { deliveryCount, ...range } of acquired)
      for (const at of offsetsIn(range))
        record({ type: 'delivered', ...eventFields(at), deliveryCount, ...lock })
  }
}

/** Returns every offset in a range. */
export function offsetsIn({ first, last }: OffsetRange): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}
