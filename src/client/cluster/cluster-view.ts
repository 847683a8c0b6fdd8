/**
 * A client's view of the cluster: its connections, its metadata cache and the metadata refresh. Producers, consumers
 * and the admin client send all their requests through it.
 *
 * Invariants: there is one channel per address and at most one refresh in flight. A broker is contacted only at its
 * address in the newest metadata.
 */
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type Outcome, reject, isRetriable, outcomeOf } from '../../protocol/core/api/error-code.ts'
import { protocolVersions } from '../../protocol/core/api/hello.ts'
import {
  type BrokerDescription,
  type MetadataRequest,
  type MetadataResponse,
} from '../../protocol/core/api/metadata.ts'
import { type Address, addressText } from '../core/address.ts'
import { MetadataCache } from '../core/metadata-cache.ts'
import { retryBackoff } from '../core/retry-policy.ts'
import { type CallOrigins } from '../../ports/call-origins.ts'
import { type Diagnostics } from '../../ports/diagnostics.ts'
import { isSilence, TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type Channel, type RequestOptions } from '../../ports/transport.ts'
import { backgroundOf } from '../../runtime/background.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { SluiceError, sluiceErrorOf, errorOfRejection } from '../errors.ts'
import { LongWaits } from './long-waits.ts'
import { type PendingWrites } from '../handler/pending-writes.ts'
import { IgnoredArguments } from '../ignored-arguments.ts'
import { withDeadline, checkDeadline, type Deadline } from './deadline.ts'
import { type TopicPurpose, TopicUses } from '../core/topic-uses.ts'
import { type ClientHooks } from '../client-hooks.ts'

/** The ports that the SDK uses. A feature merges its own into this interface. */
export interface ClientPorts
  extends
    Pick<Ports, 'clock' | 'entropy' | 'transport' | 'compressor' | 'telemetry'>,
    // State stores and worker threads for Streams, and password hashing. Present only on hosts that support them.
    Partial<Pick<Ports, 'stores' | 'threads' | 'passwords'>> {
  /** Tracks whether a call comes from a handler. If absent, no call is treated as coming from one. */
  readonly origins?: CallOrigins
  /** Per-record tracing hooks. If absent, records are not traced. */
  readonly diagnostics?: Diagnostics
  /** Prevents a buffer from being detached, as a transfer to a worker thread would do. */
  readonly markUntransferable?: (buffer: ArrayBufferLike) => void
}

/** Timeout of a metadata request to one broker, after which the next is tried. */
const metadataTimeoutMs = 2000

/**
 * Interval of the periodic metadata refresh, which discovers new leaders and partitions (Kafka's
 * `metadata.max.age.ms`).
 */
export const metadataAgeMsMax = 5000

/** If only a different cluster responds at the known addresses for this long, the client considers its cluster lost. */
const foreignMsMax = 3000
const foreignPauseMs = 500

/** Clients never connect to the controller listener. */
const controllerListener = 'CONTROLLER'

/** Shared by everything that one client creates. */
export class ClusterView {
  readonly ports: ClientPorts
  readonly hooks: ClientHooks
  readonly cache = new MetadataCache()
  /** Notified after each metadata update. */
  readonly learned = new Notifier()
  /** Reports why this client's operations are waiting. */
  readonly waits: LongWaits
  readonly ignored: IgnoredArguments
  /** For each group consumer that is read in a loop, the writes that its next `done` waits for. */
  readonly loops = new Set<{ readonly current: PendingWrites }>()
  /** The client's rack, or an empty string. */
  readonly rack: string
  readonly #lifecycle: Lifecycle
  readonly #clientId: string
  readonly #bootstrap: readonly Address[]
  readonly #connectTimeoutMs: number
  readonly #refusedTimeoutMs: number
  readonly #channels = new BrokerChannels((address) => this.#connect(address, this.cache.clusterId))
  readonly #uses = new TopicUses()
  #refreshing: { readonly topics: ReadonlySet<string>; readonly done: Promise<void> } | undefined
  #isRefreshScheduled = false
  #isRefreshLoopStarted = false
  /** Since when no broker has responded. */
  #unreachableSinceMs: number | undefined
  #foreignSinceMs: number | undefined
  #isRecheckScheduled = false
  #lost: SluiceError | undefined
  /** The address at which a request last failed. A host that has vanished makes each further request wait for a timeout. */
  #suspect: { readonly key: string; readonly untilMs: number } | undefined
  /** The address that the last metadata came from. */
  #refreshedFrom: string | undefined

