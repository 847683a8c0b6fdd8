/** Writes the `sluice` command that does what a change of the API does, so that a shell gives it the same words again. */

/** An option is left out when it is undefined or false, has no value when it is true, and repeats for a list. */
type Options = Readonly<Record<string, string | number | boolean | undefined | readonly string[]>>

/** `commandLine('topic create', ['orders'], { partitions: 6 })` is the command that makes that topic. */
export function commandLine(
  command: string,
  values: readonly string[],
  options: Options = {},
): string {
  const flags = Object.entries(options).flatMap(([name, given = false]) => {
    if (typeof given === 'boolean') return given ? [`--${name}`] : []
    return (typeof given === 'object' ? given : [given]).flatMap((one) => [
      `--${name}`,
      String(one),
    ])
  })
  // Behind `--` a name that begins with a hyphen is no option.
  const words = values.some((value) => value.startsWith('-'))
    ? [...flags, '--', ...values]
    : [...values, ...flags]
  return ['sluice', command, ...words.map(shellWord)].join(' ')
}

/** A word as a POSIX shell takes it. */
export function shellWord(word: string): string {
  return /^[\w.:@%+,/-][\w.:@%+,/=-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
