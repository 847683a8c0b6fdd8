/**
 * Counts what each client does on a broker, for `sluice top` and `sluice doctor`. A client is a user, a client ID and an
 * address. A request costs a few lookups by its connection, and allocates nothing.
 *
 * Invariants: the counts cover the current and the previous window. There are at most `clientCountMax` clients, and
 * those that matter least by every measure make way for new ones.
 */
import { type ApiName } from '../../../protocol/core/api/apis.ts'
import { type BrokerClients } from '../../../protocol/core/api/clients.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { anonymous, type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { normalizeAddress } from '../../../protocol/core/security/address.ts'

const windowMs = 15_000
const clientCountMax = 1000
/** An evicted client with an open connection is listed again after this many requests. */
const relistRequestCount = 50
const nameLengthMax = 200
/** From this many client IDs of one user and address on, further ones are merged: first by pattern, then all. */
const mergeFrom = { pattern: 50, all: 100 }
/** A client that takes more producer IDs than this in the two windows creates short-lived producers. */
export const churnProducerIdCount = 100
const stall = { responseBytes: 256 * 1024, afterMs: 5000 }

const noCounts = {
  requestCount: 0,
  receivedBytes: 0,
  sentBytes: 0,
  producerIdCount: 0,
  commitCount: 0,
  errorCount: 0,
  failedAuthenticationCount: 0,
  openedCount: 0,
}
type Counts = typeof noCounts
const countNames = Object.keys(noCounts) as readonly (keyof Counts)[]

type Caller = Pick<RequestContext, 'principal' | 'clientId' | 'peer' | 'broker'>

interface Client {
  readonly key: string
  /** The user and the address. */
  readonly origin: string
  readonly sinceMs: number
  current: Counts
  previous: Counts
  connectionCount: number
  isEvicted: boolean
}

interface Connection {
  /** The identity in its latest request. */
  caller: Caller
  client: Client
  /** The counts that include its opening. */
  openedIn: Counts
  requestAtMs: number
  /** Since the latest request. */
  sentBytes: number
  memory: { readonly transferBytes: number } | undefined
}

/** Replaces counters and random parts, as in the Java client's `producer-17`, with `*`. */
export function clientIdPattern(clientId: string): string {
  return clientId
    .slice(0, nameLengthMax)
    .replaceAll(/[a-z\d]+/gi, (word) => (/\d|^[a-f]{4,}$/.test(word) ? '*' : word))
}

/** The address of a `host:port` peer. */
export function addressOfPeer(peer: string): string {
  const host = peer.replace(/:\d+$/, '')
  return normalizeAddress(host) ?? normalizeAddress(peer) ?? host
}

export class ClientUsage {
  readonly #clients = new Map<string, Client>()
  readonly #countsByOrigin = new Map<string, number>()
  readonly #connections = new Map<string, Connection>()
  #nowMs = 0
  #windowAtMs = -Infinity
  #rejected = { current: 0, previous: 0 }

