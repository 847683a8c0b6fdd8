/**
 * The errors that topology authors see, and the checks on user functions that throw them. `TopologyError` reports an
 * invalid topology. `OperatorError` names the operator that failed on a record.
 */
import { isError, isPromise } from '../../../../base/builtin-types.ts'
import { type StreamRecord } from './record.ts'
import { RowSerializationError } from './stores/rows.ts'

/** The topology is invalid. The message names the operator and says how to fix it. */
export class TopologyError extends Error {
  /** Always `TopologyError`. */
  override readonly name = 'TopologyError'
  /** Always `INVALID_TOPOLOGY`. */
  readonly code = 'INVALID_TOPOLOGY'
  /** Always false. */
  readonly isRetriable = false
}

/** An operator failed to read, process or write a record. */
export class OperatorError extends Error {
  /** Always `OperatorError`. */
  override readonly name = 'OperatorError'
  /** Always `OPERATOR_FAILED`. */
  readonly code = 'OPERATOR_FAILED'
  /** Always false. */
  readonly isRetriable = false
  /** Name of the operator, as in `describe()`. */
  readonly operator: string
  /** The step that failed: deserializing the input, running the operator, or writing its result. */
  readonly phase: 'read' | 'process' | 'write'

  constructor(operator: string, phase: 'read' | 'process' | 'write', cause: unknown) {
    const causeMessage = isError(cause) ? cause.message : String(cause)
    super(`${operator} could not ${phase} a record: ${causeMessage}`, { cause })
    this.operator = operator
    this.phase = phase
  }
}

/**
 * Wraps an error in an `OperatorError`. An `OperatorError` or `TopologyError` is returned unchanged, so the error names
 * the innermost operator.
 */
export function toOperatorError(
  operator: string,
  phase: 'read' | 'process' | 'write',
  error: unknown,
): unknown {
  return error instanceof OperatorError || error instanceof TopologyError
    ? error
    : new OperatorError(operator, phase, error)
}

/** Not a field of the error, so that no logger prints a user's data. */
const failedInputs = new WeakMap<OperatorError, StreamRecord<unknown, unknown>>()

/** Like `toOperatorError`, and remembers the record that the innermost operator had received. */
export function toRecordError(
  operator: string,
  error: unknown,
  input: StreamRecord<unknown, unknown>,
): unknown {
  const phase = error instanceof RowSerializationError ? 'write' : 'process'
  const wrapped = toOperatorError(operator, phase, error)
  if (wrapped instanceof OperatorError && !failedInputs.has(wrapped))
    failedInputs.set(wrapped, input)
  return wrapped
}

export function failedInputOf(error: OperatorError): StreamRecord<unknown, unknown> | undefined {
  return failedInputs.get(error)
}

/** Returns the result of a user function. Throws if it is a promise, because only the operators in `async/` await. */
export function requireSync<T>(result: T): T {
  if (isPromise(result)) {
    result.catch(() => undefined) // avoids an unhandled rejection
    throw new TypeError(
      'its function returned a promise, but this operator is synchronous: to await, use mapValuesAsync, filterAsync, foreachAsync or another asynchronous operator',
    )
  }
  return result
}

/**
 * Returns the `[key, value]` result of a user function. Without this check, an object would be read as a tombstone with
 * no key, and a string as its first two characters.
 */
export function requirePair<T extends readonly [unknown, unknown]>(result: T): T {
  const given: unknown = requireSync(result) // untyped JavaScript may return anything
  if (Array.isArray(given)) return result
  throw new TypeError(
    `its function must return [key, value], but returned a value of type ${typeof given}`,
  )
}

/** Rejects non-functions and `async` functions when the topology is built. */
export function checkFunctions(operator: string, functions: readonly unknown[]): void {
  for (const given of functions) {
    if (typeof given !== 'function') {
      throw new TopologyError(
        `${operator} needs a function, got ${String(given)}: functions get the value first, as in (value, key) => …`,
      )
    }
    if (Object.prototype.toString.call(given) !== '[object AsyncFunction]') continue
    throw new TopologyError(
      `${operator} was given an async function, but it is synchronous: to await, use mapValuesAsync, filterAsync, foreachAsync or another asynchronous operator`,
    )
  }
}
