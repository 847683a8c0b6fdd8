/**
 * Converts the Protobuf messages that stand for a timestamp, date, time or decimal to and from text. A conversion is
 * exact. A message that its text could not express, such as a date without a year, has no text form and stays an object.
 */
import type { DescField, DescMessage } from '@bufbuild/protobuf'
import { isBytes, isDate } from '../../../../base/builtin-types.ts'
import {
  digitCountMax,
  formatDecimal,
  parseDecimal,
  unscaledBytes,
  unscaledOf,
} from '../../../../base/decimal.ts'
import {
  formatTime,
  formatTimestamp,
  parseDate,
  parseTime,
  parseTimestamp,
} from '../../core/avro/temporal.ts'
import { formatMismatch, isRecordLike, mismatchOf } from '../mismatch.ts'

type Fields = Readonly<Record<string, unknown>>

export interface LogicalType {
  /** Describes the texts that `parse` accepts. */
  readonly expected: string
  readonly format: (message: Fields) => string | undefined
  readonly parse: (text: string) => Fields | undefined
}

const second = 1_000_000_000n
/** The range of a Timestamp: the years 1 to 9999. */
const [secondsMin, secondsMax] = [-62_135_596_800n, 253_402_300_799n]

/** Keeps 0, 3, 6 or 9 fraction digits, like Protobuf's JSON mapping. */
const shortened = (time: string): string => time.replace(/\.0{9}$|(?<=\.(?:\d{3})+)(?:000)+$/, '')
const isWithin = (value: unknown, max: number): value is number =>
  typeof value === 'number' && value >= 0 && value <= max

const timestamp: LogicalType = {
  expected: 'a timestamp with a UTC offset, such as 2030-01-31T08:00:00Z',
  format: ({ seconds, nanos }) =>
    typeof seconds === 'bigint' &&
    seconds >= secondsMin &&
    seconds <= secondsMax &&
    isWithin(nanos, 999_999_999)
      ? `${shortened(formatTimestamp(seconds * second + BigInt(nanos), 9))}Z`
      : undefined,
  parse: (text) => {
    const units = parseTimestamp(text, 9, false)
    if (units === undefined) return undefined
    const nanos = ((units % second) + second) % second
    const seconds = (units - nanos) / second
    return seconds < secondsMin || seconds > secondsMax
      ? undefined
      : { seconds, nanos: Number(nanos) }
  },
}

const date: LogicalType = {
  expected: 'a date, such as 2030-01-31',
  format: ({ year, month, day }) => {
    const text = [year, month, day]
      .map((part, at) => String(part).padStart(at === 0 ? 4 : 2, '0'))
      .join('-')
    return date.parse(text) && text
  },
  parse: (text) => {
    const [year, month, day] = text.split('-').map(Number)
    return /^(?!0000)\d{4}-/.test(text) && parseDate(text) !== undefined
      ? { year, month, day }
      : undefined
  },
}

const timeOfDay: LogicalType = {
  expected: 'a time, such as 08:00:00',
  format: ({ hours, minutes, seconds, nanos }) =>
    isWithin(hours, 23) &&
    isWithin(minutes, 59) &&
    isWithin(seconds, 59) &&
    isWithin(nanos, 999_999_999)
      ? shortened(
          formatTime(BigInt(hours * 3600 + minutes * 60 + seconds) * second + BigInt(nanos), 9),
        )
      : undefined,
  parse: (text) => {
    const units = parseTime(text, 9)
    if (units === undefined || units < 0n || units >= 86_400n * second) return undefined
    const whole = Number(units / second)
    const [hours, minutes] = [Math.floor(whole / 3600), Math.floor(whole / 60) % 60]
    return { hours, minutes, seconds: whole % 60, nanos: Number(units % second) }
  },
}

const digitsOf = (unscaled: bigint): number => String(unscaled).replace('-', '').length

