/** Iceberg's time transforms, which assign a record to a table partition by its timestamp. */

/** Each name but `none` is also the name of Iceberg's transform. */
export type Partitioning = 'none' | 'hour' | 'day' | 'month'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

/** The hours, days or months since 1970 in UTC, or null without partitioning or without a timestamp. */
export function partitionValueOf(
  partitioning: Partitioning,
  timestampMs: number | null,
): number | null {
  if (timestampMs === null || partitioning === 'none') return null
  if (partitioning === 'hour') return Math.floor(timestampMs / hourMs)
  const day = Math.floor(timestampMs / dayMs)
  return partitioning === 'day' ? day : monthOfDay(day)
}

/** Counts from 1 March of the year 0, so that a leap day ends its year and the calendar repeats every 146,097 days. */
function monthOfDay(day: number): number {
  const shifted = day + 719_468
  const era = Math.floor(shifted / 146_097)
  const dayOfEra = shifted - era * 146_097
  const leapDays =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096)
  const year = Math.floor((dayOfEra - leapDays) / 365)
  const dayOfYear = dayOfEra - (365 * year + Math.floor(year / 4) - Math.floor(year / 100))
  return (era * 400 + year - 1970) * 12 + Math.floor((5 * dayOfYear + 2) / 153) + 2
}
