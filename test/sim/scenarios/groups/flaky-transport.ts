/**
 * A transport between a group member and the brokers that injects faults into the few critical requests:
 *
 * - The coordinator applies a heartbeat, but the response is lost.
 * - A commit arrives long after the member has retried it.
 * - A heartbeat that reports owned partitions arrives just after the response to a newer heartbeat.
 *
 * `SimNetwork` can cause all of these, but rarely hits exactly these requests.
 */
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
} from '../../../../src/protocol/core/api/consumer-groups.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Transport } from '../../../../src/ports/transport.ts'
import { wrapRequests } from '../network/wrap-requests.ts'

/** Maximum delay of a commit, in ms. */
export const commitDelayMsMax = 1500

export interface FlakyTransportOptions {
  readonly clock: Clock
  readonly random: Random
  /** Probability of a fault for each commit, each report of owned partitions, and each response with an assignment. */
  readonly faultChance: number
}

export function flakyTransport(transport: Transport, options: FlakyTransportOptions): Transport {
  const { clock, random, faultChance } = options
  const heldReports: (() => void)[] = []
  return wrapRequests(transport, (channel) => async (api, request, how) => {
    const sendLate = (): void => {
      const ignore = (): void => undefined
      channel.request(api, request, { timeoutMs: how.timeoutMs }).then(ignore, ignore)
    }
    if (reportsOwned(api, request) && random.chance(faultChance)) {
      heldReports.push(sendLate)
      throw new TransportFault('disconnected', 'the heartbeat is delayed')
    }
    if (api === 'commit-offsets' && random.chance(faultChance)) {
      clock.after(random.next() * commitDelayMsMax, sendLate)
      throw new TransportFault('disconnected', 'the commit is delayed')
    }
    const outcome = await channel.request(api, request, how)
    if (hasAssignment(api, outcome) && random.chance(0.5)) heldReports.shift()?.()
    if (hasAssignment(api, outcome) && random.chance(faultChance))
      throw new TransportFault('disconnected', 'the response is lost')
    return outcome
  })
}

function reportsOwned(api: ApiName, request: unknown): boolean {
  if (api !== 'consumer-group-heartbeat') return false
  return (request as ConsumerGroupHeartbeatRequest).owned !== undefined
}

/** Whether the response carries an assignment. */
function hasAssignment(api: ApiName, outcome: Outcome<unknown>): boolean {
  if (api !== 'consumer-group-heartbeat' || !outcome.ok) return false
  return (outcome.value as ConsumerGroupHeartbeatResponse).assignment !== undefined
}