  constructor(
    ports: ClientPorts,
    options: {
      readonly clientId: string
      readonly rack?: string
      readonly bootstrap: readonly Address[]
      readonly connectTimeoutMs: number
      readonly refusedTimeoutMs?: number
      readonly hooksOf?: (cluster: ClusterView) => ClientHooks
    },
  ) {
    this.ports = ports
    this.#clientId = options.clientId
    this.rack = options.rack ?? ''
    this.#bootstrap = options.bootstrap
    this.#connectTimeoutMs = options.connectTimeoutMs
    this.#refusedTimeoutMs = options.refusedTimeoutMs ?? Infinity
    this.#lifecycle = new Lifecycle(ports.telemetry)
    this.waits = new LongWaits(ports)
    this.ignored = new IgnoredArguments(ports.telemetry)
    this.hooks = options.hooksOf?.(this) ?? {}
  }

  /**
   * Set once the cluster is permanently gone: it was recreated, and a different cluster responds at its addresses.
   * Every later request fails with this error, which stops all producers and consumers of the client.
   */
  get lost(): SluiceError | undefined {
    return this.#lost
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#lifecycle.isClosing
  }

  /** Includes the topic in metadata refreshes until `release` is called. */
  use(topic: string, purpose: TopicPurpose = 'consume'): void {
    if (!this.#isRefreshLoopStarted) {
      this.#isRefreshLoopStarted = true
      this.#lifecycle.spawn('keep-fresh', async (signal) => this.#refreshPeriodically(signal))
    }
    this.#uses.add(topic, purpose)
  }

  /** Undoes one `use` with the same purpose. */
  release(topic: string, purpose: TopicPurpose = 'consume'): void {
    if (!this.#uses.remove(topic, purpose)) this.cache.forget(topic)
  }

  /**
   * Resolves after a metadata request that was sent no earlier than this call and covers every topic in use. Rejects
   * with `BROKER_UNREACHABLE` if no broker responds, and at the deadline.
   */
  async refresh(deadline: Deadline): Promise<void> {
    const what = 'reading the cluster’s metadata'
    const why = (): unknown => this.waits.reason() ?? this.#noResponseError()
    checkDeadline(this.ports.clock, deadline, { what, why })
    const running = this.#refreshing
    const ending = { clock: this.ports.clock, what, outcome: 'refused', why } as const
    if (running !== undefined) {
      await withDeadline(running.done, deadline, ending).catch((cause: unknown) => {
        checkDeadline(this.ports.clock, deadline, { what, why })
        return cause
      })
    }
    await withDeadline(this.#startRefresh(), deadline, ending)
  }

  /**
   * Like `refresh`, but retries with backoff until a broker responds or the deadline passes. The initial connection is
   * also limited to `connectTimeoutMs`, or to `refusedTimeoutMs` while connections are refused.
   */
  async refreshUntilReached(until: Deadline): Promise<void> {
    const { clock, entropy } = this.ports
    const isNew = this.cache.clusterId === undefined
    const startMs = clock.nowMs()
    const limitAtMs = isNew ? startMs + this.#connectTimeoutMs : Infinity
    const deadline = { ...until, atMs: Math.min(until.atMs, limitAtMs) }
    const backoff = new Backoff(retryBackoff, entropy)
    let unreachable: SluiceError | undefined
    for (;;) {
      try {
        await this.refresh(deadline)
        return
      } catch (cause) {
        const error = sluiceErrorOf(cause, 'reading the cluster’s metadata')
        // The error must not depend on whether the deadline passes during an attempt or between two.
        if (error.code === 'TIMED_OUT') throw unreachable ?? error
        if (error.code !== 'BROKER_UNREACHABLE') throw error
        unreachable = error
        const pauseMs = backoff.nextMs()
        const isDown = error.cause instanceof TransportFault && !isSilence(error.cause)
        const giveUpAtMs = isNew && isDown ? startMs + this.#refusedTimeoutMs : Infinity
        if (clock.nowMs() + pauseMs >= Math.min(deadline.atMs, giveUpAtMs)) throw error
        await sleep(clock, pauseMs, deadline.signal)
      }
    }
  }

  /**
   * Refreshes metadata in the background. Concurrent calls are coalesced. A failure is only logged, and the next call
   * retries.
   */
  refreshSoon(): void {
    if (this.#isRefreshScheduled) return
    this.#isRefreshScheduled = true
    this.#lifecycle.spawn('refresh-metadata', async (signal) => {
      await Promise.resolve()
      this.#isRefreshScheduled = false
      try {
        await this.refresh({ atMs: Infinity, signal })
      } catch (cause) {
        this.ports.telemetry.log('debug', 'metadata-refresh-failed', { cause })
      }
    })
  }

  /** Sends a request to a broker by ID. Rejects with `TransportFault`. An unknown broker counts as unreachable. */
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
    if (this.#lost !== undefined) return reject('INCONSISTENT_CLUSTER_ID', this.#lost.message)
    const open = this.#channel(address)
    const { channel } = open
    open.requestCount += 1
    try {
      return await channel.request(api, request, options)
    } catch (cause) {
      if (cause instanceof TransportFault && cause.code !== 'cancelled')
        this.#suspect = {
          key: addressText(address),
          untilMs: this.ports.clock.nowMs() + metadataAgeMsMax,
        }
      // If the advertised address has never been reachable, the error points to `advertised.listeners`.
      if (!(cause instanceof TransportFault) || channel.peer() !== undefined) throw cause
      if (cause.code === 'cancelled' || cause.code === 'closed' || cause.isDiagnosed) throw cause
      const problem = `broker ${to} is advertised at ${addressText(address)} and cannot be reached there`
      const message = `${problem} (advertised.listeners): ${cause.message}`
      throw new TransportFault(cause.code, message, { cause })
    } finally {
      open.requestCount -= 1
    }
  }

