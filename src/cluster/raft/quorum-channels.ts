/**
 * The quorum's network client, like Kafka's `KafkaNetworkChannel`. It sends the state machine's outbound requests and
 * returns their results. It keeps one dedicated channel per address, so that bulk data transfers never delay a vote.
 */
import { parseHostPort } from '../../base/listener-name.ts'
import { unreachable } from '../../base/assert.ts'
import { type ClusterId, type NodeId } from '../../base/id.ts'
import {
  type ErrorCode,
  type ItemError,
  type Rejection,
} from '../../protocol/core/api/error-code.ts'
import { protocolVersions } from '../../protocol/core/api/hello.ts'
import {
  type FetchSnapshotRequest,
  type FetchSnapshotResponse,
  type QuorumFetchResponse,
} from '../../protocol/core/api/quorum.ts'
import { metadataVersionMax } from '../metadata/core/features.ts'
import { type RaftRequest, type RaftResponse, type FetchSnapshotResult } from './core/event.ts'
import { type Destination, type OutboundRequest } from './core/ready.ts'
import { type Clock } from '../../ports/clock.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type Channel, type Transport } from '../../ports/transport.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { type ClusterClock } from '../clock/cluster-clock.ts'
import { describeFetched } from './fetched-range.ts'
import { type HungVoters } from './hung-voters.ts'
import { type LeaderSeekers } from './leader-seekers.ts'

/** A response, or the fact that none arrived. */
export type RequestResult =
  | {
      readonly type: 'answer'
      readonly response: RaftResponse
      readonly pieces: readonly Uint8Array[]
    }
  | { readonly type: 'none'; readonly isRejected: boolean; readonly rejection?: ItemError }

/** Why the peer's quorum or its listener rejected a request. */
type RejectionCause = ItemError | TransportFault

export interface QuorumChannelsOptions {
  readonly transport: Transport
  readonly telemetry: Telemetry
  readonly clusterId: ClusterId
  readonly clientId: string
  /**
   * The `host:port` addresses that an observer polls to discover the leader, in addition to the voters that it knows.
   */
  readonly bootstrapServers: readonly string[]
  readonly voterEndpoints: () => readonly QuorumAddress[]
  readonly requestTimeoutMs: number
  /** Handles one chunk of a leader's snapshot. */
  readonly receiveChunk: (
    request: FetchSnapshotRequest,
    response: FetchSnapshotResponse,
  ) => Promise<FetchSnapshotResult>
  readonly clock: Clock
  readonly clocks: ClusterClock
  readonly hung: Pick<HungVoters, 'local' | 'note'>
  readonly seekers: Pick<LeaderSeekers, 'local'>
  readonly nodeId: NodeId
  /** Whether this node ID and directory ID are in the voter set. */
  readonly isVoter: () => boolean
  /** Called, possibly repeatedly, when this node cannot join the quorum that it has reached. */
  readonly onRejected: (rejection: QuorumRejection) => void
}

/** Why this node cannot join a quorum. */
export interface QuorumRejection {
  readonly code: 'WRONG_CLUSTER_ID' | 'DUPLICATE_NODE_ID'
  /** A message for the operator. */
  readonly message: string
}

/**
 * After this node restarts, the quorum may report it as the leader until it elects another. Only after this long must
 * the leader be a different node with the same ID.
 */
const duplicateIdGraceMs = 5000

/** These errors are how nodes learn of a new leader or epoch, so they never cause a warning. */
const electionErrors: readonly string[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
]

/** Quorum responses carry only an error code, so the messages are added here. */
const errorMessages: Readonly<Partial<Record<ErrorCode, string>>> = {
  INCONSISTENT_CLUSTER_ID:
    'That node belongs to another cluster: correct the address, or format all nodes with the same cluster ID.',
  INCONSISTENT_VOTER_SET:
    'That node is not the voter that the metadata log records at its address: it has another node.id, or was reformatted. To replace the voter, see: sluice quorum remove-voter --help',
  KAFKA_STORAGE_ERROR: 'That node cannot write its metadata log: see its log for the reason.',
  SNAPSHOT_NOT_FOUND: 'The leader does not have the snapshot that it announced, or cannot read it.',
  INVALID_REQUEST:
    'That node knows another leader for this epoch, or has the same node ID as this node.',
}

