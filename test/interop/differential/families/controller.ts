/** What an admin client with `bootstrap.controllers` sends to a controller listener (KIP-919). */
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { clusterScript } from './cluster.ts'
import { timeoutMs } from './records.ts'

export function controllerScript(s: Session): Script {
  const name = s.name('a')
  const describeCluster = async (): Promise<unknown> =>
    s.send(
      'DescribeCluster',
      { includeClusterAuthorizedOperations: s.chance(0.5), endpointType: 2 },
      { minVersion: 1 },
    )
  // Kafka's controller relies on a broker to validate these requests, and resigns at some invalid ones.
  const alterConfig = async (): Promise<unknown> => {
    const resource = { resourceType: 2, resourceName: name }
    const configs = [
      { name: 'retention.ms', value: s.pick(['1000000000', 'x']), configOperation: s.int(2) },
    ]
    await s.send(
      'IncrementalAlterConfigs',
      { resources: [{ ...resource, configs }] },
      { isExact: true },
    )
    await s.awaitMetadata()
    const resources = [{ ...resource, configurationKeys: ['retention.ms'] }]
    return s.send('DescribeConfigs', { resources }, { isExact: true })
  }
  const reassignment = { name, partitions: [{ partitionIndex: 0, replicas: [1] }] }
  return {
    setup: async () => s.createTopics([name], 1),
    actions: [
      ...clusterScript(s).actions,
      alterConfig,
      describeCluster,
      describeCluster,
      async () =>
        s.send('ElectLeaders', {
          electionType: s.int(2),
          topicPartitions: [{ topic: name, partitions: [0] }],
          timeoutMs,
        }),
      async () =>
        s.send('AlterPartitionReassignments', {
          timeoutMs,
          allowReplicationFactorChange: true,
          topics: [reassignment],
        }),
      async () =>
        s.send('ListPartitionReassignments', {
          timeoutMs,
          topics: [{ name, partitionIndexes: [0] }],
        }),
    ],
  }
}
