/**
 * Computes the occurrences of a schedule. This is the only user of `croner`, and uses it as a pure function: it passes
 * every time in and starts no timer. Results depend on this process's time zone data, so callers store them.
 */
import { Cron } from 'croner'
import { reject, type Outcome } from '../../../../../protocol/core/api/error-code.ts'
import { type Timing } from './repeat.ts'
import { canonicalTimeZone } from './time-zones.ts'

/** A parsed expression takes about 80 kB. */
const cachedCountMax = 64
const cache = new Map<string, ParsedCron>()
const dayMs = 86_400_000

interface ParsedCron {
  readonly cron: Cron
  /** Only for fixed times of day in a zone other than UTC: the expression on local times, and the zone's UTC offsets. */
  readonly local?: { readonly cron: Cron; readonly offsets: Intl.DateTimeFormat }
}

/** Returns the first occurrence after `afterMs`, or a rejection that names the invalid option. */
export function occurrenceAfter(timing: Timing, afterMs: number): Outcome<number> {
  if (timing.type === 'interval') {
    const { anchorMs, everyMs } = timing
    const count = Math.max(0, Math.floor((afterMs - anchorMs) / everyMs)) + 1
    return { ok: true, value: anchorMs + count * everyMs }
  }
  const cron = parse(timing.cron, timing.timeZone)
  if (!cron.ok) return cron
  const value =
    endOfGap(cron.value, afterMs) ?? cron.value.cron.nextRun(new Date(afterMs))?.getTime()
  if (value !== undefined && value > afterMs) return { ok: true, value }
  const message = `cron ${JSON.stringify(timing.cron)} matches no future time: check its day and month`
  return reject('INVALID_REQUEST', message)
}

/**
 * If the next fixed time does not exist because clocks go forward, returns the end of that gap. croner drops such a time
 * if the gap ends on the next day, as in America/Nuuk.
 */
function endOfGap({ local }: ParsedCron, afterMs: number): number | undefined {
  if (local === undefined) return undefined
  const offsetAt = (atMs: number): number => {
    const [, sign, hours = 0, minutes = 0] =
      /([+-])(\d\d):(\d\d)/.exec(local.offsets.format(atMs)) ?? []
    return (sign === '-' ? -60_000 : 60_000) * (Number(hours) * 60 + Number(minutes))
  }
  const localMs = local.cron.nextRun(new Date(afterMs + offsetAt(afterMs)))?.getTime()
  if (localMs === undefined) return undefined
  const [before, after] = [offsetAt(localMs - dayMs), offsetAt(localMs + dayMs)]
  let [fromMs, toMs] = [localMs - after, localMs - before]
  if (after <= before || offsetAt(fromMs) !== before || offsetAt(toMs) !== after) return undefined
  while (toMs - fromMs > 1000) {
    const middleMs = fromMs + Math.floor((toMs - fromMs) / 2000) * 1000
    if (offsetAt(middleMs) === before) fromMs = middleMs
    else toMs = middleMs
  }
  return toMs
}

function parse(expression: string, timeZone: string): Outcome<ParsedCron> {
  const key = JSON.stringify([expression, timeZone])
  const cached = cache.get(key)
  if (cached !== undefined) return { ok: true, value: cached }
  // croner keeps a formatter for each spelling of a time zone, so it gets only canonical names.
  const timezone = canonicalTimeZone(timeZone)
  if (timezone === undefined) {
    const message = `timeZone ${JSON.stringify(timeZone)} is unknown: use an IANA name, such as Europe/Berlin`
    return reject('INVALID_REQUEST', message)
  }
  const invalid = (why: string): Outcome<ParsedCron> =>
    reject(
      'INVALID_REQUEST',
      `cron ${JSON.stringify(expression)} is invalid (${why}): write minute, hour, day, month and weekday, such as '30 9 * * MON-FRI'`,
    )
  // croner would take such a string as a single date.
  if (expression.includes(':')) return invalid('it contains a colon')
  try {
    const value = parsedCron(expression, timezone)
    if (cache.size >= cachedCountMax) cache.clear()
    cache.set(key, value)
    return { ok: true, value }
  } catch (cause) {
    if (!(cause instanceof Error)) throw cause
    return invalid(cause.message.replace(/^Cron\w*: /, '').replace(/\.$/, ''))
  }
}

/** Throws if the expression is invalid. */
function parsedCron(expression: string, timezone: string): ParsedCron {
  const options = { mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' } as const
  const inUtc = (): Cron => new Cron(expression, { ...options, utcOffset: 0 })
  if (timezone === 'UTC') return { cron: inUtc() }
  const cron = new Cron(expression, { ...options, timezone })
  // A nickname such as @daily needs no correction: a gap that starts at midnight ends on the same day.
  const timeOfDay = expression.trim().split(/\s+/).slice(0, -3).join(' ')
  if (timeOfDay === '' || /[*/?]/.test(timeOfDay)) return { cron }
  const format = { timeZone: timezone, timeZoneName: 'longOffset' } as const
  return { cron, local: { cron: inUtc(), offsets: new Intl.DateTimeFormat('en-US', format) } }
}
