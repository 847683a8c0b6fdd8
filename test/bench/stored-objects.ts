/**
 * Creates the objects that a node stores, one at a time and with as few requests as possible. Used to check that an idle
 * node's work does not grow with them. The cluster must have one broker, with ID 1.
 */
import { type Client } from '../../src/app/sdk/index.ts'
import { nodeId, offset, partitionIndex, type TopicId } from '../../src/base/id.ts'
import { type Outcome } from '../../src/protocol/core/api/error-code.ts'
import { type Acl } from '../../src/protocol/core/security/acl.ts'
import { CoordinatorClient } from '../../src/client/cluster/coordinator-client.ts'
import { keepAlive } from '../../src/runtime/background.ts'

/** Settings that enable ACLs without authentication. */
export const aclSettings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

const partition = partitionIndex(0)
const forever = { atMs: Infinity }

export function numberedAcl(index: number): Acl {
  return {
    resourceType: 'topic',
    patternType: 'literal',
    name: `topic-${index}`,
    principal: `User:user-${index}`,
    host: '*',
    operation: 'read',
    permission: 'allow',
  }
}

export async function addTransactionalId(client: Client, key: string): Promise<void> {
  const coordinator = new CoordinatorClient(client.connection(), { type: 'transaction', key })
  const request = { transactionalId: key, transactionTimeoutMs: 60_000 }
  valueOf(await coordinator.request('init-producer-id', request, forever))
}

/** Creates a consumer group without members that has one committed offset. */
export async function addGroup(client: Client, groupId: string, topicId: TopicId): Promise<void> {
  const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: groupId })
  const partitions = [{ topicId, partition, offset: offset(0), metadata: '' }]
  valueOf(await coordinator.request('commit-offsets', { groupId, partitions }, forever))
}

/** Creates a share group whose only member has fetched from partition 0 of the topic, and has then left. */
export async function addShareGroup(
  client: Client,
  groupId: string,
  topic: { readonly name: string; readonly id: TopicId },
): Promise<void> {
  const coordinator = new CoordinatorClient(client.connection(), { type: 'group', key: groupId })
  const member = { groupId, memberId: 'member' }
  const join = { ...member, memberEpoch: 0, topicNames: [topic.name] }
  valueOf(await coordinator.request('share-group-heartbeat', join, forever))
  const partitions = [{ topicId: topic.id, partition, acknowledgements: [] }]
  const fetch = { ...member, waitMsMax: 0, bytesMax: 1024, recordCountMax: 1, partitions }
  const cluster = client.connection()
  // A request on a stream does not keep the process alive, so the benchmark would exit while it waits.
  const timer = keepAlive(cluster.ports.clock)
  const { partitions: fetched } = valueOf(
    await cluster
      .request(nodeId(1), 'share-fetch', fetch, { timeoutMs: 60_000 })
      .finally(() => timer?.cancel()),
  )
  for (const { error } of fetched) if (error !== undefined) throw new Error(error.message)
  valueOf(
    await coordinator.request('share-group-heartbeat', { ...member, memberEpoch: -1 }, forever),
  )
}

function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw new Error(`${outcome.code}: ${outcome.message}`)
  return outcome.value
}
