/** Looks up a text from outside in a plain object. `table[key]` would also find what every object inherits, such as `constructor`. */
export function ownEntry<T>(table: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined
}
