/**
 * Decides which config changes make the cluster delete records sooner. The controller rejects them for a protected topic,
 * and the CLI, `apply` and the console ask before they make them. It compares effective values before and after all
 * changes, so it also sees an override that is removed and a default that topics inherit.
 */
import {
  type AlterConfigsRequest,
  type ConfigResource,
} from '../protocol/core/api/cluster-admin.ts'
import { topicSettings } from './settings/topic-settings.ts'
import { featureSettingRules } from '../features/settings.ts'

type Values = Readonly<Record<string, string | undefined>>
type ValuesOf = (resource: ConfigResource) => Values

/** The changes to one resource, with keys and values in their stored form. */
export type ConfigEdit = AlterConfigsRequest['resources'][number]

/** The state before the changes. */
export interface StoredConfigs {
  /** The topics to check for inherited defaults. */
  readonly topics: readonly string[]
  /** At least the brokers that have overrides. */
  readonly brokerIds: readonly string[]
  readonly valuesOf: ValuesOf
  /** The value in the brokers' files, or the default. If it is unknown, the worst case is assumed. */
  readonly staticValueOf: (key: string) => string | undefined
}

/** The records that a change exposes. `table-age` is of an Iceberg table's rows, and `copies` are in the object store. */
export type CutReach =
  | { readonly type: 'age' | 'table-age'; readonly ms: number }
  | { readonly type: 'size'; readonly bytes: number }
  | { readonly type: 'any' | 'copies' }

/** One changed key and one topic that it affects. */
export interface RetentionCut {
  readonly resource: ConfigResource
  readonly key: string
  /** Absent for `copies`. */
  readonly topic?: string
  readonly reach: CutReach
}

/** The limits below which records are deleted sooner, each with the cleanup policy that applies it. */
const limits = {
  'retention.ms': 'delete',
  'retention.bytes': 'delete',
  'min.compaction.lag.ms': 'compact',
  'delete.retention.ms': 'compact',
} as const

type TopicKey = keyof typeof limits | 'cleanup.policy'

const topicKeys = ['cleanup.policy', ...Object.keys(limits)]
const rules = new Map(
  featureSettingRules.flatMap(({ retention = {} }) => Object.entries(retention)),
)

const cluster = { type: 'cluster', name: '' } as const
const anyRecord = { type: 'any' } as const

/** Whether a topic config decides how long records are kept, and has a default that topics inherit. */
export function isRetentionKey(key: string): key is TopicKey {
  return topicKeys.includes(key)
}

/** Whether `retentionCuts` could find anything in this edit. */
export function affectsRetention({ resource: { type }, changes }: ConfigEdit): boolean {
  const isOfCopies = (key: string): boolean => rules.get(key)?.type === 'copies'
  if (type === 'topic')
    return changes.some(({ key }) => isRetentionKey(key) || (rules.has(key) && !isOfCopies(key)))
  if (type !== 'cluster' && type !== 'broker') return false
  return changes.some(({ key }) => isOfCopies(key) || inheritingKeyOf(key) !== undefined)
}

export function retentionCuts(
  edits: readonly ConfigEdit[],
  stored: StoredConfigs,
): readonly RetentionCut[] {
  const relevant = edits.filter(affectsRetention)
  const comparison = new Comparison(relevant, stored)
  return relevant.flatMap(({ resource, changes }) =>
    changes.flatMap(({ key }) => comparison.cutsBy(resource, key)),
  )
}

class Comparison {
  readonly #stored: StoredConfigs
  readonly #after: ValuesOf
  /** The brokers with overrides. The cluster stands for all others. */
  readonly #brokers: readonly ConfigResource[]

