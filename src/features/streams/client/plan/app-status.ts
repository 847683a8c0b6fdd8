/** Finds applications and fetches their watermarks and discard counts, for tools that do not have their topologies. */
import {
  applicationStatus,
  type ApplicationStatus,
} from '../../core/topology/application-status.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { readGroupFacts } from '../../../../client/admin/ownership-facts.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../../../client/errors.ts'
import { topicsById } from '../../../../client/group/topics-by-id.ts'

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
