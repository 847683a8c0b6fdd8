/**
 * Lets a request see the metadata changes that were acknowledged before it. The controller responds as soon as a change
 * is committed, so the client's next request can reach a broker that has not applied it. The waits are limited, so that
 * requests succeed without a controller and despite a hung broker.
 */
import { type NodeId, type Offset } from '../../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { localNodePrincipal } from '../../../protocol/core/api/request-context.ts'
import { type NodeConfigContext } from '../../../config/effective-config.ts'
import { type MetadataPublisher } from '../../../cluster/raft/metadata-publisher.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type BrokerIdentity } from '../broker-identity.ts'
import { type PeerConnections } from '../peer-connections.ts'
import { forward, type ForwardDeps } from './forward.ts'

export interface CatchUpDeps extends ForwardDeps {
  readonly identity: BrokerIdentity
  readonly nodeConfig: NodeConfigContext
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly peerConnections: PeerConnections
}

/** `required` is for a caller that could lose data by acting on old metadata. It also waits for a controller. */
type Freshness = 'preferred' | 'required'

type Caller = Parameters<typeof forward>[3]

const briefWaitMs = 2000
const longWaitMsMin = 15_000
const pollMsMax = 50

/** The metadata offset to reach, and the limits of the wait for it. */
export interface Target {
  readonly offset: Offset
  readonly remainingMs: () => number
  readonly signal: AbortSignal
}

/** Waits for this broker's image. Returns a retriable rejection if it is still behind and lacks one of `topics`. */
export async function catchUp(
  deps: CatchUpDeps,
  topics: readonly string[],
  context: Caller,
): Promise<Rejection | undefined> {
  const target = await fetchTarget(deps, context, 'preferred')
  if (target === undefined || (await awaitImage(deps, target))) return undefined
  const { metadata, identity } = deps
  const unknown = topics.find((name) => !metadata.current().topicIds.has(name))
  if (unknown === undefined) return undefined
  const message = `broker ${identity.nodeId} is behind the controller, and cannot tell whether topic ${unknown} exists: try again`
  return reject('NOT_READY', message)
}

/** Like `catchUp`, for a read on which a change is based. Returns a retriable rejection unless the image is current. */
export async function requireCurrent(
  deps: CatchUpDeps,
  context: Caller,
): Promise<Rejection | undefined> {
  const target = await fetchTarget(deps, context, 'required')
  if (target !== undefined && (await awaitImage(deps, target))) return undefined
  const message = `broker ${deps.identity.nodeId} has not caught up with an active controller, so nothing was changed: try again`
  return reject('NOT_CONTROLLER', message)
}

async function awaitImage({ metadata, ports }: CatchUpDeps, target: Target): Promise<boolean> {
  return metadata.published.until(() => metadata.current().offset >= target.offset, {
    signal: target.signal,
    timeout: { clock: ports.clock, ms: target.remainingMs() },
  })
}

/** Holds the response to a change until the brokers have applied it. They would otherwise report the old state. */
export async function whenApplied<T>(
  deps: CatchUpDeps,
  outcome: Outcome<T>,
  context: Caller,
): Promise<Outcome<T>> {
  if (outcome.ok) await awaitBrokers(deps, await fetchTarget(deps, context, 'required'))
  return outcome
}

/** Waits until the unfenced brokers have reached the target, but briefly, and for at most half of its time. */
export async function awaitBrokers(deps: CatchUpDeps, target: Target | undefined): Promise<void> {
  if (target === undefined) return
  const spareMs = Math.max(target.remainingMs() / 2, target.remainingMs() - briefWaitMs)
  const brief = { ...target, remainingMs: () => Math.max(0, target.remainingMs() - spareMs) }
  const brokers = [...deps.metadata.current().brokers.values()].filter(({ isFenced }) => !isFenced)
  await Promise.all(brokers.map(async ({ id }) => awaitBroker(deps, id, brief)))
}

async function awaitBroker(
  { peerConnections, ports }: CatchUpDeps,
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

export async function fetchTarget(
  deps: CatchUpDeps,
  context: Caller,
  freshness: Freshness,
): Promise<Target | undefined> {
  const { leaderId, isSilent } = deps.leadership()
  if (freshness === 'preferred' && (leaderId === undefined || isSilent === true)) return undefined
  const { clock } = deps.ports
  const { principal = localNodePrincipal, signal = deps.background.signal } = context
  const nowMs = clock.nowMs()
  const deadlineAtMs = nowMs + waitMsOf(deps, freshness, context.deadlineAtMs - nowMs)
  const quorum = await forward(deps, 'describe-quorum', {}, { deadlineAtMs, principal, signal })
  const remainingMs = (): number => Math.max(0, deadlineAtMs - clock.nowMs())
  if (!quorum.ok) return undefined
  // A new leader's high watermark can be below what its predecessor committed, but its log end offset cannot.
  const leader = quorum.value.voters.find(({ nodeId }) => nodeId === quorum.value.leaderId)
  const end = freshness === 'required' ? leader?.logEndOffset : undefined
  return { offset: end ?? quorum.value.highWatermark, remainingMs, signal }
}

/** The long wait outlasts a session, even one that a controller failover renews. */
function waitMsOf(
  { nodeConfig: { settings } }: CatchUpDeps,
  freshness: Freshness,
  budgetMs: number,
): number {
  if (freshness === 'preferred') return Math.min(briefWaitMs, budgetMs / 2)
  return Math.min(
    Math.max(longWaitMsMin, 2 * settings['broker.session.timeout.ms']),
    0.95 * budgetMs,
  )
}
