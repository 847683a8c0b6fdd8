/**
 * Tells how old things are that carry the time of day at which they were stored: records, committed offsets,
 * transactions. The time of day jumps when a clock is set, and two machines never agree on it. So it is asked
 * once for each thing, and from then on the age grows by the monotonic clock.
 *
 * A stored time that lies ahead of now counts as now. Example: a transaction began at 12:04, and then the clock
 * was set back to 12:00. At 12:00:10 it is 10 s old, not minus 4 minutes.
 */

/** One instant on both clocks of a machine, in ms. */
export interface Moment {
  /** The monotonic clock, which never jumps. */
  readonly nowMs: number
  /** The time of day. */
  readonly wallMs: number
}

/** How old the thing with this key is, in ms, if it was stored at `storedAtMs` by the time of day. */
export type AgeOf = (key: string, storedAtMs: number) => number

/** A record timestamp as `AgeOf` takes it. Records without one (-1) age from the first time that they are asked about. */
export function storedTimeOf(timestampMs: number): number {
  return timestampMs < 0 ? Infinity : timestampMs
}

interface StoredAge {
  readonly storedAtMs: number
  /** When its age was 0, by the monotonic clock. */
  readonly sinceMs: number
  wasAsked: boolean
}

export class Ages {
  readonly #known = new Map<string, StoredAge>()
  readonly #startMsMax: number

  /** `startMsMax`: the greatest age that a thing gets from the time of day. */
  constructor({ startMsMax = Infinity }: { readonly startMsMax?: number } = {}) {
    this.#startMsMax = startMsMax
  }

  /** The ages at one instant. A thing that was stored anew has another time, and begins again. */
  at({ nowMs, wallMs }: Moment): AgeOf {
    return (key, storedAtMs) => {
      const byWallMs = Math.min(this.#startMsMax, Math.max(0, wallMs - storedAtMs))
      let known = this.#known.get(key)
      if (known?.storedAtMs !== storedAtMs) {
        known = { storedAtMs, sinceMs: nowMs - byWallMs, wasAsked: true }
        this.#known.set(key, known)
      }
      known.wasAsked = true
      // The monotonic clock of a machine stands still while it sleeps.
      return Math.max(nowMs - known.sinceMs, byWallMs)
    }
  }

  /** Ends a round in which all things were asked about: forgets those that were not. */
  sweep(): void {
    for (const [key, known] of this.#known) {
      if (known.wasAsked) known.wasAsked = false
      else this.#known.delete(key)
    }
  }
}
