/**
 * Handles DeleteTopics. The response waits until no broker acknowledges records for the topics any more, because the
 * client may reuse their names at once. Each broker either confirms the deletion or loses its session. Otherwise
 * the topics get `REQUEST_TIMED_OUT`, as in Kafka for a deletion that has begun.
 */
import { type NodeId } from '../../../../base/id.ts'
import {
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { sleep } from '../../../../runtime/sleep.ts'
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
  const outcome = await forward(deps, 'delete-topics', request, context)
  if (!outcome.ok) return outcome
  const topics = outcome.value.topics.flatMap(({ name, error }) => (error ? [] : name))
  if (topics.length === 0) return outcome
  const target = await fetchTarget(deps, context, 'required')
  await awaitBrokers(deps, target)
  const unconfirmed: NodeId[] = []
  const announcements = Array.from(deps.metadata.current().brokers.keys(), async (brokerId) => {
    if (target !== undefined && (await announce(deps, brokerId, topics, target))) return
    unconfirmed.push(brokerId)
    deps.ports.telemetry.log('warn', 'topic-deletion-unconfirmed', {
      brokerId,
      topics: topics.join(),
    })
  })
  await Promise.all(announcements)
  if (unconfirmed.length === 0) return outcome
  const brokers = unconfirmed.toSorted((one, other) => one - other).join(', ')
  const results = outcome.value.topics.map(({ name, error }) => {
    const message = `topic ${name} is being deleted, but broker ${brokers} has not confirmed that in time and may still accept its records: do not reuse the name until this command passes: sluice doctor`
    return { name, error: error ?? ({ code: 'REQUEST_TIMED_OUT', message } as const) }
  })
  return { ok: true, value: { topics: results } }
}

/** Returns false if the broker has neither responded nor been fenced in time. */
async function announce(
  { identity, metadata, nodeConfig, peerConnections, ports }: BrokerDeps,
  id: NodeId,
  topics: readonly string[],
  { offset, remainingMs, signal }: Target,
): Promise<boolean> {
  const request = { brokerId: identity.nodeId, paddingBytes: 0, deletion: { topics, offset } }
  const isFenced = (): boolean => metadata.current().brokers.get(id)?.isFenced !== false
  // An image that is behind may show a broker as fenced that has returned since.
  if (isFenced() && metadata.current().offset >= offset) return true
  do {
    if (remainingMs() < 1 || signal.aborted) return false
    const options = { timeoutMs: Math.min(attemptMsMax, remainingMs()), signal }
    if (await peerConnections.request(id, { api: 'probe-broker', request }, options)) return true
    await sleep(ports.clock, Math.min(retryMs, remainingMs()), signal)
  } while (!isFenced())
  // The broker counts its session from the last response, which the controller may have held.
  const heldMs = nodeConfig.settings['broker.heartbeat.interval.ms']
  await sleep(ports.clock, Math.min(heldMs, remainingMs()), signal)
  return true
}
