/** Finds the internal topics of an application, for tools that do not have its topology. */
import { idsOverlap, type KnownApplication, ownTopics } from '../../../core/client/own-topics.ts'
import { type ListOptions } from '../../client/cluster/request-all-brokers.ts'
import { CoordinatorClient } from '../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../client/errors.ts'
import { type StreamsClient } from '../streams-options.ts'

const describeTimeoutMs = 30_000

/** Rejects if a broker does not list its groups, unless `options.onSilentBroker` is given. */
export async function findAppTopics(
  client: StreamsClient,
  applicationId: string,
  options: ListOptions = {},
): Promise<readonly string[]> {
  const { admin } = client
  const [topics, groups] = await Promise.all([admin.listTopics(), admin.groups.list(options)])
  const known = await Promise.all(
    groups
      .filter(({ groupId }) => groupId === applicationId || idsOverlap(groupId, applicationId))
      .map(async ({ groupId: id, type }) => (type === 'streams' ? describe(client, id) : { id })),
  )
  return ownTopics(
    known.find(({ id }) => id === applicationId) ?? { id: applicationId },
    known.filter(({ id }) => id !== applicationId),
    topics.map(({ name }) => name),
  )
}

async function describe(client: StreamsClient, id: string): Promise<KnownApplication> {
  const cluster = client.connection()
  const calls = new CoordinatorClient(cluster, { type: 'group', key: id })
  const atMs = cluster.ports.clock.nowMs() + describeTimeoutMs
  const outcome = await calls.request('describe-groups', { groupIds: [id] }, { atMs })
  if (!outcome.ok) throw errorOfRejection(outcome)
  return { id, topology: outcome.value.groups[0]?.topology }
}