  /** Whether requests to a broker are waiting for a slow link, on which bytes still move. */
  isLinkSlow(to: NodeId): boolean {
    const broker = this.cache.brokers.find(({ id }) => id === to)
    return this.#channels.isSlow(broker && addressOf(broker))
  }

  /** The reason to report for an overdue response. */
  overdueError(from: NodeId): SluiceError {
    return this.isLinkSlow(from)
      ? new SluiceError('TIMED_OUT', `the network link to broker ${from} is slow`)
      : new SluiceError('BROKER_UNREACHABLE', `broker ${from} is not responding`)
  }

  /** The addresses to try: live brokers from a random one on, ending with the demoted ones, then the bootstrap list. After a failure, that broker comes last, behind `previous`, which may be isolated and outdated. */
  candidates(previous?: string): readonly Address[] {
    const live = this.cache.brokers.filter((broker) => !broker.isFenced)
    const addresses = live.map(addressOf).filter((address) => address !== undefined)
    const start = Math.floor(this.ports.entropy.random() * addresses.length)
    const { key, untilMs = 0 } = this.#suspect ?? {}
    const demoted = live
      .flatMap((broker) => (broker.demotion && addressOf(broker)) ?? [])
      .map(addressText)
    const late = this.ports.clock.nowMs() < untilMs ? [previous, key] : []
    const rank = (address: Address): number =>
      Number(demoted.includes(addressText(address))) +
      2 * (1 + late.lastIndexOf(addressText(address)))
    const brokers = [...addresses.slice(start), ...addresses.slice(0, start)]
    const all = [...brokers.toSorted((one, other) => rank(one) - rank(other)), ...this.#bootstrap]
    const byKey = new Map(all.map((address) => [addressText(address), address]))
    return [...byKey.values()]
  }

  /** A broker's last known address. Throws `BROKER_NOT_AVAILABLE` if the cluster has no broker with this ID. */
  addressOfBroker(id: number): Address {
    const { brokers } = this.cache
    const broker = brokers.find((candidate) => candidate.id === id)
    const address = broker === undefined ? undefined : addressOf(broker)
    if (address !== undefined) return address
    const known = brokers.map((candidate) => candidate.id).join(', ')
    const message = `there is no broker ${id}: the cluster has ${known}`
    throw new SluiceError('BROKER_NOT_AVAILABLE', message, { isRetriable: false })
  }

  /** Sends a request to an address, regardless of which broker listens there. */
  async requestAt<A extends ApiName>(
    address: Address,
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    if (this.#lost !== undefined) return reject('INCONSISTENT_CLUSTER_ID', this.#lost.message)
    const open = this.#channel(address)
    open.requestCount += 1
    try {
      return await open.channel.request(api, request, options)
    } finally {
      open.requestCount -= 1
    }
  }

  /** Aborts all requests and closes all channels. A second call also waits. */
  async close(): Promise<void> {
    const work = this.#lifecycle.close()
    await this.#channels.close()
    await work
    this.learned.notify()
  }

  /** Refreshes periodically, because added partitions show up only in the metadata. */
  async #refreshPeriodically(signal: AbortSignal): Promise<void> {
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
    const topics = new Set(this.#uses.topics())
    const done = this.#refreshOnce(topics).finally(() => {
      this.#refreshing = undefined
    })
    this.#refreshing = { topics, done }
    return done
  }

