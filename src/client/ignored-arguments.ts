/**
 * Warns about arguments that have no effect on records or results. An argument that would have one is rejected instead.
 * Each distinct message is logged once, at `warn`.
 */
import { type Telemetry } from '../ports/telemetry.ts'
import { unknownOptionMessage } from './option-checks.ts'
import { type CallOptions } from './records.ts'

/** The options that every asynchronous call accepts. */
export const callOptionNames = ['signal', 'timeoutMs']

/** Option names may come from a program's input, so the number of remembered messages is limited. */
const loggedCountMax = 100

/** The warnings of one client. */
export class IgnoredArguments {
  readonly #telemetry: Telemetry
  readonly #logged = new Set<string>()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** Logs a warning, unless this client has already logged the same one. */
  warn(reason: string): void {
    if (this.#isNew(reason)) this.#telemetry.log('warn', 'unknown-option-ignored', { reason })
  }

  /** Like `warn`, for an argument that is used. */
  warnAmbiguous(reason: string): void {
    if (this.#isNew(reason)) this.#telemetry.log('warn', 'ambiguous-argument', { reason })
  }

  #isNew(reason: string): boolean {
    if (this.#logged.has(reason) || this.#logged.size >= loggedCountMax) return false
    this.#logged.add(reason)
    return true
  }

  /** Warns about the other options of `owner`, and omits them. They are not rejected, because a shutdown must proceed. */
  callOptionsOf(owner: string, options: CallOptions): CallOptions {
    // A `close` that is registered as a signal listener receives the name of the signal.
    if (typeof (options as unknown) !== 'object' || (options as unknown) === null) return {}
    for (const [name, value] of Object.entries(options))
      // @warning input: `close`, `flush` or `transaction` has an unknown option.
      if (value !== undefined && !callOptionNames.includes(name))
        this.warn(`${name} is ignored: ${unknownOptionMessage(owner, name, callOptionNames, {})}`)
    const { signal, timeoutMs } = options
    return { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
  }
}
