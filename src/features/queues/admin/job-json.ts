/** Shows a job in JSON, with every field present. */
import { type JobView } from '../core/views/job-views.ts'
import { type JobInfo, type JobSelector } from '../client/admin/jobs/job-types.ts'
import { jsonBytes } from '../../../app/operations/json-record.ts'

export function jobJson(job: JobInfo): JobView {
  const { id, topic, state, attempts } = job
  return {
    id,
    topic,
    state,
    attempts,
    partition: job.partition ?? null,
    offset: job.offset ?? null,
    timestampMs: job.timestampMs ?? null,
    nextAttemptAtMs: job.nextAttemptAtMs ?? null,
    finishedAtMs: job.finishedAtMs ?? null,
    lastError: job.lastError ?? null,
    progress: job.progress ?? null,
    result: job.result ?? null,
    resultError: job.resultError ?? null,
    key: jsonBytes(job.key),
    value: jsonBytes(job.value),
    valueBytes: job.valueBytes ?? null,
  }
}

/** Selects a job by the ID that a command or a request has, which may be a `uniqueId`. */
export function jobSelectorOf(id: string, isUnique = false): JobSelector {
  return isUnique ? { uniqueId: id } : id
}
