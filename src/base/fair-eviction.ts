/** The eviction rule of a table that several users share, so that one user cannot push out the entries of all others. */

/** Returns the first entry of the owner that has the most. On a tie, the owner with the earliest entry loses it. */
export function firstOfBusiest<T>(
  entries: Iterable<T>,
  ownerOf: (entry: T) => unknown,
): T | undefined {
  const owners = new Map<unknown, { readonly first: T; count: number }>()
  for (const entry of entries) {
    const owner = owners.get(ownerOf(entry))
    if (owner === undefined) owners.set(ownerOf(entry), { first: entry, count: 1 })
    else owner.count += 1
  }
  let busiest: { readonly first: T; readonly count: number } | undefined
  for (const owner of owners.values()) if (owner.count > (busiest?.count ?? 0)) busiest = owner
  return busiest?.first
}
