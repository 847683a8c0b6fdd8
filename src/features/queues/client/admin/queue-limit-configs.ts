/** Reads and changes the limits of a queue, which are configs of its share group. */
import { commandLine } from '../../../../base/command-line.ts'
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import {
  type NumericLimitKey,
  type QueueLimits,
  queueLimitSettings,
  queueLimitsOf,
  type queueDefinitionKey,
} from '../../core/settings/queue-settings.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { throwItemError } from '../../../../client/cluster/lost-response.ts'
import { requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { checkCount, rejectOption } from '../../../../client/handler/options.ts'
import { checkFields } from '../../../../client/option-checks.ts'
import { configChanges } from '../../../../client/admin/admin-types.ts'

/** The argument of `queues.setLimits`. An absent limit stays as it is, and `null` removes it. */
export interface QueueLimitChanges {
  /** Maximum number of jobs that all workers hold at once, up to 1,000,000. */
  readonly concurrency?: number | null | undefined
  /** At most `max` attempts start within any period of `intervalMs`, which is at most one day. */
  readonly rateLimit?: { readonly max: number; readonly intervalMs: number } | null | undefined
  /** Maximum number of jobs of one key that run or wait for a retry, up to 10,000. With 1, they run in order. */
  readonly keyConcurrency?: number | null | undefined
  /** With false, a job that waits for a retry does not count toward `keyConcurrency`, and keys have no order. Default true. */
  readonly keyOrdered?: boolean | null | undefined
  /** At most `max` attempts of one key start within any period of `intervalMs`, which is at most one day. */
  readonly keyRateLimit?: { readonly max: number; readonly intervalMs: number } | null | undefined
}

const limitNames = ['concurrency', 'rateLimit', 'keyConcurrency', 'keyOrdered', 'keyRateLimit']

type LimitKey = keyof typeof queueLimitSettings
/** A key whose value is undefined is unset. */
type LimitConfigs = Partial<
  Record<LimitKey | 'sluice.share.key.strict' | typeof queueDefinitionKey, string | undefined>
>

/** How long a change waits for a broker to learn of it. A broker that is slower is probably about to be fenced. */
const propagationMsMax = 3000
const pollMs = 10
const concurrencyMax = 16

/** Throws `INVALID_ARGUMENT`. */
export function configsOf(changes: QueueLimitChanges): LimitConfigs {
  checkFields('queues.setLimits', changes, limitNames)
  const { concurrency, rateLimit, keyConcurrency, keyRateLimit, keyOrdered } = changes
  const configs: LimitConfigs = {}
  const set = (name: string, key: NumericLimitKey, value: number | null): void => {
    const { max } = queueLimitSettings[key]
    checkCount(name, value ?? undefined)
    if (value !== null && value > max)
      rejectOption(`${name} is ${value}, it must be at most ${max}`)
    configs[key] = value === null ? undefined : String(value)
  }
  const setRate = (
    name: string,
    prefix: 'sluice.share.rate' | 'sluice.share.key.rate',
    rate: NonNullable<QueueLimits['rateLimit']> | null,
  ): void => {
    if (rate !== null) checkFields(name, rate, ['max', 'intervalMs'])
    const given: Partial<Record<'max' | 'intervalMs', number | null>> = rate ?? {}
    const { max = null, intervalMs = null } = given
    if (rate !== null && (max === null || intervalMs === null))
      rejectOption(`${name} needs both of its fields, as in { max: 10, intervalMs: 1000 }`)
    set(`${name}.max`, `${prefix}.max`, max)
    set(`${name}.intervalMs`, `${prefix}.interval.ms`, intervalMs)
  }
  if (concurrency !== undefined) set('concurrency', 'sluice.share.concurrency', concurrency)
  if (keyConcurrency !== undefined)
    set('keyConcurrency', 'sluice.share.key.concurrency', keyConcurrency)
  if (rateLimit !== undefined) setRate('rateLimit', 'sluice.share.rate', rateLimit)
  if (keyRateLimit !== undefined) setRate('keyRateLimit', 'sluice.share.key.rate', keyRateLimit)
  if (typeof ((keyOrdered as unknown) ?? true) !== 'boolean')
    rejectOption('keyOrdered must be true or false')
  if (keyOrdered !== undefined)
    configs['sluice.share.key.ordered'] = keyOrdered === false ? 'false' : undefined
  return configs
}

export async function readLimits(
  cluster: ClusterView,
  group: string,
  deadline: Deadline,
): Promise<QueueLimits> {
  return queueLimitsOf(await readConfigs(cluster, resourceOf(group), { deadline }))
}

/** As in Kafka, a group's configs outlive it. A pause would stop the next group of that name, so this warns. */
export async function warnOfKeptLimits(
  cluster: ClusterView,
  group: string,
  deadline: Deadline,
): Promise<void> {
  try {
    const keys = Object.keys(await readConfigs(cluster, resourceOf(group), { deadline })).filter(
      (key) => key.startsWith('sluice.share.'),
    )
    if (keys.length === 0) return
    // @warning advice: The pause and limits of a deleted group could not be removed.
    cluster.ignored.warnAmbiguous(
      `The pause and limits of group ${group} are kept, and apply to the next group of that name. To remove them: ${commandLine('config unset group', [group, ...keys])}`,
    )
  } catch (cause) {
    // The group is deleted, whether or not the caller may read its configs.
    if (!(cause instanceof SluiceError)) throw cause
  }
}

/** Resolves once the running brokers have the change, so that it applies to a job that is sent afterwards. */
export async function changeLimits(
  cluster: ClusterView,
  { group, configs }: { readonly group: string; readonly configs: LimitConfigs },
  deadline: Deadline,
): Promise<void> {
  const { clock } = cluster.ports
  const resource = resourceOf(group)
  const request = {
    resources: [{ resource, changes: configChanges(configs) }],
    validateOnly: false,
  }
  const { resources } = await requestAnyBroker(cluster, 'alter-configs', request, { deadline })
  throwItemError(resources[0]?.error)
  const until = { ...deadline, atMs: Math.min(deadline.atMs, clock.nowMs() + propagationMsMax) }
  const brokers = cluster.cache.brokers.filter(({ isFenced }) => !isFenced)
  await mapBounded(concurrencyMax, brokers, async ({ id }) => {
    try {
      while (clock.nowMs() < until.atMs) {
        const known = await readConfigs(cluster, resource, { deadline: until, to: id })
        if (Object.entries(configs).every(([key, value]) => known[key] === value)) return
        await sleep(clock, pollMs, deadline.signal)
      }
    } catch (cause) {
      // The change is stored, whatever this broker says.
      if (!(cause instanceof SluiceError)) throw cause
    }
  })
}

export async function readConfigs(
  cluster: ClusterView,
  resource: ConfigResource,
  options: { readonly deadline: Deadline; readonly to?: number },
): Promise<Readonly<Record<string, string | undefined>>> {
  const { resources } = await requestAnyBroker(
    cluster,
    'describe-configs',
    { resources: [resource] },
    options,
  )
  throwItemError(resources[0]?.error)
  return Object.fromEntries(resources[0]?.entries.map(({ key, value }) => [key, value]) ?? [])
}

function resourceOf(group: string): ConfigResource {
  if (typeof (group as unknown) !== 'string' || group === '')
    rejectOption("the first argument must be the name of the queue's group, such as 'resize'")
  return { type: 'group', name: group }
}
