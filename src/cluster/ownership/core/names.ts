/**
 * The names and configs that features give to the topics they create. `topic-ownership.ts` recognizes those topics by
 * both, so a feature must take them from here.
 */

export type TopicConfigs = Readonly<Record<string, string>>

/** The last part of the name of a Streams application's internal topic. */
export const streamsRoles = ['changelog', 'repartition', 'subscriptions', 'answers'] as const
export type StreamsRole = (typeof streamsRoles)[number]

/** The name of a queue's retry topic, unless `retry.topic` is set. */
export function defaultRetryTopic(topic: string, group: string): string {
  return `${topic}.${group}.retry`
}

/**
 * A retry topic has these configs and an explicit retention. The size limit is the largest valid one: a retry record
 * has more headers than its job, and a scheduled record is measured before compression.
 */
export const retryTopicConfigs = {
  'cleanup.policy': 'delete',
  'max.message.bytes': '67108864',
} as const

/** The dead-letter topic of a job queue. */
export function deadJobsTopic(queue: string): string {
  return `${queue}.dead`
}

/** The manual's names for dead-letter topics end in `.dead`. Users create these topics, and may choose any name. */
export function isDeadLetterName(name: string): boolean {
  return name.endsWith('.dead')
}

/** The dead-letter topic of a share group's workers, unless `deadLetter` is set. It leaves space for `.settled`. */
export function defaultDeadLetterTopic(topic: string, group: string): string {
  const queue = queueOf(topic)
  const stem = group === queue ? queue : `${queue}.${group.replaceAll(/[^\w.-]/g, '_')}`
  return deadJobsTopic(stem.slice(0, 236))
}

/** The topics in which the dead jobs of a share group are looked for. */
export function deadLetterTopicsOf(topic: string, group: string): readonly string[] {
  return [...new Set([defaultDeadLetterTopic(topic, group), deadJobsTopic(queueOf(topic))])]
}

/** A dead-letter record has more headers than its job, so it needs a higher size limit. */
export const deadLetterTopicConfigs: TopicConfigs = { ...retryTopicConfigs }

/** The priority level of the jobs in a queue's own topic. */
export const normalPriority = 'normal'

/** The topic that holds the jobs of one priority level of a queue. */
export function priorityTopic(topic: string, level: string): string {
  return level === normalPriority ? topic : `${topic}.priority.${level}`
}

/** Whether a level may have this name. Some names would make its topic look like another kind of topic. */
export function isPriorityName(level: string): boolean {
  return /^[a-z][a-z\d-]{0,31}$/.test(level) && !['dead', 'retry', 'settled'].includes(level)
}

/** The inverse of `priorityTopic`, for every level but the normal one. */
export function priorityParentOf(name: string): string | undefined {
  const [, topic, level = ''] = /^(.+)\.priority\.([^.]+)$/.exec(name) ?? []
  return isPriorityName(level) && level !== normalPriority ? topic : undefined
}

/** The own topic of the queue to which a priority level's topic belongs. */
export function queueOf(topic: string): string {
  return priorityParentOf(topic) ?? topic
}

/** The queues among the topics of a share group. Levels and retry topics belong to their queue. */
export function queuesAmong(topics: readonly string[], group: string): readonly string[] {
  const retryTopics = new Set(topics.map((topic) => defaultRetryTopic(topic, group)))
  const own = topics.filter((topic) => !retryTopics.has(topic))
  return [...new Set(own.map((topic) => (own.includes(queueOf(topic)) ? queueOf(topic) : topic)))]
}

/** The priority level of the jobs in this topic. */
export function priorityOf(topic: string): string {
  return priorityParentOf(topic) === undefined
    ? normalPriority
    : topic.slice(topic.lastIndexOf('.') + 1)
}

/** The topic that lists the retried and deleted records of a dead-letter topic. */
export function settledTopic(deadLetterTopic: string): string {
  return `${deadLetterTopic}.settled`
}

/** The inverse of `settledTopic`. The name alone does not prove that a feature created the topic. */
export function settledParentOf(name: string): string | undefined {
  return /^(.+)\.settled$/.exec(name)?.[1]
}

export const settledTopicConfigs = {
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'cleanup.policy': 'delete',
} as const

/** The topic config that gives a topic an Iceberg table. */
export const tableModeKey = 'sluice.iceberg.mode'
/** The topic config that names its Iceberg table. */
export const tableNameKey = 'sluice.iceberg.name'

