/** Obtains an idempotent producer's ID with InitProducerId. Tries every broker, and retries until one responds. */
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { retryBackoff } from '../core/retry-policy.ts'
import { type Address } from '../core/address.ts'
import { TransportFault } from '../../ports/fault.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { withMissingPermissions } from '../cluster/permissions.ts'

const requestTimeoutMs = 3000

/**
 * Returns a unique producer ID, a non-retriable error, or undefined if `signal` aborted first. Write permission on any
 * topic also allows getting an ID, so an authorization error lists the missing permissions on the producer's `topics`.
 */
export async function requestProducerId(
  cluster: ClusterView,
  topics: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<number | SluiceError | undefined> {
  const { clock, entropy } = cluster.ports
  const backoff = new Backoff(retryBackoff, entropy)
  const sinceMs = clock.nowMs()
  while (!signal.aborted) {
    let canRetry = false
    let last: SluiceError | undefined
    for (const address of cluster.candidates()) {
      const result = await sendOne(cluster, address, signal)
      if (typeof result === 'number') return result
      last = result
      canRetry ||= result.isRetriable || result.outcome === 'unknown' || result.code === 'CANCELLED'
      if (result.code !== 'CANCELLED')
        cluster.waits.failed({ what: 'requesting a producer ID', why: result, sinceMs })
    }
    if (last !== undefined && !canRetry) {
      const sinks = [...topics].filter((name) => name !== scheduledTopic)
      return withMissingPermissions(cluster, last, { sinks }, signal)
    }
    cluster.refreshSoon()
    await sleep(clock, backoff.nextMs(), signal)
  }
  return undefined
}

async function sendOne(
  cluster: ClusterView,
  address: Address,
  signal: AbortSignal,
): Promise<number | SluiceError> {
  try {
    const options = { timeoutMs: requestTimeoutMs, signal }
    const outcome = await cluster.requestAt(address, 'init-producer-id', {}, options)
    if (outcome.ok) return outcome.value.producerId
    return new SluiceError(outcome.code, outcome.message)
  } catch (cause) {
    if (!(cause instanceof TransportFault)) throw cause
    return sluiceErrorOf(cause, 'requesting a producer ID')
  }
}
