/**
 * Converts Avro's dates, times and timestamps to and from ISO 8601. It covers every value of a long, which `Date` does
 * not. A time or timestamp is a count of units, where one unit is `10^-scale` seconds.
 */
import { formatDecimal, unscaledAt } from '../../../../base/decimal.ts'

const dayMs = 86_400_000
/** The Gregorian calendar repeats after 400 years, so `Date` only has to handle one such cycle. */
const cycleDays = 146_097

const datePattern = /^(\d{4}|[+-]\d{4,9})-(\d\d)-(\d\d)$/
const timePattern = /^(-?)(\d{2,10}):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,30}))?)?$/
const timestampPattern =
  /^([-+\d]{10,16})[Tt ]((?:[01]\d|2[0-3]):[\d:.]+)([Zz]|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)?$/

export function unitsPerDay(scale: number): bigint {
  return 86_400n * 10n ** BigInt(scale)
}

export function formatDate(days: number): string {
  const cycles = Math.floor(days / cycleDays)
  const date = new Date((days - cycles * cycleDays) * dayMs)
  const year = date.getUTCFullYear() + cycles * 400
  const sign = year < 0 ? '-' : year > 9999 ? '+' : ''
  const digits = String(Math.abs(year)).padStart(sign === '' ? 4 : 6, '0')
  return `${sign}${digits}${date.toISOString().slice(4, 10)}`
}

/** Returns the days since 1970, or undefined if the text is not a date of the calendar. */
export function parseDate(text: string): number | undefined {
  const [, year, month = 0, day = 0] = datePattern.exec(text)?.map(Number) ?? []
  if (year === undefined) return undefined
  const cycles = Math.floor((year - 2000) / 400)
  const date = new Date(Date.UTC(year - cycles * 400, month - 1, day))
  return date.getUTCMonth() === month - 1 ? date.getTime() / dayMs + cycles * cycleDays : undefined
}

/** The hours are not limited, because MySQL's TIME ranges from -838 to 838 hours. */
export function formatTime(units: bigint, scale: number): string {
  if (units < 0n) return `-${formatTime(-units, scale)}`
  const perMinute = 60n * 10n ** BigInt(scale)
  const minutes = units / perMinute
  const seconds = formatDecimal({ unscaled: units % perMinute, scale }).padStart(scale + 3, '0')
  return `${String(minutes / 60n).padStart(2, '0')}:${String(minutes % 60n).padStart(2, '0')}:${seconds}`
}

/** Undefined if the text is not a time, or is more precise than the scale. */
export function parseTime(text: string, scale: number): bigint | undefined {
  const match = timePattern.exec(text)
  if (match === null) return undefined
  const [, sign = '', hours, minutes, seconds = '0', fraction = ''] = match
  const whole = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)
  return unscaledAt(
    { unscaled: BigInt(`${sign}${whole}${fraction}`), scale: fraction.length },
    scale,
  )
}

/** Prints no time zone. */
export function formatTimestamp(units: bigint, scale: number): string {
  const perDay = unitsPerDay(scale)
  const time = ((units % perDay) + perDay) % perDay
  return `${formatDate(Number((units - time) / perDay))}T${formatTime(time, scale)}`
}

/** An instant must have a UTC offset and a local timestamp must not, so that no time zone is ever guessed. */
export function parseTimestamp(text: string, scale: number, isLocal: boolean): bigint | undefined {
  const [, date = '', time = '', zone, sign, hours = '0', minutes = '0'] =
    timestampPattern.exec(text) ?? []
  const [days, units] = [parseDate(date), parseTime(time, scale)]
  if (days === undefined || units === undefined || isLocal !== (zone === undefined))
    return undefined
  const offsetSeconds = (Number(hours) * 3600 + Number(minutes) * 60) * (sign === '-' ? -1 : 1)
  return BigInt(days) * unitsPerDay(scale) + units - BigInt(offsetSeconds) * 10n ** BigInt(scale)
}
