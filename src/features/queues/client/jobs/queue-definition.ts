/** Validates the options of `client.jobs`, and reduces them to the definition that all processes of a queue share. */
import { durationProblem } from '../../core/api/scheduled.ts'
import { priorityParentOf } from '../../../../cluster/ownership/core/names.ts'
import { checkCount, rejectOption, retryNames } from '../../../../client/handler/options.ts'
import { callOptionNames } from '../../../../client/ignored-arguments.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { configsOf, type QueueLimitChanges } from '../admin/queue-limit-configs.ts'
import { checkPriorities } from '../worker/priorities.ts'
import { checkQueueRun, type QueueRunOptions } from '../worker/queue-options.ts'
import { definitionLengthMax, definitionVersionOf } from '../../core/settings/queue-settings.ts'
import { type DeclaredTimings, declaredTimingsOf } from './declared-schedules.ts'
import { type JobQueueOptions } from './job-queue-types.ts'

const sharedNames = [
  'orderBy',
  'keyBy',
  'keyConcurrency',
  'keyRateLimit',
  'priorities',
  'concurrency',
  'rateLimit',
  'retry',
  'results',
  'deduplicationWindowMs',
  'ttlMs',
] as const

/** Stored as JSON, so its field names must not change. */
export interface QueueDefinition extends Pick<
  JobQueueOptions,
  Exclude<(typeof sharedNames)[number], 'orderBy' | 'keyBy'>
> {
  readonly version: number
  readonly orderBy?: true | undefined
  readonly keyBy?: true | undefined
  readonly schedules?: DeclaredTimings | undefined
}

/** Leaves space for the longest derived name, `NAME.priority.LEVEL.NAME.retry`. */
const namePattern = /^[a-zA-Z\d][\w.-]{0,99}$/

/** Hints for the option names of BullMQ and of `client.queue`. */
const hints = {
  limiter: 'use rateLimit: { max, intervalMs }',
  attempts: 'use retry: { attempts }',
  backoff: 'use retry: { backoff: { initialMs, maxMs } }',
  defaultJobOptions: 'use retry, results and ttlMs',
  connection: 'use new Client({ bootstrap })',
  group: 'use orderBy for order per key, or keyBy with keyConcurrency and keyRateLimit',
  deadLetter: 'dead jobs are always kept',
}

/** Throws `INVALID_ARGUMENT`. */
export function checkQueueName(name: unknown): void {
  if (typeof name !== 'string' || !namePattern.test(name))
    rejectOption(
      `${String(name).slice(0, 120)} is not a queue name: use up to 100 letters, digits, dots, hyphens and underscores, starting with a letter or digit`,
    )
  if (priorityParentOf(name) !== undefined || /\.(dead|retry|settled)$/.test(name))
    rejectOption(
      `${name} is reserved for a part of another queue: use a name that does not end in .dead, .retry, .settled or .priority.LEVEL`,
    )
}

/** Returns undefined if the options declare nothing. Throws `INVALID_ARGUMENT`. */
export function definitionOf<T>(options: JobQueueOptions<T>): QueueDefinition | undefined {
  checkIsObject(options, '{ retry: { attempts: 8 } }')
  checkNames(
    'client.jobs',
    options,
    [...sharedNames, 'version', 'schedules', 'schema', 'partitions', 'adopt', ...callOptionNames],
    hints,
  )
  const {
    version,
    orderBy,
    priorities,
    concurrency,
    rateLimit,
    retry,
    results,
    deduplicationWindowMs,
    ttlMs,
  } = options
  checkCount('version', version)
  if (typeof ((options.adopt as unknown) ?? false) !== 'boolean')
    rejectOption('adopt must be true or false')
  checkCount('partitions', options.partitions)
  checkKeys(options)
  if (priorities !== undefined) checkPriorities(priorities)
  configsOf({ concurrency, rateLimit })
  checkQueueRun(() => undefined, runOptionsOf(options))
  checkNames('retry', retry ?? {}, [...retryNames, 'waitMsMax'])
  const problem = durationProblem('deduplicationWindowMs', deduplicationWindowMs, 1)
  if (problem !== undefined) rejectOption(problem)
  const schedules = declaredTimingsOf(options)
  if (
    (version ?? schedules) === undefined &&
    sharedNames.every((name) => options[name] === undefined)
  )
    return undefined
  const definition: QueueDefinition = {
    version: version ?? 1,
    orderBy: orderBy && true,
    keyBy: options.keyBy && true,
    keyConcurrency: options.keyConcurrency,
    keyRateLimit: options.keyRateLimit,
    priorities,
    concurrency,
    rateLimit,
    retry,
    results: results === false ? undefined : results,
    deduplicationWindowMs,
    ttlMs,
    schedules,
  }
  if (definitionVersionOf(canonicalText(definition)) === undefined)
    rejectOption(
      `the options of a queue may have ${definitionLengthMax} characters of JSON: declare fewer schedules, and set the others with schedule(name, …)`,
    )
  return definition
}

