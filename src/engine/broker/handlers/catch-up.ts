/**
 * Lets a request see the metadata changes that were acknowledged before it. The controller responds as soon as a change
 * is committed, so the client's next request can reach a broker that has not applied it. Both waits are limited, so that
 * requests succeed without a controller and despite a hung broker.
 */
import { type NodeId, type Offset } from '../../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../../core/api/error-code.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { forward } from './forward.ts'

const waitMsMax = 2000
const pollMsMax = 50

/** The quorum leader's high watermark, and the limits of the wait for it. */
interface Target {
  readonly offset: Offset
  readonly remainingMs: () => number
  readonly signal: AbortSignal
}

/** Waits for this broker's image. Returns a retriable rejection if it is still behind and lacks one of `topics`. */
export async function catchUp(
  deps: BrokerDeps,
  topics: readonly string[],
  context: RequestContext,
): Promise<Rejection | undefined> {
  const target = await fetchTarget(deps, context)
  if (target === undefined) return undefined
  const { metadata, identity, ports } = deps
  const isCurrent = await metadata.published.until(
    () => metadata.current().offset >= target.offset,
    {
      signal: target.signal,
      timeout: { clock: ports.clock, ms: target.remainingMs() },
    },
  )
  const unknown = topics.find((name) => !metadata.current().topicIds.has(name))
  if (isCurrent || unknown === undefined) return undefined
  const message = `broker ${identity.nodeId} is behind the controller, and cannot tell whether topic ${unknown} exists: try again`
  return reject('NOT_READY', message)
}

/**
 * Holds the response to a change of existing topics until the unfenced brokers have applied it. They would otherwise
 * report the old partition count, or acknowledge records for a deleted topic whose name is already in use again.
 */
export async function whenApplied<
  T extends { readonly topics: readonly { readonly error?: unknown }[] },
>(deps: BrokerDeps, outcome: Outcome<T>, context: RequestContext): Promise<Outcome<T>> {
  if (!outcome.ok || outcome.value.topics.every(({ error }) => error !== undefined)) return outcome
  const target = await fetchTarget(deps, context)
  if (target === undefined) return outcome
  const brokers = [...deps.metadata.current().brokers.values()].filter(({ isFenced }) => !isFenced)
  await Promise.all(brokers.map(async ({ id }) => awaitBroker(deps, id, target)))
  return outcome
}

async function awaitBroker(
  { peerConnections, ports }: BrokerDeps,
  id: NodeId,
  { offset, remainingMs, signal }: Target,
): Promise<void> {
  const call = { api: 'describe-features', request: {} } as const
  for (let pauseMs = 2; remainingMs() >= 1 && !signal.aborted; pauseMs *= 2) {
    const outcome = await peerConnections.request(id, call, { timeoutMs: remainingMs(), signal })
    if (outcome?.ok !== true || outcome.value.metadataOffset >= offset) return
    await sleep(ports.clock, Math.min(pauseMs, pollMsMax, remainingMs()), signal)
  }
}

async function fetchTarget(deps: BrokerDeps, context: RequestContext): Promise<Target | undefined> {
  const { leaderId, isSilent } = deps.leadership()
  if (leaderId === undefined || isSilent === true) return undefined
  const { clock } = deps.ports
  const { principal, signal = deps.background.signal } = context
  const nowMs = clock.nowMs()
  const deadlineAtMs = nowMs + Math.min(waitMsMax, (context.deadlineAtMs - nowMs) / 2)
  const quorum = await forward(deps, 'describe-quorum', {}, { deadlineAtMs, principal, signal })
  const remainingMs = (): number => Math.max(0, deadlineAtMs - clock.nowMs())
  return quorum.ok ? { offset: quorum.value.highWatermark, remainingMs, signal } : undefined
}
