/**
 * Confirms that this broker has the latest configs before it does something irreversible by them, such as retention or
 * compaction. Without a controller it also accepts no records, so postponing that work fills no disk.
 */
import { Coalescer } from '../../runtime/coalescer.ts'
import { type CatchUpDeps, requireCurrent } from './handlers/catch-up.ts'

const waitMs = 2000

export class ConfigFreshness {
  readonly #deps: CatchUpDeps
  readonly #checks = new Coalescer(async () => this.#check())
  #isConfirmed = true

  constructor(deps: CatchUpDeps) {
    this.#deps = deps
  }

  /** Whether the image has every change that was committed before the call. Waits briefly for them. */
  async confirm(): Promise<boolean> {
    await this.#checks.run()
    return this.#isConfirmed
  }

  async #check(): Promise<void> {
    const { ports, background } = this.#deps
    const deadlineAtMs = ports.clock.nowMs() + waitMs
    const isConfirmed = (await requireCurrent(this.#deps, { deadlineAtMs })) === undefined
    if (this.#isConfirmed && !isConfirmed && !background.isClosing)
      ports.telemetry.log('warn', 'configs-unconfirmed', { waitMs })
    this.#isConfirmed = isConfirmed
  }
}
