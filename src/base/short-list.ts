/**
 * Appends to a list that often has only one item, and returns the list to use from now on. The first `push` to an empty
 * array allocates 17 slots.
 */
export function withItem<T>(list: T[] | undefined, item: T): T[] {
  if (list === undefined || list.length === 0) return [item]
  list.push(item)
  return list
}
