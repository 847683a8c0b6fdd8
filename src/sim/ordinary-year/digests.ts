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
  readonly #byJob = new Map<string, string | undefined>()
  #expected: readonly Occurrence[] = []
  /** Occurrences that may or may not be made up for. */
  #optionalCount = 0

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

  /** As with cron, one job makes up for all occurrences during a stop of the cluster. */
  clusterStopped(fromMs: number, toMs: number): void {
    const merged = this.#expected.filter(({ atMs }) => fromMs < atMs && atMs <= toMs).slice(1)
    for (const { id } of merged) this.#checker.absent(id)
    this.#expected = this.#expected.filter((occurrence) => !merged.includes(occurrence))
    this.#optionalCount += merged.length
  }

  /** Returns the ID of a job's occurrence, or undefined for an optional one. A surplus job keeps its own ID. */
  occurrenceOf(jobId: string, nowMs: number): string | undefined {
    if (!this.#byJob.has(jobId)) {
      const [next, ...later] = this.#expected
      if (next !== undefined && next.atMs <= nowMs) {
        this.#expected = later
        this.#byJob.set(jobId, next.id)
      } else this.#byJob.set(jobId, this.#optionalCount-- > 0 ? undefined : jobId)
    }
    return this.#byJob.get(jobId)
  }
}
