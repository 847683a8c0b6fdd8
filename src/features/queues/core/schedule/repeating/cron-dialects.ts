/**
 * Rejects the cron expressions that croner accepts, but that another scheduler reads differently. croner itself rejects
 * all other foreign syntax. A stored schedule keeps croner's reading.
 */

/** Returns why the broker rejects this expression in a new schedule. One that passes may still have a syntax error. */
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
