/**
 * The maximum wait of debouncing in the `later` scenario. Records with one ID and a delay of months replace each other,
 * so only `debounceMsMax` can make one due. A run is the records from one delivery to the next.
 *
 * - The last record of a series is delivered.
 * - A record is not delivered before the maximum wait has passed since the first send of its run. Without faults, it is
 *   delivered at most 100 ms later.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type ScheduledChecker, type TrackedRecord } from '../checker/scheduled-checker.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'

interface DebounceParts {
  readonly topic: string
  readonly producer: Producer
  readonly checker: ScheduledChecker
}

/** A record, and the period in which the maximum wait ends if it is the first of its run. */
interface Sent {
  readonly tracked: TrackedRecord
  readonly earliestMs: number
  readonly latestMs: number
}

const delayMs = 300 * 86_400_000

export class DebounceWorkload {
  readonly #context: WorkloadContext
  readonly #parts: DebounceParts
  /** The acknowledged records of each series. A series ends with its first failure. */
  readonly #series: Sent[][] = []

  constructor(context: WorkloadContext, parts: DebounceParts) {
    this.#context = context
    this.#parts = parts
  }

  async sendSeries(random: Random): Promise<void> {
    const { topic, producer, checker } = this.#parts
    const { scheduler, clock } = this.#context.cluster
    const deduplicationId = `debounce-${this.#series.length}`
    const debounceMsMax = 200 + random.below(300)
    const series: Sent[] = []
    this.#series.push(series)
    for (let remaining = 2 + random.below(7); remaining > 0; remaining--) {
      const value = `${deduplicationId}/${remaining}`
      const earliestMs = scheduler.nowMs() + debounceMsMax - 1
      const tracked = checker.track({
        name: value,
        orderKey: undefined,
        kind: 'delay',
        earliestMs: 0,
      })
      const debounce = { deduplicationId, ifPending: 'replace', debounceMsMax } as const
      await producer.send(topic, { value, delayMs, ...debounce })
      series.push({ tracked, earliestMs, latestMs: scheduler.nowMs() + debounceMsMax })
      if (remaining === 1) tracked.expectation = 'kept'
      await sleep(clock, random.below(150))
    }
    this.#context.count('debounced series')
  }

  /** Checks the times of the deliveries. Only now is it known where each run began. */
  finish(): void {
    for (const series of this.#series) {
      let first: Sent | undefined
      for (const sent of series) {
        first ??= sent
        if (sent.tracked.deliveries.size === 0) continue
        const { earliestMs, latestMs } = first
        this.#parts.checker.checkTiming({ ...sent.tracked, earliestMs, latestMs })
        first = undefined
      }
    }
  }
}
