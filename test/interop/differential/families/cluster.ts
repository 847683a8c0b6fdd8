/**
 * Requests about the cluster as a whole. Sequences share the cluster, so changes to features, brokers and voters are only
 * validated or name something that does not exist.
 */
import { utf8 } from '../../../../src/base/bytes.ts'
import { unknownId } from '../awkward.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { timeoutMs } from './records.ts'

const absentNode = 77

export function clusterScript(s: Session): Script {
  const key = s.name('g')
  const voter = { clusterId: null, voterId: absentNode, voterDirectoryId: unknownId }
  const updateFeatures = async (): Promise<unknown> => {
    const [feature, maxVersionLevel] = s.pick([
      ['group.version', 1],
      ['transaction.version', 2],
      ['metadata.version', 999],
      ['other', 1],
    ])
    // Version 0 cannot validate without applying.
    const version = s.version('UpdateFeatures', { minVersion: feature === 'other' ? 0 : 1 })
    const featureUpdates = [{ feature, maxVersionLevel, upgradeType: 1 }]
    return s.send(
      'UpdateFeatures',
      { timeoutMs, featureUpdates, validateOnly: true },
      { version, input: `${feature}=${maxVersionLevel}` },
    )
  }
  const findCoordinator = async (): Promise<unknown> =>
    s.send('FindCoordinator', { key, keyType: s.int(2), coordinatorKeys: [key] })
  return {
    setup: async () => Promise.resolve(),
    actions: [
      async () =>
        s.send(
          'ApiVersions',
          { clientSoftwareName: 'test', clientSoftwareVersion: '1.0' },
          { lane: 'versions' },
        ),
      async () =>
        s.send('DescribeCluster', {
          includeClusterAuthorizedOperations: s.chance(0.5),
          endpointType: 1,
        }),
      async () =>
        s.send('Metadata', { topics: [], includeClusterAuthorizedOperations: s.chance(0.5) }),
      async () =>
        s.send('DescribeQuorum', {
          topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
        }),
      findCoordinator,
      findCoordinator,
      updateFeatures,
      async () =>
        s.send(
          'UnregisterBroker',
          { brokerId: s.pick([absentNode, -1]) },
          { input: 'absent-node' },
        ),
      async () => s.send('RemoveRaftVoter', voter, { input: 'absent-node' }),
      async () =>
        s.send('AddRaftVoter', { ...voter, timeoutMs, listeners: [] }, { input: 'no-listeners' }),
      async () =>
        s.send(
          'SaslHandshake',
          { mechanism: 'PLAIN' },
          { input: 'plaintext-listener', lane: `sasl${s.exchanges.length}` },
        ),
      async () =>
        s.send(
          'SaslAuthenticate',
          { authBytes: utf8('\0user\0password') },
          { input: 'plaintext-listener', lane: `sasl${s.exchanges.length}` },
        ),
    ],
  }
}
