/**
 * Protects the state of Streams applications on a broker. Compaction keeps the records that an application still needs,
 * and a topic that has stores for its partitions gets no further partition.
 */
import { type NodeId } from '../../../base/id.ts'
import { tasksTopic } from '../../../cluster/ownership/core/names.ts'
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import { type BrokerService } from '../../../log/broker/broker-services.ts'
import { override } from '../../../log/broker/handlers/admin/keyed-state.ts'
import { offsetsTopic } from '../../../protocol/core/api/internal-topics.ts'
import { holdsCompaction } from '../core/topology/offset-metadata.ts'

const timeoutMs = 5000

export function streamsService(deps: ServiceDeps): BrokerService {
  return {
    handlers: {
      'streams-group-heartbeat': (request, context) =>
        deps.groups.handle('streams-group-heartbeat', request, context),
    },
    compactionHolds: {
      // Every application has a tasks topic.
      mayExist: () => {
        const suffix = tasksTopic('')
        return [...deps.metadata.current().topicIds.keys()].some((name) => name.endsWith(suffix))
      },
      isHold: holdsCompaction,
    },
    findKeyedState: async () => {
      const stateful = await fetchStatefulTopics(deps)
      return (topic) => streamsReason(topic, stateful)
    },
  }
}

function streamsReason(
  name: string,
  stateful: ReadonlySet<string> | undefined,
): string | undefined {
  if (stateful === undefined)
    return `A group coordinator is unavailable, so it is unknown whether a Streams application keeps state for each partition of ${name}. Try again, or ${override}.`
  return stateful.has(name)
    ? `A Streams application keeps state for each partition of ${name}. More partitions separate keys from their state. To rebuild that state from the records that the input still has, ${override}, and then reset the application.`
    : undefined
}

/** The inputs and changelogs of all subtopologies with stores. Undefined unless every group coordinator responds. */
async function fetchStatefulTopics(deps: BrokerDeps): Promise<ReadonlySet<string> | undefined> {
  const { topics, topicIds } = deps.metadata.current()
  const offsetsId = topicIds.get(offsetsTopic)
  // Without a changelog there is no state, so the request need not depend on the coordinators.
  const hasChangelog = topicIds.keys().some((name) => name.endsWith('-changelog'))
  if (offsetsId === undefined || !hasChangelog) return new Set()
  const leaders = new Set((topics.get(offsetsId)?.partitions ?? []).map(({ leader }) => leader))
  const lists = await Promise.all(
    Array.from(leaders, async (id) => (id === undefined ? undefined : statefulTopicsAt(deps, id))),
  )
  return lists.includes(undefined) ? undefined : new Set(lists.flatMap((list) => list ?? []))
}

async function statefulTopicsAt(
  { peerConnections }: BrokerDeps,
  coordinator: NodeId,
): Promise<readonly string[] | undefined> {
  const listing = { api: 'list-groups', request: { types: ['streams'] } } as const
  const listed = await peerConnections.request(coordinator, listing, { timeoutMs })
  if (listed?.ok !== true) return undefined
  const groupIds = listed.value.groups.map(({ groupId }) => groupId)
  if (groupIds.length === 0) return []
  const describing = { api: 'describe-groups', request: { groupIds } } as const
  const described = await peerConnections.request(coordinator, describing, { timeoutMs })
  if (described?.ok !== true || described.value.groups.some(({ error }) => error !== undefined))
    return undefined
  return described.value.groups
    .flatMap(({ topology }) => topology?.subtopologies ?? [])
    .filter(({ changelogTopics }) => changelogTopics.length > 0)
    .flatMap(({ sourceTopics, repartitionSourceTopics, changelogTopics }) => [
      ...sourceTopics,
      ...[...repartitionSourceTopics, ...changelogTopics].map(({ name }) => name),
    ])
}
