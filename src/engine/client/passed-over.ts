/**
 * Tells of arguments that have no effect. A program that gives one does its job all the same, so it is not refused:
 * the client's log gets each sentence once, at `warn`.
 */
import { type Telemetry } from '../ports/telemetry.ts'
import { unknownName } from './option-names.ts'

/** Names may come from a program's input, so the sentences that are remembered have a bound. */
const toldCountMax = 100

/** The arguments that one client has passed over. */
export class PassedOver {
  readonly #telemetry: Telemetry
  readonly #told = new Set<string>()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** Warns, unless this client has said the same before. */
  tell(reason: string): void {
    if (this.#told.has(reason) || this.#told.size >= toldCountMax) return
    this.#told.add(reason)
    this.#telemetry.log('warn', 'argument-passed-over', { reason })
  }

  /** Warns of each option of `owner` that has a value and is not known. `hints` as for `checkNames`. */
  tellUnknown(
    owner: string,
    options: object,
    known: readonly string[],
    hints: Readonly<Record<string, string>> = {},
  ): void {
    for (const [name, value] of Object.entries(options))
      if (value !== undefined && !known.includes(name))
        this.tell(`${name} is ignored: ${unknownName(owner, name, known, hints)}`)
  }
}
