/** Formats counts and lists for user-facing messages. */

/** Returns, for example, `1 record` or `1,200 records`. The noun must form its plural with a plain `s`. */
export function counted(count: number, noun: string): string {
  // The first call of `toLocaleString` loads locale data, which blocks a broker's event loop for about 50 ms.
  const digits = Number.isSafeInteger(count)
    ? String(count).replace(/\B(?=(?:\d{3})+$)/g, ',')
    : count.toLocaleString('en')
  return `${digits} ${noun}${count === 1 ? '' : 's'}`
}

/** Lists the first few names and counts the rest, for use in a message. */
export function summarizeNames(names: readonly string[], countMax = 5): string {
  const more = names.length > countMax ? ` and ${names.length - countMax} more` : ''
  return `${names.slice(0, countMax).join(', ')}${more}`
}
