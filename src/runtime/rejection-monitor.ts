/**
 * Logs a warning when a node's retry loop keeps being rejected. Every leader change causes a few rejections, so it
 * warns only after one subject has been rejected for two seconds, and then at most twice a minute per error code.
 */
import { type Ports } from '../ports/ports.ts'

/** A run of consecutive rejections for one subject. */
interface RejectionStreak {
  readonly sinceMs: number
  readonly lastAtMs: number
}

const warnAfterMs = 2000
const warnIntervalMs = 30_000
/** After this long without a rejection, the loop is assumed to have stopped retrying the subject. */
const forgetMs = 10_000

export class RejectionMonitor {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #request: string
  readonly #streaks = new Map<string | number, RejectionStreak>()
  readonly #warnedAtMs = new Map<string, number>()
  #sweptAtMs = 0

  /** `request` is the name of the API that the loop retries. */
  constructor(ports: Pick<Ports, 'clock' | 'telemetry'>, request: string) {
    this.#ports = ports
    this.#request = request
  }

  /** `subject` distinguishes the things for which one loop sends requests, such as partitions. */
  recordRejection(
    { code, message }: { readonly code: string; readonly message: string },
    subject: string | number = '',
  ): void {
    const nowMs = this.#ports.clock.nowMs()
    this.#sweep(nowMs)
    const before = this.#streaks.get(subject)
    const sinceMs = before && nowMs - before.lastAtMs < forgetMs ? before.sinceMs : nowMs
    this.#streaks.set(subject, { sinceMs, lastAtMs: nowMs })
    const warnedAtMs = this.#warnedAtMs.get(code) ?? -Infinity
    if (nowMs - sinceMs < warnAfterMs || nowMs - warnedAtMs < warnIntervalMs) return
    this.#warnedAtMs.set(code, nowMs)
    const fields = { request: this.#request, code, reason: message }
    this.#ports.telemetry.log(
      'warn',
      'node-request-retrying',
      subject === '' ? fields : { ...fields, subject },
    )
  }

  recordSuccess(subject: string | number = ''): void {
    this.#streaks.delete(subject)
  }

  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptAtMs < forgetMs) return
    this.#sweptAtMs = nowMs
    for (const [subject, { lastAtMs }] of this.#streaks)
      if (nowMs - lastAtMs >= forgetMs) this.#streaks.delete(subject)
  }
}
