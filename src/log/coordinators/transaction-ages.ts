/**
 * Tracks, for one shard of the transaction coordinator, how long each transaction has been open and each transactional
 * ID has been idle. A shard may hold millions of idle IDs, so they are scanned rarely and take no memory here.
 */
import { type AgeOf, Ages, type Moment } from '../../base/ages.ts'
import { ExpiryPacer } from '../../base/expiry-pacer.ts'
import { expiredCountMax } from './core/transaction/transaction-state-machine.ts'

export class TransactionAges {
  /**
   * A transaction inherited from another coordinator gets its full timeout again, as group members do. By this host's
   * clock it could look far older than it is.
   */
  readonly open: Ages
  /** The IDs whose last update is in the future by this host's clock. The wall clock alone gives the age of all others. */
  readonly #future = new Ages()
  readonly #pacer = new ExpiryPacer()

  constructor(checkIntervalMs: number) {
    this.open = new Ages({ startMsMax: checkIntervalMs })
  }

  /** Returns the idle times of the IDs, or undefined if no scan for expired IDs is due. */
  idleIfDue(now: Moment, idleMsMax: number): AgeOf | undefined {
    if (!this.#pacer.isDue(now.nowMs, idleMsMax)) return undefined
    const futureAge = this.#future.at(now)
    return (id, updatedAtMs) =>
      updatedAtMs > now.wallMs ? futureAge(id, updatedAtMs) : now.wallMs - updatedAtMs
  }

  /** Records a scan. If it could not delete all expired IDs at once, the next one is due immediately. */
  scanned({ nowMs }: Moment, expiredCount: number): void {
    this.#future.sweep()
    if (expiredCount < expiredCountMax) this.#pacer.scanned(nowMs)
  }
}
