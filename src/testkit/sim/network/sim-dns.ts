/**
 * Stale DNS. After a host has changed its address, each other host resolves its name to the former address until its own
 * cache expires. Nothing responds there. The host itself can still open connections.
 */
import { type Timeline } from '../runtime/timeline.ts'

interface AddressChange {
  readonly atMs: number
  readonly cacheMsOf: (client: string) => number
  readonly expiresAtMs: Map<string, number>
}

export class SimDns {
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
