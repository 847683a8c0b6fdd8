/** Safe lookup of untrusted keys in plain objects. */

/** Returns an own property of `table`. `table[key]` would also find inherited properties, such as `constructor`. */
export function ownEntry<T>(table: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined
}
