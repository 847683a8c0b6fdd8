/** The rule by which principals share a bounded table, so that none can fill it for the others. */

/**
 * Whether a principal that holds `ownCount` of the `usedCount` slots in use may take another. It must hold fewer than
 * are free, so the first principal can take half of the table, the second half of the rest, and so on.
 */
export function hasShare(ownCount: number, usedCount: number, countMax: number): boolean {
  return ownCount < countMax - usedCount
}
