/**
 * Counts the connections of a node's broker listeners and enforces their limits (Kafka's `ConnectionQuotas`). The
 * limits are read for each new connection. Lowering one never closes a connection that is already open.
 */
import { lookup } from 'node:dns/promises'
import { RateLimiter } from '../../base/rate-limiter.ts'
import { type ConnectionLimit, type ConnectionLimits } from '../../config/connection-limits.ts'
import { normalizeAddress } from '../core/security/address.ts'
import type { Clock } from '../../ports/clock.ts'
import type { ConnectionRejection } from '../../ports/transport.ts'

/** An admitted connection is served after `delayMs`, and must call `release` once when it closes. */
export type Admission =
  | { readonly ok: true; readonly delayMs: number; readonly release: () => void }
  | {
      readonly ok: false
      readonly kind: ConnectionRejection
      readonly reason: string
      /** The limit is 0, which denies access instead of limiting load. */
      readonly isBanned?: true
    }

/** A connection that would have to wait longer for `max.connection.creation.rate` is closed instead. */
const delayMsMax = 1000
const resolveIntervalMs = 30_000

interface Usage {
  count: number
  readonly rate: RateLimiter
}

interface ResolvedHost {
  addresses: readonly string[]
  /** Infinity during a lookup. */
  expiresAtMs: number
}

export class ConnectionQuotas {
  readonly #clock: Clock
  readonly #broker = newUsage()
  readonly #listeners = new Map<string, Usage>()
  /** Only addresses with an open connection have an entry. */
  readonly #countsByAddress = new Map<string, number>()
  /** The host names in the current overrides. */
  #hosts = new Map<string, ResolvedHost>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  admit(listener: string, remoteAddress: string, limits: ConnectionLimits): Admission {
    const address = normalizeAddress(remoteAddress) ?? remoteAddress
    const addressCount = this.#countsByAddress.get(address) ?? 0
    const override = this.#overrideOf(address, limits)
    if (addressCount >= (override ?? limits.countPerAddress)) {
      const key = `max.connections.per.ip${override === undefined ? '' : '.overrides'}`
      const reason = `its address has ${addressCount} connections, and ${key} allows ${override ?? limits.countPerAddress}`
      const isBanned = (override ?? limits.countPerAddress) === 0
      return { ok: false, kind: 'limit', reason, ...(isBanned && { isBanned }) }
    }
    const own = this.#listeners.getOrInsertComputed(listener, () => newUsage())
    const scopes: [Usage, ConnectionLimit, prefix: string][] = [
      [own, limits.listener, `listener.name.${listener.toLowerCase()}.`],
    ]
    if (limits.broker !== undefined) scopes.push([this.#broker, limits.broker, ''])
    const nowMs = this.#clock.nowMs()
    let delayMs = 0
    for (const [usage, { count, perSecond }, prefix] of scopes) {
      if (usage.count >= count) {
        const reason = `${usage.count} connections are open, and ${prefix}max.connections is ${count}`
        return { ok: false, kind: 'limit', reason, ...(count === 0 && { isBanned: true }) }
      }
      usage.rate.setRate(perSecond === Infinity ? undefined : perSecond)
      delayMs = Math.max(delayMs, usage.rate.waitMs(nowMs))
      if (perSecond === 0 || delayMs > delayMsMax) {
        const reason = `connections arrive faster than ${prefix}max.connection.creation.rate, which is ${perSecond}`
        return { ok: false, kind: 'quota', reason }
      }
    }
    for (const [usage] of scopes) usage.rate.spend(1, nowMs)
    this.#count(own, address, 1)
    const release = (): void => {
      this.#count(own, address, -1)
    }
    return { ok: true, delayMs, release }
  }

  /** Starts resolving the host names in the overrides. Until a name is resolved, its addresses have the default limit. */
  resolveHosts({ overrides }: ConnectionLimits): void {
    const known = this.#hosts
    this.#hosts = new Map()
    for (const { host } of overrides) {
      if (normalizeAddress(host) !== undefined) continue
      const entry = known.get(host) ?? { addresses: [], expiresAtMs: -Infinity }
      this.#hosts.set(host, entry)
      if (entry.expiresAtMs > this.#clock.nowMs()) continue
      entry.expiresAtMs = Infinity
      const finish = (addresses: readonly string[]): void => {
        entry.addresses = addresses.map((address) => normalizeAddress(address) ?? address)
        entry.expiresAtMs = this.#clock.nowMs() + resolveIntervalMs
      }
      lookup(host, { all: true }).then(
        (found) => {
          finish(found.map(({ address }) => address))
        },
        // An outage of DNS must not take an exception away.
        () => {
          finish(entry.addresses)
        },
      )
    }
  }

  #overrideOf(address: string, limits: ConnectionLimits): number | undefined {
    this.resolveHosts(limits)
    return limits.overrides.findLast(
      ({ host }) =>
        this.#hosts.get(host)?.addresses.includes(address) ?? normalizeAddress(host) === address,
    )?.count
  }

  #count(listener: Usage, address: string, change: 1 | -1): void {
    listener.count += change
    this.#broker.count += change
    const count = (this.#countsByAddress.get(address) ?? 0) + change
    if (count === 0) this.#countsByAddress.delete(address)
    else this.#countsByAddress.set(address, count)
  }
}

function newUsage(): Usage {
  return { count: 0, rate: new RateLimiter({ burstMs: 1000, waitMsMax: 2 * delayMsMax }) }
}
