/** Formats numbers, sizes and times for display. An unknown value is shown as a dash. */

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

export function size(bytes: MaybeNumber): string {
  if (typeof bytes !== 'number') return '–'
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  const value = bytes / 1024 ** power
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power] ?? ''}`
}

export function duration(ms: number): string {
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
    [1000, 's'],
  ] as const
  const [unitMs, name] = units.find(([each]) => ms >= each * (each === 1000 ? 1 : 2)) ?? [1, 'ms']
  return `${count(Math.round(ms / unitMs))} ${name}`
}

/** Local time, as `2026-11-23 08:00:00.123`. A timestamp beyond the range of `Date` is shown as a number. */
export function time(ms: number): string {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000)
  if (ms < 0 || Number.isNaN(local.getTime())) return ms < 0 ? '–' : String(ms)
  return local.toISOString().slice(0, -1).replace('T', ' ')
}

/** The time of day, to the second. */
export function clock(ms: number): string {
  return time(ms).slice(11, 19)
}

/** Escapes characters that are invisible or that reorder the surrounding text. Tabs and line feeds are kept. */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[\0-\x08\x0b-\x1f\x7f-\x9f\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

export function sum(values: readonly MaybeNumber[]): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0)
}
