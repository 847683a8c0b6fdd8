/**
 * Tells the log why a loop of a node asks again and again. Each change of a leader brings some refusals, so a warning comes only when
 * one subject has been refused for two seconds, and then at most twice a minute for each error code.
 */
import { type Ports } from '../ports/ports.ts'

/** The refusals of one subject without a success between them. */
interface RefusalRow {
  readonly sinceMs: number
  readonly lastAtMs: number
}

const firstTellMs = 2000
const tellAgainMs = 30_000
/** After this time without a refusal the loop has ceased to ask about a subject. */
const forgetMs = 10_000

export class RefusalWatch {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #request: string
  readonly #rows = new Map<string | number, RefusalRow>()
  readonly #toldAtMs = new Map<string, number>()
  #sweptAtMs = 0

  /** `request` is the name of the operation that the loop repeats. */
  constructor(ports: Pick<Ports, 'clock' | 'telemetry'>, request: string) {
    this.#ports = ports
    this.#request = request
  }

  /** `subject` tells apart the things that one loop asks about, such as partitions. */
  refused(
    { code, message }: { readonly code: string; readonly message: string },
    subject: string | number = '',
  ): void {
    const nowMs = this.#ports.clock.nowMs()
    this.#sweep(nowMs)
    const before = this.#rows.get(subject)
    const sinceMs = before && nowMs - before.lastAtMs < forgetMs ? before.sinceMs : nowMs
    this.#rows.set(subject, { sinceMs, lastAtMs: nowMs })
    const toldAtMs = this.#toldAtMs.get(code) ?? -Infinity
    if (nowMs - sinceMs < firstTellMs || nowMs - toldAtMs < tellAgainMs) return
    this.#toldAtMs.set(code, nowMs)
    const fields = { request: this.#request, code, reason: message }
    this.#ports.telemetry.log(
      'warn',
      'node-asks-again',
      subject === '' ? fields : { ...fields, subject },
    )
  }

  passed(subject: string | number = ''): void {
    this.#rows.delete(subject)
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptAtMs < forgetMs) return
    this.#sweptAtMs = nowMs
    for (const [subject, { lastAtMs }] of this.#rows)
      if (nowMs - lastAtMs >= forgetMs) this.#rows.delete(subject)
  }
}
