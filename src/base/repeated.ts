/** Finds duplicates in linear time. */

/** The items that occur more than once, each listed once. */
export function repeated<T>(items: Iterable<T>): readonly T[] {
  const [seen, again] = [new Set<T>(), new Set<T>()]
  for (const item of items) (seen.has(item) ? again : seen).add(item)
  return [...again]
}
