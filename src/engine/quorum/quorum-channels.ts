/**
 * The channels of the quorum: one for each address, apart from those that carry records, so that no
 * bulk transfer delays a vote. Turns what the core wants sent into requests, and answers into events.
 */
import { unreachable } from '../../base/assert.ts'
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type ErrorCode, type ItemError, type Refusal } from '../../core/api/error-code.ts'
import { protocolVersions } from '../../core/api/hello.ts'
import {
  type FetchSnapshotRequest,
  type FetchSnapshotResponse,
  type QuorumFetchResponse,
} from '../../core/api/quorum.ts'
import { metadataVersionMax } from '../../core/metadata/features.ts'
import { type RaftRequest, type RaftResponse, type SnapshotAnswer } from '../../core/raft/event.ts'
import { type Destination, type RaftSend } from '../../core/raft/ready.ts'
import { type Clock } from '../ports/clock.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type Channel, type Transport } from '../ports/transport.ts'
import { RefusalWatch } from '../runtime/refusal-watch.ts'
import { describeFetched } from './fetched-run.ts'

/** The answer to a request, or that none came. */
export type Reception =
  | {
      readonly type: 'answer'
      readonly response: RaftResponse
      readonly pieces: readonly Uint8Array[]
    }
  | { readonly type: 'none'; readonly isRefused: boolean; readonly refusal?: ItemError }

/** Why a request was refused: by the other node's quorum, or by its listener. */
type Reason = ItemError | TransportFault

interface QuorumAddress {
  readonly host: string
  readonly port: number
  /** Absent for an address of the settings: that is a controller's listener. */
  readonly listener?: string
}

/** How the channels are made. */
export interface QuorumChannelsOptions {
  readonly transport: Transport
  readonly telemetry: Telemetry
  readonly clusterId: ClusterId
  readonly clientId: string
  /** `host:port` each: where an observer asks who leads, beside the voters that it knows. */
  readonly bootstrapServers: readonly string[]
  readonly voterEndpoints: () => readonly QuorumAddress[]
  readonly requestTimeoutMs: number
  /** Takes a piece of a leader's snapshot. */
  readonly receivePiece: (
    request: FetchSnapshotRequest,
    response: FetchSnapshotResponse,
  ) => Promise<SnapshotAnswer>
  readonly clock: Clock
  readonly nodeId: NodeId
  /** Whether the voter set names this node and directory. */
  readonly isVoter: () => boolean
  /** Told when the quorum that answers is none that this node can belong to; may be told again. */
  readonly onRefused: (refusal: QuorumRefusal) => void
}

/** Why a quorum wants nothing to do with this node. */
export interface QuorumRefusal {
  readonly code: 'WRONG_CLUSTER_ID' | 'DUPLICATE_NODE_ID'
  /** One sentence for people. */
  readonly message: string
}

/**
 * The quorum may name this node as the leader for a while after its own restart, until it elects another:
 * only after this time the leader must be a namesake.
 */
const namesakeMsMax = 5000

/** These answers are how nodes learn of a leader or an epoch: they are no trouble, however often they come. */
const ofElections: readonly string[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
]

/** The answers of the quorum carry a code and no sentence. */
const reasons: Readonly<Partial<Record<ErrorCode, string>>> = {
  INCONSISTENT_CLUSTER_ID:
    'That node belongs to another cluster: correct the address, or format all nodes with the same cluster ID.',
  INCONSISTENT_VOTER_SET:
    'That node is not the voter that the metadata log records at its address: it has another node.id, or was reformatted. To replace the voter, see: sluice quorum remove-voter --help',
  KAFKA_STORAGE_ERROR: 'That node cannot write its metadata log: see its log for the reason.',
  SNAPSHOT_NOT_FOUND: 'The leader does not have the snapshot that it announced, or cannot read it.',
  INVALID_REQUEST:
    'That node knows another leader for this epoch, or has the same node ID as this node.',
}

const nobody: Reception = { type: 'none', isRefused: false }

/** Sends the requests of one quorum node. */
export class QuorumChannels {
  readonly #options: QuorumChannelsOptions
  readonly #bootstrap: readonly QuorumAddress[]
  readonly #channels = new Map<string, Channel>()
  /** Addresses whose last request got no answer, with the reason. */
  readonly #silent = new Map<string, TransportFault>()
  readonly #refusals = new Map<RaftRequest['api'], RefusalWatch>()
  #nextBootstrap = 0
  #namesakeSinceMs: number | undefined

  constructor(options: QuorumChannelsOptions) {
    this.#options = options
    this.#bootstrap = options.bootstrapServers.flatMap(parseAddress)
  }

  /** The answer to a request, or that there is none. */
  async request(send: RaftSend, signal: AbortSignal): Promise<Reception> {
    const address = this.#addressOf(send.to)
    if (address === undefined) return nobody
    try {
      const reception = await this.#exchange(this.#channelTo(address), send.request, signal)
      this.#silent.delete(nameOf(address))
      this.#watch(send.request.api, address, refusalIn(reception))
      if (reception.type === 'answer') this.#lookForNamesake(reception.response.leader.leaderId)
      return reception
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      if (!signal.aborted) this.#silent.set(nameOf(address), cause)
      if (cause.code === 'rejected' || cause.code === 'untrusted')
        this.#watch(send.request.api, address, cause)
      if (cause.code === 'rejected')
        this.#options.onRefused({ code: 'WRONG_CLUSTER_ID', message: cause.message })
      return { type: 'none', isRefused: cause.code === 'refused' }
    }
  }

