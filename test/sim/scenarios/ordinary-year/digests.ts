/**
 * The occurrences of the shop's cron schedule, computed without the product's cron library. Every occurrence has the
 * same value, so each new job stands for the earliest occurrence that has had none.
 */
import { type DeliveryChecker } from './delivery-checker.ts'

export const digestSchedule = { cron: '0 3 1,15 * *', timeZone: 'UTC', value: { id: 'digest' } }

interface Occurrence {
  readonly id: string
  readonly atMs: number
}

export class Digests {
  readonly #checker: DeliveryChecker
  readonly #byJob = new Map<string, string>()
  #expected: readonly Occurrence[] = []

  constructor(checker: DeliveryChecker) {
    this.#checker = checker
  }

  /** The schedule was acknowledged before the first occurrence of `year`. */
  scheduled(year: number): void {
    this.#expected = Array.from({ length: 24 }, (_, index) => ({
      id: `digest-${index}`,
      atMs: Date.UTC(year, Math.floor(index / 2), index % 2 === 0 ? 1 : 15, 3),
    }))
    const text = JSON.stringify(digestSchedule.value)
    for (const { id, atMs } of this.#expected) {
      this.#checker.sending({ id, source: 'mails', text, dueAtMs: atMs })
      this.#checker.acknowledged(id)
    }
  }

  /** Returns the ID of a job's occurrence. A surplus job keeps its own ID. */
  occurrenceOf(jobId: string, nowMs: number): string {
    const [next, ...later] = this.#expected
    if (!this.#byJob.has(jobId) && next !== undefined && next.atMs <= nowMs) {
      this.#expected = later
      this.#byJob.set(jobId, next.id)
    }
    return this.#byJob.get(jobId) ?? jobId
  }
}
