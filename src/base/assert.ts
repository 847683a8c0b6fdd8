/**
 * Assertions. A failed assertion throws a `Defect`, which no code catches: the process logs its state and exits.
 * Expected errors are returned as values instead (`protocol/core/api/error-code.ts`).
 */

/** A bug in Sluice itself. Only the functions in this file throw it. */
export class Defect extends Error {
  override readonly name = 'Defect'
}

/** Throws a `Defect` with `message` if the condition is false. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Defect(message)
}

/** Exhaustiveness check for a `switch` over a union: the call compiles only if every variant is handled. */
export function unreachable(value: never): never {
  throw new Defect(`unreachable: ${JSON.stringify(value)}`)
}

/** Asserts that `value` is defined and returns it. `what` names the value in the `Defect`. */
export function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Defect(`absent: ${what}`)
  return value
}