/** The group config that names the dead-letter topic to which brokers write for a share group. */
export const deadLetterKey = 'errors.deadletterqueue.topic.name'

/** The topic config that lets `deadLetterKey` name the topic. */
export const deadLetterEnableKey = 'errors.deadletterqueue.group.enable'

/** The topic that carries the interactive queries of a Streams application. */
export function tasksTopic(applicationId: string): string {
  return applicationTopic(applicationId, 'tasks')
}

/** Query requests and responses are useless after a minute. */
export const tasksTopicConfigs = { 'retention.ms': '600000' } as const

/** The topic that keeps the records that a Streams application's operators drop. Like a dead-letter topic, it outlives a reset. */
export function droppedRecordsTopic(applicationId: string): string {
  return applicationTopic(applicationId, 'dropped-records')
}

/** A dropped record stays until someone deletes it, and is larger than its input by its headers. */
export const droppedRecordsTopicConfigs = {
  ...retryTopicConfigs,
  'retention.ms': '-1',
  'retention.bytes': '-1',
} as const

/** The name that an internal topic has within its topology, such as `totals-repartition`. */
export function internalName(operator: string, role: StreamsRole): string {
  return `${operator}-${role}`
}

/** The name that an internal topic has in the cluster. */
export function applicationTopic(applicationId: string, name: string): string {
  return `${applicationId}-${name}`
}

export function changelogTopic(applicationId: string, store: { readonly name: string }): string {
  return applicationTopic(applicationId, internalName(store.name, 'changelog'))
}

/** Records of a repartition topic are purged once processed, never because of their age or size. */
export const repartitionTopicConfig = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
} as const

/** A row leaves a changelog only through its tombstone, because it expires by event time and not by the clock. */
export const changelogTopicConfig = { 'cleanup.policy': 'compact' } as const

export const connectorKinds = ['source', 'sink'] as const
type ConnectorKind = (typeof connectorKinds)[number]

/** The name also becomes part of a replication slot's, which allows few characters. */
export function isConnectorName(name: string): boolean {
  return /^[a-z][a-z\d_-]{0,47}$/.test(name)
}

/** The topic with a PostgreSQL connector's status and position. It is also a source's transactional ID. */
export function connectorTopic(name: string, kind: ConnectorKind): string {
  return `${name}.postgres-${kind}`
}

/** The inverse of `connectorTopic`. */
export function connectorOfTopic(
  topic: string,
): { readonly name: string; readonly kind: ConnectorKind } | undefined {
  const [name = ''] = topic.split('.', 1)
  const kind = connectorKinds.find((one) => topic === connectorTopic(name, one))
  return kind !== undefined && isConnectorName(name) ? { name, kind } : undefined
}

/** The topic that lists the rows that a source has delivered from an outbox. */
export function ledgerTopic(source: string): string {
  return `${source}.postgres-outbox`
}

/** The last entries must outlast any outage of the source, so only size limits a ledger. It holds about 5 million rows. */
export const ledgerTopicConfigs = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '268435456',
  'segment.bytes': '33554432',
} as const

/** Whether a topic is the state topic or the ledger of a connector. */
export function isConnectorsTopic(topic: string): boolean {
  const [name = ''] = topic.split('.', 1)
  return (
    connectorOfTopic(topic) !== undefined || (isConnectorName(name) && topic === ledgerTopic(name))
  )
}

/** Only the last record of each partition matters, so segments roll early for compaction. */
export const connectorTopicConfigs = {
  'cleanup.policy': 'compact',
  'segment.ms': '3600000',
  'max.message.bytes': '33554432',
} as const

/** The topic with the changes of a PostgreSQL table, named as Debezium names it. */
export function changeTopic(
  source: string,
  table: { readonly schema: string; readonly name: string },
): string {
  return [source, table.schema, table.name].map((part) => part.replaceAll(/[^\w-]/g, '_')).join('.')
}

/** A topic with keys retains every change for a week, and each row's last one indefinitely. */
export function changeTopicConfigs(hasKey: boolean): TopicConfigs {
  const weekMs = '604800000'
  const compaction = {
    'cleanup.policy': 'compact',
    'min.compaction.lag.ms': weekMs,
    'delete.retention.ms': weekMs,
  }
  return {
    'max.message.bytes': '33554432',
    ...(hasKey ? compaction : { 'cleanup.policy': 'delete' }),
  }
}