const noResponse: RequestResult = { type: 'none', isRejected: false }

export class QuorumChannels {
  readonly #options: QuorumChannelsOptions
  readonly #bootstrap: readonly QuorumAddress[]
  readonly #voters: VoterAddresses
  readonly #channels = new Map<string, Channel>()
  /** The addresses whose last request got no response, with the cause. */
  readonly #unreachable = new Map<string, TransportFault>()
  readonly #rejections = new Map<RaftRequest['api'], RejectionMonitor>()
  /** The progress callbacks of the requests in flight. */
  readonly #waiting = new Map<() => void, QuorumAddress>()
  #nextBootstrap = 0
  #duplicateIdSinceMs: number | undefined

  constructor(options: QuorumChannelsOptions) {
    this.#options = options
    this.#bootstrap = options.bootstrapServers.flatMap((text) => parseHostPort(text) ?? [])
    this.#voters = new VoterAddresses({
      ...options,
      bootstrap: this.#bootstrap,
      channelTo: (address) => this.#channelTo(address),
    })
  }

  /** `onProgress` is called repeatedly while the request waits for a slow link. */
  async request(
    send: OutboundRequest,
    signal: AbortSignal,
    onProgress?: () => void,
  ): Promise<RequestResult> {
    const address = this.#addressOf(send.to)
    if (address === undefined) return noResponse
    if (onProgress !== undefined) this.#waiting.set(onProgress, address)
    try {
      const channel = this.#channelTo(address)
      const result = await this.#exchange(channel, send.request, signal)
      if (send.to.type === 'node' && !signal.aborted)
        this.#voters.observe(send.to.nodeId, address, channel.peer()?.nodeId)
      this.#unreachable.delete(nameOf(address))
      this.#trackRejection(send.request.api, address, rejectionIn(result))
      if (result.type === 'answer') this.#checkDuplicateId(result.response.leader.leaderId)
      return result
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      if (!signal.aborted) this.#unreachable.set(nameOf(address), cause)
      if (send.to.type === 'node' && !signal.aborted)
        this.#voters.observe(send.to.nodeId, address, undefined)
      if (cause.code === 'rejected' || cause.code === 'untrusted')
        this.#trackRejection(send.request.api, address, cause)
      if (cause.code === 'rejected')
        this.#options.onRejected({ code: 'WRONG_CLUSTER_ID', message: cause.message })
      return { type: 'none', isRejected: cause.code === 'refused' }
    } finally {
      if (onProgress !== undefined) this.#waiting.delete(onProgress)
    }
  }

  /** The `host:port` addresses whose last request got no response. */
  unreachable(): readonly string[] {
    return [...this.#unreachable.keys()]
  }

  /** The error message, if one of those addresses failed because either side does not trust the other. */
  trustError(): string | undefined {
    return this.#unreachable.values().find(({ code }) => code === 'untrusted')?.message
  }

  async close(): Promise<void> {
    const channels = [...this.#channels.values()]
    this.#channels.clear()
    await Promise.all(channels.map(async (channel) => channel.close()))
  }

  #onSlowTransfer(name: string): void {
    for (const [onProgress, address] of [...this.#waiting])
      if (nameOf(address) === name) onProgress()
  }

  async #exchange(
    channel: Channel,
    request: RaftRequest,
    signal: AbortSignal,
  ): Promise<RequestResult> {
    const timeoutMs = this.#options.requestTimeoutMs
    switch (request.api) {
      case 'vote': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        return outcome.ok ? responseResult({ api, ...outcome.value }) : rejectedResult(outcome)
      }
      case 'begin-quorum-epoch': {
        const { api, ...body } = request
        let hungDisk: string | undefined
        try {
          const outcome = await channel.request(api, body, { timeoutMs, signal })
          if (!outcome.ok && outcome.code === 'KAFKA_STORAGE_ERROR') hungDisk = outcome.message
          return outcome.ok ? responseResult({ api, ...outcome.value }) : rejectedResult(outcome)
        } finally {
          this.#options.hung.note(body.voter.nodeId, hungDisk)
        }
      }
      case 'end-quorum-epoch': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        return outcome.ok ? responseResult({ api, ...outcome.value }) : rejectedResult(outcome)
      }
      case 'quorum-fetch': {
        const { api, ...rest } = request
        const hungDisk = this.#options.hung.local()
        const leaderSeekers = this.#options.seekers.local()
        const body = {
          ...rest,
          metadataVersionMax,
          ...(hungDisk !== undefined && { hungDisk }),
          ...(leaderSeekers.length > 0 && { leaderSeekers }),
        }
        const waitMs = timeoutMs + body.waitMsMax
        const outcome = await this.#options.clocks.send(body, async (fetch) =>
          channel.request(api, fetch, { timeoutMs: waitMs, signal }),
        )
        return outcome.ok ? this.#fetched(outcome.value) : rejectedResult(outcome)
      }
      case 'fetch-snapshot': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, {
          timeoutMs,
          signal,
          excludesTransfer: true,
        })
        if (!outcome.ok) return rejectedResult(outcome)
        return responseResult({ api, ...(await this.#options.receiveChunk(body, outcome.value)) })
      }
      default:
        return unreachable(request)
    }
  }

  #fetched(value: QuorumFetchResponse): RequestResult {
    const { records, ...rest } = value
    const fetched = describeFetched(records)
    if (typeof fetched === 'string') {
      this.#options.telemetry.log('warn', 'quorum-fetch-corrupt', { reason: fetched })
      return noResponse
    }
    return {
      type: 'answer',
      response: { api: 'quorum-fetch', ...rest, ...(fetched && { run: fetched.run }) },
      pieces: fetched?.pieces ?? [],
    }
  }

  /**
   * Detects a leader that has this node's ID but another directory. This node would otherwise wait indefinitely,
   * because it mistakes that leader for itself.
   */
  #checkDuplicateId(leaderId: NodeId | undefined): void {
    const { clock, nodeId, isVoter, onRejected } = this.#options
    if (leaderId !== nodeId || isVoter()) {
      this.#duplicateIdSinceMs = undefined
      return
    }
    this.#duplicateIdSinceMs ??= clock.nowMs()
    if (clock.nowMs() - this.#duplicateIdSinceMs < duplicateIdGraceMs) return
    const message = `Another node with node.id ${nodeId} leads the quorum: give this node a unique ID.`
    onRejected({ code: 'DUPLICATE_NODE_ID', message })
  }

  /** Records whether a request was rejected, so that persistent rejections are logged. */
  #trackRejection(
    api: RaftRequest['api'],
    address: QuorumAddress,
    rejection: RejectionCause | undefined,
  ): void {
    const watch = this.#rejections.getOrInsertComputed(
      api,
      () => new RejectionMonitor(this.#options, api),
    )
    // All fetches are tracked together, because a rejected follower soon tries another node.
    const subject = api === 'quorum-fetch' ? '' : nameOf(address)
    if (rejection === undefined) watch.recordSuccess(subject)
    else if (!electionErrors.includes(rejection.code))
      watch.recordRejection(
        {
          code: rejection.code,
          message: `${nameOf(address)} rejected the request: ${rejection.message}`,
        },
        subject,
      )
  }

  #addressOf(to: Destination): QuorumAddress | undefined {
    if (to.type === 'node') return this.#voters.addressOf(to.nodeId, to.endpoint)
    const addresses = [...this.#bootstrap, ...this.#options.voterEndpoints()]
    const address = addresses[this.#nextBootstrap % Math.max(1, addresses.length)]
    this.#nextBootstrap += 1
    return address
  }

  #channelTo(address: QuorumAddress): Channel {
    const { host, port, listener } = address
    const key = `${listener ?? ''}/${nameOf(address)}`
    const open = this.#channels.get(key)
    if (open !== undefined) return open
    const { transport, clusterId, clientId } = this.#options
    const channel = transport.connect({
      host,
      port,
      ...(listener !== undefined && { listener }),
      role: 'broker',
      onSlowTransfer: this.#onSlowTransfer.bind(this, nameOf(address)),
      hello: {
        clusterId,
        protocolMin: protocolVersions.min,
        protocolMax: protocolVersions.max,
        clientId,
        features: [],
      },
    })
    this.#channels.set(key, channel)
    return channel
  }
}

