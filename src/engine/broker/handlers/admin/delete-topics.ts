/**
 * Handles DeleteTopics. The response waits until no broker acknowledges records for the topics any more, because the
 * client may reuse their names at once. A broker with a replica either confirms the deletion or loses its session.
 */
import { type NodeId } from '../../../../base/id.ts'
import {
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
} from '../../../../core/api/cluster-admin.ts'
import { type Outcome } from '../../../../core/api/error-code.ts'
import { type RequestContext } from '../../../../core/api/request-context.ts'
import { type MetadataImage } from '../../../../core/metadata/image/image.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { awaitBrokers, fetchTarget, type Target } from '../catch-up.ts'
import { forward } from '../forward.ts'

const attemptMsMax = 1000
const retryMs = 100

export async function deleteTopics(
  deps: BrokerDeps,
  request: DeleteTopicsRequest,
  context: RequestContext,
): Promise<Outcome<DeleteTopicsResponse>> {
  const before = deps.metadata.current()
  const outcome = await forward(deps, 'delete-topics', request, context)
  if (!outcome.ok) return outcome
  const topics = outcome.value.topics.flatMap(({ name, error }) => (error ? [] : name))
  if (topics.length === 0) return outcome
  const target = await fetchTarget(deps, context, 'required')
  const announcements = hostsOf(before, topics).map(async (brokerId) => {
    if (target !== undefined && (await announce(deps, brokerId, topics, target))) return
    deps.ports.telemetry.log('warn', 'topic-deletion-unconfirmed', {
      brokerId,
      topics: topics.join(),
    })
  })
  await Promise.all([...announcements, awaitBrokers(deps, target)])
  return outcome
}

/** A topic that is newer than the image may be on any broker. */
function hostsOf(image: MetadataImage, topics: readonly string[]): readonly NodeId[] {
  const ids = topics.flatMap((name) => {
    const id = image.topicIds.get(name)
    const topic = id === undefined ? undefined : image.topics.get(id)
    return topic?.partitions.flatMap(({ replicas }) => replicas) ?? [...image.brokers.keys()]
  })
  return [...new Set(ids)]
}

/** Returns false if the broker has neither responded nor been fenced in time. */
async function announce(
  { identity, metadata, peerConnections, ports }: BrokerDeps,
  id: NodeId,
  topics: readonly string[],
  { offset, remainingMs, signal }: Target,
): Promise<boolean> {
  const request = { brokerId: identity.nodeId, paddingBytes: 0, deletion: { topics, offset } }
  while (metadata.current().brokers.get(id)?.isFenced === false) {
    if (remainingMs() < 1 || signal.aborted) return false
    const options = { timeoutMs: Math.min(attemptMsMax, remainingMs()), signal }
    // An older release may reject the probe, and would do so again.
    if (await peerConnections.request(id, { api: 'probe-broker', request }, options)) break
    await sleep(ports.clock, Math.min(retryMs, remainingMs()), signal)
  }
  return true
}
