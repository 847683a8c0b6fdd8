/** Looks up the fields of a row, and converts them: a CSV cell to its type, and a field to a timestamp. Nothing is guessed. */
import { parseDecimal } from '../../../../base/decimal.ts'
import {
  formatJson,
  isObject,
  type Json,
  JsonNumber,
  parseJson,
  printJson,
} from '../../../../base/json-value.ts'
import { SchemaError } from '../../../../base/step-budget.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { parseTime } from '../../../operations/times.ts'
import { type RowInputOptions } from './row-options.ts'
import { type CellType } from '../../../operations/record-schemas.ts'

const unitScales = { s: -3, ms: 0, us: 3, ns: 6 }
/** In milliseconds, these are the years 1973 to 2286. A recent time in another unit is outside them. */
const [plausibleMsMin, plausibleMsMax] = [1e11, 1e13]
const timestampMsMax = 253_402_300_799_999

export function invalidRow(message: string): SluiceError {
  return new SluiceError('INVALID_RECORD', message)
}

/** A name that is not a field is a path with dots. */
export function fieldOf(row: Json | undefined, name: string): Json | undefined {
  if (isObject(row) && row.has(name)) return row.get(name)
  return name.split('.').reduce((json, step) => (isObject(json) ? json.get(step) : undefined), row)
}

export function plainTextOf(json: Json): string {
  return typeof json === 'string' ? json : printJson(json)
}

export function jsonOrUndefined(text: string): Json | undefined {
  try {
    return parseJson(text)
  } catch (cause) {
    if (cause instanceof SchemaError) return undefined
    throw cause
  }
}

/** An empty cell is null unless it is a string. `point` is undefined if the file may come from a locale with decimal commas. */
export function typedCell(
  name: string,
  cell: string,
  type: CellType,
  point: string | undefined,
): Json {
  if (type === 'string') return cell
  const text = cell.trim()
  if (text === '') return null
  if (type === 'text') return text
  if (type === 'boolean' && /^(?:true|false|[01])$/i.test(text)) return /^[t1]/i.test(text)
  const json = type === 'json' || type === 'any' ? jsonOrUndefined(text) : numberOf(text, point)
  if (type === 'any') return json === undefined ? cell : json
  const isInteger = json instanceof JsonNumber && /^-?\d+$/.test(json.text)
  if (json !== undefined && type !== 'boolean' && (type !== 'integer' || isInteger)) return json
  const hint =
    type === 'number' && /^[+-]?\d*(?:[.,'\s]\d+)+$/.test(text)
      ? ': remove thousands separators, and name the other with --decimal-separator'
      : ': correct it, or name it with --null-marker if it stands for a missing value'
  throw invalidRow(
    `the column ${name} is ${formatJson(cell)}, which does not have the type ${type}${hint}`,
  )
}

/** Keeps every digit. */
function numberOf(text: string, point: string | undefined): JsonNumber | undefined {
  const [, sign, whole = '', separator, fraction = '', exponent = ''] =
    /^([+-]?)(\d*)(?:([.,])(\d+))?(e[+-]?\d+)?$/i.exec(text) ?? []
  if (whole + fraction === '' || (separator !== undefined && separator !== (point ?? '.')))
    return undefined
  if (point === undefined && /^[+-]?[1-9]\d{0,2}\.\d{3}$/.test(text)) return undefined
  const digits = whole.replace(/^0+/, '').padStart(1, '0')
  return new JsonNumber(
    `${sign === '-' ? '-' : ''}${digits}${fraction === '' ? '' : '.'}${fraction}${exponent}`,
  )
}

export function timestampOf(
  name: string,
  json: Json,
  unit: RowInputOptions['timestampUnit'],
): number {
  const text = plainTextOf(json).trim()
  const number = /^\d{1,20}(?:\.\d{1,20})?$/.test(text) ? parseDecimal(text) : undefined
  // PostgreSQL writes a UTC offset without its minutes.
  const ms =
    number === undefined
      ? parseTime(text.replace(/(:[\d.]+[+-]\d\d)$/, '$1:00'))
      : Number(
          (number.unscaled * 1000n) / 10n ** BigInt(3 + number.scale + unitScales[unit ?? 'ms']),
        )
  const invalid = (why: string): SluiceError =>
    invalidRow(`the timestamp field ${name} is ${formatJson(json)}, ${why}`)
  if (ms === undefined)
    throw invalid('which is neither ISO 8601, such as 2030-01-31T08:00:00Z, nor Unix time')
  if (number !== undefined && unit === undefined && (ms < plausibleMsMin || ms >= plausibleMsMax))
    throw invalid(
      'which does not look like Unix time in milliseconds: name its unit with --timestamp-unit',
    )
  if (ms < 0 || ms > timestampMsMax)
    throw invalid('but a record needs a time in the years 1970 to 9999')
  return ms
}
