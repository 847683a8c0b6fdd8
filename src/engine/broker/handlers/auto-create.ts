/**
 * `auto.create.topics.enable`: when a client asks for the metadata of a topic that does not exist, the active
 * controller makes it with the cluster's defaults. Internal topics are made by the parts that use them; producers
 * use `__scheduled`, so that one is made in the same way, whatever the setting says.
 */
import { type ItemError } from '../../../core/api/error-code.ts'
import { adminEntryCountMax } from '../../../core/api/entry-check.ts'
import { type NewTopic } from '../../../core/api/cluster-admin.ts'
import { scheduledTopic } from '../../../core/api/internal-topics.ts'
import { type MetadataRequest } from '../../../core/api/metadata.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { dynamicSetting } from '../../../core/config/effective-config.ts'
import { knowsExtensions } from '../../../core/metadata/features.ts'
import { countMachines } from '../../../core/metadata/machines.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { forward } from './forward.ts'

/** How long this broker waits for its image to show the topics that the controller made. */
const learnMsMax = 2000
const internalPrefix = '__'

/** The topics of a request that are to be made. */
export function topicsToCreate(
  parts: BrokerParts,
  { topics, createsNothing }: MetadataRequest,
): readonly NewTopic[] {
  if (typeof topics === 'string' || createsNothing === true) return []
  const image = parts.metadata.current()
  const missing = topics.filter((name) => !image.topicIds.has(name))
  const isOn = (): boolean => dynamicSetting(image, parts.viewer, 'auto.create.topics.enable')
  const isWanted = missing.includes(scheduledTopic) && knowsExtensions(image)
  const own = isWanted ? [newScheduledTopic(parts)] : []
  if (missing.length === 0 || !isOn()) return own
  const names = [...new Set(missing)].filter((name) => !name.startsWith(internalPrefix))
  return [...own, ...names.map((name) => ({ name, configs: {} }))].slice(0, adminEntryCountMax)
}

function newScheduledTopic({ viewer: { settings }, metadata }: BrokerParts): NewTopic {
  const machineCount = countMachines(metadata.current().brokers.values())
  return {
    name: scheduledTopic,
    partitionCount: settings['scheduled.topic.num.partitions'],
    replicationFactor: Math.min(settings['scheduled.topic.replication.factor'], machineCount),
    configs: {
      'cleanup.policy': 'compact',
      'segment.bytes': '104857600',
      // The limit that counts is that of each record's own topic.
      'max.message.bytes': '16777216',
      // A shipment that was sent must not be forgotten in a power loss: its records would go again.
      flush: 'ack',
    },
  }
}

/** Makes topics and waits until this broker knows them. Returns why some were not made, by name. */
export async function createTopics(
  parts: BrokerParts,
  topics: readonly NewTopic[],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal' | 'onTopicMade'>,
): Promise<ReadonlyMap<string, ItemError>> {
  const names = topics.map(({ name }) => name)
  const outcome = await forward(parts, 'create-topics', { topics, validateOnly: false }, context)
  if (!outcome.ok) return new Map(names.map((name) => [name, outcome]))
  const refused = new Map<string, ItemError>()
  for (const { name, error } of outcome.value.topics)
    if (error === undefined) context.onTopicMade?.(name)
    else if (error.code !== 'TOPIC_ALREADY_EXISTS') refused.set(name, error)
  const made = names.filter((name) => !refused.has(name))
  const { clock } = parts.ports
  await parts.metadata.published.until(
    () => made.every((name) => parts.metadata.current().topicIds.has(name)),
    { ...(context.signal && { signal: context.signal }), timeout: { clock, ms: learnMsMax } },
  )
  return refused
}
