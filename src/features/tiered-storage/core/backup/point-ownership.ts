/** Applies `cluster/ownership/core` to the cluster that a restore point was taken of. */
import { type GroupFacts } from '../../../../cluster/ownership/core/evidence.ts'
import { deadLetterEnableKey, deadLetterKey } from '../../../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'
import { type GroupsDocument, type PointDocument } from './restore-point.ts'

interface PointState {
  readonly document: PointDocument
  /** By topic ID. */
  readonly offsets: ReadonlyMap<string, GroupsDocument['offsets']>
  readonly shares: GroupsDocument['shares']
}

/** Of a topic that the restore point does not include, only the name is known. */
export function pointOwnership(point: PointState): TopicOwnership {
  const { topics, omitted } = point.document
  const consumers = new Set([...point.offsets.values()].flat().map(({ group }) => group))
  return new TopicOwnership({
    topics: [...topics, ...omitted.topics.map((name) => ({ name }))],
    groups: [
      ...queuesOf(point),
      ...[...consumers].map((id): GroupFacts => ({ id, type: 'classic' })),
    ],
  })
}

/** The share groups, with those of their topics that the restore point includes. */
export function queuesOf({ document, shares }: PointState): readonly GroupFacts[] {
  const names = new Map(document.topics.map(({ id, name }) => [id, name]))
  const configs = new Map(
    document.configs.flatMap(({ resource, values }) =>
      resource.type === 'group' ? [[resource.name, values]] : [],
    ),
  )
  return Array.from(
    Map.groupBy(shares, ({ group }) => group),
    ([id, states]) => ({
      id,
      type: 'share',
      topics: [...new Set(states.flatMap(({ topicId }) => names.get(topicId) ?? []))],
      deadLetterTopic: configs.get(id)?.[deadLetterKey],
    }),
  )
}

const overridesKey = 'max.connections.per.ip.overrides'
const addressLimitKeys = ['max.connections.per.ip', overridesKey]

/**
 * The configs that a new cluster accepts. A group's config can name only a dead-letter topic that exists and is enabled
 * for that, so the key is dropped for the groups in `withoutDeadLetters`. The connection limits in `addressLimits` are
 * dropped too: their exceptions name the hosts of the source cluster, so they could lock out the new brokers and clients.
 */
export function restorableConfigs({ topics, configs }: PointDocument): {
  readonly configs: PointDocument['configs']
  readonly withoutDeadLetters: readonly string[]
  readonly addressLimits: readonly (readonly [key: string, value: string])[]
} {
  const enabled = new Set(
    topics.flatMap((one) => (one.configs[deadLetterEnableKey] === 'true' ? one.name : [])),
  )
  const withoutDeadLetters: string[] = []
  const addressLimits: (readonly [string, string])[] = []
  const restorable = configs.map((config) => {
    if (config.resource.type === 'cluster' && (config.values[overridesKey] ?? '') !== '') {
      const entries = Object.entries(config.values)
      addressLimits.push(...entries.filter(([key]) => addressLimitKeys.includes(key)))
      const others = entries.filter(([key]) => !addressLimitKeys.includes(key))
      return { ...config, values: Object.fromEntries(others) }
    }
    const { [deadLetterKey]: topic = '', ...values } = config.values
    if (config.resource.type !== 'group' || topic === '' || enabled.has(topic)) return config
    withoutDeadLetters.push(config.resource.name)
    return { ...config, values }
  })
  return { configs: restorable, withoutDeadLetters, addressLimits }
}
