/** The warnings about a schedule's accepted expression and time zone, for the SDK, the CLI and the HTTP API. */
import { cronDialectWarning } from './cron-dialects.ts'
import { timeZoneWarning } from './time-zones.ts'

export function timingWarnings(timing: {
  readonly cron?: string | undefined
  readonly timeZone?: string | undefined
}): readonly string[] {
  const { cron = '', timeZone = 'UTC' } = timing
  return [cronDialectWarning(cron), timeZoneWarning(timeZone)].flatMap((warning) => warning ?? [])
}
