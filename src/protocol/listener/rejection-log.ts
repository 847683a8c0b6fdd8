/**
 * Logs rejected clients with a rate limit. A program that speaks the wrong protocol reconnects immediately and
 * repeatedly, so each address is logged the first time, and then once per `logIntervalMs` with the number of rejections
 * since.
 */
import { RecentMap } from '../../base/recent-map.ts'
import type { ListenerService } from './dispatch.ts'

interface LoggedAddress {
  readonly atMs: number
  suppressedCount: number
}

const logIntervalMs = 600_000
const addressCountMax = 1000

export class RejectionLog {
  readonly #service: Pick<ListenerService, 'clock' | 'telemetry'>
  readonly #logged = new RecentMap<string, LoggedAddress>(addressCountMax)

  constructor(service: Pick<ListenerService, 'clock' | 'telemetry'>) {
    this.#service = service
  }

  /** Records a rejected client. `peer` is its address and port. */
  add(peer: string, why: string): void {
    const address = peer.slice(0, peer.lastIndexOf(':'))
    const { clock, telemetry } = this.#service
    const nowMs = clock.nowMs()
    const logged = this.#logged.get(address)
    if (logged !== undefined && nowMs - logged.atMs < logIntervalMs) {
      logged.suppressedCount += 1
      return
    }
    this.#logged.set(address, { atMs: nowMs, suppressedCount: 0 })
    const earlier = logged === undefined ? {} : { refusedSinceLastLine: logged.suppressedCount }
    telemetry.log('warn', 'connection-rejected', { peer, why, ...earlier })
  }
}
