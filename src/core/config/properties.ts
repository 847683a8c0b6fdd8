/**
 * Reads and writes the `.properties` format like `java.util.Properties`, so that operators can reuse a
 * server.properties. Entries are `key=value`, `key: value` or `key value`, comments start with `#` or `!`, and a
 * backslash escapes a character or continues a line. The last entry for a key wins. Any string survives a round trip.
 */

/** The format's whitespace characters. Any other, such as a no-break space, is part of a key or value. */
const whitespace = ' \\t\\f'
const leadingWhitespace = new RegExp(`^[${whitespace}]+`)
const entry = new RegExp(
  `^((?:\\\\[^]|[^\\\\=:${whitespace}])*)[${whitespace}]*[=:]?[${whitespace}]*([^]*)$`,
  'u',
)

export function readProperties(text: string): Readonly<Record<string, string>> {
  return Object.fromEntries(entriesIn(text).map(([key, value]) => [unescape(key), unescape(value)]))
}

/**
 * Only keys of this form are shown in warnings. Any other could be the rest of a password that was split across lines.
 */
const shownKey = /^[a-z]+(\.[a-z0-9_-]+)+$/

/**
 * Returns a warning for each entry with a `\u` that is not followed by four hex digits, as in `C:\users`. Java rejects
 * such a file, but earlier Sluice releases accept it, so it is still read. Values are not shown, because they can be
 * passwords.
 */
export function escapeWarnings(text: string, path: string): readonly string[] {
  const isMalformed = (part: string): boolean =>
    /\\u(?![0-9a-fA-F]{4})/.test(part.replaceAll('\\\\', '.'))
  return entriesIn(text)
    .filter((parts) => parts.some(isMalformed))
    .map(
      ([key]) =>
        `${shownKey.test(key) ? key : 'A line'} in ${path} has a \\u without four hex digits. Sluice reads it as u, and Kafka rejects it. Write a backslash as \\\\.`,
    )
}

/** Writes one `key=value` line per entry. */
export function writeProperties(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([key, value]) => {
      const name = escape(key).replaceAll(/[ =:#!]/g, '\\$&')
      return `${name}=${escape(value).replace(/^ /, '\\ ')}\n`
    })
    .join('')
}

/** Splits the text into keys and values, without unescaping them. */
function entriesIn(text: string): readonly (readonly [string, string])[] {
  return logicalLines(text).flatMap((line) => {
    const [, key = '', value = ''] = entry.exec(line) ?? []
    return key === '' ? [] : [[key, value] as const]
  })
}

function logicalLines(text: string): readonly string[] {
  const lines: string[] = []
  let continued: string | undefined
  for (const raw of text.split(/\r\n|\r|\n/)) {
    const line = raw.replace(leadingWhitespace, '')
    if (continued === undefined && (line === '' || line.startsWith('#') || line.startsWith('!')))
      continue
    const backslashes = /\\*$/.exec(line)?.[0].length ?? 0
    const isContinued = backslashes % 2 === 1
    const joined = (continued ?? '') + (isContinued ? line.slice(0, -1) : line)
    continued = isContinued ? joined : undefined
    if (!isContinued) lines.push(joined)
  }
  if (continued !== undefined) lines.push(continued)
  return lines
}

const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function unescape(text: string): string {
  return text.replaceAll(/\\(u[0-9a-fA-F]{4}|[^])/gu, (_, code: string) =>
    code.length === 5
      ? String.fromCharCode(Number.parseInt(code.slice(1), 16))
      : (escapes[code] ?? code),
  )
}

function escape(text: string): string {
  return text.replaceAll(/[\\\t\n\r\f]/g, (letter) => {
    const [code = letter] = Object.entries(escapes).find(([, meant]) => meant === letter) ?? []
    return `\\${code}`
  })
}
