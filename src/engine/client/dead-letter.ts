/** Dead letters: records that nobody could deal with, as they were read, in a topic of their own. */
import { utf8 } from '../../base/bytes.ts'
import { type ConsumedRecord } from './consumed-record.ts'

type Letter = Pick<ConsumedRecord<unknown, unknown>, 'topic' | 'partition' | 'offset' | 'headers'>

/** Longer reasons are cut: some errors have their whole input in them, which would make the letter too large to write. */
const reasonLengthMax = 1000
/** A chain of causes may be a cycle. */
const causeCountMax = 5

/** Headers that say where the record was read and why it is here. They come after its own. */
export function deadLetterHeaders(
  { topic, partition, offset, headers }: Letter,
  why: { readonly error: unknown; readonly group: string } & Readonly<Record<string, unknown>>,
): Letter['headers'] {
  const { error, group, ...others } = why
  const facts = { reason: reasonOf(error), topic, partition, offset, ...others, group }
  const added = Object.entries(facts).map(([name, fact]) => {
    return { name: `dead-letter-${name}`, value: utf8(String(fact)) }
  })
  return [...headers, ...added]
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

/** Handlers may throw anything, also what has no text. */
function textOf(error: unknown): string {
  try {
    // Node fails a connection to a name with several addresses by an AggregateError that has no message.
    if (error instanceof AggregateError && error.message === '')
      return error.errors.map(textOf).join('; ')
    const hasMessage = typeof error === 'object' && error !== null && 'message' in error
    return String(hasMessage && error.message !== '' ? error.message : error)
  } catch {
    return 'the thrown value cannot be converted to a string'
  }
}
