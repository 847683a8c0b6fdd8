/** The fields of a form, and how typed text becomes the values of a request. Errors name a field by its label. */

export type Values<N extends string = string> = Readonly<Record<N, string>>

export interface Field {
  /** Errors use the part before a colon. */
  readonly label: string
  /** What errors of the API call the field, such as `rateLimit.max`. Default: its key. */
  readonly apiName?: string
  readonly value?: string
  readonly hint?: string
  /** A `duration` is typed with a unit, and read in ms. A `name` has no surrounding spaces. */
  readonly is?: 'number' | 'duration' | 'name' | 'lines' | 'password'
  readonly options?: readonly string[]
  /** The labels of options whose value is not readable. */
  readonly names?: Readonly<Record<string, string>>
  readonly isNeeded?: true | ((values: Values) => boolean)
  /** A hidden field keeps its value. */
  readonly isShown?: (values: Values) => boolean
}

type Fields = Readonly<Record<string, Field>>

interface Quantity {
  readonly what: string
  readonly baseUnit: string
  /** By lower-case name. */
  readonly factors: Readonly<Record<string, number>>
}

const duration: Quantity = {
  what: 'a duration with a unit, such as 500ms, 30s, 10min, 12h or 7d',
  baseUnit: 'milliseconds',
  factors: { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 },
}
const size: Quantity = {
  what: 'a size, such as 512 KiB, 10 MiB or 1 GB',
  baseUnit: 'bytes',
  factors: {
    b: 1,
    kb: 1e3,
    mb: 1e6,
    gb: 1e9,
    tb: 1e12,
    kib: 2 ** 10,
    mib: 2 ** 20,
    gib: 2 ** 30,
    tib: 2 ** 40,
  },
}
const integer = /^\s*-?\d+\s*$/

export function shownFields(fields: Fields, values: Values): readonly (readonly [string, Field])[] {
  return Object.entries(fields).filter(([, { isShown }]) => isShown?.(values) !== false)
}

/** Checks the shown fields, and converts durations to ms. Throws `Error`. */
export function readValues(fields: Fields, values: Values): Values {
  const read = shownFields(fields, values).map(([name, field]): [string, string] => {
    const [label, text] = [shortLabel(field), values[name] ?? '']
    if (field.is === 'name' && text !== text.trim())
      throw new Error(`${label} starts or ends with a space.`)
    if (field.is !== 'number' && field.is !== 'duration') return [name, text]
    if (text.trim() === '') return [name, '']
    if (field.is === 'duration') return [name, amountOf(duration, label, text)]
    if (integer.test(text)) return [name, text]
    throw new Error(`${label} must be an integer, not ${text}.`)
  })
  return { ...values, ...Object.fromEntries(read) }
}

/** Converts `1d` or `10 MiB` to the unit of a setting or quota, which its key names. A plain integer has that unit already. */
export function settingValue(key: string, text: string): string {
  const quantity = quantityOf(key)
  return quantity === undefined || integer.test(text) ? text : amountOf(quantity, key, text)
}

/** The placeholder of a field for `settingValue`. */
export function settingHint(key: string): string {
  const quantity = quantityOf(key)
  return quantity === undefined ? '' : `${quantity.baseUnit}, or ${quantity.what}`
}

function quantityOf(key: string): Quantity | undefined {
  return key.endsWith('.ms') ? duration : /[._]byte(s|_rate)$/.test(key) ? size : undefined
}

function amountOf({ what, baseUnit, factors }: Quantity, label: string, text: string): string {
  // The pages group digits with commas.
  const [, digits, unit = ''] =
    /^\s*((?:\d+|[1-9]\d{0,2}(?:,\d{3})+)(?:\.\d+)?)\s*([a-z]+)\s*$/i.exec(text) ?? []
  const factor = factors[unit.toLowerCase()]
  if (digits === undefined || typeof factor !== 'number')
    throw new Error(`${label} must be ${what}, not ${text}.`)
  const amount = Number(digits.replaceAll(',', '')) * factor
  const rounded = Math.round(amount)
  if (Number.isSafeInteger(rounded) && (rounded > 0 || amount === 0)) return String(rounded)
  throw new Error(`${label} is out of range: ${text} is ${amount} ${baseUnit}.`)
}

/** Replaces the API's names in an error with labels. A name that is also an ordinary word is replaced only in a path, or before “takes”. */
export function withLabels(message: string, fields: Fields): string {
  const labels = new Map(
    Object.entries(fields).map(([key, field]) => [field.apiName ?? key, shortLabel(field)]),
  )
  return message
    .replace(' /api/v1/openapi.json describes this API.', '')
    .replace(/^records\[0\]: ./, (start) => start.slice(-1).toUpperCase())
    .replace(
      /^The body\.(?:records\[0\]\.)?(\S+)/,
      (path, name: string) => labels.get(name) ?? path,
    )
    .replace(/^[a-z]+(?= takes )/, (name) => labels.get(name) ?? name)
    .replaceAll(/\b[a-z]+[A-Z]\w*(?:\.\w+)?/g, (name) => labels.get(name) ?? name)
}

function shortLabel({ label }: Field): string {
  return label.replace(/:.*/, '')
}

/** Returns `{ [name]: value }` for the value of a `number` or `duration` field, or `{}` if it is empty. */
export function numberField<N extends string>(name: N, text: string): Partial<Record<N, number>> {
  return text === '' ? {} : ({ [name]: Number(text) } as Record<N, number>)
}

/** Parses lines of `name=value`. */
export function parsePairs(text: string): readonly (readonly [string, string])[] {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return lines.map((line) => {
    const at = line.indexOf('=')
    if (at < 1) throw new Error(`Expected one name=value per line, but got: ${line}`)
    return [line.slice(0, at).trim(), line.slice(at + 1)]
  })
}
