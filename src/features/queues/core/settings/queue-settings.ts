/**
 * The group configs that order a share group by key, limit it as a whole, or hold the options that all processes of a
 * queue share. Kafka has none of them.
 */
import { boolean, int, text } from '../../../../config/define.ts'

export const queueLimitSettings = {
  'sluice.share.paused': boolean(
    'dynamic',
    false,
    'Whether the brokers deliver no records to this share group.',
  ),
  'sluice.share.concurrency': int(
    'dynamic',
    0,
    'Maximum number of records that all members of this share group hold at once. 0: no limit.',
    { max: 1_000_000 },
  ),
  'sluice.share.rate.max': int(
    'dynamic',
    0,
    'Maximum number of deliveries that start in this share group within any period of sluice.share.rate.interval.ms. 0: no limit.',
    { max: 1_000_000_000 },
  ),
  'sluice.share.rate.interval.ms': int(
    'dynamic',
    1000,
    'The period of sluice.share.rate.max, in ms.',
    { min: 1, max: 86_400_000 },
  ),
  'sluice.share.key.concurrency': int(
    'dynamic',
    0,
    'Maximum number of records of one key that are in flight or, with sluice.share.key.ordered, in a backoff. 0: no limit.',
    { max: 10_000 },
  ),
  'sluice.share.key.ordered': boolean(
    'dynamic',
    true,
    'With sluice.share.key.concurrency: whether a record keeps its place during a backoff. With a concurrency of 1, the records of a key are then processed in order.',
  ),
  'sluice.share.key.rate.max': int(
    'dynamic',
    0,
    'Maximum number of deliveries of one key that start within any period of sluice.share.key.rate.interval.ms. 0: no limit.',
    { max: 1_000_000_000 },
  ),
  'sluice.share.key.rate.interval.ms': int(
    'dynamic',
    1000,
    'The period of sluice.share.key.rate.max, in ms.',
    { min: 1, max: 86_400_000 },
  ),
  'sluice.share.key.lookahead': int(
    'dynamic',
    20_000,
    'With an order or limits per key: the number of keys with unfinished records in a partition beyond which its leader stops looking for other keys.',
    { min: 1, max: 100_000 },
  ),
} as const

/** The limits that brokers of 0.5.0 would ignore. */
export const keyLimitKeys: readonly string[] = [
  'sluice.share.key.ordered',
  'sluice.share.key.rate.max',
  'sluice.share.key.rate.interval.ms',
] satisfies (keyof typeof queueLimitSettings)[]

/** The configs with a number. */
export type NumericLimitKey = Exclude<
  keyof typeof queueLimitSettings,
  'sluice.share.paused' | 'sluice.share.key.ordered'
>

/** The group configs that protect unfinished jobs. */
export const queueProtectionSettings = {
  'sluice.share.retain.unfinished': boolean(
    'dynamic',
    true,
    'Whether retention spares the records that this share group has not finished. A partition whose backlog reaches retention.bytes then rejects writes. Applies once an SDK worker has fetched for the group, or any member has fetched under a pause or a limit.',
  ),
  'sluice.share.key.strict': boolean(
    'dynamic',
    true,
    'With sluice.share.key.concurrency: whether adding partitions to a topic that this share group reads is rejected unless it is forced.',
  ),
} as const

/** The limits that the brokers enforce for a queue's share group. An absent limit is off. */
export interface QueueLimits {
  /** Whether the brokers deliver no jobs. */
  readonly isPaused: boolean
  /** Maximum number of jobs that all workers hold at once. */
  readonly concurrency?: number
  /** At most `max` attempts start within any period of `intervalMs`, on all workers together. */
  readonly rateLimit?: { readonly max: number; readonly intervalMs: number }
  /** Maximum number of jobs of one key that run or wait for a retry. With 1, the jobs of a key run in order. */
  readonly keyConcurrency?: number
  /** False if a job that waits for a retry does not count toward `keyConcurrency`, so that keys have no order. */
  readonly keyOrdered?: false
  /** At most `max` attempts of one key start within any period of `intervalMs`. */
  readonly keyRateLimit?: { readonly max: number; readonly intervalMs: number }
}

/** Whether a job keeps its place among those of its key during a backoff. */
export function keepsKeyOrder({ keyConcurrency, keyOrdered }: QueueLimits): boolean {
  return keyConcurrency !== undefined && keyOrdered !== false
}

export const queueDefinitionKey = 'sluice.share.definition'

export const definitionLengthMax = 4096

export const queueDefinitionSettings = {
  [queueDefinitionKey]: text(
    'dynamic',
    '',
    'The options with which client.jobs declared this queue, as JSON. A change needs a higher version.',
    {
      expected: `a JSON object with an integer version, of at most ${definitionLengthMax} characters`,
      isValid: (value) => value === '' || definitionVersionOf(value) !== undefined,
    },
  ),
} as const

/** Reads the limits from the stored configs of a group. */
export function queueLimitsOf(configs: Readonly<Record<string, string | undefined>>): QueueLimits {
  const numberOf = (key: NumericLimitKey): number =>
    Number(configs[key] ?? queueLimitSettings[key].default)
  const [concurrency, max] = [
    numberOf('sluice.share.concurrency'),
    numberOf('sluice.share.rate.max'),
  ]
  const keyConcurrency = numberOf('sluice.share.key.concurrency')
  const keyMax = numberOf('sluice.share.key.rate.max')
  return {
    isPaused: configs['sluice.share.paused'] === 'true',
    ...(concurrency > 0 && { concurrency }),
    ...(max > 0 && { rateLimit: { max, intervalMs: numberOf('sluice.share.rate.interval.ms') } }),
    ...(keyConcurrency > 0 && { keyConcurrency }),
    ...(configs['sluice.share.key.ordered'] === 'false' && { keyOrdered: false }),
    ...(keyMax > 0 && {
      keyRateLimit: { max: keyMax, intervalMs: numberOf('sluice.share.key.rate.interval.ms') },
    }),
  }
}

/**
 * Returns undefined unless `value` is a definition that `client.jobs` has stored. The
 * controller accepts another definition only with a higher one, so concurrent deployments cannot both win.
 */
export function definitionVersionOf(value: string): number | undefined {
  if (value.length > definitionLengthMax) return undefined
  try {
    const { version } = JSON.parse(value) as { readonly version?: unknown } // decoder: checked below
    return typeof version === 'number' && Number.isSafeInteger(version) ? version : undefined
  } catch {
    return undefined
  }
}
