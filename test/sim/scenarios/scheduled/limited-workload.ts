/**
 * The schedule of the `later` scenario that has a maximum count, and is also run manually.
 *
 * - It produces at most that many records, besides those of its manual runs.
 * - A call of `runNow` produces at most one record, however often its request is retried, and one if it succeeds.
 */
import { type ScheduleAdmin } from '../../../../src/features/queues/client/schedules/schedule-admin.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { occurrenceMs } from '../checker/occurrence-checker.ts'

export const limitedName = 'limited'
const countMax = 3

export class LimitedWorkload {
  readonly #admin: ScheduleAdmin
  readonly #topic: string
  /** The time in each delivered record, by its location. */
  readonly #delivered = new Map<string, number>()
  readonly #runTimes: number[] = []
  #callCount = 0

  constructor(admin: ScheduleAdmin, topic: string) {
    this.#admin = admin
    this.#topic = topic
  }

  async upsertAndRun(): Promise<void> {
    await this.#admin.upsert(this.#topic, limitedName, { cron: '* * * * * *', countMax, value: '' })
    this.#callCount += 1
    this.#runTimes.push((await this.#admin.runNow(this.#topic, limitedName)).runAtMs)
  }

  delivered(atMs: number, location: string): void {
    this.#delivered.set(location, atMs)
  }

  finish(): readonly Violation[] {
    const times = [...this.#delivered.values()]
    // A manual run never has the time of an occurrence.
    const count = times.filter((atMs) => atMs % occurrenceMs === 0).length
    const problems = [
      count > countMax && `${count} occurrences exceed the maximum of ${countMax}`,
      new Set(times).size < times.length && 'two records have the same time',
      times.length - count > this.#callCount &&
        `${this.#callCount} manual runs produced ${times.length - count} records`,
      this.#runTimes.some((atMs) => !times.includes(atMs)) && 'a manual run produced no record',
    ]
    return problems.flatMap((message) =>
      message === false ? [] : { rule: 'later: limited', message },
    )
  }
}
