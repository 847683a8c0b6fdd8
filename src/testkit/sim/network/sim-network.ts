/**
 * The simulated network: named hosts, ports, connections, and the failure modes of TCP. A stream is never corrupted or
 * duplicated, but it can be delayed, held back, refused or reset. A reset may lose the request, the response, or
 * neither.
 */
import { type Random } from '../../../base/random.ts'
import { protocolVersions } from '../../../protocol/core/api/hello.ts'
import { StorageFault, TransportFault } from '../../../ports/fault.ts'
import {
  Channel,
  type ConnectOptions,
  connectTimeoutMs,
  type Listener,
  type Listeners,
  type ListenOptions,
  type ProbeResult,
  reconnectTimeoutMs,
  resolveAgainMs,
  type Transport,
} from '../../../ports/transport.ts'
import {
  type BoundListener,
  type ConnectionDeps,
  type ServedRequest,
  SimConnection,
} from './sim-connection.ts'
import { SimLinks } from './sim-links.ts'
import { type SimProcess } from '../runtime/sim-process.ts'
import { type Timeline } from '../runtime/timeline.ts'

const firstFreePort = 30_000
const synRetryMs = 200
const breakLagMsMax = 2000
const idleCheckMs = 1

export class SimNetwork {
  readonly links: SimLinks
  readonly dns: SimDns
  /** Fraction of messages during which the connection is reset. */
  resetChance = 0
  /** The times at which servers noticed a broken client connection, by client host. */
  readonly brokenAtMs = new Map<string, number[]>()
  readonly #scheduler: Timeline
  readonly #random: Random
  readonly #connectionDeps: ConnectionDeps
  readonly #listeners = new Map<string, BoundListener>()
  readonly #hosts = new Map<string, { isOn: boolean }>()
  readonly #connections = new Set<SimConnection>()
  #nextPort = firstFreePort