function nameOf({ host, port }: QuorumAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

function rejectionIn(result: RequestResult): RejectionCause | undefined {
  if (result.type === 'none') return result.rejection
  const code = result.response.error
  if (code === undefined) return undefined
  return { code, message: errorMessages[code] ?? 'That node returned only the error code.' }
}

/**
 * Treats a rejection as no response. Throws on an authorization failure, so that a starting node reports it as its
 * reason for waiting.
 */
function rejectedResult({ code, message }: Rejection): RequestResult {
  if (code !== 'CLUSTER_AUTHORIZATION_FAILED')
    return { type: 'none', isRejected: false, rejection: { code, message } }
  throw new TransportFault('untrusted', `Add the principal of each node to super.users. ${message}`)
}

function responseResult(response: RaftResponse): RequestResult {
  return { type: 'answer', response, pieces: [] }
}

interface QuorumAddress {
  readonly host: string
  readonly port: number
  /** Absent for a bootstrap server, which is always a controller listener. */
  readonly listener?: string
}

interface VoterAddressesOptions {
  readonly clock: Clock
  readonly bootstrap: readonly QuorumAddress[]
  readonly channelTo: (address: QuorumAddress) => Channel
  readonly requestTimeoutMs: number
}

const searchIntervalMs = 1000

/**
 * Finds voters that have moved. The metadata log records each voter's address, and only a leader can change it, so voters
 * that all moved could never elect one. A voter that is not at its recorded address is therefore searched among the
 * bootstrap servers, each of which names its node ID in the handshake.
 */
class VoterAddresses {
  readonly #options: VoterAddressesOptions
  /** The voters that are not at their recorded address, with the bootstrap server that they were found at. */
  readonly #moved = new Map<NodeId, QuorumAddress | undefined>()
  #nextSearchAtMs = -Infinity

  constructor(options: VoterAddressesOptions) {
    this.#options = options
  }

  addressOf(id: NodeId, recorded: QuorumAddress): QuorumAddress {
    return this.#moved.get(id) ?? recorded
  }

  /** Called after each request to a voter, with the node that responded at that address. */
  observe(id: NodeId, address: QuorumAddress, responder: NodeId | undefined): void {
    if (responder === id) {
      if (this.#moved.get(id) === undefined) this.#moved.delete(id)
      return
    }
    const isListed = this.#options.bootstrap.some(
      ({ host, port }) => host === address.host && port === address.port,
    )
    // A silent address that the configuration still lists belongs to a node that is down.
    if (responder === undefined && isListed && !this.#moved.has(id)) return
    this.#moved.set(id, undefined)
    this.#search()
  }

  #search(): void {
    const { clock, bootstrap, channelTo, requestTimeoutMs: timeoutMs } = this.#options
    if (clock.nowMs() < this.#nextSearchAtMs) return
    this.#nextSearchAtMs = clock.nowMs() + searchIntervalMs
    for (const address of bootstrap) {
      const channel = channelTo(address)
      const onOutcome = (): void => {
        const id = channel.peer()?.nodeId
        if (id !== undefined && this.#moved.has(id)) this.#moved.set(id, address)
      }
      channel.submit('describe-quorum', {}, { timeoutMs }, { onOutcome, onFault: () => undefined })
    }
  }
}
