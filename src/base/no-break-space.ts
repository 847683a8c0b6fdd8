/**
 * Names the first line with a no-break space outside a comment, to explain an error in a configuration file. Text that
 * is copied from a web page often has one, and it looks like a space in the error message too.
 */
export function noBreakSpaceHint(text: string, name: string): string | undefined {
  const index = text.split(/\r\n?|\n/).findIndex((line) => /^[^#]*[\u00a0\u2007\u202f]/.test(line))
  return index < 0
    ? undefined
    : `Line ${index + 1} of ${name} has a no-break space: replace it with a normal space.`
}