  /** `onDefect` receives handler errors other than I/O faults. `onResponse` receives every response of any host. */
  constructor(
    scheduler: Timeline,
    onDefect: (host: string, cause: unknown) => void,
    onResponse: (served: ServedRequest) => void = () => undefined,
  ) {
    this.#scheduler = scheduler
    this.#random = scheduler.random.fork('network')
    this.links = new SimLinks(scheduler)
    this.dns = new SimDns(scheduler)
    this.#connectionDeps = {
      links: this.links,
      shouldReset: () => this.resetChance > 0 && this.#random.chance(this.resetChance),
      breakLagMs: () => this.#random.next() ** 2 * breakLagMsMax,
      onBroken: (host) => {
        this.brokenAtMs.getOrInsert(host, []).push(scheduler.nowMs())
      },
      onDefect: (host, cause) => {
        if (!(cause instanceof StorageFault) && !(cause instanceof TransportFault))
          onDefect(host, cause)
      },
      onResponse,
      trace: (event) => {
        scheduler.trace(event)
      },
    }
  }

  /** Returns the network ports of a process that starts on `host`. They are closed when the process ends. */
  portsOf(
    host: string,
    process: SimProcess,
  ): { readonly transport: Transport; readonly listeners: Listeners } {
    this.#hosts.set(host, { isOn: true })
    process.whenKilled(() => {
      this.#processEnded(host, process)
    })
    return {
      transport: {
        connect: (options) => this.#channel({ process, host }, options),
        probe: async (to, port, timeoutMs) =>
          this.#probe({ process, host }, { host: to, port, timeoutMs }),
      },
      listeners: { listen: async (options) => this.#listen({ process, host }, options) },
    }
  }

  /**
   * Marks a host as powered off. Until a process starts on it, connection attempts time out instead of being refused.
   */
  powerOff(host: string): void {
    this.#hosts.set(host, { isOn: false })
  }

  /** Resets every connection between two hosts. */
  resetBetween(one: string, other: string): void {
    for (const connection of [...this.#connections]) {
      const { client, server } = connection.hosts
      if ([`${client}>${server}`, `${server}>${client}`].includes(`${one}>${other}`))
        connection.reset()
    }
  }

  #processEnded(host: string, process: SimProcess): void {
    for (const [key, listener] of [...this.#listeners])
      if (listener.process === process) this.#listeners.delete(key)
    for (const connection of [...this.#connections]) {
      const { client, server } = connection.hosts
      if (client !== host && server !== host) continue
      // The kernel resets the connections of the dead process, subject to the state of the links.
      const end = (): void => {
        connection.breakClient('disconnected', `${host} closed the connection`)
        connection.breakServer()
        this.#connections.delete(connection)
      }
      const stream = { from: host, to: client === host ? server : client, lastAtMs: 0 }
      if (this.#hosts.get(host)?.isOn === true) this.links.transmit(stream, end)
      else this.#scheduler.after(this.#random.next() * 10_000, end)
    }
  }

  #channel(
    from: { readonly process: SimProcess; readonly host: string },
    options: ConnectOptions,
  ): Channel {
    let connection: SimConnection | undefined
    let isClosed = false
    let failureCount = 0
    const helloResponse = (): SimConnection['helloResponse'] => connection?.helloResponse
    let peer: SimConnection['helloResponse']
    return new Channel({
      submit: (api, request, requestOptions, listener) => {
        if (isClosed) {
          listener.onFault(new TransportFault('closed', 'the channel is closed'))
          return
        }
        if (requestOptions.signal?.aborted === true) {
          listener.onFault(new TransportFault('cancelled', 'aborted before sending'))
          return
        }
        peer = helloResponse() ?? peer
        if (connection?.isUsable !== true) {
          failureCount = helloResponse() === undefined ? failureCount + 1 : 0
          const isReconnect = options.role === 'client' && peer !== undefined
          const timeoutMs = isReconnect ? reconnectTimeoutMs(failureCount) : connectTimeoutMs
          connection = this.#connect(from, options, timeoutMs)
        }
        connection.submit(api, request, requestOptions, listener)
      },
      peer: () => helloResponse() ?? peer,
      close: async () => {
        isClosed = true
        const closing = connection
        closing?.breakClient('closed', 'the channel was closed')
        if (closing !== undefined)
          this.links.transmit(closing.stream('end', 'out'), () => {
            closing.breakServer()
            this.#connections.delete(closing)
          })
        return Promise.resolve()
      },
    })
  }

  #connect(
    from: { readonly process: SimProcess; readonly host: string },
    options: ConnectOptions,
    staleTimeoutMs: number,
  ): SimConnection {
    for (const old of this.#connections) if (!old.isUsable) this.#connections.delete(old)
    const connection = new SimConnection(this.#connectionDeps, from, options)
    this.#connections.add(connection)
    const sendSyn = (): void => {
      this.links.transmit(connection.stream('connect', 'out'), () => {
        this.#onSyn(from.process, connection, options, sendSyn)
      })
    }
    const staleMs = this.dns.staleMs(from.host, options.host)
    if (staleMs === 0) sendSyn()
    else
      from.process.after(Math.min(staleMs + resolveAgainMs, staleTimeoutMs), () => {
        connection.breakClient('unreachable', `the former address of ${options.host} is silent`)
      })
    return connection
  }

  #onSyn(
    client: SimProcess,
    connection: SimConnection,
    options: ConnectOptions,
    sendSyn: () => void,
  ): void {
    if (!connection.isConnecting) return
    const host = this.#hosts.get(options.host)
    const back = connection.stream('connect', 'back')
    const fail = (code: 'refused' | 'rejected' | 'unresolved', reason: string): void => {
      this.links.transmit(back, () => {
        connection.breakClient(code, reason)
        this.#connections.delete(connection)
      })
    }
    if (host === undefined) {
      fail('unresolved', `${options.host} has no address`)
      return
    }
    if (!host.isOn) {
      client.after(synRetryMs, () => {
        if (connection.isConnecting && connection.pendingCount > 0) sendSyn()
        else connection.breakClient('disconnected', 'no response')
      })
      return
    }
    const listener = this.#listeners.get(keyOf(options.host, options.port))
    if (listener?.isAccepting !== true) {
      fail('refused', `nothing is listening on ${options.host}:${options.port}`)
      return
    }
    listener.process.enter(() => {
      const reason = rejectionOf(options, listener.options)
      if (reason === undefined) connection.accept(listener)
      else fail('rejected', reason)
    })
  }

  async #probe(
    from: { readonly process: SimProcess; readonly host: string },
    to: { readonly host: string; readonly port: number; readonly timeoutMs: number },
  ): Promise<ProbeResult> {
    return new Promise((resolve) => {
      from.process.after(to.timeoutMs, () => {
        resolve('silent')
      })
      if (this.dns.staleMs(from.host, to.host) > 0) return
      this.links.transmit({ from: from.host, to: to.host, lastAtMs: 0 }, () => {
        if (this.#hosts.get(to.host)?.isOn !== true) return
        const isBound = this.#listeners.get(keyOf(to.host, to.port))?.isAccepting === true
        this.links.transmit({ from: to.host, to: from.host, lastAtMs: 0 }, () => {
          from.process.enter(() => {
            resolve(isBound ? 'accepted' : 'refused')
          })
        })
      })
    })
  }

  async #listen(
    on: { readonly process: SimProcess; readonly host: string },
    options: ListenOptions,
  ): Promise<Listener> {
    await Promise.resolve()
    const port = options.endpoint.port === 0 ? this.#nextPort++ : options.endpoint.port
    const key = keyOf(on.host, port)
    if (this.#listeners.has(key)) throw new TransportFault('refused', `port ${port} is in use`)
    const bound: BoundListener = {
      ...on,
      options,
      connections: new Set(),
      isAccepting: true,
    }
    this.#listeners.set(key, bound)
    return {
      endpoint: { ...options.endpoint, port },
      close: async ({ graceMs }) => {
        bound.isAccepting = false
        if (this.#listeners.get(key) === bound) this.#listeners.delete(key)
        await untilIdle(bound, graceMs)
        for (const connection of [...bound.connections]) connection.reset()
      },
    }
  }
}

function keyOf(host: string, port: number): string {
  return `${host}:${port}`
}

/** Resolves when the listener has no request in progress, or after `graceMs`. */
async function untilIdle(bound: BoundListener, graceMs: number): Promise<void> {
  const endAtMs = bound.process.scheduler.nowMs() + graceMs
  await new Promise<void>((resolve) => {
    const poll = (): void => {
      const isIdle = [...bound.connections].every(({ servingCount }) => servingCount === 0)
      if (isIdle || bound.process.scheduler.nowMs() >= endAtMs) resolve()
      else bound.process.after(idleCheckMs, poll)
    }
    bound.process.after(idleCheckMs, poll)
  })
}

function rejectionOf(options: ConnectOptions, server: ListenOptions): string | undefined {
  const { clusterId, protocolMin, protocolMax } = options.hello
  if (clusterId !== undefined && clusterId !== server.clusterId)
    return `the node belongs to cluster ${server.clusterId}, not ${clusterId}`
  if (protocolMin > protocolVersions.max || protocolMax < protocolVersions.min)
    return `no common protocol version with ${protocolMin} to ${protocolMax}`
  return undefined
}

interface AddressChange {
  readonly atMs: number
  readonly cacheMsOf: (client: string) => number
  readonly expiresAtMs: Map<string, number>
}

/**
 * Stale DNS. After a host has changed its address, each other host resolves its name to the former address until its
 * own cache expires. Nothing responds there. The host itself can still open connections.
 */
class SimDns {
  readonly #scheduler: Timeline
  readonly #changes = new Map<string, AddressChange>()

  constructor(scheduler: Timeline) {
    this.#scheduler = scheduler
  }

  /** Gives a stopped host a new address. `cacheMsOf` is called at most once for each host that looks it up. */
  changeAddress(host: string, cacheMsOf: (client: string) => number): void {
    this.#changes.set(host, { atMs: this.#scheduler.nowMs(), cacheMsOf, expiresAtMs: new Map() })
  }

  /** Returns for how much longer `client` gets the former address of `host`, or 0. */
  staleMs(client: string, host: string): number {
    const change = this.#changes.get(host)
    if (change === undefined || client === host) return 0
    const expiresAtMs = change.expiresAtMs.getOrInsertComputed(
      client,
      () => change.atMs + change.cacheMsOf(client),
    )
    return Math.max(0, expiresAtMs - this.#scheduler.nowMs())
  }
}
