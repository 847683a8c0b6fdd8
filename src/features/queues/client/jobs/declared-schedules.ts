/**
 * The `schedules` among the options of `client.jobs`. The queue's definition stores their names and timings, by which a
 * broker retires the ones that a newer version lacks (`core/schedule/repeating/declared-schedules.ts`).
 */
import { utf8 } from '../../../../base/bytes.ts'
import { normalPriority } from '../../../../cluster/ownership/core/names.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { nameProblem } from '../../core/api/scheduled.ts'
import {
  declaredVersionHeaderName,
  outdatedMarker,
  timingNames,
  timingProblem,
} from '../../core/api/schedules.ts'
import { type JobQueueOptions, type JobSchedule } from './job-queue-types.ts'

/** The part of the schedules that all processes of a queue must agree on. */
export type DeclaredTimings = Readonly<Record<string, Omit<JobSchedule<never>, 'value'>>>

const fieldNames = [
  ...timingNames.filter((name) => name !== 'skipIfUnfinishedIn'),
  'skipIfUnfinished',
  'priority',
  'value',
]

/** Returns undefined if there are no schedules. Throws `INVALID_ARGUMENT`. */
export function declaredTimingsOf<T>({
  schedules = {},
  priorities = {},
}: JobQueueOptions<T>): DeclaredTimings | undefined {
  checkIsObject(schedules, "schedules: { nightly: { cron: '0 3 * * *', value } }")
  if (Array.isArray(schedules)) rejectOption('schedules must be an object with a name for each')
  const timings = Object.entries(schedules).map(([name, schedule]) => {
    checkIsObject(schedule, `{ cron: '0 3 * * *', value } for the schedule ${name}`)
    checkNames(`the schedule ${name}`, schedule, fieldNames)
    const { value, ...timing } = schedule
    const { priority = normalPriority } = timing
    const problem =
      nameProblem('its name', name) ??
      timingProblem(timing) ??
      (value === undefined ? 'it needs a value' : undefined) ??
      (priority === normalPriority || Object.hasOwn(priorities, priority)
        ? undefined
        : `add its priority ${priority} to the queue's priorities`)
    if (problem !== undefined) rejectOption(`the schedule ${name} is invalid: ${problem}`)
    return [name, timing] as const
  })
  return timings.length === 0 ? undefined : Object.fromEntries(timings)
}

/** Creates or changes each declared schedule. It stops once the cluster has a newer version, which has its own. */
export async function setDeclaredSchedules<T>(
  { schedules = {}, version = 1 }: JobQueueOptions<T>,
  set: (name: string, schedule: JobSchedule<T>, mark: RecordHeader) => Promise<unknown>,
): Promise<void> {
  const mark = { name: declaredVersionHeaderName, value: utf8(String(version)) }
  try {
    for (const [name, schedule] of Object.entries(schedules)) await set(name, schedule, mark)
  } catch (cause) {
    const isRejected = cause instanceof SluiceError && cause.code === 'POLICY_VIOLATION'
    if (!isRejected || !cause.message.includes(outdatedMarker)) throw cause
  }
}