function checkKeys<T>({ orderBy, keyBy, keyConcurrency, keyRateLimit }: JobQueueOptions<T>): void {
  for (const [name, keyOf] of Object.entries<unknown>({ orderBy, keyBy }))
    if (keyOf !== undefined && typeof keyOf !== 'function')
      rejectOption(
        `${name} must be a function that returns the key of a job, such as (order) => order.customer`,
      )
  configsOf({ keyConcurrency, keyRateLimit })
  const hasLimit = (keyConcurrency ?? keyRateLimit ?? undefined) !== undefined
  if (orderBy !== undefined && (keyBy ?? keyConcurrency) !== undefined)
    rejectOption(
      'orderBy runs one job of a key at a time, so it excludes keyBy and keyConcurrency: use orderBy alone, or keyBy for several at once',
    )
  if (hasLimit && (orderBy ?? keyBy) === undefined)
    rejectOption('keyConcurrency and keyRateLimit need a key: add keyBy: (job) => job.tenant')
  if (keyBy !== undefined && !hasLimit)
    rejectOption('keyBy needs a limit: add keyConcurrency or keyRateLimit')
}

/** The part of a definition that workers apply. */
export function runOptionsOf({
  retry,
  results,
  ttlMs,
}: Pick<QueueDefinition, 'retry' | 'results' | 'ttlMs'>): Pick<
  QueueRunOptions,
  'retry' | 'results' | 'ttlMs'
> {
  return {
    ...(retry !== undefined && { retry }),
    ...(results !== undefined && { results }),
    ...(ttlMs !== undefined && { ttlMs }),
  }
}

/** The part of a definition that brokers enforce. */
export function limitsOf(definition: QueueDefinition | undefined): QueueLimitChanges {
  const { concurrency = null, rateLimit = null, orderBy } = definition ?? {}
  const { keyBy, keyConcurrency = null, keyRateLimit = null } = definition ?? {}
  return {
    concurrency,
    rateLimit,
    keyConcurrency: orderBy === true ? 1 : keyConcurrency,
    keyOrdered: keyBy === true ? false : null,
    keyRateLimit,
  }
}

/** JSON with sorted keys and without functions, so that equal options have equal text. */
export function canonicalText(value: unknown): string {
  if (value === undefined || value === null) return 'not set'
  return JSON.stringify(value, (_name, field: unknown) =>
    typeof field === 'object' && field !== null
      ? Object.fromEntries(Object.entries(field).sort(([left], [right]) => (left < right ? -1 : 1)))
      : field,
  )
}

/** The fields of `declared` that have another value in `actual`. */
export function differingNames<T extends object>(
  declared: T,
  actual: T,
): readonly (keyof T & string)[] {
  const names = Object.keys(declared) as (keyof T & string)[] // a definition lists every field
  return names.filter((name) => canonicalText(declared[name]) !== canonicalText(actual[name]))
}

/** Describes those fields. Empty if there are none. */
export function differencesOf<T extends object>(
  declared: T,
  actual: T,
  names = differingNames(declared, actual),
): string {
  return names
    .map(
      (name) =>
        `${name} is ${canonicalText(declared[name])} here and ${canonicalText(actual[name])} in the cluster`,
    )
    .join('; ')
}
