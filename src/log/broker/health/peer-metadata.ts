/**
 * Stands in for the metadata log on a broker that cannot write it. With a hung or full metadata directory, a broker
 * never applies its own demotion, and would keep clients waiting for partitions that it no longer leads. It learns from
 * a peer's committed metadata which of its leader epochs have ended, and lets that peer route its clients.
 */
import { type NodeId } from '../../../base/id.ts'
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { type ProbeBrokerResponse } from '../../../protocol/core/api/demotion.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { type BrokerDeps } from '../broker-deps.ts'

/** Shorter than a client's metadata timeout, so that the local image can still serve the request. */
const forwardTimeoutMs = 1500
const retireTimeoutMs = 10_000

export class PeerMetadata {
  readonly #deps: BrokerDeps
  /** The peer with the newest image among those that have replaced this broker. */
  #peerId: NodeId | undefined
  #retiredToOffset = 0
  #isRetiring = false
  #controller: { readonly epoch: number; readonly endpoint: Endpoint } | undefined

  constructor(deps: BrokerDeps) {
    this.#deps = deps
  }

  observe(id: NodeId, response: ProbeBrokerResponse): void {
    const { metadataOffset: offset, isReplaced, controller, controllerEpoch } = response
    this.#learnController(controllerEpoch, controller)
    const { registrationState } = this.#deps
    if (isReplaced && offset >= registrationState.replacedAtOffset) {
      registrationState.replacedAtOffset = offset
      this.#peerId = id
    }
    if (this.isAhead() && offset > this.#retiredToOffset && !this.#isRetiring)
      this.#deps.background.spawn('retire-leaders', async () => this.#retireEndedEpochs())
  }

  /** The newest quorum leader that this node or a peer has known. */
  controller(): Endpoint | undefined {
    const { epoch, leaderEndpoint } = this.#deps.leadership()
    this.#learnController(epoch, leaderEndpoint)
    return this.#controller?.endpoint
  }

  /** Whether this broker is demoted or fenced, and a peer has newer metadata. */
  isAhead(): boolean {
    return this.#deps.registrationState.replacedAtOffset > this.#deps.metadata.current().offset
  }

  /** Returns that peer's response, or undefined if it gives none. The request must already be authorized. */
  async request<A extends 'metadata' | 'find-coordinator' | 'explain'>(
    api: A,
    request: Apis[A]['request'],
    timeoutMs = forwardTimeoutMs,
  ): Promise<Apis[A]['response'] | undefined> {
    const { peerConnections, background } = this.#deps
    if (this.#peerId === undefined) return undefined
    const outcome = await peerConnections.request(
      this.#peerId,
      { api, request },
      { timeoutMs, signal: background.signal },
    )
    return outcome?.ok === true ? outcome.value : undefined
  }

  #learnController(epoch: number, endpoint: Endpoint | undefined): void {
    if (endpoint !== undefined && epoch >= (this.#controller?.epoch ?? 0))
      this.#controller = { epoch, endpoint }
  }

  async #retireEndedEpochs(): Promise<void> {
    const { partitions, purgatory, announcer } = this.#deps
    const led = [...partitions.all()].filter(({ state }) => state.leader() !== undefined)
    if (led.length === 0) return
    this.#isRetiring = true
    const topics = [...new Set(led.map(({ topicName }) => topicName))]
    const response = await this.request(
      'metadata',
      { topics, createsNothing: true },
      retireTimeoutMs,
    )
    this.#isRetiring = false
    if (response === undefined) return
    this.#retiredToOffset = response.metadataOffset
    const byId = new Map(response.topics.map((topic) => [topic.id, topic.partitions]))
    for (const hosted of led) {
      const ledEpoch = hosted.state.leader()?.registration().leaderEpoch ?? Infinity
      if ((byId.get(hosted.topicId)?.[hosted.partition]?.leaderEpoch ?? 0) <= ledEpoch) continue
      hosted.state.storageFailed()
      purgatory.failed(hosted)
      announcer.partitionChanged(hosted)
    }
    announcer.flush()
  }
}
