/**
 * Tracks the pending connections of a listener: those that have not authenticated or, without SASL, have not sent their
 * first bytes. Each has a deadline, and their number is limited. At the limit, a new connection evicts the oldest one
 * of the address that has the most. Idle connections therefore cannot lock out other clients, and the address that
 * opens them is evicted first.
 */
import type { Clock, Timer } from '../../ports/clock.ts'
import { pendingConnectionCountMax, authenticationTimeoutMs } from './limits.ts'

interface PendingConnection {
  readonly end: () => void
  timer: Timer
}

export class PendingConnections {
  readonly #clock: Clock
  readonly #onEvicted: (peer: string) => void
  /** Keyed by address, then by port, oldest first. */
  readonly #byAddress = new Map<string, Map<string, PendingConnection>>()
  #count = 0

  /** `onEvicted` is called for each peer that is evicted by a new connection. */
  constructor(clock: Clock, onEvicted: (peer: string) => void) {
    this.#clock = clock
    this.#onEvicted = onEvicted
  }

  /** Registers a new connection. `peer` is its address and port, and `end` closes it. */
  add(peer: string, end: () => void, timeoutMs = authenticationTimeoutMs): void {
    this.remove(peer) // The port may be reused from a connection whose close has not been noticed yet.
    const { address, port } = splitPeer(peer)
    this.#byAddress
      .getOrInsertComputed(address, () => new Map())
      .set(port, { end, timer: this.#clock.after(timeoutMs, end) })
    this.#count += 1
    if (this.#count > pendingConnectionCountMax) this.#evictOne()
  }

  has(peer: string): boolean {
    const { address, port } = splitPeer(peer)
    return this.#byAddress.get(address)?.has(port) === true
  }

  /** Restarts the deadline of a client that makes calls which need no authentication. */
  renew(peer: string): void {
    const { address, port } = splitPeer(peer)
    const connection = this.#byAddress.get(address)?.get(port)
    if (connection === undefined) return
    connection.timer.cancel()
    connection.timer = this.#clock.after(authenticationTimeoutMs, connection.end)
  }

  /** Stops tracking a connection that is no longer pending or has closed. */
  remove(peer: string): void {
    const { address, port } = splitPeer(peer)
    const byPort = this.#byAddress.get(address)
    const connection = byPort?.get(port)
    if (byPort === undefined || connection === undefined) return
    connection.timer.cancel()
    byPort.delete(port)
    if (byPort.size === 0) this.#byAddress.delete(address)
    this.#count -= 1
  }

  #evictOne(): void {
    let busiest: readonly [address: string, size: number] = ['', 0]
    for (const [address, { size }] of this.#byAddress)
      if (size > busiest[1]) busiest = [address, size]
    const [address] = busiest
    for (const [port, { end }] of this.#byAddress.get(address) ?? []) {
      this.remove(`${address}:${port}`)
      this.#onEvicted(`${address}:${port}`)
      end()
      return
    }
  }
}

function splitPeer(peer: string): { readonly address: string; readonly port: string } {
  const at = peer.lastIndexOf(':')
  return { address: peer.slice(0, at), port: peer.slice(at + 1) }
}
