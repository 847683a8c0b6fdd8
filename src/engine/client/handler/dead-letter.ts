/** Describes a failure in the headers of a dead-letter record, for consumers, queues and Streams applications. */
import { type RecordHeader } from '../../../core/record/batch-writer.ts'
import { sdkDeadLetterHeaders } from '../../../core/record/dead-letter-headers.ts'

interface RecordLocation {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Each additional field, such as `attempts`, becomes a header. */
type Cause = { readonly error: unknown; readonly group: string } & Readonly<Record<string, unknown>>

/** Some errors contain their whole input, which would make the dead-letter record too large to write. */
const reasonLengthMax = 1000
/** A chain of causes may be a cycle. */
const causeCountMax = 5

/** The headers to append to those of the record. */
export function deadLetterHeaders(
  { topic, partition, offset }: RecordLocation,
  { error, group, ...details }: Cause,
): readonly RecordHeader[] {
  return sdkDeadLetterHeaders({ reason: reasonOf(error), topic, partition, offset, group }, details)
}

/** All headers of a dead-letter record that omits the original content. */
export function locationOnlyHeaders(
  location: RecordLocation,
  cause: Cause,
): readonly RecordHeader[] {
  return deadLetterHeaders(location, { ...cause, lacks: 'key, value, headers' })
}

/** The messages of an error and of its causes, or what was thrown in its place, truncated if long. */
export function reasonOf(error: unknown): string {
  let text = textOf(error)
  let cause = causeOf(error)
  // Every failure of Node's `fetch` has the message "fetch failed": only its cause tells them apart.
  for (let depth = 0; cause !== undefined && depth < causeCountMax; depth++) {
    const more = textOf(cause)
    if (!text.includes(more)) text += `: ${more}`
    cause = causeOf(cause)
  }
  return text.length <= reasonLengthMax ? text : `${text.slice(0, reasonLengthMax)}…`
}

function causeOf(error: unknown): Error | undefined {
  try {
    return error instanceof Error && error.cause instanceof Error ? error.cause : undefined
  } catch {
    return undefined
  }
}

/** Handlers may throw anything, including values that cannot be converted to a string. */
function textOf(error: unknown): string {
  try {
    // When a host name has several addresses, Node.js reports a failed connection as an AggregateError without a
    // message.
    if (error instanceof AggregateError && error.message === '')
      return error.errors.map(textOf).join('; ')
    const hasMessage = typeof error === 'object' && error !== null && 'message' in error
    return String(hasMessage && error.message !== '' ? error.message : error)
  } catch {
    return 'the thrown value cannot be converted to a string'
  }
}
