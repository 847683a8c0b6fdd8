/**
 * The errors that writers of topologies get. `TopologyError` says what is wrong with the graph before
 * anything runs; `OperatorError` names the operator whose function failed on a record.
 */

/** The topology is invalid. The message names the operator and says how to fix it. */
export class TopologyError extends Error {
  override readonly name = 'TopologyError'
  readonly code = 'INVALID_TOPOLOGY'
  readonly isRetriable = false
}

/** An operator failed to read, process or write a record. */
export class OperatorError extends Error {
  override readonly name = 'OperatorError'
  readonly code = 'OPERATOR_FAILED'
  readonly isRetriable = false
  /** Name of the operator, as in `describe()`. */
  readonly operator: string
  readonly phase: 'read' | 'process' | 'write'

  constructor(operator: string, phase: 'read' | 'process' | 'write', cause: unknown) {
    const why = cause instanceof Error ? cause.message : String(cause)
    super(`${operator} could not ${phase} a record: ${why}`, { cause })
    this.operator = operator
    this.phase = phase
  }
}

/** The error as an `OperatorError`, or the error itself if it is one already: the innermost operator is to blame. */
export function blame(
  operator: string,
  phase: 'read' | 'process' | 'write',
  error: unknown,
): unknown {
  return error instanceof OperatorError || error instanceof TopologyError
    ? error
    : new OperatorError(operator, phase, error)
}

/** The result of an operator's function. Throws if it is a promise, since no code would wait for it. */
export function atOnce<T>(result: T): T {
  if (result instanceof Promise) {
    result.catch(() => undefined) // nobody handles its failure
    throw new TypeError(
      'its function returned a promise, but operators are synchronous: do asynchronous lookups in a consumer, then stream the result',
    )
  }
  return result
}

/** The `[key, value]` of an operator's function. An object would be read as a deletion without a key, a text as two letters. */
export function pairOf<T extends readonly [unknown, unknown]>(result: T): T {
  const given: unknown = atOnce(result) // plain JavaScript may return anything
  if (Array.isArray(given)) return result
  throw new TypeError(
    `its function must return [key, value], but returned a value of type ${typeof given}`,
  )
}

/** Refuses what is no function, and `async` ones, when the topology is built. */
export function checkFunctions(operator: string, functions: readonly unknown[]): void {
  for (const given of functions) {
    if (typeof given !== 'function') {
      throw new TopologyError(
        `${operator} needs a function, got ${String(given)}: functions get the value first, as in (value, key) => …`,
      )
    }
    if (Object.prototype.toString.call(given) !== '[object AsyncFunction]') continue
    throw new TopologyError(
      `${operator} was given an async function, but operators are synchronous: do asynchronous lookups in a consumer, then stream the result`,
    )
  }
}
