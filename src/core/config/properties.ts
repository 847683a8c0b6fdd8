/**
 * Reads and writes `.properties` text as `java.util.Properties` does, so that operators can paste a server.properties:
 * `key=value`, `key: value` or `key value`, `#` and `!` comments, a backslash continues a line or escapes. Later lines
 * win. Whatever text is written is the text that is read.
 */

/** The white space of the format. Any other, such as a no-break space, belongs to a key or value. */
const blanks = ' \\t\\f'
const leadingBlanks = new RegExp(`^[${blanks}]+`)
const entry = new RegExp(
  `^((?:\\\\[^]|[^\\\\=:${blanks}])*)[${blanks}]*[=:]?[${blanks}]*([^]*)$`,
  'u',
)

export function readProperties(text: string): Readonly<Record<string, string>> {
  return Object.fromEntries(entriesIn(text).map(([key, value]) => [unescape(key), unescape(value)]))
}

/** Any other key may be the rest of a password whose line was broken. */
const shownKey = /^[a-z]+(\.[a-z0-9_-]+)+$/

/**
 * A sentence for each key with a `\u` that four hex digits do not follow, as in `C:\users`. Java refuses such a file;
 * nodes of earlier versions start with it, so it is read. Values may be passwords, and are not shown.
 */
export function remarksOnEscapes(text: string, path: string): readonly string[] {
  const isMalformed = (part: string): boolean =>
    /\\u(?![0-9a-fA-F]{4})/.test(part.replaceAll('\\\\', '.'))
  return entriesIn(text)
    .filter((parts) => parts.some(isMalformed))
    .map(
      ([key]) =>
        `${shownKey.test(key) ? key : 'A line'} in ${path} has a \\u without four hex digits. Sluice reads it as u, and Kafka rejects it. Write a backslash as \\\\.`,
    )
}

/** One `key=value` line each. */
export function writeProperties(values: Readonly<Record<string, string>>): string {
  return Object.entries(values)
    .map(([key, value]) => {
      const name = escape(key).replaceAll(/[ =:#!]/g, '\\$&')
      return `${name}=${escape(value).replace(/^ /, '\\ ')}\n`
    })
    .join('')
}

/** Keys and values with their escapes. */
function entriesIn(text: string): readonly (readonly [string, string])[] {
  return logicalLines(text).flatMap((line) => {
    const [, key = '', value = ''] = entry.exec(line) ?? []
    return key === '' ? [] : [[key, value] as const]
  })
}

function logicalLines(text: string): readonly string[] {
  const lines: string[] = []
  let held: string | undefined
  for (const raw of text.split(/\r\n|\r|\n/)) {
    const line = raw.replace(leadingBlanks, '')
    if (held === undefined && (line === '' || line.startsWith('#') || line.startsWith('!')))
      continue
    const backslashes = /\\*$/.exec(line)?.[0].length ?? 0
    const isContinued = backslashes % 2 === 1
    const joined = (held ?? '') + (isContinued ? line.slice(0, -1) : line)
    held = isContinued ? joined : undefined
    if (!isContinued) lines.push(joined)
  }
  if (held !== undefined) lines.push(held)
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
