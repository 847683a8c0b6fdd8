/**
 * Sends a list request to every live broker, since each knows only the groups or transactions that it coordinates. When
 * a broker fails, other brokers soon take over its coordinator partitions, so the whole round is retried to get a
 * complete list. A failed broker that no other can replace is reported as unresponsive.
 */
import { type NodeId } from '../../base/id.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import { reject } from '../../protocol/core/api/error-code.ts'
import { offsetsTopic, transactionsTopic } from '../../protocol/core/api/internal-topics.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from './cluster-view.ts'
import { errorOfRejection, type SluiceError, sluiceErrorOf } from '../errors.ts'
import { type CallOptions } from '../records.ts'
import { type Deadline, remainingMs } from './deadline.ts'

/** After this time, the listing stops waiting for unresponsive brokers. */
const retryWindowMs = 5000
/** Timeout of one request to one broker. */
const attemptMs = 2000
const pauseMs = 200
const concurrencyMax = 8

/** A registered broker that did not respond, or that is down with no other broker able to take over. */
export interface UnresponsiveBroker {
  /** Node ID of the broker. */
  readonly id: number
  /** Why its entries are missing. */
  readonly error: SluiceError
}

/** Options for a listing that is collected from all brokers. */
export interface ListOptions extends CallOptions {
  /**
   * Called for each broker that did not respond, whose entries are then omitted. Without this callback, the call
   * rejects with that broker's error.
   */
  readonly onUnresponsiveBroker?: (broker: UnresponsiveBroker) => void
}

/** APIs that each broker serves for the groups or transactions that it coordinates. */
type ListApi = 'list-groups' | 'list-transactions'

/** Returns the responses of all live brokers or, with `onUnresponsiveBroker`, of those that respond. */
export async function requestAllBrokers<A extends ListApi>(
  cluster: ClusterView,
  api: A,
  request: Apis[A]['request'],
  call: { readonly deadline: Deadline; readonly options: ListOptions },
): Promise<readonly Apis[A]['response'][]> {
  const { clock } = cluster.ports
  const { deadline, options } = call
  const untilMs = clock.nowMs() + Math.min(retryWindowMs, remainingMs(clock, deadline) / 2)
  for (;;) {
    await cluster.refreshUntilReached(deadline)
    const brokers = cluster.cache.brokers.filter(({ isFenced }) => !isFenced)
    const responses: Apis[A]['response'][] = []
    const unresponsive: UnresponsiveBroker[] = []
    await mapBounded(concurrencyMax, brokers, async ({ id }) => {
      try {
        responses.push(await sendOne(cluster, id, { api, request, deadline }))
      } catch (cause) {
        const error = sluiceErrorOf(cause, `the request ${api}`)
        if (!error.isRetriable) throw error
        unresponsive.push({ id, error })
      }
    })
    unresponsive.push(
      ...awaitedBrokersIn(api, responses).filter(
        ({ id }) => !unresponsive.some((one) => one.id === id),
      ),
    )
    const [first] = unresponsive
    if (first === undefined) return responses
    if (clock.nowMs() + pauseMs >= untilMs) {
      const report = options.onUnresponsiveBroker
      if (report === undefined || responses.length === 0) throw first.error
      for (const broker of unresponsive) report.call(options, broker)
      return responses
    }
    await sleep(clock, pauseMs, deadline.signal)
  }
}

/**
 * The brokers that the responses report as awaited. A coordinator partition on such a broker has no leader, so no
 * response includes its entries.
 */
function awaitedBrokersIn(
  api: ListApi,
  responses: readonly Apis[ListApi]['response'][],
): readonly UnresponsiveBroker[] {
  const topic = api === 'list-groups' ? offsetsTopic : transactionsTopic
  const message = `a partition of ${topic} has no leader: sluice topic describe ${topic}`
  const ids = new Set(responses.flatMap(({ awaitedBrokers = [] }) => awaitedBrokers))
  return [...ids].map((id) => ({
    id,
    error: errorOfRejection(reject('COORDINATOR_NOT_AVAILABLE', message)),
  }))
}

async function sendOne<A extends ListApi>(
  cluster: ClusterView,
  id: NodeId,
  call: { readonly api: A; readonly request: Apis[A]['request']; readonly deadline: Deadline },
): Promise<Apis[A]['response']> {
  const { api, request, deadline } = call
  const timeoutMs = Math.min(attemptMs, remainingMs(cluster.ports.clock, deadline, 2) / 2)
  const signal = deadline.signal === undefined ? {} : { signal: deadline.signal }
  const outcome = await cluster.request(id, api, request, { timeoutMs, ...signal })
  if (outcome.ok) return outcome.value
  throw errorOfRejection(outcome)
}
