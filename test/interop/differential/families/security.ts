/** ACLs and their enforcement on the anonymous user, client quotas and SCRAM credentials. */
import { errorCodesOf, type Message } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions, noMember, offsetActions } from './group-requests.ts'
import { fetchRequest, listOffsets, produceRequest, timeoutMs } from './records.ts'

const any = 1
const literal = 3
const prefixed = 4
const deny = 2
const allow = 3
/** ALL, READ, WRITE, DELETE, ALTER, DESCRIBE and DESCRIBE_CONFIGS. */
const operations = [2, 3, 4, 6, 7, 8, 10]

async function change(s: Session, api: string, request: Message): Promise<void> {
  if (errorCodesOf(await s.send(api, request)).includes(0)) await s.awaitMetadata()
}

export function aclsScript(s: Session): Script {
  const [topic, groupId, transactionalId] = ['a', 'g', 't'].map((name) => s.name(name))
  const resource = (): readonly [number, string] =>
    s.pick([
      [2, topic],
      [2, topic],
      [3, groupId],
      [5, transactionalId],
    ])
  const filter = (): Message => {
    const [resourceTypeFilter, resourceNameFilter] = resource()
    return {
      resourceTypeFilter,
      resourceNameFilter,
      patternTypeFilter: s.pick([any, 2, literal, prefixed]),
      principalFilter: s.pick([null, 'User:ANONYMOUS']),
      hostFilter: null,
      operation: s.pick([any, any, 3]),
      permissionType: s.pick([any, any, deny]),
    }
  }
  const create = async (): Promise<void> => {
    const [resourceType, resourceName] = resource()
    const creation = {
      resourceType,
      resourceName,
      resourcePatternType: s.pick([literal, prefixed]),
      principal: s.pick(['User:ANONYMOUS', 'User:*', 'User:other']),
      host: s.pick(['*', '127.0.0.1']),
      operation: s.pick(operations),
      permissionType: s.pick([allow, allow, deny]),
    }
    await change(s, 'CreateAcls', { creations: [creation] })
  }
  const remove = async (): Promise<void> => change(s, 'DeleteAcls', { filters: [filter()] })
  const describe = async (): Promise<unknown> => s.send('DescribeAcls', filter())
  return {
    setup: async () => s.createTopics([topic], 2),
    actions: [
      create,
      create,
      remove,
      remove,
      describe,
      describe,
      ...guarded(s, topic, transactionalId),
      ...offsetActions(s, groupId, [topic], () => noMember).slice(2),
      ...adminActions(s, groupId, 'DescribeGroups').slice(1),
    ],
  }
}

/** Valid requests whose result depends on the ACLs. */
function guarded(s: Session, topic: string, transactionalId: string): Action[] {
  const exact = { input: 'under-acls' }
  const send = (api: string, request: () => Message) => async () => s.send(api, request(), exact)
  return [
    send('Produce', () => produceRequest(s, topic, 0, { recordCount: 1 })),
    send('Fetch', () => fetchRequest(s, topic, [{ partition: 0, fetchOffset: 0 }])),
    async () => listOffsets(s, topic, { partitionIndex: 0 }, exact),
    send('Metadata', () => ({ topics: [{ name: topic }], includeTopicAuthorizedOperations: true })),
    send('DescribeConfigs', () => ({
      resources: [{ resourceType: 2, resourceName: topic, configurationKeys: ['cleanup.policy'] }],
    })),
    send('DeleteRecords', () => ({
      topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 0 }] }],
      timeoutMs,
    })),
    send('CreatePartitions', () => ({
      topics: [{ name: topic, count: 3, assignments: null }],
      timeoutMs,
      validateOnly: true,
    })),
    send('DescribeProducers', () => ({ topics: [{ name: topic, partitionIndexes: [0] }] })),
    send('InitProducerId', () => ({ transactionalId, transactionTimeoutMs: 60_000 })),
    send('DescribeTransactions', () => ({ transactionalIds: [transactionalId] })),
    send('FindCoordinator', () => ({
      key: transactionalId,
      keyType: 1,
      coordinatorKeys: [transactionalId],
    })),
  ]
}

export function usersScript(s: Session): Script {
  const name = s.name('u')
  const entity = (): Message[] =>
    s
      .pick([['user'], ['client-id'], ['user', 'client-id']])
      .map((entityType) => ({ entityType, entityName: name }))
  const alterQuota = async (): Promise<void> => {
    const key = s.pick([
      'producer_byte_rate',
      'consumer_byte_rate',
      'request_percentage',
      'controller_mutation_rate',
    ])
    const ops = [{ key, value: s.pick([50, 1_000_000]), remove: s.chance(0.3) }]
    await change(s, 'AlterClientQuotas', {
      entries: [{ entity: entity(), ops }],
      validateOnly: s.chance(0.3),
    })
  }
  const describeQuotas = async (): Promise<unknown> => {
    const components = entity().map(({ entityType }) => ({ entityType, matchType: 0, match: name }))
    return s.send('DescribeClientQuotas', { components, strict: s.chance(0.5) })
  }
  const alterCredential = async (): Promise<void> => {
    const mechanism = 1 + s.int(2)
    const upsertion = {
      name,
      mechanism,
      iterations: s.pick([4096, 16_384]),
      salt: new Uint8Array(16).fill(1),
      saltedPassword: new Uint8Array(32 * mechanism).fill(2),
    }
    await change(
      s,
      'AlterUserScramCredentials',
      s.chance(0.6) ? { upsertions: [upsertion] } : { deletions: [{ name, mechanism }] },
    )
  }
  const describeCredentials = async (): Promise<unknown> =>
    s.send('DescribeUserScramCredentials', { users: [{ name }] })
  return {
    setup: async () => Promise.resolve(),
    actions: [
      alterQuota,
      describeQuotas,
      describeQuotas,
      alterCredential,
      describeCredentials,
      describeCredentials,
    ],
  }
}
