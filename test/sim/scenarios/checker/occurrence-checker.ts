/**
 * Checks the records of one schedule that has an occurrence every second.
 *
 * - No occurrence has two records, and none has a record if it fell into a pause.
 * - In a schedule that is never paused, every occurrence from the first to the last has a record.
 */
import { type Violation } from '../../../../src/testkit/sim/history.ts'

export const occurrenceMs = 1000

export class OccurrenceChecker {
  readonly #name: string
  /** The location of each occurrence's record, by its time. */
  readonly #delivered = new Map<number, string>()
  readonly #pauses: { readonly afterMs: number; beforeMs: number }[] = []
  readonly #violations: Violation[] = []

  constructor(name: string) {
    this.#name = name
  }

  get deliveredCount(): number {
    return this.#delivered.size
  }

  has(atMs: number): boolean {
    return this.#delivered.has(atMs)
  }

  /** Records that the consumer received the record of an occurrence. */
  delivered(atMs: number, location: string): void {
    const known = this.#delivered.get(atMs) ?? location
    if (known !== location) this.#report('twice', `${atMs} is in ${known} and in ${location}`)
    this.#delivered.set(atMs, location)
  }

  /**
   * Records the start of a pause, after the occurrence at `lastAtMs`. Earlier pauses no longer rule out later times,
   * because the schedule may resume on a clock that was set back.
   */
  pausing(lastAtMs: number): void {
    for (const pause of this.#pauses) pause.beforeMs = Math.min(pause.beforeMs, lastAtMs + 1)
  }

  /** Records a pause, between the last occurrence before it and the first one after it. */
  paused(afterMs: number, beforeMs: number): void {
    this.#pauses.push({ afterMs, beforeMs })
  }

  /** Runs the final checks, and returns all violations. Every occurrence in `complete` must have a record. */
  finish(complete?: { readonly firstMs: number; readonly lastMs: number }): readonly Violation[] {
    for (const atMs of this.#delivered.keys())
      if (this.#pauses.some(({ afterMs, beforeMs }) => afterMs < atMs && atMs < beforeMs))
        this.#report('paused', `${atMs} has a record, although the schedule was paused`)
    const { firstMs = 1, lastMs = 0 } = complete ?? {}
    for (let atMs = firstMs; atMs <= lastMs; atMs += occurrenceMs)
      if (!this.has(atMs)) this.#report('missed', `${atMs} has no record`)
    return this.#violations
  }

  #report(rule: string, message: string): void {
    this.#violations.push({
      rule: `later: occurrence ${rule}`,
      message: `${this.#name} at ${message}`,
    })
  }
}
