/** The options of `sluice schedule set` and `edit` that limit which occurrences produce a record. */
import { type Command } from 'commander'
import { type ScheduleView } from '../core/views/schedule-views.ts'
import { type ScheduleInput } from '../client/schedules/schedule-admin.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import { parseTime } from '../../../app/operations/times.ts'

/** `false` removes the limit in an edit. */
export interface LimitOptions {
  readonly start?: string | false
  readonly end?: string | false
  readonly countMax?: string | false
  readonly skipIfUnfinishedIn?: string | false
}

type Limits = Pick<
  ScheduleInput<never, never>,
  'startAtMs' | 'endAtMs' | 'countMax' | 'skipIfUnfinishedIn'
>

const flags = [
  [
    'start',
    '<time>',
    'no occurrence before this time, such as 2030-01-31T08:00+01:00 (default zone: UTC)',
    'remove the start time',
  ],
  ['end', '<time>', 'no occurrence after this time', 'remove the end time'],
  ['count-max', '<n>', 'end after this many occurrences', 'remove the maximum count'],
  [
    'skip-if-unfinished-in',
    '<group>',
    'skip an occurrence while the previous job is unfinished in this share group',
    'let occurrences overlap',
  ],
] as const

export function addLimitOptions(command: Command, verb: 'set' | 'edit'): Command {
  for (const [flag, argument, sets, removes] of flags) {
    command.option(`--${flag} ${argument}`, sets)
    if (verb === 'edit') command.option(`--no-${flag}`, removes)
  }
  return command
}

/** Validates the options, and returns a function that applies them to a schedule's old limits. */
export function limitsOf(options: LimitOptions): (old: Limits | undefined) => Limits {
  const { start, end, countMax, skipIfUnfinishedIn } = options
  const parsed = <T>(given: string | false, parse: (text: string) => T): T | undefined =>
    given === false ? undefined : parse(given)
  const changed: Limits = {
    ...(start !== undefined && { startAtMs: parsed(start, (text) => timeOf(text, '--start')) }),
    ...(end !== undefined && { endAtMs: parsed(end, (text) => timeOf(text, '--end')) }),
    ...(countMax !== undefined && {
      countMax: parsed(countMax, (text) =>
        parseInteger(text, { what: '--count-max', min: 1, max: 0x7fffffff }),
      ),
    }),
    ...(skipIfUnfinishedIn !== undefined && {
      skipIfUnfinishedIn: parsed(skipIfUnfinishedIn, String),
    }),
  }
  return (old) => ({
    startAtMs: old?.startAtMs,
    endAtMs: old?.endAtMs,
    countMax: old?.countMax,
    skipIfUnfinishedIn: old?.skipIfUnfinishedIn,
    ...changed,
  })
}

function timeOf(text: string, flag: string): number {
  const atMs = parseTime(text)
  if (atMs !== undefined) return atMs
  throw new CommandError(
    'USAGE',
    `${flag} takes a time such as 2030-01-31T08:00+01:00, not '${text}'.`,
  )
}

/** The rows of `schedule describe` for the limits that are set. */
export function limitRows(schedule: ScheduleView): readonly (readonly string[])[] {
  const { startAtMs, endAtMs, countMax, count, skipIfUnfinishedIn: group, skippedCount } = schedule
  return [
    startAtMs !== null && ['Start', new Date(startAtMs).toISOString()],
    endAtMs !== null && ['End', new Date(endAtMs).toISOString()],
    countMax !== null && ['Occurrences', `${count} of ${countMax}`],
    group !== null && [
      'Overlap',
      `skips while unfinished in ${group} (${skippedCount} skipped since the last record)`,
    ],
  ].filter((row) => row !== false)
}
