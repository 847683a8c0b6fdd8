/**
 * The cluster as one client sees it: channels by address, the metadata cache, and the one refresh
 * that runs at a time, whoever asks for it. Producers, consumers and the admin all go through here.
 *
 * Invariants: one channel an address; one refresh at a time; a broker is called only at the address
 * that the newest metadata gives.
 */
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { isRetriable, type Outcome, outcomeOf, refuse } from '../../core/api/error-code.ts'
import { protocolVersions } from '../../core/api/hello.ts'
import { type BrokerDescription } from '../../core/api/metadata.ts'
import { type Address } from '../../core/client/address.ts'
import { MetadataCache } from '../../core/client/metadata-cache.ts'
import { retryPauses } from '../../core/client/retry-policy.ts'
import { type CallOrigins } from '../ports/call-origins.ts'
import { type Diagnostics } from '../ports/diagnostics.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { type Channel, type RequestOptions } from '../ports/transport.ts'
import { backgroundOf } from '../runtime/background.ts'
import { Bell } from '../runtime/bell.ts'
import { sleep } from '../runtime/sleep.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { Backoff } from '../runtime/retry.ts'
import { errorOfRefusal, SluiceError, sluiceErrorOf } from './errors.ts'
import { LongWaits } from './long-waits.ts'
import { PassedOver } from './passed-over.ts'
import { before, checkDeadline, type Deadline } from './waiting.ts'

/** The ports that the SDK uses. */
export type ClientPorts = Pick<
  Ports,
  'clock' | 'entropy' | 'transport' | 'compressor' | 'telemetry'
> &
  // Where stream processing keeps its state, threads for it, and hashes of passwords, on hosts that have them.
  Partial<Pick<Ports, 'stores' | 'threads' | 'passwords'>> & {
    /** Absent: no call is known to come from a handler. */
    readonly origins?: CallOrigins
    /** Absent: nobody is told about single records. */
    readonly diagnostics?: Diagnostics
  }

/** How long one broker may take to describe the cluster before another is asked, in ms. */
const metadataTimeoutMs = 2000

/** How long a client that uses topics goes without looking for new leaders and partitions, in ms. */
const metadataAgeMsMax = 5000

/** How long only another cluster may answer at our addresses, before the client gives its own up, in ms. */
const foreignMsMax = 3000
const foreignPauseMs = 500

/** Listeners of the quorum are no place for clients. */
const controllerListener = 'CONTROLLER'

/** A refusal that another try would meet again, such as that of a login: it has the same name and password. */
function finalRefusal(outcome: Outcome<unknown>): SluiceError | undefined {
  if (outcome.ok || isRetriable(outcome.code) || outcomeOf(outcome.code) === 'unknown')
    return undefined
  return errorOfRefusal(outcome)
}

/** Shared by everything that one client made. */
export class ClusterView {
  readonly ports: ClientPorts
  readonly cache = new MetadataCache()
  /** Rung after each answer that was learned. */
  readonly learned = new Bell()
  /** The reasons why parts of this client wait. */
  readonly waits: LongWaits
  readonly passedOver: PassedOver
  readonly #lifecycle: Lifecycle
  readonly #clientId: string
  readonly #bootstrap: readonly Address[]
  readonly #connectTimeoutMs: number
  readonly #refusedTimeoutMs: number
  readonly #channels = new Map<string, Channel>()
  /** Topics that somebody uses, with how many do. */
  readonly #interest = new Map<string, number>()
  #refreshing: { readonly topics: ReadonlySet<string>; readonly done: Promise<void> } | undefined
  #isRefreshWanted = false
  #isKeptFresh = false
  /** Since when no broker answers at all. */
  #unreachableSinceMs: number | undefined
  #foreignSinceMs: number | undefined
  #isLookDue = false
  #lost: SluiceError | undefined

  constructor(
    ports: ClientPorts,
    options: {
      readonly clientId: string
      readonly bootstrap: readonly Address[]
      readonly connectTimeoutMs: number
      readonly refusedTimeoutMs?: number
    },
  ) {
    this.ports = ports
    this.#clientId = options.clientId
    this.#bootstrap = options.bootstrap
    this.#connectTimeoutMs = options.connectTimeoutMs
    this.#refusedTimeoutMs = options.refusedTimeoutMs ?? Infinity
    this.#lifecycle = new Lifecycle(ports.telemetry)
    this.waits = new LongWaits(ports)
    this.passedOver = new PassedOver(ports.telemetry)
  }

