/** Waits until a topic appears in the client's metadata, or until the client has first reached its cluster. */
import { isRetriable } from '../../protocol/core/api/error-code.ts'
import { type TopicDescription } from '../../protocol/core/api/metadata.ts'
import { type Clock } from '../../ports/clock.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { type CallOptions } from '../records.ts'
import { type Deadline } from './deadline.ts'

/** How long an unknown topic is retried. It may have just been created, and brokers learn of it at different times. */
const unknownTopicMs = 3000
const unknownTopicPauseMs = 50

/**
 * Returns fresh metadata for a topic, with at least one partition. The caller must have called `use` for it. Rejects
 * with the broker's error code.
 */
export async function awaitTopic(
  cluster: ClusterView,
  name: string,
  deadline: Deadline,
): Promise<TopicDescription> {
  const { clock } = cluster.ports
  let missingUntilMs = Infinity
  for (;;) {
    await cluster.refreshUntilReached(deadline)
    const topic = cluster.cache.topic(name)
    if (topic?.id !== undefined && topic.partitions.length > 0) return topic
    if (topic?.error !== undefined) {
      if (missingUntilMs === Infinity) missingUntilMs = clock.nowMs() + unknownTopicMs
      if (!isRetriable(topic.error.code) || clock.nowMs() >= missingUntilMs) {
        throw new SluiceError(topic.error.code, topic.error.message)
      }
    }
    await sleep(clock, unknownTopicPauseMs, deadline.signal)
  }
}

/** Shows a topic's new ID or partition count to this client's producers. The change has succeeded, so this never rejects. */
export async function refreshIfCached(
  cluster: ClusterView,
  name: string,
  { signal, timeoutMs = Infinity }: CallOptions,
): Promise<void> {
  if (cluster.cache.topic(name)?.id === undefined) return
  const atMs = cluster.ports.clock.nowMs() + Math.min(unknownTopicMs, timeoutMs / 2)
  await cluster.refresh({ atMs, ...(signal && { signal }) }).catch(() => undefined)
}

const unknownTopicCodes: readonly string[] = ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID']

/**
 * Repeats an idempotent call while it rejects with an unknown topic, for as long as `awaitTopic` waits. It is for calls
 * that depend on one broker's metadata, such as the coordinator's, instead of the client's.
 */
export async function retryUnknownTopic<T>(
  clock: Clock,
  deadline: Deadline,
  attempt: () => Promise<T>,
  codes = unknownTopicCodes,
): Promise<T> {
  let missingUntilMs: number | undefined
  for (;;) {
    try {
      return await attempt()
    } catch (cause) {
      if (!(cause instanceof SluiceError && codes.includes(cause.code))) throw cause
      missingUntilMs ??= Math.min(clock.nowMs() + unknownTopicMs, deadline.atMs)
      if (clock.nowMs() + 2 * unknownTopicPauseMs >= missingUntilMs) throw cause // no time for another attempt
    }
    await sleep(clock, unknownTopicPauseMs, deadline.signal)
  }
}

/** Error codes of calls that reached no broker. */
const unreachableCodes: readonly string[] = ['BROKER_UNREACHABLE', 'TIMED_OUT']

/** Waits indefinitely for the first connection to the cluster, as during an outage. The client logs the wait. */
export async function awaitCluster(
  cluster: ClusterView,
  signal: AbortSignal | undefined,
  isStopped: () => boolean = () => false,
): Promise<void> {
  while (cluster.cache.clusterId === undefined && !isStopped()) {
    try {
      await cluster.refreshUntilReached({ atMs: Infinity, ...(signal && { signal }) })
    } catch (cause) {
      const isUnreachable = cause instanceof SluiceError && unreachableCodes.includes(cause.code)
      if (!isUnreachable || cluster.isClosed) throw cause
    }
  }
}
