/**
 * Measures the round trips to a few brokers of other failure domains. A probe uses the connections of the replica
 * fetchers, so on a link with little bandwidth it waits behind the same records as an acknowledgement does.
 */
import { type BrokerEpoch, type NodeId } from '../../../base/id.ts'
import {
  type LinkSample,
  type ProbeBrokerResponse,
  probePaddingBytesMax,
} from '../../../protocol/core/api/demotion.ts'
import { failureDomainsOf } from '../../../cluster/metadata/core/hosts.ts'
import { type BrokerRegistration } from '../../../cluster/metadata/core/image/image.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type Channel } from '../../../ports/transport.ts'
import { type BrokerDeps } from '../broker-deps.ts'

interface Link {
  /** The registration that has responded. Until one does, its address may be wrong, which says nothing about the link. */
  reachedEpoch: BrokerEpoch | undefined
  isProbing: boolean
  /** When the oldest probe without a response was sent. */
  awaitedSinceMs: number | undefined
  roundTripMs: number
  usualMs: number
  transferMs: number | undefined
  transferDueAtMs: number
}

const probedPeers = 4
const probeTimeoutMs = 5000
/** A transfer stops at the first slow step. The last size is repeated, because TCP starts slowly. */
const transferStepsBytes = [16 * 1024, 64 * 1024, probePaddingBytesMax, probePaddingBytesMax]
const slowStepMs = 150
const transferPauseMsMin = 3000
/** The pause is at least this many times the transfer, which limits its share of a slow link. */
const transferPauseFactor = 30
const transferPauseMsMax = 15_000

export class LinkProber {
  readonly #deps: BrokerDeps
  readonly #onResponse: (id: NodeId, response: ProbeBrokerResponse) => void
  readonly #links = new Map<NodeId, Link>()
  #targets: readonly BrokerRegistration[] = []

  constructor(deps: BrokerDeps, onResponse: (id: NodeId, response: ProbeBrokerResponse) => void) {
    this.#deps = deps
    this.#onResponse = onResponse
  }

  /** Starts a probe on each link that has none in flight. */
  probe(wantsTransfers: boolean): void {
    const { background, metadata, ports } = this.#deps
    this.#targets = this.#chooseTargets()
    for (const [id, link] of this.#links) {
      if (!metadata.current().brokers.has(id)) this.#links.delete(id)
      else if (!this.#targets.some((target) => target.id === id)) link.reachedEpoch = undefined
    }
    for (const target of this.#targets) {
      const link = this.#linkTo(target.id)
      if (!link.isProbing)
        background.spawn('probe-link', async () => this.#measureRoundTrip(target, link))
      if (!wantsTransfers) link.transferMs = undefined
      else if (ports.clock.nowMs() >= link.transferDueAtMs && link.reachedEpoch === target.epoch)
        background.spawn('probe-transfer', async () => this.#measureTransfer(target.id, link))
    }
  }

  samples(): readonly LinkSample[] {
    const nowMs = this.#deps.ports.clock.nowMs()
    return this.#targets.flatMap(({ id, epoch }) => {
      const {
        reachedEpoch,
        awaitedSinceMs = nowMs,
        roundTripMs,
        usualMs,
        transferMs,
      } = this.#linkTo(id)
      if (reachedEpoch !== epoch) return []
      return {
        brokerId: id,
        roundTripMs: Math.round(Math.max(roundTripMs, nowMs - awaitedSinceMs)),
        usualMs: Math.round(usualMs),
        ...(transferMs !== undefined && { transferMs: Math.round(transferMs) }),
      }
    })
  }

  /** Takes the brokers that follow this one by ID, from as many failure domains as possible. */
  #chooseTargets(): readonly BrokerRegistration[] {
    const { nodeId } = this.#deps.identity
    const brokers = [...this.#deps.metadata.current().brokers.values()]
    const domains = failureDomainsOf(brokers)
    const peers = brokers
      .filter(({ id, isFenced }) => !isFenced && domains.get(id) !== domains.get(nodeId))
      .toSorted((left, right) => left.id - right.id)
    const ring = [
      ...peers.filter(({ id }) => id > nodeId),
      ...peers.filter(({ id }) => id < nodeId),
    ]
    const firsts = ring.filter(
      (broker) => broker === ring.find(({ id }) => domains.get(id) === domains.get(broker.id)),
    )
    return [...new Set([...firsts, ...ring])].slice(0, probedPeers)
  }

  async #measureRoundTrip({ id, epoch }: BrokerRegistration, link: Link): Promise<void> {
    const { ports, fetchers } = this.#deps
    const sentAtMs = ports.clock.nowMs()
    link.isProbing = true
    link.awaitedSinceMs ??= sentAtMs
    const channels = fetchers.channelsTo(id)
    const [response] = await Promise.all(
      (channels.length > 0 ? channels : [undefined]).map(async (channel) =>
        this.#send(id, 0, channel),
      ),
    )
    link.isProbing = false
    if (response === undefined) return
    link.awaitedSinceMs = undefined
    const elapsedMs = ports.clock.nowMs() - sentAtMs
    link.usualMs = Math.min(link.usualMs, elapsedMs)
    // The first probe includes connecting.
    link.roundTripMs = link.reachedEpoch === epoch ? elapsedMs : link.usualMs
    link.reachedEpoch = epoch
    this.#onResponse(id, response)
  }

  async #measureTransfer(id: NodeId, link: Link): Promise<void> {
    const { clock } = this.#deps.ports
    link.transferDueAtMs = Infinity
    // Connecting must not count toward the first step.
    await this.#send(id, 0)
    let transferMs: number | undefined
    let busyMs = 0
    for (const [step, bytes] of transferStepsBytes.entries()) {
      const sentAtMs = clock.nowMs()
      const response = await this.#send(id, bytes)
      const stepMs = Math.max(0, clock.nowMs() - sentAtMs - link.usualMs)
      // Only the largest size counts, because a rate limiter lets a small burst through at full speed.
      const isRepeated = bytes === transferStepsBytes[step - 1]
      const bestMs = Math.min((stepMs * 2 ** 20) / bytes, isRepeated ? (transferMs ?? 0) : Infinity)
      transferMs = response && bestMs
      busyMs += stepMs
      if (response === undefined || stepMs > slowStepMs) break
    }
    link.transferMs = transferMs
    link.transferDueAtMs =
      clock.nowMs() +
      Math.min(transferPauseMsMax, Math.max(transferPauseMsMin, transferPauseFactor * busyMs))
  }

  async #send(
    id: NodeId,
    paddingBytes: number,
    channel?: Channel,
  ): Promise<ProbeBrokerResponse | undefined> {
    const { identity, peerConnections, background } = this.#deps
    if (background.isClosing) return undefined
    const request = { brokerId: identity.nodeId, paddingBytes }
    const options = { timeoutMs: probeTimeoutMs, signal: background.signal }
    try {
      const outcome = await (channel?.request('probe-broker', request, options) ??
        peerConnections.request(id, { api: 'probe-broker', request }, options))
      return outcome?.ok === true ? outcome.value : undefined
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return undefined
    }
  }

  #linkTo(id: NodeId): Link {
    return this.#links.getOrInsertComputed(id, () => ({
      reachedEpoch: undefined,
      isProbing: false,
      awaitedSinceMs: undefined,
      roundTripMs: 0,
      usualMs: Infinity,
      transferMs: undefined,
      transferDueAtMs: -Infinity,
    }))
  }
}
