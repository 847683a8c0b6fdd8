/** The size limits of schemas. `base/step-budget.ts` limits their depth, and the work of checking them. */

/** Maximum size of one schema's text. */
export const schemaBytesMax = 1_000_000
/** Maximum number of schemas that one schema references, directly or indirectly. */
export const importCountMax = 200

/** The extra steps to charge for a schema name that is repeated in a record's JSON. */
export function stepsOfName(name: string): number {
  return Math.floor(name.length / 32)
}
