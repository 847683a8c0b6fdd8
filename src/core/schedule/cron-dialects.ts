/**
 * Recognizes cron expressions that are written for another scheduler, or that schedulers read differently. The broker
 * rejects the former in a new schedule. The SDK rejects the latter, with a spelling for each meaning. Stored ones have croner's reading.
 */

const weekdays = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']
/** The range of each field, from the second to the weekday. */
const ranges = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12],
  [0, 6],
] as const

/** Returns why a new schedule cannot have this expression. One that passes may still have a syntax error. */
export function cronDialectProblem(expression: string): string | undefined {
  const text = expression.trim()
  const fields = text.split(/\s+/)
  const problem =
    foreignSyntax(text) ??
    yearField(fields) ??
    (fields.length === 5 || fields.length === 6 ? openStep(fields) : undefined)
  return problem === undefined ? undefined : `cron ${JSON.stringify(expression)} ${problem}`
}

/** Returns how another scheduler would read a valid expression, if that differs. */
export function cronAmbiguity(expression: string): string | undefined {
  const fields = expression.trim().split(/\s+/)
  if (fields.length < 5 || cronDialectProblem(expression) !== undefined) return undefined
  const problem = questionMark(fields) ?? quartzWeekday(fields) ?? dayAndWeekday(fields)
  return problem === undefined ? undefined : `cron ${JSON.stringify(expression)} ${problem}`
}

function foreignSyntax(text: string): string | undefined {
  if (/^(CRON_)?TZ=/i.test(text)) return 'is invalid: pass the time zone as timeZone'
  if (/^(@every|rate\()/i.test(text)) return 'is invalid: pass an interval as everyMs'
  return undefined
}

/** Quartz has an optional year after six fields. Amazon EventBridge has a year instead of the seconds. */
function yearField(fields: readonly string[]): string | undefined {
  const last = fields.at(-1) ?? ''
  const isEventBridge =
    fields.length === 6 && (fields[2] === '?' || fields[4] === '?' || /^\d{4}/.test(last))
  if (!isEventBridge && fields.length !== 7) return undefined
  const rest = fields.slice(0, -1)
  const usesQuartzNumbers = rest.includes('?')
  const candidate = quoted(usesQuartzNumbers ? withWeekdayNames(rest, 1) : rest)
  const why = isEventBridge
    ? 'ends with a year, as in Amazon EventBridge, but six fields start with seconds here'
    : 'has seven fields, but a schedule has no year'
  return last === '*'
    ? `${why}: use ${candidate}`
    : `${why}: use ${candidate} and remove the schedule in time, or send a record with deliverAtMs`
}

/** Outside the day and weekday, some schedulers replace `?` with their start time. */
function questionMark(fields: readonly string[]): string | undefined {
  const isMisplaced = (field: string, at: number): boolean =>
    field.includes('?') && (field !== '?' || ![1, 3].includes(fields.length - at))
  if (!fields.some(isMisplaced)) return undefined
  const candidate = fields.map((field) => field.replaceAll('?', '*'))
  return `is ambiguous, because some schedulers replace ? with their start time, and here it means *: use ${quoted(candidate)}, or a number`
}

function openStep(fields: readonly string[]): string | undefined {
  const candidate = fields.map((field, at) => {
    const [min, max] = ranges[at + ranges.length - fields.length] ?? [0, 0]
    return field.replaceAll(/(?<=^|,)(\w*)\/(?=\d)/g, (_, from: string) =>
      Number(from) === min || from === '' ? '*/' : `${from}-${max}/`,
    )
  })
  if (candidate.every((field, at) => field === fields[at])) return undefined
  return `has a step without a range: use ${quoted(candidate)}`
}

/** Quartz and Spring both write six fields with `?`, and number the weekdays differently. */
function quartzWeekday(fields: readonly string[]): string | undefined {
  if (fields.length !== 6 || fields[3] !== '?') return undefined
  const [quartz, cron] = [withWeekdayNames(fields, 1), withWeekdayNames(fields, 0)]
  if (quartz[5] === cron[5]) return undefined
  return `is ambiguous, because weekday 1 is Sunday in Quartz and Monday here: use ${quoted(quartz)} as in Quartz, or ${quoted(cron)}`
}

/** Vixie cron requires both fields to match if either starts with `*`. POSIX and croner require one of them. */
function dayAndWeekday(fields: readonly string[]): string | undefined {
  const [day = '', month = '', weekday = ''] = fields.slice(-3)
  const isRestricted = (field: string): boolean => field !== '*' && field !== '?'
  if (!isRestricted(day) || !isRestricted(weekday) || weekday.startsWith('+')) return undefined
  if (!day.includes('*') && !weekday.includes('*')) return undefined
  const start = [...fields.slice(0, -3), day.replaceAll('*', '1-31'), month]
  const days = weekday.replaceAll('*', '0-6')
  return `is ambiguous, because schedulers combine such a day and weekday differently: use ${quoted([...start, `+${days}`])} if both must match, or ${quoted([...start, days])} if either may, which is its meaning here`
}

/** Replaces the numbers in the last field, where Sunday is `sunday`. Those after `#` or `/` are not weekdays. */
function withWeekdayNames(fields: readonly string[], sunday: 0 | 1): readonly string[] {
  const names = (fields.at(-1) ?? '').replaceAll(
    /(?<![#/\d])\d+/g,
    (number) => weekdays[(Number(number) + 7 - sunday) % 7] ?? number,
  )
  return [...fields.slice(0, -1), names]
}

function quoted(fields: readonly string[]): string {
  return `'${fields.join(' ')}'`
}
