/**
 * Paces the failover demo's producer. It sends at a steady rate, but pauses at fixed points until the next kill has
 * happened. Both kills therefore occur under load, however slow the host is.
 */

/** The fraction of the records that may be sent before the first kill, before the second kill, and after both. */
const sendLimitShares = [0.4, 0.8, 1]

export class Pacer {
  readonly #recordCount: number
  readonly #recordsPerSecond: number
  #killCount = 0
  #due = 0
  #updatedAtMs: number

  constructor(options: {
    readonly recordCount: number
    readonly recordsPerSecond: number
    readonly nowMs: number
  }) {
    this.#recordCount = options.recordCount
    this.#recordsPerSecond = options.recordsPerSecond
    this.#updatedAtMs = options.nowMs
  }

  /** Records a kill, which raises the send limit. */
  killed(): void {
    this.#killCount += 1
  }

  /** Lifts the send limit, because no more kills will happen. */
  endKills(): void {
    this.#killCount = sendLimitShares.length
  }

  /** Returns how many records should have been sent by `nowMs`. There is no catch-up burst after a pause. */
  due(nowMs: number): number {
    const elapsedMs = nowMs - this.#updatedAtMs
    this.#updatedAtMs = nowMs
    const sendLimit = this.#recordCount * (sendLimitShares[this.#killCount] ?? 1)
    this.#due = Math.min(sendLimit, this.#due + (elapsedMs / 1000) * this.#recordsPerSecond)
    return Math.floor(this.#due)
  }
}
