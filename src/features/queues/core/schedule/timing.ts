/**
 * Computes the occurrences of a schedule. This is the only user of `croner`, and uses it as a pure function: it passes
 * every time in and starts no timer. Results depend on this process's time zone data, so callers store them.
 *
 * A new schedule may not have an ambiguous time zone abbreviation, or a cron expression that another scheduler reads
 * differently. A stored schedule keeps the meaning that `Intl` and croner give it.
 */
import { Cron } from 'croner'
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type Timing } from './repeat.ts'
import { RecentMap } from '../../../../base/recent-map.ts'

/** A parsed expression takes about 80 kB. */
const cachedCountMax = 64
const cache = new Map<string, ParsedCron>()
const dayMs = 86_400_000

interface ParsedCron {
  readonly cron: Cron
  /** Only for fixed times of day in a zone other than UTC: the expression on local times, and the zone's UTC offsets. */
  readonly local?: { readonly cron: Cron; readonly offsets: Intl.DateTimeFormat }
}


/** Abbreviations that `Intl` resolves to an unexpected zone, such as Bangladesh for `BST`. */
const misreadPattern = /^(ACT|ART|AST|BST|ECT|NST|SST)$/i
/** Abbreviations that name several zones, or to which `Intl` gives no daylight-saving time. */
const ambiguousPattern = /^(AET|CST|EST|IST|MST|PST)$/i

const advice = 'use an IANA name, such as Europe/Berlin, or an ISO 8601 offset, such as +05:30'

/** Creating a formatter takes about 0.1 ms, and a listing has thousands of schedules. */
const resolved = new RecentMap<string, string>(1000)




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

/** Returns the name that `Intl` has for a time zone, or undefined if it does not know the zone. */
function canonicalTimeZone(timeZone: string): string | undefined {
  if (timeZone === 'UTC') return timeZone
  try {
    const name =
      resolved.get(timeZone) ??
      new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone
    resolved.set(timeZone, name)
    return name
  } catch (cause) {
    if (cause instanceof RangeError) return undefined
    throw cause
  }
}

/** Returns a name that a new schedule accepts, with the meaning that this one has in a stored schedule. */
export function shownTimeZone(timeZone: string): string {
  const name = canonicalTimeZone(timeZone) ?? timeZone
  // Otherwise the user's name is kept, because `Intl` prefers old ones, such as Asia/Calcutta.
  const isCaseOnly = name.toLowerCase() === timeZone.toLowerCase()
  return isCaseOnly || misreadPattern.test(timeZone) ? name : timeZone
}

/** Returns why the broker rejects this time zone in a new schedule. */
export function timeZoneProblem(timeZone: string): string | undefined {
  if (misreadPattern.test(timeZone)) return abbreviationProblem(timeZone)
  const name = canonicalTimeZone(timeZone)
  // Only ICU has the SystemV zones, with the daylight-saving dates of the 1970s.
  if (name !== undefined && !name.startsWith('SystemV/')) return undefined
  return `timeZone ${JSON.stringify(timeZone)} is unknown: ${advice}`
}

/** Returns why the SDK rejects an abbreviation that the broker would accept. */
export function timeZoneAmbiguity(timeZone: string): string | undefined {
  return ambiguousPattern.test(timeZone) ? abbreviationProblem(timeZone) : undefined
}

function abbreviationProblem(timeZone: string): string {
  return `timeZone ${JSON.stringify(timeZone)} is an abbreviation, which systems read differently: ${advice}`
}

/**
 * Returns why the broker rejects this expression in a new schedule. One that passes may still have a syntax error:
 * croner itself rejects all other foreign syntax.
 */
export function cronDialectProblem(expression: string): string | undefined {
  const fields = fieldsOf(expression)
  // `0 12 * * ? *` is daily in Amazon EventBridge, and would be hourly here.
  if (fields.length !== 6 || (fields[2] !== '?' && fields[4] !== '?')) return undefined
  return `cron ${JSON.stringify(expression)} is ambiguous, because the sixth field is a year in Amazon EventBridge, but six fields start with seconds here: remove the year, or replace ? with *`
}

/** Returns why the SDK rejects a valid expression. */
export function cronAmbiguity(expression: string): string | undefined {
  const fields = fieldsOf(expression)
  if (fields.length !== 5 && fields.length !== 6) return undefined
  const reason = questionMark(fields) ?? quartzWeekday(fields) ?? dayAndWeekday(fields)
  if (reason === undefined) return undefined
  return (
    cronDialectProblem(expression) ??
    `cron ${JSON.stringify(expression)} is ambiguous, because ${reason}`
  )
}

function fieldsOf(expression: string): readonly string[] {
  return expression.trim().split(/\s+/)
}

/** A `?` has one meaning only as the whole day or weekday. */
function questionMark(fields: readonly string[]): string | undefined {
  const isMisplaced = (field: string, at: number): boolean =>
    field.includes('?') && (field !== '?' || ![1, 3].includes(fields.length - at))
  return fields.some(isMisplaced)
    ? 'some schedulers replace ? with their start time: write * or a number'
    : undefined
}

/** Quartz and Spring both write six fields with `?`. A number after `#` or `/` is not a weekday. */
function quartzWeekday(fields: readonly string[]): string | undefined {
  return fields.length === 6 && fields[3] === '?' && /(?<![#/\d])\d/.test(fields[5] ?? '')
    ? 'weekday 1 is Sunday in Quartz and Monday here: name the weekday, such as MON'
    : undefined
}

/** Vixie cron requires both fields to match if either starts with `*`. POSIX and croner require one of them. */
function dayAndWeekday(fields: readonly string[]): string | undefined {
  const [day = '', , weekday = ''] = fields.slice(-3)
  const isRestricted = (field: string): boolean => field !== '*' && field !== '?'
  if (!isRestricted(day) || !isRestricted(weekday) || weekday.startsWith('+')) return undefined
  if (!day.includes('*') && !weekday.includes('*')) return undefined
  return 'schedulers combine such a day and weekday differently: put + before the weekday if both must match, or replace * with a range if either may'
}
