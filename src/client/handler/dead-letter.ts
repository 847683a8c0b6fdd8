/** Describes a failure in the headers of a dead-letter record, for consumers, queues and Streams applications. */
import { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { sdkDeadLetterHeaders } from '../../protocol/core/record/dead-letter-headers.ts'
import { SluiceError } from '../errors.ts'
import { causeChainOf } from './error-classification.ts'

interface RecordLocation {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Each additional field, such as `attempts`, becomes a header. */
type Cause = { readonly error: unknown; readonly group: string } & Readonly<Record<string, unknown>>

/** Some errors contain their whole input, which would make the dead-letter record too large to write. */
const reasonLengthMax = 1000
const codeLengthMax = 100
const stackLengthMax = 4000
/** An error and its first five causes. */
const errorCountMax = 6

/** The headers to append to those of the record. */
export function deadLetterHeaders(
  { topic, partition, offset }: RecordLocation,
  { error, group, ...details }: Cause,
): readonly RecordHeader[] {
  const code = causeChainOf(error)
    .map((each) => codeOf(each))
    .find((each) => each !== undefined)
  const info = { reason: reasonOf(error), topic, partition, offset, group }
  return sdkDeadLetterHeaders(info, { ...details, ...(code !== undefined && { code }) })
}

/** The messages of an error and of its causes, or what was thrown in its place, truncated if long. */
export function reasonOf(error: unknown): string {
  let text = textOf(error)
  // Every failure of Node's `fetch` has the message "fetch failed": only its cause tells them apart.
  for (const more of causeChainOf(error).slice(1, errorCountMax).map(textOf))
    if (!text.includes(more)) text += `: ${more}`
  return truncated(text, reasonLengthMax)
}

/**
 * The name, code, message and stack frames of an error and of each of its causes. Each gets an equal share of the
 * length limit, so that the root cause is never cut off. Undefined if none has frames.
 */
export function stackOf(error: unknown): string | undefined {
  const chain = causeChainOf(error).slice(0, errorCountMax)
  const lengthMax = Math.floor(stackLengthMax / chain.length)
  try {
    if (chain.every((each) => framesOf(each).length === 0)) return undefined
    const parts = chain.map((each, index) => {
      const code = codeOf(each)
      const name = `${index === 0 ? '' : 'Caused by: '}${each.name}${code === undefined ? '' : ` [${code}]`}`
      const title = truncated(`${name}: ${textOf(each)}`, lengthMax / 2)
      return truncated([title, ...framesOf(each)].join('\n'), lengthMax - 2)
    })
    return parts.join('\n')
  } catch {
    return undefined // a getter of the application threw
  }
}

/** The frames of the errors that the failure policy raises itself say nothing about the handler. */
function framesOf(error: Error): readonly string[] {
  if (error instanceof SluiceError && error.code.startsWith('HANDLER_')) return []
  return (error.stack ?? '').split('\n').filter((line) => line.startsWith('    at '))
}

function codeOf(error: Error): string | undefined {
  try {
    const code: unknown = Reflect.get(error, 'code')
    const isCode = typeof code === 'string' || typeof code === 'number'
    return isCode ? truncated(String(code), codeLengthMax) : undefined
  } catch {
    return undefined
  }
}

function truncated(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`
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