  /** The addresses, `host:port`, whose last request got no answer. */
  silent(): readonly string[] {
    return [...this.#silent.keys()]
  }

  /** Why one of them does not trust this node, or this node it, in a sentence. */
  distrust(): string | undefined {
    return [...this.#silent.values()].find(({ code }) => code === 'untrusted')?.message
  }

  async close(): Promise<void> {
    const channels = [...this.#channels.values()]
    this.#channels.clear()
    await Promise.all(channels.map(async (channel) => channel.close()))
  }

  async #exchange(channel: Channel, request: RaftRequest, signal: AbortSignal): Promise<Reception> {
    const timeoutMs = this.#options.requestTimeoutMs
    switch (request.api) {
      case 'vote': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        return outcome.ok ? answer({ api, ...outcome.value }) : unanswered(outcome)
      }
      case 'begin-quorum-epoch': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        return outcome.ok ? answer({ api, ...outcome.value }) : unanswered(outcome)
      }
      case 'end-quorum-epoch': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        return outcome.ok ? answer({ api, ...outcome.value }) : unanswered(outcome)
      }
      case 'quorum-fetch': {
        const { api, ...rest } = request
        const body = { ...rest, metadataVersionMax }
        const waitMs = timeoutMs + body.waitMsMax
        const outcome = await channel.request(api, body, { timeoutMs: waitMs, signal })
        return outcome.ok ? this.#fetched(outcome.value) : unanswered(outcome)
      }
      case 'fetch-snapshot': {
        const { api, ...body } = request
        const outcome = await channel.request(api, body, { timeoutMs, signal })
        if (!outcome.ok) return unanswered(outcome)
        return answer({ api, ...(await this.#options.receivePiece(body, outcome.value)) })
      }
      default:
        return unreachable(request)
    }
  }

  #fetched(value: QuorumFetchResponse): Reception {
    const { records, ...rest } = value
    const fetched = describeFetched(records)
    if (typeof fetched === 'string') {
      this.#options.telemetry.log('warn', 'quorum-fetch-damaged', { reason: fetched })
      return nobody
    }
    return {
      type: 'answer',
      response: { api: 'quorum-fetch', ...rest, ...(fetched && { run: fetched.run }) },
      pieces: fetched?.pieces ?? [],
    }
  }

  /**
   * A node of the same id from another directory leads: this one would wait for ever, because it takes the
   * leader for itself.
   */
  #lookForNamesake(leaderId: NodeId | undefined): void {
    const { clock, nodeId, isVoter, onRefused } = this.#options
    if (leaderId !== nodeId || isVoter()) {
      this.#namesakeSinceMs = undefined
      return
    }
    this.#namesakeSinceMs ??= clock.nowMs()
    if (clock.nowMs() - this.#namesakeSinceMs < namesakeMsMax) return
    const message = `Another node with node.id ${nodeId} leads the quorum: give this node a unique ID.`
    onRefused({ code: 'DUPLICATE_NODE_ID', message })
  }

  /** Takes the answer to a request, with its refusal if it was one. */
  #watch(api: RaftRequest['api'], address: QuorumAddress, refusal: Reason | undefined): void {
    const watch = this.#refusals.get(api) ?? new RefusalWatch(this.#options, api)
    this.#refusals.set(api, watch)
    // Fetches are one row whoever gets them: a follower that is refused soon asks another node.
    const subject = api === 'quorum-fetch' ? '' : nameOf(address)
    if (refusal === undefined) watch.passed(subject)
    else if (!ofElections.includes(refusal.code))
      watch.refused(
        {
          code: refusal.code,
          message: `${nameOf(address)} rejected the request: ${refusal.message}`,
        },
        subject,
      )
  }

  #addressOf(to: Destination): QuorumAddress | undefined {
    if (to.type === 'node') return to.endpoint
    const places = [...this.#bootstrap, ...this.#options.voterEndpoints()]
    const address = places[this.#nextBootstrap % Math.max(1, places.length)]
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

function refusalIn(reception: Reception): Reason | undefined {
  if (reception.type === 'none') return reception.refusal
  const code = reception.response.error
  if (code === undefined) return undefined
  return { code, message: reasons[code] ?? 'That node returned only the error code.' }
}

/** A refusal counts as no answer. Throws for missing rights, which a node that starts names as why it waits. */
function unanswered({ code, message }: Refusal): Reception {
  if (code !== 'CLUSTER_AUTHORIZATION_FAILED')
    return { type: 'none', isRefused: false, refusal: { code, message } }
  throw new TransportFault('untrusted', `Add the principal of each node to super.users. ${message}`)
}

function answer(response: RaftResponse): Reception {
  return { type: 'answer', response, pieces: [] }
}

/** The parts of `host:port`, IPv6 in brackets; nothing for what is no address (the settings are checked before). */
function parseAddress(text: string): readonly QuorumAddress[] {
  const match = /^\[?([^\]]+?)\]?:(\d+)$/.exec(text.trim())
  const [, host, port] = match ?? []
  return host === undefined ? [] : [{ host, port: Number(port) }]
}
