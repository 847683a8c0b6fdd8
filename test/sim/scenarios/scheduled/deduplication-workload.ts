/**
 * The deduplication IDs of the `later` scenario. It sends a few records with one ID, one after another, that keep or
 * replace the pending one. Short delays race with delivery. A long delay is ended by a request with that ID.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ScheduledAdmin } from '../../../../src/features/queues/client/schedules/scheduled-admin.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type ScheduledChecker, type TrackedRecord } from '../checker/scheduled-checker.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'

interface DeduplicationParts {
  readonly topic: string
  readonly producer: Producer
  readonly admin: ScheduledAdmin
  readonly checker: ScheduledChecker
  /** Whether no record becomes due before its delay has passed in simulation time. */
  readonly areClocksReliable: boolean
}

const longDelayMs = 300 * 86_400_000
/** Allows for clocks with a resolution of one millisecond. */
const roundingMs = 3

export class DeduplicationWorkload {
  readonly #context: WorkloadContext
  readonly #parts: DeduplicationParts
  #idCount = 0

  constructor(context: WorkloadContext, parts: DeduplicationParts) {
    this.#context = context
    this.#parts = parts
  }

  async sendSeries(random: Random): Promise<void> {
    const { topic, producer, checker, areClocksReliable } = this.#parts
    const { scheduler, clock } = this.#context.cluster
    const deduplicationId = `id-${this.#idCount++}`
    const isLong = random.chance(0.4)
    let pending: TrackedRecord | undefined
    for (let remaining = 2 + random.below(3); remaining > 0; remaining--) {
      const ifPending = random.chance(0.5) ? 'keep' : 'replace'
      const delayMs = isLong ? longDelayMs : Math.max(1, random.below(150))
      const name = `${deduplicationId}/${remaining}`
      const tracked = checker.track({
        name,
        orderKey: undefined,
        kind: 'delay',
        earliestMs: scheduler.nowMs() + delayMs,
      })
      tracked.reason = 'another record with its deduplication ID took precedence'
      if (pending !== undefined && ifPending === 'replace') pending.expectation = 'unknown'
      await producer.send(topic, { value: name, delayMs, deduplicationId, ifPending })
      const wasPending =
        areClocksReliable && scheduler.nowMs() < (pending?.earliestMs ?? 0) - roundingMs
      if (wasPending) this.#context.count('deduplicated')
      if (pending !== undefined && ifPending === 'keep') {
        if (!wasPending) return
        tracked.expectation = 'gone'
        continue
      }
      if (pending !== undefined && wasPending) pending.expectation = 'gone'
      if (!isLong) tracked.expectation = 'kept'
      pending = tracked
      await sleep(clock, random.below(60))
    }
    if (isLong && pending !== undefined) await this.#end(pending, deduplicationId, random)
  }

  /** Cancels the records of series that a fault interrupted. */
  async drain(): Promise<void> {
    const { topic, admin } = this.#parts
    const soonMs = this.#context.cluster.clock.wallMs() + longDelayMs / 2
    for (const { deduplicationId, deliverAtMs } of await admin.list(topic))
      if (deduplicationId !== undefined && deliverAtMs > soonMs)
        await admin.cancel({ topic, deduplicationId })
  }

  async #end(pending: TrackedRecord, deduplicationId: string, random: Random): Promise<void> {
    const { topic, admin } = this.#parts
    if (random.chance(0.5)) {
      pending.earliestMs = -Infinity
      await admin.deliverNow({ topic, deduplicationId })
      pending.expectation = 'kept'
      return
    }
    pending.reason = 'it was cancelled by its deduplication ID'
    pending.expectation = (await admin.cancel({ topic, deduplicationId })) ? 'gone' : 'kept'
  }
}
