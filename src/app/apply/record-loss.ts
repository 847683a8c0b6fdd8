/**
 * Decides which config changes make the cluster delete records that it would have kept. It compares effective values
 * before and after the whole plan, so it also sees an override that is removed and a default that topics inherit.
 */
import { type ConfigResource } from '../../core/api/cluster-admin.ts'
import { topicSettings } from '../../core/config/settings/topic-settings.ts'
import type { Change, State } from './plan.ts'
import { labelOf } from './spec.ts'

type Values = Readonly<Record<string, string | undefined>>

/** The limits below which records are deleted sooner, each with the cleanup policy that applies it. */
const limits = {
  'retention.ms': 'delete',
  'retention.bytes': 'delete',
  'min.compaction.lag.ms': 'compact',
  'delete.retention.ms': 'compact',
} as const

type TopicKey = keyof typeof limits | 'cleanup.policy'

const topicKeys = ['cleanup.policy', ...Object.keys(limits)]

/** Lowering these deletes the copies of records in the object store. */
const storeLimits = ['backup.retention.ms', 'remote.log.keep.after.delete.ms']

const cluster = { type: 'cluster', name: '' } as const

/** Whether a topic config decides how long records are kept. */
export function isRetentionKey(key: string): key is TopicKey {
  return topicKeys.includes(key)
}

export class RecordLoss {
  readonly #state: State
  readonly #before: ReadonlyMap<string, Values>
  readonly #after: ReadonlyMap<string, Values>

  constructor(changes: readonly Change[], state: State) {
    this.#state = state
    this.#before = new Map(state.configs.map(({ resource, values }) => [labelOf(resource), values]))
    const after = new Map(this.#before)
    for (const change of changes) {
      if (change.type !== 'configure') continue
      const label = labelOf(change.resource)
      const changed = Object.fromEntries(change.changes.map(({ key, value }) => [key, value]))
      after.set(label, { ...after.get(label), ...changed })
    }
    this.#after = after
  }

  /** The stored value before the plan. */
  storedValue(resource: ConfigResource, key: string): string | undefined {
    return this.#before.get(labelOf(resource))?.[key]
  }

  /** Whether the plan's change to this key deletes records. */
  isCausedBy(resource: ConfigResource, key: string): boolean {
    if (resource.type === 'topic') {
      if (key === 'remote.storage.enable') return this.storedValue(resource, key) === 'true' // any change turns it off
      if (key === 'sluice.iceberg.retention.ms') {
        const [after, before] = [this.#after, this.#before].map(
          (all) => all.get(labelOf(resource))?.[key],
        )
        return isLower(after ?? '-1', before ?? '-1')
      }
      return isRetentionKey(key) && this.#brokers().some((one) => this.#loses(resource, one, key))
    }
    if (resource.type !== 'cluster' && resource.type !== 'broker') return false
    if (storeLimits.includes(key))
      return isLower(
        this.#ofNode(this.#after, resource, key),
        this.#ofNode(this.#before, resource, key),
      )
    const topicKey = topicKeys.filter(isRetentionKey).find((one) => topicSettings[one] === key)
    if (topicKey === undefined) return false
    return this.#state.topics.some(({ name }) => {
      const topic = { type: 'topic', name } as const
      const inherits = this.#after.get(labelOf(topic))?.[topicKey] === undefined
      return inherits && this.#loses(topic, resource, topicKey)
    })
  }

  /** The brokers with overrides. The cluster stands for all others. */
  #brokers(): readonly ConfigResource[] {
    const labels = [...this.#after.keys()].filter((label) => label.startsWith('broker '))
    return [
      cluster,
      ...labels.map((label) => ({ type: 'broker', name: label.slice('broker '.length) }) as const),
    ]
  }

  #loses(topic: ConfigResource, broker: ConfigResource, key: TopicKey): boolean {
    const valueOf = (configs: ReadonlyMap<string, Values>, one: TopicKey): string =>
      configs.get(labelOf(topic))?.[one] ?? this.#ofNode(configs, broker, topicSettings[one])
    const [before, after] = [valueOf(this.#before, key), valueOf(this.#after, key)]
    if (key === 'cleanup.policy') return after.split(',').some((policy) => !before.includes(policy))
    return valueOf(this.#after, 'cleanup.policy').includes(limits[key]) && isLower(after, before)
  }

  #ofNode(configs: ReadonlyMap<string, Values>, broker: ConfigResource, key: string): string {
    return (
      configs.get(labelOf(broker))?.[key] ??
      configs.get(labelOf(cluster))?.[key] ??
      this.#state.staticValues[key] ??
      ''
    )
  }
}

/** A negative limit means no limit. */
function isLower(after: string, before: string): boolean {
  return Number(after) >= 0 && (Number(before) < 0 || Number(after) < Number(before))
}
