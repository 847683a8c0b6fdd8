/**
 * The header with the ID of a job that had an ID before it had a position, such as a delayed one. The sender cannot know
 * that ID, so it writes a placeholder, and the broker that delivers the record fills it in.
 */
import { lenientTextOf, utf8 } from '../../base/bytes.ts'
import { type RecordHeader } from './batch-writer.ts'
import { parseRecordId } from './record-id.ts'

const name = 'sluice-job-id'
/** As long as the longest `scheduleId`, so that a record never grows after its size was checked. */
const placeholder = 'assigned-at-delivery'

export const jobIdPlaceholder: RecordHeader = { name, value: utf8(placeholder) }

/** Whether `id` is a record ID or a `scheduleId`. */
export function isJobId(id: string): boolean {
  return /^\d{1,4}-\d{1,15}$/.test(id) || parseRecordId(id) !== undefined
}

/** Returns undefined if the job's position is its ID. */
export function jobIdIn(headers: readonly RecordHeader[]): string | undefined {
  const id = textIn(headers)
  return id !== undefined && isJobId(id) ? id : undefined
}

export function hasJobIdPlaceholder(headers: readonly RecordHeader[]): boolean {
  return textIn(headers) === placeholder
}

export function withJobIdHeader(
  headers: readonly RecordHeader[],
  id: string,
): readonly RecordHeader[] {
  return [...headers.filter((header) => header.name !== name), { name, value: utf8(id) }]
}

function textIn(headers: readonly RecordHeader[]): string | undefined {
  const value = headers.find((header) => header.name === name)?.value
  return value && lenientTextOf(value)
}
