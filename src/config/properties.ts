/**
 * Reads and writes the `.properties` format like `java.util.Properties`, so that operators can reuse a
 * server.properties. Entries are `key=value`, `key: value` or `key value`, comments start with `#` or `!`, and a
 * backslash escapes a character or continues a line. The last entry for a key wins. Any string survives a round trip.
 */
import { repeated } from '../base/repeated.ts'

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
const shownKey = /^([a-z]+(\.[a-z0-9_-]+)+|listeners)$/

/** The escapes that the format defines or that Java writes. Before any other character, a backslash is dropped. */
const knownEscape = /\\(?:u[0-9a-fA-F]{4}|[tnrf\\ \t=:#!])/g

/** For each key whose effective entry loses a backslash, the characters that follow the lost ones. */
export function droppedEscapes(text: string): ReadonlyMap<string, string> {
  const dropped = [...new Map(entriesIn(text))].map(([key, value]) => {
    const escapes = `${key}=${value}`.replaceAll(knownEscape, '').match(/(?<=\\)[^]/g) ?? []
    return [key, escapes.join('')] as const
  })
  return new Map(dropped.filter(([, characters]) => characters !== ''))
}

// @warning kafka: The properties format drops a backslash that escapes nothing.
/**
 * Warns about what `readProperties` drops: a backslash that escapes nothing, and all but the last entry for a key.
 * Values are not shown, because they can be passwords.
 */
export function propertiesWarnings(text: string, path: string): readonly string[] {
  const ofEscapes = [...droppedEscapes(text)].map(([key, characters]) => {
    // Java rejects `C:\users`, but earlier Sluice releases accept it, so it is still read.
    const problem = characters.includes('u')
      ? 'a \\u without four hex digits. Sluice reads it as u, and Kafka rejects it'
      : 'a backslash that the properties format drops'
    return `${shownKey.test(key) ? key : 'A line'} in ${path} has ${problem}. Write a backslash as \\\\.`
  })
  const keys = entriesIn(text).map(([key]) => unescape(key))
  return [...ofEscapes, ...repeatedKeyWarnings(keys, path)]
}

// @warning kafka: A key is repeated in a configuration file, and its last value applies.
export function repeatedKeyWarnings(keys: readonly string[], path: string): readonly string[] {
  return repeated(keys).map(
    (key) => `${labelOf(key)} is set more than once in ${path}. Only the last value is used.`,
  )
}

// @warning input: A later configuration file overrides a setting of an earlier one.
/** Warns about each key to which a later file gives another value. */
export function overrideWarnings(
  files: readonly { readonly where: string; readonly values: Readonly<Record<string, string>> }[],
): readonly string[] {
  const seen = new Map<string, { readonly where: string; readonly value: string }>()
  return files.flatMap(({ where, values }) =>
    Object.entries(values).flatMap(([key, value]) => {
      const earlier = seen.get(key)
      seen.set(key, { where, value })
      return earlier === undefined || earlier.value === value
        ? []
        : `${labelOf(key)} in ${earlier.where} is overridden by ${where}.`
    }),
  )
}

function labelOf(key: string): string {
  return shownKey.test(key) ? key : 'A key'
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
