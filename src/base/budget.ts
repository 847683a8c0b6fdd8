/**
 * Holds somebody to a rate. An amount is spent first and paid for by waiting: at 1000 bytes a second, 500 bytes cost 500 ms. So everything
 * passes, however large it is, and whoever comes next waits.
 */
export interface BudgetOptions {
  /** After a rest of any length, as much is free as the rate gives in this time. */
  readonly spareMs: number
  /** Longest wait. A rate that is far too small slows things down and never stops them. */
  readonly waitMsMax: number
}

export class Budget {
  readonly #options: BudgetOptions
  #perSecond: number | undefined
  #paidAtMs = 0

  constructor(options: BudgetOptions) {
    this.#options = options
  }

  /** Sets the rate; undefined: no limit. Under a new rate nothing is left to pay. */
  limit(perSecond: number | undefined): void {
    if (perSecond === this.#perSecond) return
    this.#perSecond = perSecond
    this.#paidAtMs = 0
  }

  isLimited(): boolean {
    return this.#perSecond !== undefined
  }

  /** The rate; infinite without a limit. */
  perSecond(): number {
    return this.#perSecond ?? Infinity
  }

  /** How long until all is paid for. */
  waitMs(nowMs: number): number {
    return Math.max(0, Math.ceil(this.#paidAtMs - nowMs))
  }

  spend(amount: number, nowMs: number): void {
    if (this.#perSecond === undefined) return
    const { spareMs, waitMsMax } = this.#options
    const fromMs = Math.max(this.#paidAtMs, nowMs - spareMs)
    this.#paidAtMs = Math.min(fromMs + (amount * 1000) / this.#perSecond, nowMs + waitMsMax)
  }
}
