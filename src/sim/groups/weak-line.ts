/**
 * The line between a member of a group and the brokers, where faults strike the few requests that matter: the
 * coordinator does what it is asked, and its answer gets lost; or a commit arrives long after the member has
 * sent it again; or a report of what it owns arrives just when a newer one was answered. `SimNetwork` has all that,
 * but seldom around just these requests.
 */
import { type ApiName } from '../../core/api/apis.ts'
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
} from '../../core/api/consumer-groups.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type Random } from '../../base/random.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { TransportFault } from '../../engine/ports/fault.ts'
import { type Transport } from '../../engine/ports/transport.ts'
import { wrapRequests } from '../wrap-requests.ts'

/** How much later than it was sent a commit arrives at most, in ms. */
export const lateMsMax = 1500

/** The faults of one line. */
export interface WeakLineOptions {
  readonly clock: Clock
  readonly random: Random
  /** Share of the commits and reports, and of the answers with news for the member, that are struck. */
  readonly faultChance: number
}

/** The same transport over a weak line. */
export function weakened(transport: Transport, options: WeakLineOptions): Transport {
  const { clock, random, faultChance } = options
  const heldReports: (() => void)[] = []
  return wrapRequests(transport, (channel) => async (api, request, how) => {
    const sendLate = (): void => {
      const ignore = (): void => undefined
      channel.request(api, request, { timeoutMs: how.timeoutMs }).then(ignore, ignore)
    }
    if (tellsOwned(api, request) && random.chance(faultChance)) {
      heldReports.push(sendLate)
      throw new TransportFault('disconnected', 'the report is held up')
    }
    if (api === 'commit-offsets' && random.chance(faultChance)) {
      clock.after(random.next() * lateMsMax, sendLate)
      throw new TransportFault('disconnected', 'the commit is held up')
    }
    const outcome = await channel.request(api, request, how)
    if (hasNews(api, outcome) && random.chance(0.5)) heldReports.shift()?.()
    if (hasNews(api, outcome) && random.chance(faultChance))
      throw new TransportFault('disconnected', 'the answer is lost')
    return outcome
  })
}

function tellsOwned(api: ApiName, request: unknown): boolean {
  if (api !== 'consumer-group-heartbeat') return false
  return (request as ConsumerGroupHeartbeatRequest).owned !== undefined
}

/** Whether the answer tells a member which partitions it may have. */
function hasNews(api: ApiName, outcome: Outcome<unknown>): boolean {
  if (api !== 'consumer-group-heartbeat' || !outcome.ok) return false
  return (outcome.value as ConsumerGroupHeartbeatResponse).assignment !== undefined
}
