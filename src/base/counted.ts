/** Writes a count with its noun for messages. */

/** `1 record`, `1,200 records`. The noun's plural must end in a plain `s`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}
