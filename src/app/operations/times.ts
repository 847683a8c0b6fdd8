/**
 * Parses user-supplied times: ISO 8601 (UTC if no zone is given), or `@` followed by Unix time in milliseconds. A time
 * may decide which records are deleted, so an impossible date is rejected instead of rolling over into the next month.
 */

const timePattern =
  /^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(Z|z|[+-]\d\d:?\d\d)?)?$/

/** Returns Unix time in milliseconds, or undefined for a malformed or impossible time. */
export function parseTime(text: string): number | undefined {
  if (/^@\d{1,15}$/.test(text)) return Number(text.slice(1))
  const [, date, hour = '00', minute = '00', second = '00', fraction = '0', zone = 'Z'] =
    timePattern.exec(text) ?? []
  if (date === undefined) return undefined
  const clock = `${date}T${hour}:${minute}:${second}`
  const local = Date.parse(`${clock}Z`) // would turn 31 February into 3 March
  if (Number.isNaN(local) || !new Date(local).toISOString().startsWith(clock)) return undefined
  const minutes = offsetMinutes(zone)
  const ms = Math.floor(Number(`0.${fraction}`) * 1000)
  return minutes === undefined ? undefined : local + ms - minutes * 60_000
}

/** Undefined for an invalid UTC offset. */
function offsetMinutes(zone: string): number | undefined {
  if (/^z$/i.test(zone)) return 0
  const [hours, minutes] = [Number(zone.slice(1, 3)), Number(zone.slice(-2))]
  if (hours > 14 || minutes > 59) return undefined
  return (zone.startsWith('-') ? -1 : 1) * (hours * 60 + minutes)
}
