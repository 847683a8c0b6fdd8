/**
 * The schedule of the `later` scenario that skips overlaps. Its worker has free slots, and its jobs often fail or outlast
 * the interval.
 *
 * - No job starts before the job of the previous record has succeeded.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { occurrenceMs } from '../checker/occurrence-checker.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import { handlerError } from '../queues/queue-member.ts'
import { assertSdkError } from '../transactions/writer.ts'

/** The schedule and its group are named like their topic. */
export const serialTopic: WorkloadTopic = { name: 'serial', partitionCount: 1 }
const { name } = serialTopic

export class OverlapWorkload {
  readonly #context: WorkloadContext
  readonly #client: PortableClient
  /** The offsets of the jobs that have succeeded. */
  readonly #done = new Set<number>()
  readonly #violations: Violation[] = []

  constructor(context: WorkloadContext, client: PortableClient) {
    this.#context = context
    this.#client = client
  }

  async upsert(): Promise<void> {
    const input = { everyMs: occurrenceMs, skipIfUnfinishedIn: name, value: '' }
    const { schedules } = this.#client.admin
    const { skippedCount = 0 } = await schedules.upsert(name, name, input, { allowNewGroup: true })
    if (skippedCount > 0) this.#context.count('overlaps skipped')
  }

  /** Runs the jobs until `signal` aborts. */
  async work(random: Random, signal: AbortSignal): Promise<void> {
    const retry = { attempts: 1000, backoff: { initialMs: 1200, maxMs: 1200 } }
    while (!signal.aborted) {
      await this.#client
        .queue(name, { group: name, lockMs: 2000, stopTimeoutMs: 0 })
        .run(async ({ offset }, context) => this.#handle(offset, random, context.signal), {
          signal,
          retry,
          concurrency: 3,
        })
        .catch(assertSdkError)
      await sleep(this.#context.cluster.clock, 50, signal)
    }
  }

  finish(): readonly Violation[] {
    return this.#violations
  }

  async #handle(offset: number, random: Random, signal: AbortSignal): Promise<void> {
    if (offset > 0 && !this.#done.has(offset - 1)) {
      const message = `the job at offset ${offset} started while the previous one was unfinished`
      this.#violations.push({ rule: 'later: overlap', message })
    }
    await sleep(this.#context.cluster.clock, random.below(2 * occurrenceMs), signal)
    if (signal.aborted || random.chance(0.2)) throw handlerError('failed')
    this.#done.add(offset)
    this.#context.count('serial jobs')
  }
}
