/**
 * Recognizes logical types, in Avro's notation and in that of Kafka Connect and Debezium, and converts their values to
 * and from text. A conversion is exact or fails.
 */
import { isBytes } from '../../../../base/builtin-types.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { isObject, type Json, JsonNumber, type JsonObject } from '../../../../base/json-value.ts'
import { AvroInput, AvroOutput } from './binary.ts'
import {
  type Decimal,
  digitCountMax,
  formatDecimal,
  parseDecimal,
  unscaledAt,
  unscaledBytes,
  unscaledOf,
} from '../../../../base/decimal.ts'
import {
  formatDate,
  formatTime,
  formatTimestamp,
  parseDate,
  parseTime,
  parseTimestamp,
  unitsPerDay,
} from './temporal.ts'
import { type AvroType, type Datum, type LogicalType } from './types.ts'

/** The underlying type and the meaning of each `logicalType` and `connect.name` that has no parameters. */
const byName = new Map<Json | undefined, readonly [AvroType['type'], LogicalType]>([
  ['big-decimal', ['bytes', { kind: 'big-decimal', scale: 0 }]],
  ['uuid', ['string', { kind: 'uuid', scale: 0 }]],
  ['date', ['int', { kind: 'date', scale: 0 }]],
  ['time-millis', ['int', { kind: 'time', scale: 3 }]],
  ['time-micros', ['long', { kind: 'time', scale: 6 }]],
  ['timestamp-millis', ['long', { kind: 'timestamp', scale: 3 }]],
  ['timestamp-micros', ['long', { kind: 'timestamp', scale: 6 }]],
  ['timestamp-nanos', ['long', { kind: 'timestamp', scale: 9 }]],
  ['local-timestamp-millis', ['long', { kind: 'local-timestamp', scale: 3 }]],
  ['local-timestamp-micros', ['long', { kind: 'local-timestamp', scale: 6 }]],
  ['local-timestamp-nanos', ['long', { kind: 'local-timestamp', scale: 9 }]],
  ['org.apache.kafka.connect.data.Date', ['int', { kind: 'date', scale: 0 }]],
  ['org.apache.kafka.connect.data.Time', ['int', { kind: 'time', scale: 3 }]],
  ['org.apache.kafka.connect.data.Timestamp', ['long', { kind: 'timestamp', scale: 3 }]],
  ['io.debezium.data.Uuid', ['string', { kind: 'uuid', scale: 0 }]],
  ['io.debezium.time.Date', ['int', { kind: 'date', scale: 0 }]],
  ['io.debezium.time.Time', ['int', { kind: 'time', scale: 3, mayExceedDay: true }]],
  ['io.debezium.time.MicroTime', ['long', { kind: 'time', scale: 6, mayExceedDay: true }]],
  ['io.debezium.time.NanoTime', ['long', { kind: 'time', scale: 9, mayExceedDay: true }]],
  ['io.debezium.time.Timestamp', ['long', { kind: 'local-timestamp', scale: 3 }]],
  ['io.debezium.time.MicroTimestamp', ['long', { kind: 'local-timestamp', scale: 6 }]],
  ['io.debezium.time.NanoTimestamp', ['long', { kind: 'local-timestamp', scale: 9 }]],
])

/** Debezium's ISO 8601 string. It is not a `LogicalType`, because a serde leaves it a string. */
export const zonedTimestampName = 'io.debezium.time.ZonedTimestamp'

const uuidPattern = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

/** Adds the logical type that `json` declares for a primitive or fixed type. One that does not fit the type is ignored. */
export function withLogicalType<T extends AvroType>(type: T, json: JsonObject): T {
  const names = [json.get('logicalType'), json.get('connect.name')]
  if (type.type === 'string' && names.includes(zonedTimestampName))
    return { ...type, isZonedTimestamp: true }
  const known = names.map((name) => byName.get(name)).find((one) => one?.[0] === type.type)?.[1]
  const logical = known ?? parameterizedOf(type, json)
  return logical === undefined ? type : { ...type, logical }
}

function parameterizedOf(type: AvroType, json: JsonObject): LogicalType | undefined {
  const name = json.get('logicalType')
  if (name === 'uuid' && type.type === 'fixed' && type.size === 16) return { kind: name, scale: 0 }
  const isDecimal =
    name === 'decimal' || json.get('connect.name') === 'org.apache.kafka.connect.data.Decimal'
  if (!isDecimal || (type.type !== 'bytes' && type.type !== 'fixed')) return undefined
  const parameters = json.get('connect.parameters')
  const connect = isObject(parameters) ? parameters : undefined
  const scale = parameterOf(json.get('scale') ?? connect?.get('scale') ?? '0')
  const precision = parameterOf(json.get('precision') ?? connect?.get('connect.decimal.precision'))
  if (scale === undefined) return undefined
  return { kind: 'decimal', scale, ...(precision !== undefined && precision > 0 && { precision }) }
}