  /**
   * Set once the cluster is gone for good: another one answers at its addresses (it was made anew).
   * Every request is refused with it from then on, which ends all parts of the client.
   */
  get lost(): SluiceError | undefined {
    return this.#lost
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#lifecycle.isClosing
  }

  /** From now on refreshes ask for the topic as well. */
  use(topic: string): void {
    if (!this.#isKeptFresh) {
      this.#isKeptFresh = true
      this.#lifecycle.spawn('keep-fresh', async (signal) => this.#keepFresh(signal))
    }
    this.#interest.set(topic, (this.#interest.get(topic) ?? 0) + 1)
  }

  /** Undoes one `use`. */
  release(topic: string): void {
    const count = (this.#interest.get(topic) ?? 0) - 1
    if (count > 0) {
      this.#interest.set(topic, count)
      return
    }
    this.#interest.delete(topic)
    this.cache.forget(topic)
  }

  /**
   * Resolves after an answer that was asked for no earlier than this call, about every topic in
   * use. Rejects with `BROKER_UNREACHABLE` when nobody answers, and at the deadline.
   */
  async refresh(deadline: Deadline): Promise<void> {
    const what = 'reading the cluster’s metadata'
    const why = (): unknown => this.waits.reason() ?? this.#unanswered()
    checkDeadline(this.ports.clock, deadline, { what, why })
    const running = this.#refreshing
    const ending = { clock: this.ports.clock, what, outcome: 'refused', why } as const
    if (running !== undefined) {
      await before(running.done, deadline, ending).catch((cause: unknown) => {
        checkDeadline(this.ports.clock, deadline, { what, why })
        return cause
      })
    }
    await before(this.#startRefresh(), deadline, ending)
  }

  /**
   * As `refresh`, again and again with growing pauses until somebody answers or the deadline. A
   * cluster that was never reached gets `connectTimeoutMs` at most, and `refusedTimeoutMs` while nobody listens
   * at its addresses.
   */
  async refreshUntilReached(until: Deadline): Promise<void> {
    const { clock, entropy } = this.ports
    const isNew = this.cache.clusterId === undefined
    const startMs = clock.nowMs()
    const limitAtMs = isNew ? startMs + this.#connectTimeoutMs : Infinity
    const deadline = { ...until, atMs: Math.min(until.atMs, limitAtMs) }
    const backoff = new Backoff(retryPauses, entropy)
    for (;;) {
      try {
        await this.refresh(deadline)
        return
      } catch (cause) {
        const error = sluiceErrorOf(cause, 'reading the cluster’s metadata')
        if (error.code !== 'BROKER_UNREACHABLE') throw error
        const pauseMs = backoff.nextMs()
        const isDown = error.cause instanceof TransportFault && error.cause.code !== 'timeout'
        const giveUpAtMs = isNew && isDown ? startMs + this.#refusedTimeoutMs : Infinity
        if (clock.nowMs() + pauseMs >= Math.min(deadline.atMs, giveUpAtMs)) throw error
        await sleep(clock, pauseMs, deadline.signal)
      }
    }
  }

  /** Asks for fresh metadata in the background; many calls become one. Failures wait for the next call. */
  refreshSoon(): void {
    if (this.#isRefreshWanted) return
    this.#isRefreshWanted = true
    this.#lifecycle.spawn('refresh-metadata', async (signal) => {
      await Promise.resolve()
      this.#isRefreshWanted = false
      try {
        await this.refresh({ atMs: Infinity, signal })
      } catch (cause) {
        this.ports.telemetry.log('debug', 'metadata-refresh-failed', { cause })
      }
    })
  }

  /** Sends a request to a broker by id. Rejects with `TransportFault`; an unknown broker counts as unreachable. */
  async request<A extends ApiName>(
    to: NodeId,
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    const broker = this.cache.brokers.find((candidate) => candidate.id === to)
    const address = broker === undefined ? undefined : addressOf(broker)
    if (address === undefined) {
      throw new TransportFault('unresolved', `broker ${to} is not registered with an address`)
    }
    if (this.#lost !== undefined) return refuse('INCONSISTENT_CLUSTER_ID', this.#lost.message)
    const channel = this.#channel(address)
    try {
      return await channel.request(api, request, options)
    } catch (cause) {
      // Nobody was ever reached at the address that the metadata gives.
      if (!(cause instanceof TransportFault) || channel.peer() !== undefined) throw cause
      if (cause.code === 'cancelled' || cause.code === 'closed') throw cause
      const place = `broker ${to} is advertised at ${keyOf(address)} and cannot be reached there`
      const message = `${place} (advertised.listeners): ${cause.message}`
      throw new TransportFault(cause.code, message, { cause })
    }
  }

  /** Addresses worth asking, live brokers first in random order, then the bootstrap list. */
  candidates(): readonly Address[] {
    const live = this.cache.brokers.filter((broker) => !broker.isFenced)
    const addresses = live.map(addressOf).filter((address) => address !== undefined)
    const start = Math.floor(this.ports.entropy.random() * addresses.length)
    const all = [...addresses.slice(start), ...addresses.slice(0, start), ...this.#bootstrap]
    const byKey = new Map(all.map((address) => [keyOf(address), address]))
    return [...byKey.values()]
  }

  /** Where a broker is reached, as last heard; `BROKER_NOT_AVAILABLE` when the cluster has none of that id. */
  addressOfBroker(id: number): Address {
    const { brokers } = this.cache
    const broker = brokers.find((candidate) => candidate.id === id)
    const address = broker === undefined ? undefined : addressOf(broker)
    if (address !== undefined) return address
    const known = brokers.map((candidate) => candidate.id).join(', ')
    const message = `there is no broker ${id}: the cluster has ${known}`
    throw new SluiceError('BROKER_NOT_AVAILABLE', message, { isRetriable: false })
  }

  /** Sends a request to an address, whoever listens there. */
  async requestAt<A extends ApiName>(
    address: Address,
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    if (this.#lost !== undefined) return refuse('INCONSISTENT_CLUSTER_ID', this.#lost.message)
    return this.#channel(address).request(api, request, options)
  }

  /** Ends every request and channel. A second call waits as well. */
  async close(): Promise<void> {
    const work = this.#lifecycle.close()
    const channels = [...this.#channels.values()]
    this.#channels.clear()
    await Promise.all(channels.map(async (channel) => channel.close()))
    await work
    this.learned.ring()
  }

  /** Refreshes regularly: partitions that were added show only in the metadata. */
  async #keepFresh(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(backgroundOf(this.ports.clock), metadataAgeMsMax, signal)
      this.refreshSoon()
    }
  }

  async #startRefresh(): Promise<void> {
    const running = this.#refreshing
    if (running !== undefined && this.#covers(running.topics)) return running.done
    if (running !== undefined) {
      await running.done.catch(() => undefined)
      return this.#startRefresh()
    }
    const topics = new Set(this.#interest.keys())
    const done = this.#refreshOnce(topics).finally(() => {
      this.#refreshing = undefined
    })
    this.#refreshing = { topics, done }
    return done
  }

  #covers(topics: ReadonlySet<string>): boolean {
    for (const topic of this.#interest.keys()) if (!topics.has(topic)) return false
    return true
  }

  async #refreshOnce(topics: ReadonlySet<string>): Promise<void> {
    if (this.#lost !== undefined) throw this.#lost
    const startMs = this.ports.clock.nowMs()
    let lastFailure: string | undefined
    let cause: unknown
    let foreign: SluiceError | undefined
    let final: SluiceError | undefined
    const addresses = this.candidates()
    for (const address of addresses) {
      if (this.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
      try {
        const outcome = await this.#describe(address, topics)
        if (outcome.ok && this.#learn(outcome.value)) return
        if (outcome.ok) foreign = this.#foreignAt(address, outcome.value.clusterId)
        else lastFailure = outcome.message
        final ??= finalRefusal(outcome)
      } catch (failure) {
        if (!(failure instanceof TransportFault)) throw failure
        if (isTlsFailure(cause)) continue // more useful than an address that is down
        cause = failure
        lastFailure = failure.message
      }
    }
    if (foreign !== undefined) throw this.#hearForeign(foreign)
    if (final !== undefined) throw final
    if (this.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    const places = addresses.map(keyOf).join(', ')
    const advice = isTlsFailure(cause)
      ? 'check the TLS options, such as --tls-ca FILE on the command line or tls: { ca } in the SDK'
      : 'check the address, or start a cluster: npx sluice cluster up'
    const why = new SluiceError(
      'BROKER_UNREACHABLE',
      `no broker responded at ${places} (${(lastFailure ?? 'no address').replace(/\.$/, '')}): ${advice}`,
      { cause },
    )
    this.#unreachableSinceMs ??= startMs
    const what = 'reading the cluster’s metadata'
    this.waits.failed({ what, why, sinceMs: this.#unreachableSinceMs })
    throw why
  }

  /** The reason of a wait that ends before anything has failed: a busy machine may take long for its first answer. */
  #unanswered(): SluiceError {
    const places = this.candidates().map(keyOf).join(', ')
    return new SluiceError('BROKER_UNREACHABLE', `no response from ${places} yet`)
  }

  /**
   * One broker's answer. A broker that refuses our Hello is asked again without it: it may tell of another
   * cluster.
   */
  async #describe(
    address: Address,
    topics: ReadonlySet<string>,
  ): Promise<Outcome<Apis['metadata']['response']>> {
    const request = { topics: topics.size === 0 ? ('none' as const) : [...topics] }
    const options = { timeoutMs: metadataTimeoutMs, signal: this.#lifecycle.signal }
    try {
      return await this.requestAt(address, 'metadata', request, options)
    } catch (cause) {
      if (!(cause instanceof TransportFault) || cause.code !== 'rejected') throw cause
      const stranger = this.#connect(address, undefined)
      try {
        return await stranger.request('metadata', request, options)
      } finally {
        await stranger.close()
      }
    }
  }

  /** Takes an answer over; false when it is of another cluster. */
  #learn(answer: Apis['metadata']['response']): boolean {
    if (!this.cache.learn(answer)) return false
    this.#unreachableSinceMs = undefined
    this.#foreignSinceMs = undefined
    this.learned.ring()
    return true
  }

  #foreignAt(address: Address, clusterId: string): SluiceError {
    const message = `${keyOf(address)} belongs to cluster ${clusterId}, but this client first connected to ${this.cache.clusterId ?? 'none'}: the cluster was recreated or the address points to another cluster; create a new client`
    return new SluiceError('INCONSISTENT_CLUSTER_ID', message)
  }

  /** An address may lead elsewhere for a moment while its broker is away; after a while the cluster is given up. */
  #hearForeign(foreign: SluiceError): SluiceError {
    const nowMs = this.ports.clock.nowMs()
    this.#foreignSinceMs ??= nowMs
    if (nowMs - this.#foreignSinceMs >= foreignMsMax) {
      this.#lost = foreign
      this.learned.ring()
    } else this.#lookAgainLater()
    return foreign
  }

  #lookAgainLater(): void {
    if (this.#isLookDue) return
    this.#isLookDue = true
    this.#lifecycle.spawn('look-again', async (signal) => {
      await sleep(this.ports.clock, foreignPauseMs, signal)
      this.#isLookDue = false
      this.refreshSoon()
    })
  }

  #channel(address: Address): Channel {
    if (this.isClosed) throw new TransportFault('closed', 'the client is closed')
    const key = keyOf(address)
    const open = this.#channels.get(key)
    if (open !== undefined) return open
    const channel = this.#connect(address, this.cache.clusterId)
    this.#channels.set(key, channel)
    return channel
  }

  #connect(address: Address, clusterId: ClusterId | undefined): Channel {
    return this.ports.transport.connect({
      ...address,
      role: 'client',
      hello: {
        ...(clusterId !== undefined && { clusterId }),
        protocolMin: protocolVersions.min,
        protocolMax: protocolVersions.max,
        clientId: this.#clientId,
        features: [],
      },
    })
  }
}

/** A broker names the listener first over which it was asked for the cluster. */
function addressOf(broker: BrokerDescription): Address | undefined {
  const endpoint = broker.endpoints.find((candidate) => candidate.listener !== controllerListener)
  return endpoint === undefined ? undefined : { host: endpoint.host, port: endpoint.port }
}

function keyOf(address: Address): string {
  return address.host.includes(':')
    ? `[${address.host}]:${address.port}`
    : `${address.host}:${address.port}`
}

/** True if a server is listening, but TLS is missing or its handshake failed. */
function isTlsFailure(cause: unknown): boolean {
  return cause instanceof TransportFault && cause.code === 'untrusted'
}
