/** Finds the internal topics of an application, for tools that do not have its topology. */
import { type TopicConfigs } from '../../../../cluster/ownership/core/names.ts'
import { idsOverlap } from '../../../../cluster/ownership/core/streams-topics.ts'
import { TopicOwnership } from '../../../../cluster/ownership/core/topic-ownership.ts'
import { readGroupFacts, readOverrides } from '../../../../client/admin/ownership-facts.ts'
import { type ListOptions } from '../../../../client/cluster/request-all-brokers.ts'
import { type StreamsClient } from '../streams-options.ts'

const describeTimeoutMs = 30_000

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
