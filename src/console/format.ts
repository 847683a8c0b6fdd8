/** Formats numbers, sizes and times for display. An unknown value is shown as a dash. */
import type { GroupRow, TopicRow } from '../protocol/http/core/views.ts'

type MaybeNumber = number | null | undefined

const exact = new Intl.NumberFormat('en')
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })

export function count(value: MaybeNumber): string {
  return typeof value === 'number' ? exact.format(value) : '–'
}

/** `1 record`, `2 records`. */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`
}

/** A compact number, such as `12.3K`. */
export function short(value: MaybeNumber): string {
  return typeof value === 'number' ? compact.format(Math.round(value * 100) / 100) : '–'
}

export function rate(value: MaybeNumber): string {
  return typeof value === 'number' ? `${short(value)}/s` : '–'
}

function inLargestUnit(bytes: number): readonly [value: number, unit: string] {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return [bytes / 1024 ** power, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power] ?? '']
}

export function size(bytes: MaybeNumber): string {
  if (typeof bytes !== 'number') return '–'
  const [value, unit] = inLargestUnit(bytes)
  return `${value.toFixed(unit !== 'B' && value < 10 ? 1 : 0)} ${unit}`
}

/** A configured size, which says so if it is rounded. */
export function sizeLimit(bytes: number): string {
  const [value, unit] = inLargestUnit(bytes)
  const shown = Number(value.toFixed(2))
  return `${shown === value ? '' : 'about '}${shown} ${unit}`
}

/** The value of a quota, with its unit. */
export function quota(key: string, value: number): string {
  if (key.includes('byte')) return `${sizeLimit(value)}/s`
  return `${count(value)}${key.endsWith('rate') ? '/s' : ' %'}`
}

const units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1000, 's'],
] as const

/** A configured duration, which is never rounded. */
export function interval(ms: number): string {
  const [unitMs, name] = units.find(([each]) => ms > 0 && ms % each === 0) ?? [1, 'ms']
  return `${count(ms / unitMs)} ${name}`
}

/** A measured duration, which is rounded. */
export function duration(ms: number): string {
  const [unitMs, name] = units.find(([each]) => ms >= each * (each === 1000 ? 1 : 2)) ?? [1, 'ms']
  return `${count(Math.round(ms / unitMs))} ${name}`
}

/** The browser's time zone at that time, as `UTC` or `UTC+05:30`. */
export function zone(ms: number): string {
  const minutes = -new Date(ms).getTimezoneOffset()
  if (minutes === 0) return 'UTC'
  const hours = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)
  return `UTC${minutes < 0 ? '-' : '+'}${hours}`
}

/** Local time without its zone, as `2026-11-23 08:00:00.123`, for places that name the zone once for many times. */
export function localTime(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000)
  return Number.isNaN(local.getTime()) ? '' : local.toISOString().slice(0, -1).replace('T', ' ')
}

/** `2026-11-23 08:00:00.123 UTC+01:00`. A timestamp beyond the range of `Date` is shown as a number. */
export function time(ms: number): string {
  if (ms < 0) return '–'
  return localTime(ms) === '' ? String(ms) : `${localTime(ms)} ${zone(ms)}`
}

/** Like `time`, to the second. */
export function dateTime(ms: number): string {
  return time(ms).replace(/\.\d+/, '')
}

/** The time of day, as `08:00:00 UTC+01:00`. */
export function clock(ms: number): string {
  return dateTime(ms).slice(11)
}

/** An offset has no thousands separators, so that it can be pasted into a field or a command. */
export function offset(value: MaybeNumber): string {
  return String(value ?? '–')
}

/** Removes the digit separators with which tables and other locales print an offset: `1,031` is `1031`. */
export function plainOffset(text: string): string {
  const offset = text.trim()
  return /^[+-]?\d{1,3}(?:[,._'’\s]\d{3})+$/.test(offset)
    ? offset.replaceAll(/[^\d+-]/g, '')
    : offset
}

/**
 * Converts a typed offset or time to the API's form. It accepts what the pages show, and a time without a zone is local,
 * like the times on the pages. Other text is left for the API to validate.
 */
export function positionOf(typed: string): string {
  const text = plainOffset(typed)
  const [, date, ofDay = '00:00', named] =
    /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:.]+))?( UTC(?:[+-]\d\d:\d\d)?)?$/.exec(text) ?? []
  const localMs = Date.parse(`${date ?? ''}T${ofDay}`)
  if (date === undefined || Number.isNaN(localMs)) return text
  const shift = (named ?? zone(localMs)).replace(/ ?UTC/, '')
  return `${date}T${ofDay}${shift === '' ? 'Z' : shift}`
}

/** How long and how much a topic keeps, as `7 d`, `7 d or 1 GiB per partition` or `unlimited`. */
export function retention(of: NonNullable<TopicRow['retention']>): string {
  // Both limits apply only with the delete policy.
  if (of.cleanupPolicy === 'compact') return 'latest per key'
  const isLimit = (value: number): boolean =>
    of.cleanupPolicy.includes('delete') && value >= 0 && value < Number.MAX_SAFE_INTEGER
  const limits = [
    ...(isLimit(of.ms) ? [interval(of.ms)] : []),
    ...(isLimit(of.bytes) ? [`${sizeLimit(of.bytes)} per partition`] : []),
  ]
  return limits.length === 0 ? 'unlimited' : limits.join(' or ')
}

/** `5 s ago`, or a dash. */
export function ago(atMs: MaybeNumber): string {
  return typeof atMs === 'number' ? `${duration(Math.max(1000, Date.now() - atMs))} ago` : '–'
}

/** `in 5 min`, or `5 min ago`. */
export function fromNow(atMs: number): string {
  return atMs < Date.now() ? ago(atMs) : `in ${duration(Math.max(1000, atMs - Date.now()))}`
}

/** Escapes characters that are invisible or that reorder the surrounding text. Tabs and line feeds are kept. */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[\0-\x08\x0b-\x1f\x7f-\x9f\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** Takes only known values, so that an unknown one cannot count as zero. */
export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** Null if any value is unknown. */
export function sumIfKnown(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null)
  return known.length === values.length ? sum(known) : null
}

type Lag = Pick<GroupRow, 'lag' | 'isLagKnown'>

/** `isComplete` is false if groups may be missing from `lags`. */
export function sumLags(lags: readonly Lag[], isComplete = true): Lag {
  return {
    lag: sum(lags.map(({ lag }) => lag)),
    isLagKnown: isComplete && lags.every(({ isLagKnown }) => isLagKnown),
  }
}

/** A known lag as `format` words it. Otherwise `unknown`, with the estimate if there is one. */
export function lagText({ lag, isLagKnown }: Lag, format: (lag: number) => string = count): string {
  if (isLagKnown) return format(lag)
  return lag === 0 ? 'unknown' : `unknown (about ${short(lag)})`
}

/** `3 records behind`, or `lag unknown`. */
export function behind(lag: Lag): string {
  return lag.isLagKnown ? `${counted(lag.lag, 'record')} behind` : `lag ${lagText(lag)}`
}

/** `up to date`, `lag 1.2K` or `lag unknown`. */
export function progress(lag: Lag): string {
  return lag.isLagKnown && lag.lag === 0 ? 'up to date' : `lag ${lagText(lag, short)}`
}
