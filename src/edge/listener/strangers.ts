/**
 * The connections of a listener whose callers are not known yet: they have not logged in or, where nobody does, not sent their first bytes.
 * Each has a deadline. There is room for so many; beyond that a new one takes the place of the oldest from the address that has the most
 * of them. So idle connections keep nobody out, however many there are, and whoever opens them loses them first.
 */
import type { Clock, Timer } from '../../engine/ports/clock.ts'
import { strangerCountMax, strangerMsMax } from './limits.ts'

interface Stranger {
  readonly end: () => void
  timer: Timer
}

export class Strangers {
  readonly #clock: Clock
  readonly #crowdedOut: (peer: string) => void
  /** By address, then by port: the oldest first. */
  readonly #byAddress = new Map<string, Map<string, Stranger>>()
  #count = 0

  /** `crowdedOut` is told of a peer that lost its place to a new one. */
  constructor(clock: Clock, crowdedOut: (peer: string) => void) {
    this.#clock = clock
    this.#crowdedOut = crowdedOut
  }

  /** A connection begins; `end` ends it. `peer` is its address and port. */
  add(peer: string, end: () => void, msMax = strangerMsMax): void {
    this.remove(peer) // the port of a connection whose end has not been noticed
    const { address, port } = placeOf(peer)
    const others = this.#byAddress.get(address) ?? new Map<string, Stranger>()
    this.#byAddress.set(address, others)
    others.set(port, { end, timer: this.#clock.after(msMax, end) })
    this.#count += 1
    if (this.#count > strangerCountMax) this.#endOne()
  }

  has(peer: string): boolean {
    const { address, port } = placeOf(peer)
    return this.#byAddress.get(address)?.has(port) === true
  }

  /** The caller says something that needs no login: its time begins anew. */
  renew(peer: string): void {
    const { address, port } = placeOf(peer)
    const stranger = this.#byAddress.get(address)?.get(port)
    if (stranger === undefined) return
    stranger.timer.cancel()
    stranger.timer = this.#clock.after(strangerMsMax, stranger.end)
  }

  /** The caller is known now, or gone. */
  remove(peer: string): void {
    const { address, port } = placeOf(peer)
    const others = this.#byAddress.get(address)
    const stranger = others?.get(port)
    if (others === undefined || stranger === undefined) return
    stranger.timer.cancel()
    others.delete(port)
    if (others.size === 0) this.#byAddress.delete(address)
    this.#count -= 1
  }

  #endOne(): void {
    let most: readonly [address: string, size: number] = ['', 0]
    for (const [address, { size }] of this.#byAddress) if (size > most[1]) most = [address, size]
    const [address] = most
    for (const [port, { end }] of this.#byAddress.get(address) ?? []) {
      this.remove(`${address}:${port}`)
      this.#crowdedOut(`${address}:${port}`)
      end()
      return
    }
  }
}

function placeOf(peer: string): { readonly address: string; readonly port: string } {
  const at = peer.lastIndexOf(':')
  return { address: peer.slice(0, at), port: peer.slice(at + 1) }
}
