/**
 * The version of a job, which is the `version` of the program that added it. An older worker may reject its value, or
 * ignore a field that changes its meaning, so it leaves the job to another worker.
 */
import { lenientTextOf, utf8 } from '../../../../base/bytes.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'

/** A run option of `client.jobs`: the highest version that its handler understands. Other runs take every record. */
export const workerVersion = Symbol('workerVersion')

const headerName = 'sluice-job-version'

/** Version 1 has no header. */
export function jobVersionHeaders(version = 1): readonly RecordHeader[] | undefined {
  return version === 1 ? undefined : [{ name: headerName, value: utf8(String(version)) }]
}

/** A malformed header counts as none, because no worker could ever take its job. */
export function jobVersionOf(headers: readonly RecordHeader[]): number {
  const value = headers.find(({ name }) => name === headerName)?.value
  const version = value && Number(lenientTextOf(value))
  return version !== undefined && Number.isSafeInteger(version) ? version : 1
}

/**
 * How long a job is set aside. It grows with the job's age, so that a backlog that no worker can take costs little.
 * Whole seconds let the returns of adjacent jobs merge.
 */
export function deferralMs(ageMs: number): number {
  return 1000 * Math.min(Math.max(Math.ceil(ageMs / 4000), 1), 30)
}
