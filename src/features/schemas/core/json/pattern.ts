/**
 * Compiles the regular expression of a `pattern` or `patternProperties`. JSON Schema recommends ECMAScript's syntax in
 * Unicode mode, but many schemas were written for the more lenient engines of Java and Python.
 */
import { quoted, SchemaError } from '../../../../base/step-budget.ts'

/** Java's POSIX classes, as the contents of a character class. */
const posixClasses: Readonly<Record<string, string>> = {
  Alnum: 'a-zA-Z0-9',
  Blank: ' \\t',
  Cntrl: '\\x00-\\x1f\\x7f',
  Digit: '0-9',
  Graph: '!-~',
  Print: ' -~',
  Punct: '!-\\/:-@\\[-`\\{-~',
  Space: '\\s',
  XDigit: '0-9a-fA-F',
}
const anchors: Readonly<Record<string, string>> = { '\\A': '^', '\\Z': '$', '\\z': '$' }

/** The same pattern in the syntax of Unicode mode, with its flags as a modifier group. Throws `SchemaError`. */
export function unicodePatternOf(pattern: string): string {
  if (compiled(pattern, 'u') !== undefined) return pattern
  const { source, flags } = regExpOf(pattern)
  return flags === 'u' ? source : `(?${flags.replace('u', '')}:${source})`
}

/** Throws `SchemaError`. */
export function regExpOf(pattern: string): RegExp {
  const [prefix = '', flags = ''] = /^\^?\(\?([ims]+)\)/.exec(pattern) ?? []
  const body = `${prefix.startsWith('^') ? '^' : ''}${pattern.slice(prefix.length)}`
  const found = compiled(pattern, 'u') ?? compiled(translated(body), `u${flags}`)
  if (found !== undefined) return found
  throw new SchemaError(
    `the pattern ${quoted(pattern)} is not a valid regular expression: use ECMAScript's syntax`,
  )
}

function compiled(source: string, flags: string): RegExp | undefined {
  try {
    return new RegExp(source, flags)
  } catch {
    return undefined
  }
}

/** Rewrites what Unicode mode rejects. Leaving that mode instead would silently change the meaning of `\p{L}`. */
function translated(pattern: string): string {
  const tokens = pattern.match(/\\[pPu]\{[^{}]*\}|\\.|\(\?P<|\{\d+(?:,\d*)?\}|./gsu) ?? []
  const isClassEscape = (token = ''): boolean => /^\\[dDsSwWpP]/.test(token)
  let isInClass = false
  const parts = tokens.map((token, at) => {
    const posix = /^\\p\{(\w+)\}$/.exec(token)?.[1] ?? ''
    const members = Object.hasOwn(posixClasses, posix) ? posixClasses[posix] : undefined
    if (members !== undefined) return isInClass ? members : `[${members}]`
    if (/^\\[^a-zA-Z\d]$/u.test(token)) return `\\u{${token.codePointAt(1)?.toString(16)}}`
    if (isInClass) {
      isInClass = token !== ']'
      const isLiteral = isClassEscape(tokens[at - 1]) || isClassEscape(tokens[at + 1])
      return token === '-' && isLiteral ? '\\-' : token
    }
    isInClass = token === '['
    if (token === '{' || token === '}' || token === ']') return `\\${token}`
    return token === '(?P<' ? '(?<' : (anchors[token] ?? token)
  })
  return parts.join('')
}
