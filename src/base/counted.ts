/** Formats a count with its noun for user-facing messages. */

/** Returns, for example, `1 record` or `1,200 records`. The noun must form its plural with a plain `s`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}