const decimal: LogicalType = {
  expected: 'a decimal, such as "40.58"',
  format: ({ value, precision, scale }) => {
    if (!isBytes(value) || value.length > digitCountMax / 10) return undefined
    if (typeof scale !== 'number' || Math.abs(scale) > digitCountMax / 10) return undefined
    const unscaled = value.length === 0 ? 0n : unscaledOf(value)
    // Confluent's readers round to the precision, so such a message has no single value.
    if (precision !== 0 && Number(precision) < digitsOf(unscaled)) return undefined
    return formatDecimal({ unscaled, scale })
  },
  parse: (text) => {
    const number = parseDecimal(text)
    const value = number && unscaledBytes(number.unscaled)
    return number && value && { value, precision: digitsOf(number.unscaled), scale: number.scale }
  },
}

/** By full message name. */
export const logicalTypes: ReadonlyMap<string, LogicalType> = new Map([
  ['google.protobuf.Timestamp', timestamp],
  ['google.type.Date', date],
  ['google.type.TimeOfDay', timeOfDay],
  ['confluent.type.Decimal', decimal],
])

/** Replaces the logical types in a decoded message with their texts. */
export function withLogicalTexts(message: DescMessage, value: unknown): unknown {
  return mapped(message, value, {
    path: '',
    isForWriting: false,
    convert: (type, one) => (isRecordLike(one) ? (type.format(one) ?? one) : one),
  })
}

/** The inverse of `withLogicalTexts`. A Timestamp can also be a `Date`. Throws an error that names the field. */
export function withoutLogicalTexts(message: DescMessage, value: unknown): unknown {
  const convert: Conversion['convert'] = (type, one, path) => {
    if (isRecordLike(one)) return one
    const text = isDate(one) && type === timestamp ? one.toJSON() : one
    const fields = typeof text === 'string' ? type.parse(text) : undefined
    if (fields === undefined)
      throw new Error(formatMismatch({ ...mismatchOf(one, type.expected), path }))
    return fields
  }
  return mapped(message, value, { path: '', isForWriting: true, convert })
}

interface Conversion {
  readonly path: string
  readonly isForWriting: boolean
  readonly convert: (type: LogicalType, value: unknown, path: string) => unknown
}

/** Copies the messages on the way. A value of the wrong shape is left for `messageMismatch` to report. */
function mapped(message: DescMessage, value: unknown, conversion: Conversion): unknown {
  const { path, convert } = conversion
  const type = logicalTypes.get(message.typeName)
  if (value === undefined || value === null) return value
  if (type !== undefined) return convert(type, value, path)
  if (!isRecordLike(value) || message.typeName.startsWith('google.protobuf.')) return value
  // The prototype has the defaults of proto2, and the getters of a user's class.
  const copy = Object.assign(
    Object.create(Object.getPrototypeOf(value) as object | null) as Record<string, unknown>,
    value,
  )
  const set = (name: string, one: unknown): void => {
    Object.defineProperty(copy, name, {
      value: one,
      enumerable: true,
      writable: true,
      configurable: true,
    })
  }
  // The library would take a value with `$typeName` for complete, including the messages that were texts.
  if (conversion.isForWriting) Reflect.deleteProperty(copy, '$typeName')
  for (const member of message.members) {
    const given = value[member.localName]
    const inner = { ...conversion, path: `${path}.${member.localName}` }
    if (member.kind === 'field' && member.message !== undefined && given !== undefined)
      set(member.localName, mappedField(member, given, inner))
    if (member.kind !== 'oneof' || !isRecordLike(given)) continue
    const chosen = member.fields.find(({ localName }) => localName === given['case'])?.message
    if (chosen !== undefined)
      set(member.localName, { ...given, value: mapped(chosen, given['value'], inner) })
  }
  return copy
}

function mappedField(
  { message, fieldKind }: DescField,
  value: unknown,
  conversion: Conversion,
): unknown {
  if (message === undefined) return value
  const item = (one: unknown, key: string | number): unknown =>
    mapped(message, one, { ...conversion, path: `${conversion.path}.${key}` })
  if (fieldKind === 'list') return Array.isArray(value) ? value.map(item) : value
  if (fieldKind !== 'map') return mapped(message, value, conversion)
  return isRecordLike(value)
    ? Object.fromEntries(Object.entries(value).map(([key, one]) => [key, item(one, key)]))
    : value
}