  constructor(edits: readonly ConfigEdit[], stored: StoredConfigs) {
    this.#stored = stored
    const edited = new Map<string, Values>()
    this.#after = (resource) =>
      edited.get(`${resource.type}/${resource.name}`) ?? stored.valuesOf(resource)
    const brokerIds = new Set(stored.brokerIds)
    for (const { resource, changes } of edits) {
      const changed = Object.fromEntries(changes.map(({ key, value }) => [key, value]))
      edited.set(`${resource.type}/${resource.name}`, { ...this.#after(resource), ...changed })
      if (resource.type === 'broker') brokerIds.add(resource.name)
    }
    this.#brokers = [
      cluster,
      ...Array.from(brokerIds, (name) => ({ type: 'broker', name }) as const),
    ]
  }

  cutsBy(resource: ConfigResource, key: string): readonly RetentionCut[] {
    const cutsOf = (topic: string, reaches: readonly CutReach[]): readonly RetentionCut[] => {
      const distinct = new Map(reaches.map((reach) => [JSON.stringify(reach), reach]))
      return Array.from(distinct.values(), (reach) => ({ resource, key, topic, reach }))
    }
    if (resource.type === 'topic') return cutsOf(resource.name, this.#ofOverride(resource, key))
    if (this.#cutsCopies(resource, key)) return [{ resource, key, reach: { type: 'copies' } }]
    const topicKey = inheritingKeyOf(key)
    if (topicKey === undefined) return []
    const brokers =
      resource.type === 'broker'
        ? [resource]
        : this.#brokers.filter((one) => one === cluster || this.#after(one)[key] === undefined)
    return this.#stored.topics.flatMap((name) => {
      const topic = { type: 'topic', name } as const
      if (this.#after(topic)[topicKey] !== undefined) return []
      return cutsOf(
        name,
        brokers.flatMap((broker) => this.#onBroker(topic, broker, topicKey)),
      )
    })
  }

  #ofOverride(topic: ConfigResource, key: string): readonly CutReach[] {
    if (isRetentionKey(key)) return this.#brokers.flatMap((one) => this.#onBroker(topic, one, key))
    const [before, after] = [this.#stored.valuesOf(topic)[key], this.#after(topic)[key]]
    const type = rules.get(key)?.type
    if (type === 'switch') return before === 'true' && after !== 'true' ? [anyRecord] : []
    const isCut = type === 'table-age' && isLower(after ?? '-1', before ?? '-1')
    return isCut ? [{ type: 'table-age', ms: Number(after) }] : []
  }

  #cutsCopies(node: ConfigResource, key: string): boolean {
    const { valuesOf } = this.#stored
    const rule = rules.get(key)
    return (
      rule?.type === 'copies' &&
      Object.keys(valuesOf(cluster)).some((one) => one.startsWith(rule.markerPrefix)) &&
      isLower(this.#ofNode(this.#after, node, key), this.#ofNode(valuesOf, node, key))
    )
  }

  #onBroker(topic: ConfigResource, broker: ConfigResource, key: TopicKey): readonly CutReach[] {
    const valueOf = (configs: ValuesOf, one: TopicKey): string | undefined =>
      configs(topic)[one] ?? this.#ofNode(configs, broker, topicSettings[one])
    const [before, after] = [valueOf(this.#stored.valuesOf, key), valueOf(this.#after, key)]
    const applies = (policy: string): boolean =>
      valueOf(this.#after, 'cleanup.policy')?.includes(policy) ?? true
    if (before === after) return []
    if (key !== 'cleanup.policy')
      return applies(limits[key]) && isLower(after, before) ? reachOf(key, after) : []
    const adds = (policy: string): boolean => applies(policy) && before?.includes(policy) !== true
    if (adds('compact')) return [anyRecord]
    const enabled = adds('delete') ? (['retention.ms', 'retention.bytes'] as const) : []
    return enabled.flatMap((limit) => reachOf(limit, valueOf(this.#after, limit)))
  }

  #ofNode(configs: ValuesOf, broker: ConfigResource, key: string): string | undefined {
    return configs(broker)[key] ?? configs(cluster)[key] ?? this.#stored.staticValueOf(key)
  }
}

function inheritingKeyOf(nodeKey: string): TopicKey | undefined {
  return topicKeys.filter(isRetentionKey).find((key) => topicSettings[key] === nodeKey)
}

function reachOf(key: keyof typeof limits, value: string | undefined): readonly CutReach[] {
  if (value === undefined || limits[key] === 'compact') return [anyRecord]
  const limit = limitOf(value)
  if (limit === Infinity) return []
  return [key === 'retention.ms' ? { type: 'age', ms: limit } : { type: 'size', bytes: limit }]
}

/** An unknown value may be any. */
function isLower(after = '0', before = '-1'): boolean {
  return limitOf(after) < limitOf(before)
}

/** A negative limit means no limit. */
function limitOf(value: string): number {
  const limit = Number(value)
  return limit < 0 ? Infinity : limit
}
