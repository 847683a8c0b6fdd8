/** Finds the share groups that are ordered by key and read a topic, for the requests that would break their order. */
import { partitionIndex } from '../../../../base/id.ts'
import {
  groupConfig,
  type GroupConfig,
  groupResourcePrefix,
} from '../../../../config/settings/group-settings.ts'
import { queueLimitsOf } from '../../core/settings/queue-limits.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { type ShareBacklogs } from './share-backlogs.ts'

export interface OrderDeps extends BrokerDeps {
  readonly backlogs: ShareBacklogs
}

export interface OrderedReader {
  readonly groupId: string
  readonly config: GroupConfig
  /** If false, the group has read nothing yet, so any topic may turn out to be its queue. */
  readonly hasStarted: boolean
}

export async function orderedReadersOf(
  { metadata, nodeConfig, backlogs }: OrderDeps,
  topic: string,
): Promise<readonly OrderedReader[]> {
  const image = metadata.current()
  const topicId = image.topicIds.get(topic)
  const groupIds = [...image.configs.entries()].flatMap(([resource, values]) =>
    resource.startsWith(groupResourcePrefix) && queueLimitsOf(values).keyConcurrency !== undefined
      ? resource.slice(groupResourcePrefix.length)
      : [],
  )
  if (topicId === undefined || groupIds.length === 0) return []
  await backlogs.refresh()
  const readers = new Set(
    backlogs.of({ topicId, partition: partitionIndex(0) }).map(({ groupId }) => groupId),
  )
  return groupIds.flatMap((groupId) => {
    const config = groupConfig(image, nodeConfig, groupId)
    if (readers.has(groupId)) return { groupId, config, hasStarted: true }
    // The group of `client.jobs` has the name of its queue.
    const isOfItsName = image.topicIds.has(groupId) || config['sluice.share.definition'] !== ''
    const mayRead = isOfItsName ? groupId === queueOf(topic) : !backlogs.hasGroup(groupId)
    return mayRead ? { groupId, config, hasStarted: false } : []
  })
}
