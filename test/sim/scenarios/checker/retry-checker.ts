/**
 * Checks that the retries and dead-letter records of a queue belong to it, from what its handlers receive.
 *
 * - R1: an acknowledged job is completed or dead-lettered, unless it was purged or its topic was deleted.
 * - R2: no handler receives a job after it was purged, or after its topic was deleted.
 * - R3: a job that was in a long backoff when its topic was deleted is dead-lettered.
 * - R4: every attempt has the job's content. So has its dead-letter record.
 */
import { contentChecksum } from '../../../../src/protocol/core/record/dead-letter-headers.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

interface JobHistory {
  readonly checksum: string
  /** The rule that requires the job to be finished, if any does. */
  requiredBy: 'R1' | 'R3' | undefined
  discardedBy: 'purge' | 'deletion' | undefined
  isAcknowledged: boolean
  isFinished: boolean
}

export class RetryChecker {
  readonly #jobs = new Map<string, JobHistory>()
  readonly #violations: Violation[] = []

  sending(key: string, value: Uint8Array): void {
    const state = { requiredBy: undefined, discardedBy: undefined }
    const progress = { isAcknowledged: false, isFinished: false }
    this.#jobs.set(key, {
      checksum: contentChecksum({ value }),
      ...state,
      ...progress,
    })
  }

  acknowledged(key: string): void {
    const job = this.#jobs.get(key)
    if (job !== undefined) Object.assign(job, { isAcknowledged: true, requiredBy: 'R1' })
  }

  received(key: string, value: Uint8Array | undefined): void {
    const job = this.#jobs.get(key)
    if (job?.checksum !== contentChecksum({ value }))
      this.#report('R4', `a handler received job ${key} with other content`)
    if (job?.discardedBy !== undefined)
      this.#report('R2', `a handler received job ${key} after the ${job.discardedBy}`)
  }

  completed(key: string): void {
    const job = this.#jobs.get(key)
    if (job !== undefined) job.isFinished = true
  }

  deadLettered(value: Uint8Array | undefined): void {
    const checksum = contentChecksum({ value })
    const found = [...this.#jobs].find(([, job]) => job.checksum === checksum)
    if (found === undefined) {
      this.#report('R4', `a dead-letter record has the unknown content ${checksum}`)
      return
    }
    found[1].isFinished = true
  }

  /** A send with an unknown outcome may still arrive after the purge. */
  purged(): void {
    for (const job of this.#jobs.values()) {
      job.requiredBy = undefined
      if (job.isAcknowledged) job.discardedBy ??= 'purge'
    }
  }

  /** After a reset to the earliest offset, the topic's jobs are delivered again, even purged ones. */
  reset(): void {
    for (const job of this.#jobs.values()) {
      if (job.discardedBy === 'deletion' || !job.isAcknowledged) continue
      Object.assign(job, { discardedBy: undefined, requiredBy: 'R1' })
    }
  }

  topicDeleted(keysInBackoff: readonly string[]): void {
    for (const [key, job] of this.#jobs) {
      if (job.discardedBy === 'deletion' || !job.isAcknowledged) continue
      job.discardedBy = 'deletion'
      job.requiredBy = keysInBackoff.includes(key) ? 'R3' : undefined
    }
  }

  hasViolations(): boolean {
    return this.#violations.length > 0
  }

  /** Returns all violations. Call it once the queue is drained, and its dead-letter records were reported. */
  finish(): readonly Violation[] {
    for (const [key, { requiredBy, isFinished }] of this.#jobs)
      if (requiredBy !== undefined && !isFinished)
        this.#report(requiredBy, `job ${key} was neither completed nor dead-lettered`)
    return this.#violations
  }

  #report(rule: string, message: string): void {
    this.#violations.push({ rule, message })
  }
}
