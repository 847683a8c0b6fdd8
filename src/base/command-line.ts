/** Formats a `sluice` command for a message or an API response, quoted for a POSIX shell. */

/** An option is omitted if it is undefined or false, is a bare flag if it is true, and is repeated for a list. */
type Options = Readonly<Record<string, string | number | boolean | undefined | readonly string[]>>

/**
 * For example, `commandLine('topic create', ['orders'], { partitions: 6 })` returns
 * `sluice topic create orders --partitions 6`.
 */
export function commandLine(
  command: string,
  values: readonly string[],
  options: Options = {},
): string {
  const flags = Object.entries(options).flatMap(([name, given = false]) => {
    if (typeof given === 'boolean') return given ? [`--${name}`] : []
    return (typeof given === 'object' ? given : [given]).flatMap((item) => [
      `--${name}`,
      String(item),
    ])
  })
  // After `--`, a name that starts with a hyphen is not parsed as an option.
  const words = values.some((value) => value.startsWith('-'))
    ? [...flags, '--', ...values]
    : [...values, ...flags]
  return ['sluice', command, ...words.map(shellWord)].join(' ')
}

/** Quotes a word for a POSIX shell if necessary. */
export function shellWord(word: string): string {
  return /^[\w.:@%+,/-][\w.:@%+,/=-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
