/** The strings that stand for times and exact numbers, and their conversion to the cells of typed columns. */
import { type Decimal, parseDecimal, unscaledAt } from '../../../../base/decimal.ts'
import { parseDate, parseTimestamp } from '../avro/temporal.ts'
import { quoted } from '../../../../base/step-budget.ts'
import { type TextType } from './record-reader.ts'
import { type Cell, InexactCell, type PrimitiveType } from './cells.ts'

export const decimalPrecisionMax = 38
/** No long or double needs more, and the cost of a `bigint` grows faster than its length. */
const digitCountMax = 400

export const zonedTimestampText = textType(
  { kind: 'timestamptz' },
  'a timestamp with a UTC offset',
  (text) => timestampOf(text, false),
)

/** By JSON Schema's `format`. */
export const textFormats: ReadonlyMap<unknown, TextType> = new Map([
  ['date-time', zonedTimestampText],
  [
    'date-time-local',
    textType({ kind: 'timestamp' }, 'a timestamp without a UTC offset', (text) =>
      timestampOf(text, true),
    ),
  ],
  ['date', textType({ kind: 'date' }, 'a date', dateOf)],
  ['int64', textType({ kind: 'long' }, 'an integer of 64 bits', int64Of)],
])

/** Returns undefined if Iceberg has no such decimal type. */
export function decimalText(precision: number, scale: number): TextType | undefined {
  if (!(precision >= 1 && precision <= decimalPrecisionMax && scale >= 0 && scale <= precision))
    return undefined
  const limit = 10n ** BigInt(precision)
  return textType(
    { kind: 'decimal', precision, scale },
    `a decimal(${precision}, ${scale})`,
    (text) => {
      const decimal = decimalOf(text)
      const unscaled = decimal && unscaledAt(decimal, scale)
      return unscaled !== undefined && unscaled < limit && unscaled > -limit ? unscaled : undefined
    },
  )
}

export function decimalOf(digits: string): Decimal | undefined {
  const decimal = digits.length > digitCountMax ? undefined : parseDecimal(digits)
  return decimal !== undefined && Math.abs(decimal.scale) <= digitCountMax ? decimal : undefined
}

export function int64Of(digits: string): bigint | undefined {
  const decimal = decimalOf(digits)
  return asInt64(decimal && unscaledAt(decimal, 0))
}

function textType(
  parsed: PrimitiveType,
  expected: string,
  parse: (text: string) => Cell | undefined,
): TextType {
  return {
    kind: 'string',
    parsed,
    parse: (text) =>
      parse(text) ?? new InexactCell(`is ${quoted(text)}, but its column needs ${expected}`),
  }
}

/** Most clocks have nanoseconds, so they must not make a record invalid. */
function timestampOf(text: string, isLocal: boolean): Cell | undefined {
  const micros = asInt64(parseTimestamp(text, 6, isLocal))
  if (micros !== undefined) return micros
  const truncated = asInt64(parseTimestamp(text.replace(/(\.\d{6})\d+/, '$1'), 6, isLocal))
  return truncated === undefined ? undefined : new InexactCell(undefined, truncated)
}

function dateOf(text: string): number | undefined {
  const days = parseDate(text)
  return days !== undefined && Math.abs(days) < 2 ** 31 ? days : undefined
}

function asInt64(integer: bigint | undefined): bigint | undefined {
  return integer !== undefined && BigInt.asIntN(64, integer) === integer ? integer : undefined
}