  opened(peer: string, nowMs: number): void {
    this.#advance(nowMs)
    this.closed(peer)
    const caller = { principal: anonymous, clientId: '', peer }
    const client = this.#find(caller)
    client.connectionCount += 1
    client.current.openedCount += 1
    const openedIn = client.current
    this.#connections.set(peer, {
      caller,
      client,
      openedIn,
      requestAtMs: nowMs,
      sentBytes: 0,
      memory: undefined,
    })
  }

  closed(peer: string): void {
    const connection = this.#connections.get(peer)
    if (connection !== undefined) connection.client.connectionCount -= 1
    this.#connections.delete(peer)
  }

  /** Counts a connection beyond a connection limit. */
  rejected(nowMs: number): void {
    this.#advance(nowMs)
    this.#rejected.current += 1
  }

  received(caller: Caller, bytes: number, nowMs: number, memory?: Connection['memory']): void {
    this.#advance(nowMs)
    const connection = this.#connections.get(caller.peer)
    const { current } = this.#clientOf(caller, connection)
    current.requestCount += 1
    current.receivedBytes += bytes
    if (connection === undefined) return
    connection.requestAtMs = nowMs
    connection.sentBytes = 0
    connection.memory ??= memory
  }

  sent(caller: Caller, bytes: number): void {
    const connection = this.#connections.get(caller.peer)
    this.#clientOf(caller, connection).current.sentBytes += bytes
    if (connection !== undefined) connection.sentBytes += bytes
  }

  completed(caller: Caller, api: ApiName, outcome: Outcome<object>): void {
    if (api === 'commit-offsets') this.#clientOf(caller).current.commitCount += 1
    if (!outcome.ok || hasItemError(api, outcome.value))
      this.#clientOf(caller).current.errorCount += 1
  }

  /** Returns the client ID of the connection, if it has sent one. */
  failedAuthentication(peer: string, user: string | undefined, nowMs: number): string {
    this.#advance(nowMs)
    const clientId = this.#connections.get(peer)?.caller.clientId ?? ''
    const principal = user === undefined ? anonymous : `User:${user}`
    const { current } = this.#find({ principal, clientId, peer })
    current.failedAuthenticationCount += 1
    current.errorCount += 1
    return clientId.slice(0, nameLengthMax)
  }

  countProducerId(caller: Caller, nowMs: number): void {
    this.#advance(nowMs)
    this.#clientOf(caller).current.producerIdCount += 1
  }

  churnsProducers(caller: Caller): boolean {
    return totalOf(this.#clientOf(caller), 'producerIdCount') > churnProducerIdCount
  }

  describe(nowMs: number): BrokerClients {
    this.#advance(nowMs)
    const stalled = new Map<Client, { stalledCount: number; stalledBytes: number }>()
    for (const { client, requestAtMs, sentBytes, memory } of this.#connections.values()) {
      if (sentBytes < stall.responseBytes || nowMs - requestAtMs < stall.afterMs) continue
      const known = stalled.getOrInsertComputed(client, () => ({
        stalledCount: 0,
        stalledBytes: 0,
      }))
      known.stalledCount += 1
      known.stalledBytes += Math.max(0, memory?.transferBytes ?? 0)
    }
    const clients = [...this.#clients.values()].filter(isActive).map((client) => {
      const [user, address, clientId, isBroker] = JSON.parse(client.key) as [
        string,
        string,
        string,
        boolean,
      ] // decoder: see `#find`
      const counts = { ...noCounts, stalledCount: 0, stalledBytes: 0, ...stalled.get(client) }
      for (const name of countNames) counts[name] = totalOf(client, name)
      const durationMs = Math.ceil(nowMs - Math.max(client.sinceMs, this.#windowAtMs - windowMs))
      const { connectionCount } = client
      return { user, clientId, address, isBroker, durationMs, connectionCount, ...counts }
    })
    return { clients, rejectedCount: this.#rejected.current + this.#rejected.previous }
  }

  /** A connection belongs to the client of its latest request. */
  #clientOf(caller: Caller, connection = this.#connections.get(caller.peer)): Client {
    if (connection === undefined) return this.#find(caller)
    const { principal, clientId, peer } = caller
    const { client: before, caller: known } = connection
    // With more active clients than entries, listing one again at each request would evict others all the time.
    const isDue = before.isEvicted && before.current.requestCount >= relistRequestCount
    if (known.principal === principal && known.clientId === clientId && !isDue) return before
    const client = this.#find(caller)
    before.connectionCount -= 1
    client.connectionCount += 1
    if (connection.openedIn === before.current) {
      before.current.openedCount -= 1
      client.current.openedCount += 1
      connection.openedIn = client.current
    }
    connection.caller = { principal, clientId, peer }
    connection.client = client
    return client
  }

  #find({ principal, clientId, peer, broker }: Caller): Client {
    const user = principal
      .replace(/^User:/, '')
      .slice(0, nameLengthMax)
      .toWellFormed()
    const address = addressOfPeer(peer)
    // A serialized key does not keep the long strings alive from which its parts were cut.
    const keyOf = (id: string): string =>
      JSON.stringify([user, address, id.toWellFormed(), broker !== undefined])
    const origin = JSON.stringify([user, address])
    const count = this.#countsByOrigin.get(origin) ?? 0
    let key = keyOf(clientId.slice(0, nameLengthMax))
    if (count >= mergeFrom.pattern && !this.#clients.has(key))
      key = keyOf(clientIdPattern(clientId))
    if (count >= mergeFrom.all && !this.#clients.has(key)) key = keyOf('*')
    return this.#clients.get(key) ?? this.#add(key, origin)
  }

  #add(key: string, origin: string): Client {
    if (this.#clients.size >= clientCountMax) this.#evictLightest()
    const counts = { current: { ...noCounts }, previous: noCounts, connectionCount: 0 }
    const client = { key, origin, sinceMs: this.#nowMs, isEvicted: false, ...counts }
    this.#clients.set(key, client)
    this.#countsByOrigin.set(origin, (this.#countsByOrigin.get(origin) ?? 0) + 1)
    return client
  }

  /** Evicts half of the clients. The weight of a client is its largest share of any measure. */
  #evictLightest(): void {
    const weighted = Array.from(this.#clients.values(), (client) => ({ client, weight: 0 }))
    for (const name of [...countNames, undefined]) {
      const valueOf = (client: Client): number =>
        name === undefined ? client.connectionCount : totalOf(client, name)
      const total = weighted.reduce((sum, { client }) => sum + valueOf(client), 1)
      for (const each of weighted) each.weight = Math.max(each.weight, valueOf(each.client) / total)
    }
    weighted.sort((one, other) => one.weight - other.weight)
    for (const { client } of weighted.slice(0, clientCountMax / 2)) this.#evict(client)
  }

  #evict(client: Client): void {
    client.isEvicted = true
    client.current = { ...noCounts }
    client.previous = noCounts
    this.#clients.delete(client.key)
    const count = (this.#countsByOrigin.get(client.origin) ?? 1) - 1
    if (count === 0) this.#countsByOrigin.delete(client.origin)
    else this.#countsByOrigin.set(client.origin, count)
  }

  #advance(nowMs: number): void {
    this.#nowMs = nowMs
    if (nowMs < this.#windowAtMs + windowMs) return
    const isNext = nowMs < this.#windowAtMs + 2 * windowMs
    this.#windowAtMs = isNext ? this.#windowAtMs + windowMs : nowMs
    this.#rejected = { current: 0, previous: isNext ? this.#rejected.current : 0 }
    for (const client of this.#clients.values()) {
      client.previous = isNext ? client.current : noCounts
      client.current = { ...noCounts }
      if (!isActive(client)) this.#evict(client)
    }
  }
}

function totalOf({ current, previous }: Client, name: keyof Counts): number {
  return current[name] + previous[name]
}

function isActive(client: Client): boolean {
  return client.connectionCount > 0 || countNames.some((name) => totalOf(client, name) > 0)
}

/** Whether an item of a response, such as a partition or a topic, has an error. */
function hasItemError(api: ApiName, response: object): boolean {
  if (api === 'replica-fetch') return false
  return 'partitions' in response
    ? listsError(response.partitions)
    : Object.values(response).some(listsError)
}

function listsError(items: unknown): boolean {
  return Array.isArray(items) && items.some(hasError)
}

function hasError(item: { readonly error?: unknown } | undefined): boolean {
  return item?.error !== undefined
}
