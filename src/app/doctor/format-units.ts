/** Formats sizes and durations as short, rounded, human-readable text. */

const timeUnits = [
  ['days', 86_400_000],
  ['hours', 3_600_000],
  ['minutes', 60_000],
] as const

/** Uses the largest unit that gives a value of at least 2: `90 s`, `5 minutes`, `36 hours`. */
export function formatDuration(ms: number): string {
  const [name, unitMs] = timeUnits.find(([, unitMs]) => ms >= 2 * unitMs) ?? ['s', 1000]
  return `${Math.floor(ms / unitMs)} ${name}`
}

/** Uses decimal units: `812 bytes`, `1.5 MB`. */
export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3))
  return power === 0
    ? `${bytes} bytes`
    : `${(bytes / 1000 ** power).toFixed(1)} ${'kMGT'.charAt(power - 1)}B`
}

/** `20 MB/s`, or `no limit`. */
export function rateText(rate: number | null): string {
  if (rate === null) return 'no limit'
  const [size, unit] = rate >= 1e6 ? [1e6, 'MB'] : rate >= 1e3 ? [1e3, 'kB'] : [1, 'B']
  return `${Number((rate / size).toFixed(1))} ${unit}/s`
}
