/**
 * The schedules of the `later` scenario. One is upserted again and again with new values, and must produce every
 * occurrence exactly once. Another is paused and resumed, and `limited-workload.ts` has the third.
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { occurrenceHeaderNames } from '../../../../src/features/queues/core/api/schedules.ts'
import { type RecordHeader } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type Admin } from '../../../../src/client/admin/admin.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { OccurrenceChecker, occurrenceMs } from '../checker/occurrence-checker.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { limitedName, LimitedWorkload } from './limited-workload.ts'

const everySecond = { cron: '* * * * * *' }

export class SchedulesWorkload {
  readonly limited: LimitedWorkload
  readonly #context: WorkloadContext
  readonly #admin: Admin['schedules']
  readonly #scheduled: Admin['scheduled']
  readonly #topic: string
  /** A clock jump is an outage of any length, after which occurrences are skipped. */
  readonly #hasClockJumps: boolean
  readonly #steady = new OccurrenceChecker('steady')
  readonly #toggled = new OccurrenceChecker('toggled')
  #timing: { readonly cron: string } | { readonly everyMs: number } | undefined
  #firstMs: number | undefined
  #lastMs: number | undefined
  /** The first occurrence after the faults, by the simulation's clock. */
  #dueMs: number | undefined

  constructor(
    context: WorkloadContext,
    admin: Admin,
    plan: { readonly topic: string; readonly hasClockJumps: boolean },
  ) {
    this.limited = new LimitedWorkload(admin.schedules, plan.topic)
    this.#context = context
    this.#admin = admin.schedules
    this.#scheduled = admin.scheduled
    this.#topic = plan.topic
    this.#hasClockJumps = plan.hasClockJumps
  }

  async upsert(random: Random): Promise<void> {
    this.#timing ??= random.chance(0.5) ? everySecond : { everyMs: occurrenceMs }
    const input = { ...this.#timing, ...this.#catchUp(), value: String(random.below(3)) }
    const { nextAtMs } = await this.#admin.upsert(this.#topic, 'steady', input)
    this.#firstMs ??= nextAtMs
  }

  async pauseAndResume(random: Random): Promise<void> {
    await this.#admin.upsert(this.#topic, 'toggled', {
      ...everySecond,
      ...this.#catchUp(),
      value: '',
    })
    const { lastAtMs = 0 } = await this.#admin.pause(this.#topic, 'toggled')
    this.#toggled.pausing(lastAtMs)
    await sleep(this.#context.cluster.clock, random.below(2000))
    const { outcome, nextAtMs = 0 } = await this.#admin.resume(this.#topic, 'toggled')
    // Otherwise a delayed attempt of an earlier call may have ended the pause.
    if (outcome === 'updated') this.#toggled.paused(lastAtMs, nextAtMs)
  }

  /** Returns false if the record is not from a schedule. */
  delivered(headers: readonly RecordHeader[], location: string): boolean {
    const [name, time] = [occurrenceHeaderNames.name, occurrenceHeaderNames.time].map((header) =>
      textOf(headers.find((each) => each.name === header)?.value ?? new Uint8Array(0)),
    )
    if (name === '') return false
    const checker =
      name === limitedName ? this.limited : name === 'steady' ? this.#steady : this.#toggled
    checker.delivered(Number(time), location)
    return true
  }

  /** Removes the schedules, and returns true once none is left. */
  async drain(): Promise<boolean> {
    if (this.#isBehind()) return false
    const schedules = await this.#admin.list()
    for (const { topic, name } of schedules) {
      const { lastAtMs } = await this.#admin.pause(topic, name)
      if (name === 'steady') this.#lastMs ??= lastAtMs
      await this.#admin.remove(topic, name)
    }
    // An occurrence that was produced while a clock was ahead would wait for its time.
    if (this.#hasClockJumps)
      for (const { scheduleId, deduplicationId } of await this.#scheduled.list(this.#topic))
        if (deduplicationId === undefined) await this.#scheduled.deliverNow(scheduleId)
    return schedules.length === 0
  }

  deliveredCount(): number {
    return this.#steady.deliveredCount + this.#toggled.deliveredCount
  }

  finish(): readonly Violation[] {
    const [firstMs, lastMs] = [this.#firstMs, Math.max(this.#lastMs ?? 0, this.#dueMs ?? 0)]
    const isComplete = !this.#hasClockJumps && firstMs !== undefined
    return [
      ...this.#steady.finish(isComplete ? { firstMs, lastMs } : undefined),
      ...this.#toggled.finish(),
      ...this.limited.finish(),
    ]
  }

  /** A schedule that has stopped or vanished would otherwise be checked only up to the time that it reports. */
  #isBehind(): boolean {
    const firstMs = this.#firstMs
    if (this.#hasClockJumps || firstMs === undefined) return false
    const elapsedMs = Math.max(0, this.#context.cluster.clock.wallMs() - firstMs)
    this.#dueMs ??= firstMs + Math.ceil(elapsedMs / occurrenceMs) * occurrenceMs
    return !this.#steady.has(this.#dueMs)
  }

  #catchUp(): { readonly catchUpMs?: number } {
    return this.#hasClockJumps ? { catchUpMs: 5 * occurrenceMs } : {}
  }
}
