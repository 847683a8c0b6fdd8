/** The result of `add`: a job's ID, with shortcuts to the calls of its queue that take one. */
import { type CallOptions, type SendResult } from '../../../../client/records.ts'
import { type CancelledJob, type JobState, type RetriedJob } from '../admin/job-types.ts'
import { type RetryOptions } from './job-queue-types.ts'

interface JobCalls<R> {
  readonly get: (
    id: string,
    options?: CallOptions,
  ) => Promise<{ readonly state: JobState } | undefined>
  readonly result: (id: string, options?: CallOptions) => Promise<R>
  readonly cancel: (id: string, options?: CallOptions) => Promise<CancelledJob>
  readonly retry: (id: string, options?: RetryOptions) => Promise<RetriedJob>
}

/** A job that the cluster has stored. As JSON it is `{ id, isDuplicate }`. */
export class AddedJob<R = unknown> {
  /** An opaque string that identifies the job in every call, command and console page. */
  readonly id: string
  /** Whether the job was discarded in favor of an earlier one, whose ID it then has. Always false in a transaction. */
  readonly isDuplicate: boolean
  readonly #queue: JobCalls<R>

  constructor(queue: JobCalls<R>, { id, scheduleId, isDuplicate = false }: SendResult) {
    this.id = scheduleId ?? id
    this.isDuplicate = isDuplicate
    this.#queue = queue
  }

  /** Returns the job's current state, or undefined once its status is no longer kept. */
  async state(options?: CallOptions): Promise<JobState | undefined> {
    return (await this.#queue.get(this.id, options))?.state
  }

  /** Calls the queue's `result` with this job's ID. */
  async result(options?: CallOptions): Promise<R> {
    return this.#queue.result(this.id, options)
  }

  /** Calls the queue's `cancel` with this job's ID. */
  async cancel(options?: CallOptions): Promise<CancelledJob> {
    return this.#queue.cancel(this.id, options)
  }

  /** Calls the queue's `retry` with this job's ID. */
  async retry(options?: RetryOptions): Promise<RetriedJob> {
    return this.#queue.retry(this.id, options)
  }
}
