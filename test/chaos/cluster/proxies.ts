/**
 * Injects network faults with TCP proxies. Every advertised address of a node is a proxy in this process. The proxy
 * identifies the connecting node, and can block, delay, throttle or reset the traffic from one node to another.
 */
import { createServer, connect as dial, type Server, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { type Impairment, type Link, type Network } from './network.ts'

/** One advertised address of a node. */
interface ProxyEndpoint {
  readonly node: number
  /** The address that the proxy listens on. */
  readonly host: string
  readonly port: number
  /** Returns the address that the node listens on. Called for each connection, because it can change. */
  readonly target: () => { readonly host: string; readonly port: number }
}

interface Rule {
  readonly impairment: Impairment
  /** Resolves when the rule is removed. */
  readonly ended: Promise<void>
  hitCount: number
}

/** The approximate TCP retransmission timeout, used to emulate packet loss. */
const retransmissionMs = 200
const chunkBytes = 16 << 10

export class Proxies implements Network {
  readonly #sourceOf: (socket: Socket) => number | undefined
  readonly #endpoints: ProxyEndpoint[] = []
  readonly #servers = new Map<ProxyEndpoint, Server>()
  readonly #rules = new Map<string, Set<Rule>>()
  readonly #connections = new Map<
    Socket,
    { readonly from: number | undefined; readonly to: number }
  >()

  /** `sourceOf` returns the node that a connection comes from, or undefined for a client. */
  constructor(sourceOf: (socket: Socket) => number | undefined) {
    this.#sourceOf = sourceOf
  }

  /** Registers an address of a node. The proxy does not listen until `open` is called. */
  add(endpoint: ProxyEndpoint): void {
    this.#endpoints.push(endpoint)
  }

  /** Starts accepting connections for a node that has started. */
  async open(node: number): Promise<void> {
    for (const endpoint of this.#endpoints) {
      if (endpoint.node !== node || this.#servers.has(endpoint)) continue
      const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => {
        socket.on('error', () => undefined) // The `close` handler cleans up.
        this.#accept(endpoint, socket).catch(() => socket.destroy())
      })
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject)
        server.listen(endpoint.port, endpoint.host, resolve)
      })
      this.#servers.set(endpoint, server)
    }
  }

  /** Resets a stopped node's connections and refuses new ones, as the kernel would. */
  async closeNode(node: number): Promise<void> {
    for (const [endpoint, server] of this.#servers) {
      if (endpoint.node !== node) continue
      this.#servers.delete(endpoint)
      const closed = new Promise((resolve) => server.close(resolve))
      for (const [socket, { to }] of this.#connections) if (to === node) socket.resetAndDestroy()
      await closed
    }
  }

  async close(): Promise<void> {
    for (const { node } of this.#endpoints) await this.closeNode(node)
  }

  async impair(links: readonly Link[], impairment: Impairment): Promise<() => Promise<number>> {
    let end = (): void => undefined
    const ended = new Promise<void>((resolve) => (end = resolve))
    const rule: Rule = { impairment, ended, hitCount: 0 }
    const keys = links.map(keyOf)
    for (const key of keys) this.#rules.set(key, new Set([...(this.#rules.get(key) ?? []), rule]))
    if (impairment.type === 'reset') this.#resetOpen(new Set(keys), rule)
    return Promise.resolve(async () => {
      for (const key of keys) this.#rules.get(key)?.delete(rule)
      end()
      return Promise.resolve(rule.hitCount)
    })
  }

  #resetOpen(keys: ReadonlySet<string>, rule: Rule): void {
    for (const [socket, { from, to }] of this.#connections) {
      if (from === undefined) continue
      if (!keys.has(keyOf({ from, to })) && !keys.has(keyOf({ from: to, to: from }))) continue
      rule.hitCount += 1
      socket.resetAndDestroy()
    }
  }

  async #accept(endpoint: ProxyEndpoint, inbound: Socket): Promise<void> {
    const from = this.#sourceOf(inbound)
    const to = endpoint.node
    for (const rule of this.#rulesOf(from, to)) {
      if (rule.impairment.type !== 'reset') continue
      rule.hitCount += 1
      inbound.resetAndDestroy()
      return
    }
    const outbound = dial({ ...endpoint.target(), noDelay: true })
    outbound.on('error', () => undefined)
    this.#connections.set(inbound, { from, to })
    const end = (): void => {
      this.#connections.delete(inbound)
      if (!inbound.destroyed) inbound.resetAndDestroy()
      // Resetting a connecting socket waits for the connection first, which can keep the process alive for minutes.
      if (outbound.connecting) outbound.destroy()
      else if (!outbound.destroyed) outbound.resetAndDestroy()
    }
    inbound.once('close', end)
    outbound.once('close', end)
    await Promise.all([
      this.#forward(inbound, outbound, [from, to]),
      this.#forward(outbound, inbound, [to, from]),
    ])
  }

  /** Forwards data from `source` to `sink` chunk by chunk, and applies the rules of that direction. */
  async #forward(
    source: Socket,
    sink: Socket,
    [from, to]: readonly [number | undefined, number | undefined],
  ): Promise<void> {
    try {
      for await (const chunk of source as AsyncIterable<Buffer>) {
        for (const rule of this.#rulesOf(from, to)) await applyRule(rule, chunk.length)
        if (sink.destroyed) return
        if (!sink.write(chunk))
          await new Promise<void>((resolve) => {
            sink.once('drain', resolve)
            sink.once('close', resolve)
          })
      }
      sink.end()
    } catch {
      sink.destroy() // One side failed, so close the other.
    }
  }

  #rulesOf(from: number | undefined, to: number | undefined): Iterable<Rule> {
    if (from === undefined || to === undefined) return []
    return this.#rules.get(keyOf({ from, to })) ?? []
  }
}

async function applyRule(rule: Rule, bytes: number): Promise<void> {
  const { impairment, ended } = rule
  const wait = async (ms: number): Promise<void> => {
    rule.hitCount += 1
    const stop = new AbortController()
    await Promise.race([
      pause(ms, undefined, { signal: stop.signal }).catch(() => undefined),
      ended,
    ])
    stop.abort()
  }
  switch (impairment.type) {
    case 'drop':
      rule.hitCount += 1
      await ended
      return
    case 'loss': {
      const packetCount = Math.ceil(bytes / chunkBytes)
      for (let ms = retransmissionMs, packet = 0; packet < packetCount; packet += 1)
        for (; Math.random() < impairment.share; ms *= 2) await wait(ms)
      return
    }
    case 'delay':
      await wait(impairment.ms * 2 * Math.random())
      return
    case 'slow':
      await wait((1000 * bytes) / impairment.bytesPerS)
      return
    case 'reset':
      return
  }
}

function keyOf({ from, to }: Link): string {
  return `${from} → ${to}`
}
