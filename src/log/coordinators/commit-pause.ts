/**
 * Delays a coordinator's commits while a restore point is taken (`features/tiered-storage/core/backup/cut.ts`). A pause ends at its deadline
 * at the latest, so a failed backup cannot block transactions.
 */
import { type Clock, type Timer } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'

export class CommitPause {
  readonly #ended = new Notifier()
  readonly #timer: Timer
  #isActive = true

  constructor(clock: Clock, durationMsMax: number) {
    this.#timer = clock.after(durationMsMax, () => this.end())
  }

  isActive(): boolean {
    return this.#isActive
  }

  async ended(): Promise<void> {
    await this.#ended.until(() => !this.#isActive)
  }

  /** Lets the waiting commits continue. Returns false if the pause had already ended. */
  end(): boolean {
    const wasActive = this.#isActive
    this.#isActive = false
    this.#timer.cancel()
    this.#ended.notify()
    return wasActive
  }
}
