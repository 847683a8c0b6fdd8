/**
 * Replicates a set of partitions from one leader, like Kafka's ReplicaFetcherThread. One fetch is in flight, and the
 * next is sent after the response has been written, so each request reports what is really on disk. Adding a partition
 * makes the leader complete the delayed fetch early. An outside change to a log abandons that fetch.
 *
 * While fetches succeed, the cycle runs on callbacks: `#fetch`, `#onResponse`, `FollowerWriter`, `#onApplied`, `#fetch`.
 * `run` takes over when the fetcher has to wait, back off or start a new session.
 */
import { type BrokerEpoch, type NodeId } from '../../base/id.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Hello } from '../../protocol/core/api/hello.ts'
import {
  type ReplicaFetchRequest,
  type ReplicaFetchResponse,
  type ReplicaPosition,
} from '../../protocol/core/api/replica-fetch.ts'
import { FollowerSession, type PartitionId } from '../partitions/core/fetch-session.ts'
import { PartitionMap } from '../../base/partition-map.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Channel, type ResponseListener } from '../../ports/transport.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { onAbort } from '../../runtime/on-abort.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { type TimerWheel } from '../../runtime/timer-wheel.ts'
import { type Peers } from '../broker/peers.ts'
import { type RegistrationState } from '../broker/registration-state.ts'
import { FollowerWriter, type FollowerWriterDeps } from './follower-writer.ts'

/** The dependencies that all fetchers of a broker share. */
export interface ReplicaFetcherDeps extends FollowerWriterDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry' | 'transport'>
  readonly registrationState: RegistrationState
  readonly hello: () => Hello
  readonly wheel: TimerWheel
  readonly waitMsMax: number
  readonly bytesMax: number
  readonly peers: Peers
}

/** Identifies one of the fetchers for a leader. */
export interface FetcherId {
  readonly leaderId: NodeId
  /** `synced` and `written` fetch caught-up replicas. The logs of `synced` fsync before each acknowledgement. */
  readonly kind: 'synced' | 'catching-up' | 'written'
}

/** A channel is valid for one endpoint of the leader and one registration of this broker. */
interface OpenChannel {
  readonly host: string
  readonly port: number
  readonly brokerEpoch: BrokerEpoch
  readonly channel: Channel
}

interface FetchedPartition {
  readonly hosted: HostedPartition
  /** The position that the leader has. While it is undefined, the partition is ignored in responses. */
  sent: ReplicaPosition | undefined
}

/** Why the fetch cycle stopped. `idle` means that there is no partition to fetch, or no leader to fetch from. */
type CycleEnd = 'idle' | 'failed' | 'interrupted'

/** The fetch session ID of each kind of fetcher. */
const sessionIds = { synced: 1, 'catching-up': 2, written: 3 } as const

/** The fetch timeout exceeds the leader's maximum wait by this much. */
const responseGraceMs = 5000
const retryMs = 200

export class ReplicaFetcher {
  readonly #deps: ReplicaFetcherDeps
  readonly #id: FetcherId
  readonly #session: FollowerSession
  readonly #partitions = new PartitionMap<FetchedPartition>()
  readonly #changed = new Notifier()
  readonly #rejections: RejectionMonitor
  readonly #backoff: Backoff
  readonly #writer: FollowerWriter
  /** Hands control back to `run`. Undefined while the cycle is stopped. */
  #endCycle: ((end: CycleEnd) => void) | undefined
  /** The number of cycles that have stopped. A response to one of them is ignored. */
  #cycleCount = 0
  /** Shared by the fetches of the current cycle. */
  #listener: ResponseListener<ReplicaFetchResponse> | undefined
  /** The fetch whose response is awaited. */
  #inFlight: ReplicaFetchRequest | undefined
  /** Whether an empty request was already sent to make the leader complete that fetch. */
  #isLeaderWoken = false
  /** The updates of the last response that are not on disk yet. */
  #applyingCount = 0
  #open: OpenChannel | undefined

