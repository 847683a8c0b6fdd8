/**
 * Checks the promises about individual jobs: a cancelled job gets no further attempt, and a job's reported state is what
 * its handlers and its canceller saw.
 */
import {
  type JobInfo,
  type JobState,
} from '../../../../src/features/queues/client/admin/jobs/job-types.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

interface JobHistory {
  /** The highest attempt number with which a handler has started. */
  attemptMax: number
  hasSucceeded: boolean
  wasCancelRequested: boolean
  /** Set once a cancellation is confirmed. */
  cancelledIn?: JobState | undefined
  /** Whether a handler was aborted with `JOB_CANCELLED`. */
  hasSeenCancellation?: true
  /** The attempts in the first lookup that found the job cancelled. A later lookup cannot excuse a further attempt. */
  cancelledAfter?: number
  /** The first final state that a lookup has returned. */
  finalState?: JobState
}

export class JobChecker {
  readonly #jobs = new Map<string, JobHistory>()
  readonly #violations: Violation[] = []

  get violations(): readonly Violation[] {
    return this.#violations
  }

  started(name: string, attempt: number): void {
    const job = this.#jobOf(name)
    if (job.hasSeenCancellation === true && attempt >= job.attemptMax)
      this.#violate(
        'job-cancellation',
        `${name} started again after its handler was aborted as cancelled`,
      )
    job.attemptMax = Math.max(job.attemptMax, attempt)
  }

  succeeded(name: string): void {
    this.#jobOf(name).hasSucceeded = true
  }

  abortedAsCancelled(name: string): void {
    this.#jobOf(name).hasSeenCancellation = true
  }

  cancelling(name: string): void {
    this.#jobOf(name).wasCancelRequested = true
  }

  cancelled(name: string, state: JobState | undefined): void {
    this.#jobOf(name).cancelledIn = state
  }

  /** Checks a lookup that began after all earlier calls for this job had returned. A handler returns its job's name. */
  observed(name: string, info: JobInfo | undefined): void {
    const job = this.#jobOf(name)
    const { state = 'missing', result, attempts = 0 } = info ?? {}
    const expected = job.cancelledIn === undefined ? job.finalState : 'cancelled'
    if (state === 'missing' || state !== (expected ?? state))
      this.#violate(
        'job-state',
        `${name} is ${state}, although it was ${expected ?? 'acknowledged'}`,
      )
    if (state === 'completed' && !(job.hasSucceeded && result === name))
      this.#violate('job-state', `${name} is completed, with the result ${JSON.stringify(result)}`)
    if (state === 'cancelled' && !job.wasCancelRequested)
      this.#violate('job-state', `${name} is cancelled, although no caller requested that`)
    if (state === 'cancelled') job.cancelledAfter ??= attempts
    const attemptMax = job.cancelledIn === 'waiting' ? 0 : (job.cancelledAfter ?? 0)
    if (state === 'cancelled' && job.attemptMax > attemptMax)
      this.#violate(
        'job-cancellation',
        `${name} was cancelled after ${attemptMax} attempts, but attempt ${job.attemptMax} started`,
      )
    if (state === 'completed' || state === 'dead' || state === 'cancelled') job.finalState ??= state
  }

  #jobOf(name: string): JobHistory {
    return this.#jobs.getOrInsertComputed(name, () => ({
      attemptMax: 0,
      hasSucceeded: false,
      wasCancelRequested: false,
    }))
  }

  #violate(rule: Violation['rule'], message: string): void {
    this.#violations.push({ rule, message })
  }
}
