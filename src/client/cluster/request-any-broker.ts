/**
 * Sends a request that any broker can handle or forward, or one that is meant for a specific broker. Retriable errors
 * are retried until the deadline. A change whose response was lost is retried only if it is idempotent
 * (`isIdempotent`). Otherwise the call fails with an `unknown` outcome.
 */
import { type TopicDescription } from '../../protocol/core/api/metadata.ts'
import { type Apis, operationOf, type AnyBrokerApi } from '../../protocol/core/api/apis.ts'
import { outcomeOf, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Address } from '../core/address.ts'
import { retryBackoff } from '../core/retry-policy.ts'
import { faultOutcome, TransportFault } from '../../ports/fault.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { uncertainResponse, uncertainError } from './lost-response.ts'
import { checkDeadline, remainingMs, timedOut, type Deadline } from './deadline.ts'

/** Timeout of one attempt of a read, after which another broker is tried. */
const readAttemptMs = 10_000

/** The deadline and target of a request. */
export interface AnyBrokerOptions {
  readonly deadline: Deadline
  /**
   * ID of the only broker that can handle the request. Default: any broker. A function is called before each attempt,
   * since a coordinator can move.
   */
  readonly to?: number | (() => Promise<number>)
  /** Whether the request is safe to retry after a lost response. Default: as declared for the API. */
  readonly isIdempotent?: boolean
  /** For a read that a broker answers at once: the timeout of the first attempt at each broker. */
  readonly firstAttemptMs?: number
}

/** Tries one broker after another, or only the broker `to`, until one responds. Rejects with `SluiceError`. */
export async function requestAnyBroker<A extends AnyBrokerApi>(
  cluster: ClusterView,
  api: A,
  request: Apis[A]['request'],
  options: AnyBrokerOptions,
): Promise<Apis[A]['response']> {
  const attempts = { wasResponseLost: false }
  try {
    const response = await requestWithRetries(cluster, { api, request, attempts }, options)
    return attempts.wasResponseLost ? uncertainResponse(response) : response
  } catch (cause) {
    throw attempts.wasResponseLost && cause instanceof SluiceError ? uncertainError(cause) : cause
  }
}

async function requestWithRetries<A extends AnyBrokerApi>(
  cluster: ClusterView,
  call: {
    readonly api: A
    readonly request: Apis[A]['request']
    readonly attempts: { wasResponseLost: boolean }
  },
  {
    deadline,
    to,
    firstAttemptMs = readAttemptMs,
    isIdempotent = operationOf(call.api).isIdempotent === true,
  }: AnyBrokerOptions,
): Promise<Apis[A]['response']> {
  const { api, request, attempts } = call
  const { clock, entropy } = cluster.ports
  const backoff = new Backoff(retryBackoff, entropy)
  const what = `the request ${api}`
  const tooLateMs = Math.min(150, remainingMs(clock, deadline) / 5)
  const sinceMs = clock.nowMs()
  let last: SluiceError | undefined
  for (let attemptMs = firstAttemptMs; ; attemptMs = readAttemptMs) {
    checkDeadline(clock, deadline, { what, why: () => last ?? cluster.waits.reason() })
    if (cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    if (cluster.cache.clusterId === undefined) await cluster.refreshUntilReached(deadline)
    const target = typeof to === 'function' ? await to() : to
    const isKnown = target === undefined || cluster.cache.brokers.some(({ id }) => id === target)
    if (!isKnown) await cluster.refreshUntilReached(deadline)
    const candidates =
      target === undefined ? cluster.candidates() : [cluster.addressOfBroker(target)]
    for (const address of candidates) {
      const outcome = await sendOne(cluster, address, { api, request, deadline, attemptMs })
      if (outcome.ok) return outcome.value
      const { error } = outcome
      if (error.isRetriable) cluster.waits.failed({ what, why: error, sinceMs })
      const isLost = error.code === 'UNKNOWN_OUTCOME' || error.code === 'BROKER_UNREACHABLE'
      if (isLost && error.outcome === 'unknown' && isIdempotent) attempts.wasResponseLost = true
      else if (error.outcome === 'unknown' || !error.isRetriable) throw error
      // Keeps the most informative error: a broker's error response says more than an unreachable broker or a timeout.
      const isNoResponse = error.code === 'BROKER_UNREACHABLE' || error.code === 'TIMED_OUT'
      if (last === undefined || !isNoResponse) last = error
      // With this little time left, another attempt would most likely just time out.
      if (deadline.signal?.aborted === true || remainingMs(clock, deadline) <= tooLateMs) break
    }
    const pauseMs = backoff.nextMs()
    if (remainingMs(clock, deadline) <= Math.max(pauseMs, tooLateMs)) {
      throw last ?? timedOut(what, 'refused')
    }
    await sleep(clock, pauseMs, deadline.signal)
    cluster.refreshSoon()
  }
}

/** Describes a topic without auto-creating it. Returns undefined if it does not exist. */
export async function existingTopic(
  cluster: ClusterView,
  name: string,
  deadline: Deadline,
): Promise<TopicDescription | undefined> {
  const request = { topics: [name], createsNothing: true } as const
  const [topic] = (await requestAnyBroker(cluster, 'metadata', request, { deadline })).topics
  if (topic?.error === undefined) return topic
  if (topic.error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return undefined
  throw new SluiceError(topic.error.code, topic.error.message)
}

type BrokerResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: SluiceError }

async function sendOne<A extends AnyBrokerApi>(
  cluster: ClusterView,
  address: Address,
  call: {
    readonly api: A
    readonly request: Apis[A]['request']
    readonly deadline: Deadline
    readonly attemptMs: number
  },
): Promise<BrokerResult<Apis[A]['response']>> {
  const { api, request, deadline, attemptMs } = call
  const isRead = operationOf(api).isRead === true
  const leftOfCallMs = remainingMs(cluster.ports.clock, deadline, 1)
  const timeoutMs = isRead ? Math.min(leftOfCallMs, attemptMs) : leftOfCallMs
  const signal = deadline.signal === undefined ? {} : { signal: deadline.signal }
  let outcome: Outcome<Apis[A]['response']>
  try {
    outcome = await cluster.requestAt(address, api, request, { timeoutMs, ...signal })
  } catch (cause) {
    if (!(cause instanceof TransportFault)) throw cause
    const error = faultError(cluster, api, cause)
    // A read has no side effects, so it can be retried on another broker when it gets no response.
    const mayRepeat = isRead && cause.code !== 'cancelled' && faultOutcome(cause) === 'unknown'
    if (!mayRepeat) return { ok: false, error }
    const { code, message } = error
    return { ok: false, error: new SluiceError(code, message, { outcome: 'refused', cause }) }
  }
  if (outcome.ok) return outcome
  const details = { outcome: isRead ? 'refused' : outcomeOf(outcome.code) } as const
  return { ok: false, error: new SluiceError(outcome.code, outcome.message, details) }
}

/**
 * A broker waits for a controller until 100 ms before the deadline, so on a busy host its error response can arrive too
 * late. The timeout error therefore mentions the missing controller itself.
 */
function faultError({ cache }: ClusterView, api: AnyBrokerApi, cause: TransportFault): SluiceError {
  const what = `the request ${api}`
  if (cause.code !== 'timeout') return sluiceErrorOf(cause, what)
  if (operationOf(api).viaBrokers !== true || cache.controllerId !== undefined)
    return timedOut(what, 'unknown', cause)
  const message = `${what} timed out, and the brokers reported no active controller: check that a majority of the controllers is running`
  return new SluiceError('TIMED_OUT', message, { outcome: 'unknown', cause })
}
