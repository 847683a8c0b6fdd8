/**
 * Forwards admin requests to the active controller. It retries until the deadline while no controller is known or the
 * request certainly did not arrive. If the request may have arrived, only a read is retried, and a write fails with
 * `UNKNOWN_OUTCOME`. At the deadline, the error blames the quorum only if the controller was seen to be missing.
 */
import { type FairShare } from '../../../base/fair-share.ts'
import { type ApiName, type Apis, operationOf } from '../../../protocol/core/api/apis.ts'
import { reject, type Outcome, type Rejection } from '../../../protocol/core/api/error-code.ts'
import {
  localNodePrincipal,
  type RequestContext,
} from '../../../protocol/core/api/request-context.ts'
import { faultOutcome, TransportFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type Leadership } from '../../../cluster/raft/raft-driver.ts'
import { type Notifier } from '../../../runtime/notifier.ts'
import { type NodeConnection } from '../node-connection.ts'

export interface ForwardDeps {
  readonly ports: Ports
  /** The controller connection for forwarded client requests. */
  readonly adminConnection: NodeConnection
  /** The client requests that wait for the controller. */
  readonly forwarded: FairShare
  /** The leader of the metadata quorum, as known to this node. */
  readonly leadership: () => Leadership
  /** Notified when `leadership` changes. */
  readonly controllerChanged: Notifier
}

const retryMs = 100
const responseMarginMsMax = 100

const noController = reject(
  'NOT_CONTROLLER',
  'no active controller is known to the brokers: check that a majority of the controllers is running, then retry',
)

/** A request waits while its principal's share of `forwarded` is used up. Without a principal it is the broker's own. */
export async function forward<A extends ApiName>(
  deps: ForwardDeps,
  api: A,
  request: Apis[A]['request'],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal'> & { readonly principal?: string },
): Promise<Outcome<Apis[A]['response']>> {
  const { principal = localNodePrincipal } = context
  const { clock } = deps.ports
  const budgetMs = context.deadlineAtMs - clock.nowMs()
  // Reserves time to respond that no controller was found.
  const responseMarginMs = Math.min(responseMarginMsMax, budgetMs / 10)
  let isControllerAbsent = false
  let isAdmitted = true
  for (;;) {
    const remainingMs = context.deadlineAtMs - clock.nowMs() - responseMarginMs
    if (remainingMs <= 0 || context.signal?.aborted === true) {
      if (!isAdmitted) return throttled(principal)
      const { leaderId, isSilent } = deps.leadership()
      if (isControllerAbsent || leaderId === undefined || isSilent === true) return noController
      const message = `the request ${api} timed out before the controller responded: retry with a longer timeout`
      return reject('REQUEST_TIMED_OUT', message)
    }
    isAdmitted = deps.forwarded.admits(principal)
    if (isAdmitted) {
      const outcome = await tryOnce(deps, api, request, { remainingMs, context, principal })
      if (typeof outcome !== 'string') return outcome
      isControllerAbsent ||= outcome === 'absent'
    }
    const timeout = { clock, ms: Math.min(retryMs, remainingMs) }
    await deps.controllerChanged.wait({
      timeout,
      ...(context.signal && { signal: context.signal }),
    })
  }
}

function throttled(principal: string): Rejection {
  const message = `too many requests of ${principal} are waiting for the controller: try again shortly`
  return reject('THROTTLED', message)
}

async function tryOnce<A extends ApiName>(
  deps: ForwardDeps,
  api: A,
  request: Apis[A]['request'],
  attempt: {
    readonly remainingMs: number
    readonly context: Pick<RequestContext, 'signal'>
    readonly principal: string
  },
): Promise<Outcome<Apis[A]['response']> | 'absent' | 'unanswered'> {
  const { signal } = attempt.context
  deps.forwarded.take(attempt.principal)
  try {
    const options = { timeoutMs: attempt.remainingMs, ...(signal !== undefined && { signal }) }
    const outcome = await deps.adminConnection.request(api, request, options)
    return !outcome.ok && outcome.code === 'NOT_CONTROLLER' ? 'absent' : outcome
  } catch (cause) {
    if (!(cause instanceof TransportFault)) throw cause
    if (faultOutcome(cause) === 'refused') return 'absent'
    if (operationOf(api).isRead === true) return 'unanswered'
    return reject(
      'UNKNOWN_OUTCOME',
      `the controller's response to ${api} was lost: ${cause.message}`,
    )
  } finally {
    deps.forwarded.release(attempt.principal)
  }
}
