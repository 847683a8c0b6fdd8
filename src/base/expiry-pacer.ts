/**
 * Decides when to scan a collection for items that have been idle for too long. Scans are a hundredth of the expiration
 * time apart, so an item expires at most 1 % late, and is visited about a hundred times in its life however many there are.
 */

const scansPerExpiration = 100

export class ExpiryPacer {
  #scannedAtMs = -Infinity

  /** Whether a scan is due at the monotonic time `nowMs`. */
  isDue(nowMs: number, expirationMs: number): boolean {
    return nowMs - this.#scannedAtMs >= expirationMs / scansPerExpiration
  }

  /** Records a scan that has removed all expired items. */
  scanned(nowMs: number): void {
    this.#scannedAtMs = nowMs
  }
}