  #covers(topics: ReadonlySet<string>): boolean {
    return this.#uses.topics().every((topic) => topics.has(topic))
  }

  async #refreshOnce(topics: ReadonlySet<string>): Promise<void> {
    if (this.#lost !== undefined) throw this.#lost
    const startMs = this.ports.clock.nowMs()
    let lastFailure: string | undefined
    let cause: unknown
    let foreign: SluiceError | undefined
    let fatal: SluiceError | undefined
    let notReady: string | undefined
    const addresses = this.candidates(this.#refreshedFrom)
    for (const address of addresses) {
      if (this.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
      try {
        const outcome = await this.#describe(address, [...topics])
        this.#refreshedFrom = addressText(address)
        if (outcome.ok && this.#applyMetadata(outcome.value)) return
        if (outcome.ok) foreign = this.#foreignClusterError(address, outcome.value.clusterId)
        else if (outcome.code === 'NOT_READY') notReady = outcome.message
        else lastFailure = outcome.message
        fatal ??= fatalErrorOf(outcome)
      } catch (failure) {
        if (!(failure instanceof TransportFault)) throw failure
        // These are more useful than an address that is down.
        if (isTlsFailure(cause) || (isDiagnosed(cause) && !isTlsFailure(failure))) continue
        cause = failure
        lastFailure = failure.message
      }
    }
    if (foreign !== undefined) throw this.#onForeignCluster(foreign)
    if (fatal !== undefined) throw fatal
    if (this.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    const why = unreachableError(addresses, { notReady, lastFailure, cause })
    this.#unreachableSinceMs ??= startMs
    const what = 'reading the cluster’s metadata'
    this.waits.failed({ what, why, sinceMs: this.#unreachableSinceMs })
    throw why
  }

  /**
   * The cause reported for a timeout that comes before any attempt has failed. A busy host may be slow to send its
   * first response.
   */
  #noResponseError(): SluiceError {
    const addressList = this.candidates().map(addressText).join(', ')
    return new SluiceError('BROKER_UNREACHABLE', `no response from ${addressList} yet`)
  }

  /** A request may create all of its topics or none, so a mix of both kinds can need a second one. */
  async #describe(address: Address, topics: readonly string[]): Promise<Outcome<MetadataResponse>> {
    if (topics.every((name) => this.#uses.mayCreate(name)))
      return this.#requestMetadata(address, { topics: topics.length === 0 ? 'none' : topics })
    const outcome = await this.#requestMetadata(address, { topics, createsNothing: true })
    if (!outcome.ok) return outcome
    const all = outcome.value.topics
    const missing = all.filter(({ name, id }) => id === undefined && this.#uses.mayCreate(name))
    const others = { ...outcome.value, topics: all.filter((topic) => !missing.includes(topic)) }
    if (missing.length === 0 || !this.cache.update(others)) return outcome
    return this.#requestMetadata(address, { topics: missing.map(({ name }) => name) })
  }

  /**
   * Requests metadata from one broker. If it rejects the Hello, retries without the cluster ID, to find out whether the
   * broker belongs to another cluster.
   */
  async #requestMetadata(
    address: Address,
    request: MetadataRequest,
  ): Promise<Outcome<MetadataResponse>> {
    const { signal } = this.#lifecycle
    const options = { timeoutMs: metadataTimeoutMs, excludesTransfer: true, signal }
    try {
      return await this.requestAt(address, 'metadata', request, options)
    } catch (cause) {
      if (!(cause instanceof TransportFault) || cause.code !== 'rejected') throw cause
      const probe = this.#connect(address, undefined)
      try {
        return await probe.request('metadata', request, options)
      } finally {
        await probe.close()
      }
    }
  }

  /** Applies a metadata response. Returns false if it is from another cluster. */
  #applyMetadata(response: MetadataResponse): boolean {
    if (!this.cache.update(response)) return false
    const listed = this.cache.brokers.flatMap((broker) => addressOf(broker) ?? [])
    for (const channel of this.#channels.removeUnlisted([...listed, ...this.#bootstrap]))
      this.#lifecycle.spawn('close-channel', async () => channel.close())
    this.#unreachableSinceMs = undefined
    this.#foreignSinceMs = undefined
    this.learned.notify()
    return true
  }

  #foreignClusterError(address: Address, clusterId: string): SluiceError {
    const message = `${addressText(address)} belongs to cluster ${clusterId}, but this client first connected to ${this.cache.clusterId ?? 'none'}: the cluster was recreated or the address points to another cluster; create a new client`
    return new SluiceError('INCONSISTENT_CLUSTER_ID', message)
  }

  /**
   * An address may briefly lead to another cluster while its broker is down, so the cluster counts as lost only after
   * `foreignMsMax`.
   */
  #onForeignCluster(foreign: SluiceError): SluiceError {
    const nowMs = this.ports.clock.nowMs()
    this.#foreignSinceMs ??= nowMs
    if (nowMs - this.#foreignSinceMs >= foreignMsMax) {
      this.#lost = foreign
      this.learned.notify()
    } else this.#scheduleRecheck()
    return foreign
  }

  #scheduleRecheck(): void {
    if (this.#isRecheckScheduled) return
    this.#isRecheckScheduled = true
    this.#lifecycle.spawn('look-again', async (signal) => {
      await sleep(this.ports.clock, foreignPauseMs, signal)
      this.#isRecheckScheduled = false
      this.refreshSoon()
    })
  }

  #channel(address: Address): BrokerChannel {
    if (this.isClosed) throw new TransportFault('closed', 'the client is closed')
    return this.#channels.to(address)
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

/** A broker lists first the listener on which it received the metadata request. */
function addressOf(broker: BrokerDescription): Address | undefined {
  const endpoint = broker.endpoints.find((candidate) => candidate.listener !== controllerListener)
  return endpoint === undefined ? undefined : { host: endpoint.host, port: endpoint.port }
}

interface BrokerChannel {
  readonly channel: Channel
  /** The caller counts its requests in flight here. */
  requestCount: number
}

/**
 * A client's channels, one for each address. A channel opens on its first request, and closes once no broker has its
 * address any more, so that a long-lived client keeps nothing for brokers that were removed or have moved.
 */
class BrokerChannels {
  readonly #connect: (address: Address) => Channel
  readonly #open = new Map<string, BrokerChannel>()

  constructor(connect: (address: Address) => Channel) {
    this.#connect = connect
  }

  to(address: Address): BrokerChannel {
    const key = addressText(address)
    const known = this.#open.get(key)
    if (known !== undefined) return known
    const opened = { channel: this.#connect(address), requestCount: 0 }
    this.#open.set(key, opened)
    return opened
  }

  isSlow(address: Address | undefined): boolean {
    return address !== undefined && this.#open.get(addressText(address))?.channel.isSlow() === true
  }

  /** Removes the channels to all other addresses, unless a request is in flight. The caller closes them. */
  removeUnlisted(addresses: readonly Address[]): readonly Channel[] {
    const listed = new Set(addresses.map(addressText))
    const removed: Channel[] = []
    for (const [key, { channel, requestCount }] of this.#open) {
      if (listed.has(key) || requestCount > 0) continue
      this.#open.delete(key)
      removed.push(channel)
    }
    return removed
  }

  async close(): Promise<void> {
    const open = [...this.#open.values()]
    this.#open.clear()
    await Promise.all(open.map(async ({ channel }) => channel.close()))
  }
}

/** Returns the error of a response that no retry can change, such as an authentication failure. */
function fatalErrorOf(outcome: Outcome<unknown>): SluiceError | undefined {
  if (outcome.ok || isRetriable(outcome.code) || outcomeOf(outcome.code) === 'unknown')
    return undefined
  return errorOfRejection(outcome)
}

/** A broker that responded but is not ready says more than the addresses that are down. */
function unreachableError(
  addresses: readonly Address[],
  failures: {
    readonly notReady: string | undefined
    readonly lastFailure: string | undefined
    readonly cause: unknown
  },
): SluiceError {
  const { notReady, lastFailure = 'no address', cause } = failures
  const where = `${addresses.map(addressText).join(', ')} (${(notReady ?? lastFailure).replace(/\.$/, '')})`
  if (notReady !== undefined) {
    const message = `no broker is ready at ${where}: try again shortly, or read /readyz on the HTTP port of its node`
    return new SluiceError('BROKER_UNREACHABLE', message)
  }
  if (isDiagnosed(cause))
    return new SluiceError('BROKER_UNREACHABLE', `no broker responded at ${where}`, { cause })
  const advice = isTlsFailure(cause)
    ? 'check the TLS options, such as --tls-ca FILE on the command line or tls: { ca } in the SDK'
    : isSilence(cause)
      ? 'check the address, the network, and whether the brokers are overloaded'
      : 'check the address, or start a cluster: npx sluice cluster up'
  const message = `no broker responded at ${where}: ${advice}`
  return new SluiceError('BROKER_UNREACHABLE', message, { cause })
}

function isDiagnosed(cause: unknown): boolean {
  return cause instanceof TransportFault && cause.isDiagnosed
}

/** True if a server is listening, but TLS is missing or its handshake failed. */
function isTlsFailure(cause: unknown): boolean {
  return cause instanceof TransportFault && cause.code === 'untrusted'
}
