/**
 * Tracks the age of stored items that carry a wall-clock timestamp: records, committed offsets and transactions. The
 * wall clock can jump, and hosts never agree on it exactly. It therefore gives each item its initial age, and from then
 * on the age grows with the monotonic clock.
 *
 * An age is never less than the wall clock implies, so setting the clock forward does make items older.
 *
 * A timestamp in the future counts as now. For example, a transaction starts at 12:04 and the clock is then set back to
 * 12:00. At 12:00:10 the transaction is 10 s old, not minus 4 minutes.
 */

const scansPerExpiration = 100

/** Simultaneous readings of a host's two clocks, in ms. */
export interface Moment {
  /** The monotonic clock, which never jumps. */
  readonly nowMs: number
  /** The wall clock, since the Unix epoch. 0 while it is unconfirmed, so that nothing is old or due by it. */
  readonly wallMs: number
  /** Present while the wall clock is unconfirmed: the latest time that may be right. */
  readonly unconfirmedMs?: number
  /** See `Clock.confirmedOffsetMs`. */
  readonly confirmedOffsetMs?: number
}

/** The time to store with an item. In doubt it is too late, because an early one would expire the item. */
export function timestampOf({ wallMs, unconfirmedMs }: Omit<Moment, 'nowMs'>): number {
  return unconfirmedMs ?? wallMs
}

/** Returns the age in ms of the item with this key, which was stored at the wall-clock time `storedAtMs`. */
export type AgeOf = (key: string, storedAtMs: number) => number

/**
 * Converts a record timestamp for `AgeOf`. A record without a timestamp (-1) ages from the first time it is queried.
 */
export function storedTimeOf(timestampMs: number): number {
  return timestampMs < 0 ? Infinity : timestampMs
}

interface StoredAge {
  readonly storedAtMs: number
  /** The monotonic time at which the item's age was 0. */
  readonly sinceMs: number
  wasQueried: boolean
}

export class Ages {
  readonly #entries = new Map<string, StoredAge>()
  readonly #initialAgeMsMax: number

  /** `startMsMax` caps the age that is derived from the wall clock. */
  constructor({ startMsMax = Infinity }: { readonly startMsMax?: number } = {}) {
    this.#initialAgeMsMax = startMsMax
  }

  /** Returns the ages at one instant. If an item's `storedAtMs` has changed, it was rewritten and its age restarts. */
  at({ nowMs, wallMs }: Moment): AgeOf {
    return (key, storedAtMs) => {
      const byWallMs = Math.min(this.#initialAgeMsMax, Math.max(0, wallMs - storedAtMs))
      let entry = this.#entries.get(key)
      if (entry?.storedAtMs !== storedAtMs) {
        entry = { storedAtMs, sinceMs: nowMs - byWallMs, wasQueried: true }
        this.#entries.set(key, entry)
      }
      entry.wasQueried = true
      // The monotonic clock stops while a host is suspended, so the wall clock is a lower limit.
      return Math.max(nowMs - entry.sinceMs, byWallMs)
    }
  }

  /** Evicts the items that were not queried since the last sweep. Call it after a pass over all live items. */
  sweep(): void {
    for (const [key, entry] of this.#entries) {
      if (entry.wasQueried) entry.wasQueried = false
      else this.#entries.delete(key)
    }
  }
}

/**
 * Decides when to scan a collection for items that have been idle for too long. Scans are a hundredth of the expiration
 * time apart, so an item expires at most 1 % late, and is visited about a hundred times in its life however many there
 * are.
 */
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
