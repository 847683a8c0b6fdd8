/** Accounts for every job of a queue: each one ends as its kind demands, not early, and not again long afterwards. */
import { memoryMs, type Outcome, type Violate } from './ledger.ts'

/** `flaky` fails once and `slow` requests a long backoff. `poison` always fails. */
export type JobKind = 'plain' | 'flaky' | 'slow' | 'poison' | 'delayed' | 'cancelled'

interface Job {
  readonly kind: JobKind
  readonly dueAtMs: number
  outcome?: Outcome
  isCancelled?: boolean
  recordId?: string
  endedAtMs?: number
}

/** Delivery is at least once, but only until the broker has the acknowledgement, which no fault delays this long. */
export const redeliveryMsMax = 4 * 60_000

/** A delay runs on the broker's monotonic clock, and is compared on the wall clock. */
const clockErrorMs = 100

export class JobLedger {
  readonly name = 'the queue'
  readonly #jobs = new Map<string, Job>()
  readonly #violate: Violate
  readonly #nowMs: () => number
  #count = 0

  constructor(violate: Violate, nowMs: () => number = Date.now) {
    this.#violate = violate
    this.#nowMs = nowMs
  }

  /** Registers a job before it is sent, and returns its value. */
  add(kind: JobKind, delayMs = 0): string {
    const nowMs = this.#nowMs()
    for (const [value, { dueAtMs }] of this.#jobs) {
      if (nowMs - dueAtMs < memoryMs) break
      this.#jobs.delete(value)
    }
    const value = `${kind} ${(this.#count += 1)}`
    this.#jobs.set(value, { kind, dueAtMs: nowMs + delayMs })
    return value
  }

  settle(value: string, outcome: Outcome): void {
    this.#update(value, { outcome })
  }

  /** The cluster has confirmed a cancellation, or may have applied it. */
  cancel(value: string, { isCertain }: { readonly isCertain: boolean }): void {
    this.#update(value, isCertain ? { isCancelled: true } : { outcome: 'unknown' })
  }

  /** A handler starts an attempt. */
  attempt(value: string, recordId: string): void {
    const job = this.#find(value)
    if (job === undefined) return
    const nowMs = this.#nowMs()
    if (nowMs < job.dueAtMs - clockErrorMs)
      this.#violate('early', `job ${value} ran ${job.dueAtMs - nowMs} ms before it was due`)
    if ((job.recordId ?? recordId) !== recordId)
      this.#violate('L6', `job ${value} ran as ${job.recordId} and as ${recordId}`)
    if (nowMs - (job.endedAtMs ?? nowMs) > redeliveryMsMax)
      this.#violate('redelivery', `job ${value} ran again long after it had ended`)
    this.#update(value, { recordId })
  }

  /** A handler has succeeded, or the job has arrived in the dead-letter topic. */
  end(value: string, how: 'completed' | 'dead'): void {
    const job = this.#find(value)
    if (job === undefined) return
    if ((how === 'dead') !== (job.kind === 'poison'))
      this.#violate('outcome', `job ${value} ended as ${how}`)
    job.endedAtMs ??= this.#nowMs()
  }

  /** When the oldest acknowledged job that has not ended was due. */
  pendingSinceMs(): number | undefined {
    for (const { outcome, isCancelled = false, endedAtMs, dueAtMs } of this.#jobs.values())
      if (outcome === 'acknowledged' && !isCancelled && endedAtMs === undefined) return dueAtMs
    return undefined
  }

  #find(value: string): Job | undefined {
    const job = this.#jobs.get(value)
    if (job === undefined) this.#violate('L4', `job ${value} was not sent, or is long forgotten`)
    return job
  }

  #update(value: string, change: Partial<Job>): void {
    const job = this.#find(value)
    if (job === undefined) return
    const { recordId, outcome, isCancelled = false } = Object.assign(job, change)
    if (recordId !== undefined && (outcome === 'rejected' || isCancelled))
      this.#violate('L4', `job ${value} ran although it was rejected or cancelled`)
  }
}
