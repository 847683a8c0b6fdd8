/**
 * Forwards admin requests to the active controller. It retries until the deadline while no controller is known or the
 * request certainly did not arrive. If the request may have arrived, only a read is retried, and a write fails with
 * `UNKNOWN_OUTCOME`. At the deadline, the error blames the quorum only if the controller was seen to be missing.
 */
import { type ApiName, type Apis } from '../../../core/api/apis.ts'
import { reject, type Outcome } from '../../../core/api/error-code.ts'
import { operationOf } from '../../../core/api/operations.ts'
import { localNodePrincipal, type RequestContext } from '../../../core/api/request-context.ts'
import { faultOutcome, TransportFault } from '../../ports/fault.ts'
import { type BrokerDeps } from '../broker-deps.ts'

const retryMs = 100
const responseMarginMsMax = 100

const noController = reject(
  'NOT_CONTROLLER',
  'no active controller is known to the brokers: check that a majority of the controllers is running, then retry',
)

/** A request without a principal is the broker's own. */
export async function forward<A extends ApiName>(
  deps: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal'> & { readonly principal?: string },
): Promise<Outcome<Apis[A]['response']>> {
  const { principal = localNodePrincipal } = context
  if (!deps.forwarded.admits(principal)) {
    const message = `too many requests of ${principal} are waiting for the controller: try again shortly`
    return reject('THROTTLED', message)
  }
  deps.forwarded.take(principal)
  try {
    return await forwardWithRetries(deps, api, request, context)
  } finally {
    deps.forwarded.release(principal)
  }
}

async function forwardWithRetries<A extends ApiName>(
  deps: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal'>,
): Promise<Outcome<Apis[A]['response']>> {
  const { clock } = deps.ports
  const budgetMs = context.deadlineAtMs - clock.nowMs()
  // Reserves time to respond that no controller was found.
  const responseMarginMs = Math.min(responseMarginMsMax, budgetMs / 10)
  let isControllerAbsent = false
  for (;;) {
    const remainingMs = context.deadlineAtMs - clock.nowMs() - responseMarginMs
    if (remainingMs <= 0 || context.signal?.aborted === true) {
      const { leaderId, isSilent } = deps.leadership()
      if (isControllerAbsent || leaderId === undefined || isSilent === true) return noController
      const message = `the request ${api} timed out before the controller responded: retry with a longer timeout`
      return reject('REQUEST_TIMED_OUT', message)
    }
    const outcome = await tryOnce(deps, api, request, { remainingMs, context })
    if (typeof outcome !== 'string') return outcome
    isControllerAbsent ||= outcome === 'absent'
    const timeout = { clock, ms: Math.min(retryMs, remainingMs) }
    await deps.controllerChanged.wait({
      timeout,
      ...(context.signal && { signal: context.signal }),
    })
  }
}

async function tryOnce<A extends ApiName>(
  deps: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  attempt: { readonly remainingMs: number; readonly context: Pick<RequestContext, 'signal'> },
): Promise<Outcome<Apis[A]['response']> | 'absent' | 'unanswered'> {
  const { signal } = attempt.context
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
  }
}