/** Kafka Connect writes its parameters as strings. */
function parameterOf(json: Json | undefined): number | undefined {
  const text = json instanceof JsonNumber ? json.text : json
  if (typeof text !== 'string' || !/^-?\d+$/.test(text)) return undefined
  return Math.abs(Number(text)) > digitCountMax ? undefined : Number(text)
}

export function isDecimal({ logical }: AvroType): boolean {
  return logical?.kind === 'decimal' || logical?.kind === 'big-decimal'
}

/** Throws `MalformedBytesError` if the datum is not a value of the logical type. */
export function logicalText({ kind, scale }: LogicalType, datum: Datum): string {
  if (typeof datum === 'number' || typeof datum === 'bigint') {
    if (kind === 'date') return formatDate(Number(datum))
    if (kind === 'time') return formatTime(BigInt(datum), scale)
    return `${formatTimestamp(BigInt(datum), scale)}${kind === 'timestamp' ? 'Z' : ''}`
  }
  if (typeof datum !== 'object' || datum === null) return String(datum)
  if (!isBytes(datum))
    return formatDecimal({ unscaled: unscaledOf(datum.value), scale: datum.scale })
  if (kind === 'uuid') return datum.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  if (kind === 'decimal') return formatDecimal({ unscaled: unscaledOf(datum), scale })
  const input = new AvroInput(datum)
  const decimal = { unscaled: unscaledOf(input.bytes()), scale: input.int() }
  if (input.remaining > 0) throw new MalformedBytesError('a big-decimal has trailing bytes')
  return formatDecimal(decimal)
}

/** Returns undefined unless the type can hold exactly the value of the text. The encoder checks the range of integers. */
export function logicalDatum(type: AvroType, text: string): Datum | undefined {
  const { logical } = type
  switch (logical?.kind) {
    case 'uuid':
      if (!uuidPattern.test(text)) return undefined
      return type.type === 'fixed' ? Uint8Array.fromHex(text.replaceAll('-', '')) : text
    case 'date':
      return parseDate(text)
    case 'time': {
      const units = parseTime(text, logical.scale)
      if (units === undefined) return undefined
      const isInDay = units >= 0n && units < unitsPerDay(logical.scale)
      return isInDay || logical.mayExceedDay === true ? integerDatum(units) : undefined
    }
    case 'timestamp':
    case 'local-timestamp':
      return parseTimestamp(text, logical.scale, logical.kind === 'local-timestamp')
    default: {
      const decimal = parseDecimal(text)
      return decimal && logical && decimalDatum(type, logical, decimal)
    }
  }
}

/** A number if the integer is safe, as `AvroInput` returns it. */
export function integerDatum(integer: bigint): number | bigint {
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer
}

function decimalDatum(type: AvroType, logical: LogicalType, decimal: Decimal): Datum | undefined {
  const scale = logical.kind === 'decimal' ? logical.scale : decimal.scale
  const unscaled = unscaledAt(decimal, scale)
  if (unscaled === undefined) return undefined
  if (String(unscaled).replace('-', '').length > (logical.precision ?? Infinity)) return undefined
  const value = unscaledBytes(unscaled, type.type === 'fixed' ? type.size : undefined)
  if (value === undefined || logical.kind === 'decimal') return value
  if (type.type === 'record') return { scale, value }
  const output = new AvroOutput()
  output.bytes(value)
  output.int(scale)
  return output.written()
}

/** Describes the values of a logical type for an error message. */
export function formatLogicalType({ kind, scale, precision }: LogicalType): string {
  const fraction = `with at most ${scale} fraction digits`
  switch (kind) {
    case 'decimal':
      return `a decimal with ${precision === undefined ? '' : `precision ${precision} and `}scale ${scale}`
    case 'big-decimal':
      return 'a decimal'
    case 'uuid':
      return 'a UUID'
    case 'date':
      return 'a date, such as 2030-01-31'
    case 'time':
      return `a time ${fraction}, such as 08:00:00`
    case 'timestamp':
      return `a timestamp ${fraction} and a UTC offset, such as 2030-01-31T08:00:00Z`
    case 'local-timestamp':
      return `a timestamp ${fraction} and no UTC offset, such as 2030-01-31T08:00:00`
  }
}
