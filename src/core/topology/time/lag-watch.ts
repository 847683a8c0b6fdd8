/** Detects a live input whose time stays far behind another one's, which then waits although nothing has a backlog. */
import { type OrderedInput } from './input-order.ts'

/** Both the distance in event time, and how long it must last beyond the idle timeout. */
const lagMsMin = 10_000

export class LagWatch {
  readonly #input: OrderedInput
  readonly #waiting: readonly OrderedInput[]
  readonly #idleMs: number
  #sinceMs: number | undefined

  /** `waiting` are the inputs that wait for `input` until it is idle. */
  constructor(input: OrderedInput, waiting: readonly OrderedInput[], idleMs: number) {
    this.#input = input
    this.#waiting = waiting
    this.#idleMs = idleMs
  }

  isLagging(nowMs: number): boolean {
    const { mayCatchUp, isAtEnd, watermarkMs } = this.#input
    const isFarAhead = (other: OrderedInput): boolean =>
      other.head !== undefined && other.watermarkMs - watermarkMs > lagMsMin
    if (!mayCatchUp || !this.#waiting.some(isFarAhead)) this.#sinceMs = undefined
    else if (isAtEnd) this.#sinceMs ??= nowMs
    return nowMs - (this.#sinceMs ?? nowMs) > lagMsMin + this.#idleMs
  }
}