  /**
   * `switchFetcher` is called for a partition that has caught up or fallen behind, and so belongs to another fetcher.
   */
  constructor(
    deps: ReplicaFetcherDeps,
    id: FetcherId,
    switchFetcher: (hosted: HostedPartition) => void,
    firstSessionEpoch: number,
  ) {
    this.#session = new FollowerSession(firstSessionEpoch)
    this.#deps = deps
    this.#id = id
    this.#rejections = new RejectionMonitor(deps.ports, 'replica-fetch')
    this.#backoff = new Backoff({ initialMs: 25, maxMs: 500 }, deps.ports.entropy)
    this.#writer = new FollowerWriter(deps, {
      rejections: this.#rejections,
      has: this.has.bind(this),
      retryLater: this.#retryLater.bind(this),
      onAppended: (hosted, isBehind) => {
        if (isBehind !== (id.kind === 'catching-up')) switchFetcher(hosted)
      },
      onApplied: this.#onApplied.bind(this),
      log: this.#log.bind(this),
    })
  }

  get sessionEpoch(): number {
    return this.#session.sessionEpoch
  }

  /**
   * Compares by identity, because a replica that was removed and added again is a new object, while work on the old one
   * may still be in flight.
   */
  has(hosted: HostedPartition): boolean {
    return this.#partitions.get(hosted)?.hosted === hosted
  }

  all(): readonly HostedPartition[] {
    return [...this.#partitions.values()].map(({ hosted }) => hosted)
  }

  /** The connection to the leader, while there are partitions to fetch. */
  activeChannel(): Channel | undefined {
    return this.#partitions.size === 0 ? undefined : this.#open?.channel
  }

  /** Starts fetching a partition in its current leader epoch. */
  add(hosted: HostedPartition): void {
    const isSent = this.#partitions.get(hosted)?.sent?.leaderEpoch === hosted.followedEpoch()
    if (this.has(hosted) && isSent && !hosted.onlyConfirms()) return
    this.#setUnsent(hosted)
    this.#session.add(hosted)
    this.#wakeLeader()
    this.#changed.notify()
  }

  /** Sends the leader a new position immediately, after an outside change to the log or its directory. */
  refresh(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    if (!hosted.isWritable()) this.#setUnsent(hosted)
    if (hosted.isWritable() || hosted.onlyConfirms()) this.#session.add(hosted)
    else this.#session.remove(hosted)
    this.#interrupt()
  }

  remove(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    this.#partitions.delete(hosted)
    this.#session.remove(hosted)
  }

  /** Skips the reconnect backoff, because the leader's endpoint or broker epoch may have changed. */
  brokerChanged(): void {
    this.#changed.notify()
  }

  /** Fetches until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps.ports
    onAbort(signal, () => {
      this.#stop('interrupted')
    })
    while (!signal.aborted) {
      if (this.#partitions.size === 0) {
        await this.#changed.wait({ signal })
        // The leader may have restarted and lost the session while this fetcher was idle.
        this.#session.restart()
        continue
      }
      const end = await new Promise<CycleEnd>((resolve) => {
        this.#endCycle = resolve
        this.#fetch()
      })
      if (end !== 'idle') this.#session.restart()
      if (end === 'interrupted' || this.#partitions.size === 0) continue
      const ms = end === 'failed' ? this.#backoff.nextMs() : retryMs
      if (end === 'failed' || this.#channel() === undefined)
        await this.#changed.wait({ signal, timeout: { clock, ms } })
    }
    await this.#open?.channel.close()
  }

  #setUnsent(hosted: HostedPartition): void {
    this.#partitions.set(hosted, { hosted, sent: undefined })
  }

  #fetch(): void {
    const { waitMsMax, bytesMax, localId, throttle } = this.#deps
    const open = this.#partitions.size === 0 ? undefined : this.#channel()
    if (open === undefined) {
      this.#stop('idle')
      return
    }
    const { sessionEpoch, sequence, positions, forgotten } = this.#session.plan(this.#positionOf)
    const request: ReplicaFetchRequest = {
      replicaId: localId,
      brokerEpoch: open.brokerEpoch,
      sessionId: sessionIds[this.#id.kind],
      sessionEpoch,
      sequence,
      waitMsMax: this.#session.hasMore() ? 0 : waitMsMax,
      bytesMax,
      copyAfterMs: throttle.fetchAfterMs(),
      positions,
      forgotten,
    }
    this.#inFlight = request
    this.#isLeaderWoken = false
    open.channel.submit(
      'replica-fetch',
      request,
      { timeoutMs: waitMsMax + responseGraceMs },
      (this.#listener ??= this.#newListener()),
    )
  }

  #newListener(): ResponseListener<ReplicaFetchResponse> {
    const cycle = this.#cycleCount
    return {
      onOutcome: this.#onResponse.bind(this, cycle),
      onFault: this.#onFault.bind(this, cycle),
    }
  }

  readonly #positionOf = (id: PartitionId): ReplicaPosition | undefined => {
    const entry = this.#partitions.get(id)
    const position = entry?.hosted.position()
    if (position?.isFull === true) return position
    if (entry === undefined || position === undefined || this.#writer.resetIfUnsafe(entry.hosted))
      return undefined
    entry.sent = position
    return position
  }

  #onResponse(cycle: number, outcome: Outcome<ReplicaFetchResponse>): void {
    if (cycle !== this.#cycleCount || this.#inFlight === undefined) return
    this.#inFlight = undefined
    try {
      if (outcome.ok) this.#apply(outcome.value)
      else {
        this.#log('replica-fetch-rejected', { code: outcome.code, message: outcome.message })
        this.#rejections.recordRejection(outcome, this.#id.leaderId)
        this.#stop('failed')
      }
    } catch (cause) {
      this.#deps.background.fail('replica-fetch', cause)
    }
  }

  #onFault(cycle: number, cause: unknown): void {
    if (!(cause instanceof TransportFault)) this.#deps.background.fail('replica-fetch', cause)
    else if (cycle === this.#cycleCount) {
      this.#log('replica-fetch-failed', { code: cause.code, message: cause.message })
      this.#stop('failed')
    }
  }

  #apply({ partitions }: ReplicaFetchResponse): void {
    this.#rejections.recordSuccess(this.#id.leaderId)
    this.#backoff.reset()
    this.#applyingCount = 1 // Holds back the next fetch until every update has started.
    for (const fetched of partitions) {
      const entry = this.#partitions.get(fetched)
      if (entry === undefined) continue
      const { hosted, sent } = entry
      this.#session.touch(hosted)
      const followedEpoch = hosted.followedEpoch()
      // Such a replica applies no response, not even an error, so the leader could resend it immediately.
      if (followedEpoch === undefined && hosted.onlyConfirms()) this.#retryLater(hosted)
      // Ignore the response if the leader epoch has changed since the request.
      if (sent === undefined || followedEpoch !== sent.leaderEpoch) continue
      this.#applyingCount += 1
      this.#writer.apply({ hosted, fetched, sent })
    }
    this.#onApplied()
  }

  #onApplied(): void {
    this.#applyingCount -= 1
    if (this.#applyingCount === 0 && this.#endCycle !== undefined) this.#fetch()
  }

  #stop(end: CycleEnd): void {
    this.#endCycle?.(end)
    this.#endCycle = undefined
    this.#cycleCount += 1
    this.#listener = undefined
    this.#inFlight = undefined
  }

  /** Abandons the fetch in flight. The first request of the next session makes the leader complete it. */
  #interrupt(): void {
    if (this.#inFlight !== undefined) this.#stop('interrupted')
    this.#changed.notify()
  }

  #wakeLeader(): void {
    const channel = this.#open?.channel
    if (this.#inFlight === undefined || this.#isLeaderWoken || channel === undefined) return
    this.#isLeaderWoken = true
    const empty = { ...this.#inFlight, ...this.#session.planEmpty(), waitMsMax: 0, bytesMax: 0 }
    this.#deps.background.spawn('end-fetch', async () => this.#endFetch(channel, empty))
  }

  /**
   * Completes the delayed fetch by sending an empty request, since a newer request of a session completes the older
   * one. Abandoning the fetch instead would restart the session, so every new topic would cost a full fetch.
   */
  async #endFetch(channel: Channel, empty: ReplicaFetchRequest): Promise<void> {
    try {
      const options = { timeoutMs: responseGraceMs, signal: this.#deps.background.signal }
      if ((await channel.request('replica-fetch', empty, options)).ok) return
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
    }
    this.#interrupt()
  }

  /** Returns undefined until this broker is registered and knows the leader's endpoint. */
  #channel(): OpenChannel | undefined {
    const endpoint = this.#deps.peers.endpoint(this.#id.leaderId)
    const brokerEpoch = this.#deps.registrationState.brokerEpoch()
    if (endpoint === undefined || brokerEpoch === undefined) return undefined
    const { host, port } = endpoint
    const open = this.#open
    if (open?.host === host && open.port === port && open.brokerEpoch === brokerEpoch) return open
    return this.#connect(endpoint, brokerEpoch)
  }

  #connect(endpoint: Endpoint, brokerEpoch: BrokerEpoch): OpenChannel {
    const { host, port } = endpoint
    const open = this.#open
    const hello = this.#deps.hello()
    const channel = this.#deps.ports.transport.connect({ ...endpoint, hello, role: 'broker' })
    this.#open = { host, port, brokerEpoch, channel }
    this.#session.restart()
    if (open !== undefined)
      this.#deps.background.spawn('close-stream', async () => open.channel.close())
    return this.#open
  }

  /** Backs off the partition. A leader change ends the backoff. */
  #retryLater(hosted: HostedPartition): void {
    if (!this.has(hosted)) return
    this.#session.remove(hosted)
    this.#setUnsent(hosted)
    this.#deps.wheel.at(this.#deps.ports.clock.nowMs() + retryMs, () => {
      if (this.has(hosted)) this.add(hosted)
    })
  }

  #log(event: string, fields: Readonly<Record<string, unknown>>): void {
    this.#deps.ports.telemetry.log('debug', event, { ...this.#id, ...fields })
  }
}
