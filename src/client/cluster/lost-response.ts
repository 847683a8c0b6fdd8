/**
 * Adjusts the errors of a change that was retried after a lost response. An error of the retry proves nothing: "Topic
 * orders already exists" may be the effect of the first attempt. Such errors say so, and have the outcome `unknown`.
 */
import { type ErrorCode, type ItemError } from '../../protocol/core/api/error-code.ts'
import { SluiceError, type SluiceErrorDetails } from '../errors.ts'

type UncertainItemError = ItemError & Pick<SluiceErrorDetails, 'outcome'>

function withLostResponseNote(message: string): string {
  return `The response to an earlier attempt was lost, and that attempt may have succeeded. ${message}`
}

/** Marks an error as uncertain, because an earlier attempt may have been applied. */
export function uncertainError(error: SluiceError): SluiceError {
  if (error.outcome === 'unknown') return error
  const { code, message, isRetriable } = error
  const details = { outcome: 'unknown', isRetriable, cause: error } as const
  return new SluiceError(code, withLostResponseNote(message), details)
}

/** Marks the per-topic, per-partition or per-user errors of a response as uncertain. */
export function uncertainResponse<R extends object>(response: R): R {
  const markUncertain = (item: {
    readonly error?: ItemError
  }): { readonly error?: UncertainItemError } => {
    if (item.error === undefined) return item
    const { code, message } = item.error
    return { ...item, error: { code, message: withLostResponseNote(message), outcome: 'unknown' } }
  }
  const fields = Object.entries(response).map(([name, value]: [string, unknown]) => [
    name,
    Array.isArray(value) ? value.map(markUncertain) : value,
  ])
  return Object.fromEntries(fields) as R
}

/** Throws the error of a response item, if it has one. */
export function throwItemError(error: UncertainItemError | undefined): void {
  if (error !== undefined) throw new SluiceError(error.code, error.message, error)
}

/**
 * Returns a `catch` callback that ignores `code` after a lost response, when it shows that the first attempt succeeded.
 */
export function ignoreIfAlreadyApplied(code: ErrorCode): (cause: unknown) => void {
  return (cause) => {
    const isDone =
      cause instanceof SluiceError && cause.code === code && cause.outcome === 'unknown'
    if (!isDone) throw cause
  }
}
