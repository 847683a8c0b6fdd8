/**
 * The limits of a parser or a traversal of untrusted structure, such as JSON or a schema, so that no input can run for
 * long or overflow the stack.
 */

/** Maximum nesting depth of brackets in a text. */
export const depthMax = 128
/** Maximum depth of a traversal, which also follows named types. */
const walkDepthMax = 400
/** Maximum number of steps to compare one pair of schemas or to decode one record. */
const stepCountMax = 1_000_000

/** Invalid JSON, an invalid schema, or a value that does not match its schema. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError'
}

/** Limits the number of steps and the recursion depth of the traversals for one request. */
export class StepBudget {
  readonly #countMax: number
  #remainingCount: number
  #depth = 0

  constructor(countMax = stepCountMax) {
    this.#countMax = countMax
    this.#remainingCount = countMax
  }

  get spentCount(): number {
    return this.#countMax - this.#remainingCount
  }

  /** Throws `SchemaError` if the budget is exhausted. */
  spend(count = 1): void {
    this.#remainingCount -= count
    if (this.#remainingCount < 0)
      throw new SchemaError(`checking it takes more than ${this.#countMax} steps: simplify it`)
  }

  /** Runs `step` one recursion level deeper. */
  descend<T>(step: () => T): T {
    return this.descendInto(step, undefined, undefined)
  }

  /** Like `descend`, without a closure for the arguments. */
  descendInto<A, B, T>(step: (first: A, second: B) => T, first: A, second: B): T {
    this.spend()
    if (this.#depth >= walkDepthMax)
      throw new SchemaError(`its types are nested more than ${walkDepthMax} levels deep`)
    this.#depth += 1
    try {
      return step(first, second)
    } finally {
      this.#depth -= 1
    }
  }
}

/** Formats a position in a text, such as `line 3, column 7`. */
export function formatPosition(text: string, at: number): string {
  const lines = text.slice(0, at).split('\n')
  return `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
}

/** Quotes a name for an error message, and truncates it if it is long. */
export function quoted(name: string): string {
  return JSON.stringify(name.length > 100 ? `${name.slice(0, 100)}…` : name)
}
