/**
 * Lets a read see the metadata changes that were acknowledged before it. The controller responds as soon as a change is
 * committed, so the client's next request can reach a broker that has not applied it.
 */
import { reject, type Rejection } from '../../../core/api/error-code.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { forward } from './forward.ts'

const waitMsMax = 2000

/**
 * Waits for the quorum leader's high watermark, for a limited time. Returns a retriable rejection if the image is still
 * behind it and lacks one of `topics`. Without a leader the image is used as it is, so that reads work in an outage.
 */
export async function catchUp(
  deps: BrokerDeps,
  topics: readonly string[],
  context: RequestContext,
): Promise<Rejection | undefined> {
  const { leaderId, isSilent } = deps.leadership()
  if (leaderId === undefined || isSilent === true) return undefined
  const { metadata, background, identity } = deps
  const { clock } = deps.ports
  const { principal, signal = background.signal } = context
  const nowMs = clock.nowMs()
  const deadlineAtMs = nowMs + Math.min(waitMsMax, (context.deadlineAtMs - nowMs) / 2)
  const quorum = await forward(deps, 'describe-quorum', {}, { deadlineAtMs, principal, signal })
  if (!quorum.ok) return undefined
  const isCurrent = (): boolean => metadata.current().offset >= quorum.value.highWatermark
  const timeout = { clock, ms: deadlineAtMs - clock.nowMs() }
  if (await metadata.published.until(isCurrent, { signal, timeout })) return undefined
  const unknown = topics.find((name) => !metadata.current().topicIds.has(name))
  if (unknown === undefined) return undefined
  const message = `broker ${identity.nodeId} is behind the controller, and cannot tell whether topic ${unknown} exists: try again`
  return reject('NOT_READY', message)
}
