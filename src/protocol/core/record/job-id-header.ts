/**
 * The header with the ID of a job that had an ID before it had a position, such as a delayed one. The sender cannot know
 * that ID, so it writes a placeholder, and the broker that delivers the record fills it in. A unique job has further headers.
 */
import { lenientTextOf, utf8 } from '../../../base/bytes.ts'
import { type RecordHeader } from './batch-writer.ts'
import { parseRecordId } from './record-id.ts'

const name = 'sluice-job-id'
const uniqueIdName = 'sluice-unique-id'
const deadOffsetName = 'sluice-dead-offset'
/** As long as the longest `scheduleId`, so that a record never grows after its size was checked. */
const placeholder = 'assigned-at-delivery'

export const jobIdPlaceholder: RecordHeader = { name, value: utf8(placeholder) }

/** Whether `id` is a record ID, a `scheduleId`, the ID from an outbox or that of a job in a flow. */
export function isJobId(id: string): boolean {
  return (
    /^\d{1,4}-\d{1,15}$/.test(id) ||
    parseRecordId(id) !== undefined ||
    isOutboxId(id) ||
    isFlowJobId(id)
  )
}

/** An outbox has no cluster to ask for an ID, so it gives its job a UUID. */
export function isOutboxId(id: string | undefined): boolean {
  return id?.length === 36 && /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(id)
}

/** Whether `id` is that of a job that was added in a flow. */
export function isFlowJobId(id: string): boolean {
  return /^f\d{1,4}\.[\w-]{22}\.\d{1,7}$/.test(id)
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

/** Lets a dead job claim its `uniqueId` again. */
export function uniqueIdHeader(id: string): RecordHeader {
  return { name: uniqueIdName, value: utf8(id) }
}

export function uniqueIdIn(headers: readonly RecordHeader[]): string | undefined {
  return textIn(headers, uniqueIdName)
}

/** Marks the retry of a unique job with the offset at which it is dead, or removes that mark. */
export function withDeadOffset(
  headers: readonly RecordHeader[],
  at: number | undefined,
): readonly RecordHeader[] {
  const others = headers.filter((header) => header.name !== deadOffsetName)
  return at === undefined ? others : [...others, { name: deadOffsetName, value: utf8(String(at)) }]
}

export function deadOffsetIn(headers: readonly RecordHeader[]): number | undefined {
  const text = textIn(headers, deadOffsetName)
  return text === undefined ? undefined : Number(text)
}

function textIn(headers: readonly RecordHeader[], wanted = name): string | undefined {
  const value = headers.find((header) => header.name === wanted)?.value
  return value && lenientTextOf(value)
}
