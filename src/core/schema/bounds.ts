/**
 * The bounds of a schema, and the error of one that is wrong. Everything in this folder that takes a text apart or walks a
 * schema counts its depth and its steps here, so no text makes it run for long or overflow the stack.
 */

/** Bytes of the text of one schema. */
export const schemaBytesMax = 1_000_000
/** Schemas that one schema refers to, those that they refer to included. */
export const importCountMax = 200
/** How deep the brackets of a text may be nested. */
export const depthMax = 128
/** How deep a walk may go, which follows names too. */
const walkDepthMax = 400
/** Steps of all walks for one pair of schemas, or for one record. */
const stepCountMax = 1_000_000

/** A text is no schema, or a value does not fit its schema. `judge.ts` turns it into a refusal. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError'
}

/** Counts the steps and the depth of the walks for one request. */
export class Effort {
  readonly #countMax: number
  #leftCount: number
  #depth = 0

  constructor(countMax = stepCountMax) {
    this.#countMax = countMax
    this.#leftCount = countMax
  }

  /** Throws `SchemaError` when there were too many. */
  spend(count = 1): void {
    this.#leftCount -= count
    if (this.#leftCount < 0)
      throw new SchemaError(`it takes more than ${this.#countMax} steps to check: simplify it`)
  }

  /** Runs a step one level further down. */
  descend<T>(step: () => T): T {
    this.spend()
    if (this.#depth >= walkDepthMax)
      throw new SchemaError(`its types are nested more than ${walkDepthMax} deep`)
    this.#depth += 1
    try {
      return step()
    } finally {
      this.#depth -= 1
    }
  }
}

/** The extra steps for a name from the schema that a record's JSON repeats. */
export function stepsOfName(name: string): number {
  return Math.floor(name.length / 32)
}

/** `line 3, column 7` for a place in a text. */
export function placeIn(text: string, at: number): string {
  const lines = text.slice(0, at).split('\n')
  return `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
}

/** A word of a schema in a message, cut when it is long. */
export function quoted(word: string): string {
  return JSON.stringify(word.length > 100 ? `${word.slice(0, 100)}…` : word)
}
