/**
 * Computes the occurrences of a schedule. This is the only user of `croner`, and uses it as a pure function: it passes
 * every time in and starts no timer. Results depend on this process's time zone data, so callers store them.
 */
import { Cron } from 'croner'
import { reject, type Outcome } from '../api/error-code.ts'
import { type Timing } from './entry.ts'

/** A parsed expression takes about 80 kB. */
const cachedCountMax = 64
const cache = new Map<string, Cron>()

/** Returns the first occurrence after `afterMs`, or a rejection that names the invalid option. */
export function occurrenceAfter(timing: Timing, afterMs: number): Outcome<number> {
  if (timing.type === 'interval') {
    const { anchorMs, everyMs } = timing
    const count = Math.max(0, Math.floor((afterMs - anchorMs) / everyMs)) + 1
    return { ok: true, value: anchorMs + count * everyMs }
  }
  const cron = parse(timing.cron, timing.timeZone)
  if (!cron.ok) return cron
  const value = cron.value.nextRun(new Date(afterMs))?.getTime()
  if (value !== undefined && value > afterMs) return { ok: true, value }
  const message = `cron ${JSON.stringify(timing.cron)} matches no future time: check its day and month`
  return reject('INVALID_REQUEST', message)
}

function parse(expression: string, timeZone: string): Outcome<Cron> {
  const key = JSON.stringify([expression, timeZone])
  const cached = cache.get(key)
  if (cached !== undefined) return { ok: true, value: cached }
  const timezone = canonicalTimeZone(timeZone)
  if (timezone === undefined) {
    const message = `timeZone ${JSON.stringify(timeZone)} is unknown: use an IANA name, such as Europe/Berlin`
    return reject('INVALID_REQUEST', message)
  }
  const invalid = (why: string): Outcome<Cron> =>
    reject(
      'INVALID_REQUEST',
      `cron ${JSON.stringify(expression)} is invalid (${why}): write minute, hour, day, month and weekday, such as '30 9 * * MON-FRI'`,
    )
  // croner would take such a string as a single date.
  if (expression.includes(':')) return invalid('it contains a colon')
  try {
    const zone = timezone === 'UTC' ? { utcOffset: 0 } : { timezone }
    const value = new Cron(expression, {
      ...zone,
      mode: '5-or-6-parts',
      fixedTimeRule: 'no-wildcard',
    })
    if (cache.size >= cachedCountMax) cache.clear()
    cache.set(key, value)
    return { ok: true, value }
  } catch (cause) {
    if (!(cause instanceof Error)) throw cause
    return invalid(cause.message.replace(/^Cron\w*: /, '').replace(/\.$/, ''))
  }
}

/** croner keeps a formatter for each spelling of a time zone, so it gets only canonical names. */
function canonicalTimeZone(timeZone: string): string | undefined {
  if (timeZone === 'UTC') return timeZone
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone
  } catch (cause) {
    if (cause instanceof RangeError) return undefined
    throw cause
  }
}
