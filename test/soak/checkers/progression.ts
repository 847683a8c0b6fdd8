/** Checks that numbers rise by a fixed step, as the occurrences of a schedule and the counts of a Streams key do. */
import { type Violate } from './ledger.ts'

export class Progression {
  readonly #what: string
  readonly #step: number
  readonly #violate: Violate
  #last: number | undefined

  /** Without `start`, the first number is arbitrary. */
  constructor(
    what: string,
    { step, start }: { readonly step: number; readonly start?: number },
    violate: Violate,
  ) {
    this.#what = what
    this.#step = step
    this.#violate = violate
    this.#last = start
  }

  see(number: number): void {
    if (number !== (this.#last ?? number - this.#step) + this.#step)
      this.#violate('progression', `${this.#what} went from ${this.#last} to ${number}`)
    this.#last = number
  }
}
