/**
 * A change whose answer was lost is asked for again. A refusal of the second try then proves nothing: "Topic orders
 * already exists" may be the work of the first. So such errors say that, and their `outcome` is `unknown`.
 */
import { type ErrorCode, type ItemError } from '../../core/api/error-code.ts'
import { SluiceError, type SluiceErrorFacts } from './errors.ts'

type UnsureItemError = ItemError & Pick<SluiceErrorFacts, 'outcome'>

function withDoubt(message: string): string {
  return `The response to an earlier attempt was lost, and that attempt may have succeeded. ${message}`
}

/** The error of a call of which an earlier try may have happened. */
export function unsureError(error: SluiceError): SluiceError {
  if (error.outcome === 'unknown') return error
  const { code, message, isRetriable } = error
  const facts = { outcome: 'unknown', isRetriable, cause: error } as const
  return new SluiceError(code, withDoubt(message), facts)
}

/** The same for an answer that has errors of single topics, partitions or users. */
export function unsureAnswer<Answer extends object>(answer: Answer): Answer {
  const doubt = (item: { readonly error?: ItemError }): { readonly error?: UnsureItemError } => {
    if (item.error === undefined) return item
    const { code, message } = item.error
    return { ...item, error: { code, message: withDoubt(message), outcome: 'unknown' } }
  }
  const fields = Object.entries(answer).map(([name, value]: [string, unknown]) => [
    name,
    Array.isArray(value) ? value.map(doubt) : value,
  ])
  return Object.fromEntries(fields) as Answer
}

/** Throws the error of an item of an answer, if it has one. */
export function throwItem(error: UnsureItemError | undefined): void {
  if (error !== undefined) throw new SluiceError(error.code, error.message, error)
}

/** For `catch`: passes over the refusal by which a second try learns that the first has done the work. */
export function unlessDoneBefore(code: ErrorCode): (cause: unknown) => void {
  return (cause) => {
    const isDone =
      cause instanceof SluiceError && cause.code === code && cause.outcome === 'unknown'
    if (!isDone) throw cause
  }
}
