/**
 * The deduplication windows of the `later` scenario. Two producers send undelayed records with one ID, some at the same
 * time and some after a failed send.
 *
 * - At most one record with the ID is delivered, and exactly one if any send succeeded.
 * - A record is delivered if its send said that it was no duplicate, and never if it said that it was.
 * - Every successful send names the partition and offset of the delivered record.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScheduledChecker, type TrackedRecord } from '../checker/scheduled-checker.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { assertSdkError } from '../transactions/writer.ts'

interface WindowParts {
  readonly topic: string
  readonly producers: readonly [Producer, Producer]
  readonly checker: ScheduledChecker
}

interface Series {
  readonly deduplicationId: string
  readonly records: TrackedRecord[]
  /** Where the successful sends said that the record is. */
  readonly locations: Set<string>
}

/** Longer than any clock jump. */
const deduplicationWindowMs = 300 * 86_400_000

export class WindowWorkload {
  readonly #context: WorkloadContext
  readonly #parts: WindowParts
  readonly #series: Series[] = []

  constructor(context: WorkloadContext, parts: WindowParts) {
    this.#context = context
    this.#parts = parts
  }

  async sendSeries(random: Random): Promise<void> {
    const deduplicationId = `window-${this.#series.length}`
    const series: Series = { deduplicationId, records: [], locations: new Set() }
    this.#series.push(series)
    await Promise.all(
      this.#parts.producers.map(async (producer) => {
        for (let remaining = 1 + random.below(2); remaining > 0; remaining--) {
          await sleep(this.#context.cluster.clock, random.below(40))
          await this.#send(producer, series).catch(assertSdkError)
        }
      }),
    )
  }

  finish(): readonly Violation[] {
    return this.#series.flatMap(({ deduplicationId, records, locations }) => {
      const delivered = records.flatMap(({ deliveries }) => [...deliveries.keys()])
      if (delivered.length <= 1 && [...locations].every((each) => each === delivered[0])) return []
      const message = `${deduplicationId} is in [${delivered.join(', ')}], and its sends reported [${[...locations].join(', ')}]`
      return [{ rule: 'later: window', message }]
    })
  }

  async #send(producer: Producer, { deduplicationId, records, locations }: Series): Promise<void> {
    const { topic, checker } = this.#parts
    const name = `${deduplicationId}/${records.length}`
    const tracked = checker.track({ name, orderKey: undefined, kind: 'delay', earliestMs: 0 })
    records.push(tracked)
    const record = { value: name, deduplicationId, deduplicationWindowMs }
    const { isDuplicate, partition, offset } = await producer.send(topic, record)
    tracked.reason = 'its send reported a duplicate'
    tracked.expectation = isDuplicate === true ? 'gone' : 'kept'
    locations.add(`${topic}-${partition} at ${offset}`)
    if (isDuplicate === true) this.#context.count('duplicates reported')
  }
}
