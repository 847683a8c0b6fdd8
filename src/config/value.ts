/** Parses and prints the values of settings, and validates them against their declarations. */
import { type Setting } from './define.ts'

export type SettingValue = number | boolean | string | readonly string[]

/** A parsed value, or a phrase that describes the valid values, such as "an integer from 1 to 5". */
export type ParsedSettingValue =
  | { readonly ok: true; readonly value: SettingValue }
  | { readonly ok: false; readonly expected: string; readonly reason?: string }

/** Parses a string from any source, and checks it against the setting's type, limits and format. */
export function parseSettingValue(setting: Setting, text: string): ParsedSettingValue {
  const parsed = parseStoredValue(setting, text)
  if (!parsed.ok || (setting.type !== 'text' && setting.type !== 'list')) return parsed
  const items = [parsed.value]
    .flat()
    .map(String)
    .filter((item) => item !== '')
  if (setting.type === 'list' && setting.isRequired === true && items.length === 0)
    return { ok: false, expected: 'a list of at least one item' }
  const { format } = setting
  if (format === undefined) return parsed
  const expected = setting.type === 'list' ? `a list of ${format.expected}` : format.expected
  for (const item of items) {
    const compiled = format.regex?.(item)
    if (compiled?.ok === false) return { ok: false, expected, reason: compiled.message }
    if (format.pattern?.test(item) === false || format.isValid?.(item) === false)
      return { ok: false, expected }
  }
  return parsed
}

/**
 * Like `parseSettingValue`, but without the format. For values in the metadata, which must keep their meaning even if
 * the release that stored them was less strict.
 */
export function parseStoredValue(setting: Setting, text: string): ParsedSettingValue {
  const trimmed = text.trim()
  switch (setting.type) {
    case 'int': {
      const value = isUnlimited(trimmed) ? unlimited(setting) : parseInteger(trimmed)
      return value !== undefined && isWithin(value, setting)
        ? { ok: true, value }
        : { ok: false, expected: `an integer ${range(setting)}` }
    }
    case 'number':
      return isDecimal(trimmed) && isWithin(Number(trimmed), setting)
        ? { ok: true, value: Number(trimmed) }
        : { ok: false, expected: `a number ${range(setting)}` }
    case 'boolean':
      return /^(true|false)$/i.test(trimmed)
        ? { ok: true, value: trimmed.toLowerCase() === 'true' }
        : { ok: false, expected: 'true or false' }
    case 'choice': {
      const plain = trimmed.replaceAll(/\s+/g, '').toLowerCase()
      const word = setting.words.find((one) => one.toLowerCase() === plain)
      return word === undefined
        ? { ok: false, expected: `one of ${setting.words.filter(Boolean).join(', ')}` }
        : { ok: true, value: word }
    }
    case 'list': {
      const items = trimmed.split(',').map(unquoted)
      if (items.some(hasUnbalancedQuote))
        return { ok: false, expected: 'a list without unbalanced quotes' }
      return { ok: true, value: items.filter((item) => item !== '') }
    }
    case 'text':
      return hasUnbalancedQuote(trimmed) && !isSecret(setting)
        ? { ok: false, expected: 'a string without unbalanced quotes' }
        : { ok: true, value: trimmed }
  }
}

const quotes = ['""', "''", '“”', '‘’', '``']

/**
 * Removes a pair of quotes around the entire string. Docker environment files and some editors keep such quotes, and a
 * directory name would then start with a quote.
 */
export function unquoted(text: string): string {
  const trimmed = text.trim()
  const inner = trimmed.slice(1, -1)
  const isQuoted = quotes.some(
    ([open = '', close = '']) =>
      trimmed.length > 1 &&
      trimmed.startsWith(open) &&
      trimmed.endsWith(close) &&
      !inner.includes(open) &&
      !inner.includes(close),
  )
  return isQuoted ? inner.trim() : trimmed
}

function hasUnbalancedQuote(text: string): boolean {
  return /^["'“”‘’`]|["“”`]$/.test(text)
}

/** Accepts Java's notations, such as `.5` and `1e-2`, if the value prints without an exponent, as older builds need. */
function isDecimal(text: string): boolean {
  if (/^-?\d+(\.\d+)?$/.test(text)) return true
  return (
    /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i.test(text) && /^-?[\d.]+$/.test(String(Number(text)))
  )
}

function parseInteger(text: string): number | undefined {
  return /^[-+]?\d{1,16}$/.test(text) ? Number(text) : undefined
}

/**
 * Whether the string is how Kafka writes "no limit": Java's largest long (9223372036854775807) or double
 * (1.7976931348623157E308).
 */
function isUnlimited(text: string): boolean {
  const isNumber = /^\d{16,19}$/.test(text) || /^\d(\.\d+)?E\d{2,3}$/i.test(text)
  return isNumber && Number(text) > Number.MAX_SAFE_INTEGER
}

/** The value that means "no limit" for a setting, or undefined if the setting has a maximum. */
function unlimited({ min, max, also }: Limits): number | undefined {
  if (also === -1 || min === -1) return -1
  return max === Number.MAX_SAFE_INTEGER ? max : undefined
}

/** Whether a described `retention.ms` or `retention.bytes` sets no limit. A Kafka client's largest long is stored as the second. */
export function isUnlimitedRetention(value: string | undefined): boolean {
  return value === '-1' || Number(value) === Number.MAX_SAFE_INTEGER
}

/** Prints a value in the form that `parseSettingValue` reads. */
export function printSettingValue(value: SettingValue): string {
  return typeof value === 'object' ? value.join(',') : String(value)
}

/** Prints a value for display. A password or key is replaced with `[hidden]`. */
export function displaySettingValue(setting: Setting, value: SettingValue): string {
  return isSecret(setting) && value !== '' ? hidden : printSettingValue(value)
}

export const hidden = '[hidden]'

export function isSecret(setting: Setting): boolean {
  return setting.type === 'text' && setting.isSecret === true
}

interface Limits {
  readonly min: number
  readonly max: number
  readonly also?: number
}

function isWithin(value: number, { min, max, also }: Limits): boolean {
  return value === also || (value >= min && value <= max)
}

function range({ min, max, also }: Limits): string {
  const limits = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
  return also === undefined ? limits : `${limits}, or ${also}`
}
