/**
 * Finds applications and their internal topics, and fetches their watermarks and discard counts, for tools that do not
 * have their topologies.
 */
import {
  applicationStatus,
  type ApplicationStatus,
} from '../../core/topology/application-status.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { readGroupFacts, readOverrides } from '../../../../client/admin/ownership-facts.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../../../client/errors.ts'
import { topicsById } from '../../../../client/group/topics-by-id.ts'
import { type TopicConfigs } from '../../../../cluster/ownership/core/names.ts'
import { idsOverlap } from '../../../../cluster/ownership/core/streams-topics.ts'
import { TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'
import { type ListOptions } from '../../../../client/cluster/request-all-brokers.ts'
import { type StreamsClient } from '../streams-options.ts'

const describeTimeoutMs = 30_000

/** Lists the streams groups. Unresponsive brokers are skipped. */
export async function listApplications(
  admin: Admin,
  timeoutMs: number,
): ReturnType<Admin['groups']['list']> {
  const groups = await admin.groups.list({ timeoutMs, onUnresponsiveBroker: () => undefined })
  return groups.filter(({ type }) => type === 'streams')
}

export async function fetchAppStatus(
  cluster: ClusterView,
  groupId: string,
  timeoutMs = 30_000,
): Promise<ApplicationStatus> {
  const deadline = { atMs: cluster.ports.clock.nowMs() + timeoutMs }
  const calls = new CoordinatorClient(cluster, { type: 'group', key: groupId })
  const [topics, [group], outcome] = await Promise.all([
    topicsById(cluster, deadline),
    readGroupFacts(cluster, [{ groupId, type: 'streams' }], deadline),
    calls.request(
      'fetch-offsets',
      { groupId, partitions: 'all', isStableRequired: false },
      deadline,
    ),
  ])
  if (!outcome.ok) throw errorOfRejection(outcome)
  const offsets = outcome.value.partitions.flatMap(({ topicId, partition, committed }) => {
    const topic = topics.get(topicId)?.name
    return topic === undefined ? [] : { topic, partition, metadata: committed?.metadata ?? '' }
  })
  return applicationStatus(offsets, group?.topology?.subtopologies)
}

/** Rejects if a broker does not list its groups, unless `options.onUnresponsiveBroker` is given. */
export async function findAppTopics(
  client: StreamsClient,
  applicationId: string,
  options: ListOptions = {},
): Promise<readonly string[]> {
  const { admin } = client
  const cluster = client.connection()
  const [topics, listed] = await Promise.all([admin.listTopics(), admin.groups.list(options)])
  const related = listed.filter(
    ({ groupId }) => groupId === applicationId || idsOverlap(groupId, applicationId),
  )
  const atMs = cluster.ports.clock.nowMs() + describeTimeoutMs
  const known = await readGroupFacts(cluster, related, { atMs })
  // The caller names the application, so its topics are found even after its group has expired.
  const groups = known.some(({ id }) => id === applicationId)
    ? known
    : [...known, { id: applicationId }]
  const ownedWith = (configs?: ReadonlyMap<string, TopicConfigs>): readonly string[] => {
    const facts = topics.map(({ name }) => ({ name, configs: configs?.get(name) }))
    return new TopicOwnership({ topics: facts, groups }).applicationTopics(applicationId)
  }
  return ownedWith(await readOverrides(cluster, { type: 'topic', names: ownedWith() }, { atMs }))
}
