/** A valid request for each Kafka API of controller listeners, and a way to send it with SASL credentials. */
import { utf8 } from '../../src/base/bytes.ts'
import { controllerKafkaApis } from '../../src/protocol/kafka/core/apis/table.ts'
import { unknownId } from '../interop/differential/awkward.ts'
import { Connection } from '../interop/differential/connection.ts'
import { errorCodesOf, type Message, servedApi } from '../interop/differential/message.ts'

const timeoutMs = 30_000
const anyAcl = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}
const voter = { clusterId: null, voterId: 77, voterDirectoryId: unknownId }
const configs = [{ name: 'max.connections', configOperation: 0, value: '1000' }]
const configChange = { resources: [{ resourceType: 4, resourceName: '', configs }] }
const entity = [{ entityType: 'user', entityName: 'ann' }]

const requests: Readonly<Record<string, Message | undefined>> = {
  DescribeCluster: { endpointType: 2 },
  DescribeQuorum: {
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  },
  AddRaftVoter: { ...voter, timeoutMs, listeners: [{ name: 'C', host: '127.0.0.1', port: 1 }] },
  RemoveRaftVoter: voter,
  UnregisterBroker: { brokerId: 77 },
  UpdateFeatures: {
    timeoutMs,
    featureUpdates: [{ feature: 'transaction.version', maxVersionLevel: 2, upgradeType: 1 }],
  },
  DescribeConfigs: { resources: [{ resourceType: 4, resourceName: '', configurationKeys: null }] },
  AlterConfigs: configChange,
  IncrementalAlterConfigs: configChange,
  ElectLeaders: { electionType: 0, topicPartitions: null, timeoutMs },
  AlterPartitionReassignments: {
    timeoutMs,
    topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas: [1] }] }],
  },
  ListPartitionReassignments: { timeoutMs, topics: null },
  DescribeClientQuotas: { components: [], strict: false },
  AlterClientQuotas: {
    entries: [{ entity, ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }] }],
  },
  DescribeAcls: anyAcl,
  CreateAcls: {
    creations: [
      {
        resourceType: 4,
        resourceName: 'kafka-cluster',
        resourcePatternType: 3,
        principal: 'User:ann',
        host: '*',
        operation: 2,
        permissionType: 3,
      },
    ],
  },
  DeleteAcls: { filters: [anyAcl] },
  DescribeUserScramCredentials: { users: null },
  AlterUserScramCredentials: { deletions: [{ name: 'ann', mechanism: 1 }], upsertions: [] },
}

/** Groups the APIs by their first error code, or `closed`. `credentials` are a user name and a password, or nothing. */
export async function controllerApisByOutcome(
  address: string,
  ...credentials: readonly string[]
): Promise<Record<string, string[] | undefined>> {
  const port = Number(address.split(':').at(-1))
  const byOutcome: Record<string, string[] | undefined> = {}
  for (const { name } of controllerKafkaApis.map(({ schema }) => schema)) {
    if (/^(ApiVersions|Sasl\w+)$/.test(name)) continue
    const outcome = String(await outcomeOf(port, name, credentials))
    byOutcome[outcome] = [...(byOutcome[outcome] ?? []), name]
  }
  return byOutcome
}

async function outcomeOf(
  port: number,
  api: string,
  credentials: readonly string[],
): Promise<unknown> {
  const request = requests[api]
  if (request === undefined) throw new Error(`Add a request for ${api} to this file.`)
  const connection = new Connection(port)
  try {
    if (credentials.length > 0) {
      await connection.exchange('SaslHandshake', 1, { mechanism: 'PLAIN' })
      const authBytes = utf8(`\0${credentials.join('\0')}`)
      await connection.exchange('SaslAuthenticate', 2, { authBytes })
    }
    const response = await connection.exchange(api, Math.max(...servedApi(api).versions), request)
    return response['outcome'] ?? errorCodesOf(response).find((code) => code !== 0) ?? 0
  } finally {
    connection.close()
  }
}
