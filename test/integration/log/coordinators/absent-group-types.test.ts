/** Tests that a node without a feature leaves the stored groups of that feature's type as they are. */
import { expect, test } from 'vitest'
import { nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import { nodeFeatures } from '../../../../src/features/node.ts'
import { Node } from '../../../../src/node/node.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { withBrokers } from '../broker/broker-fixture.ts'

const subtopology = {
  id: '0',
  sourceTopics: ['in'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [],
  copartitionGroups: [],
}
const settings = { 'offsets.topic.num.partitions': '1' }

function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value
}

test('share groups and streams groups survive a run of a node that lacks their types', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const { cluster } = fixture
      const node = fixture.node(1)
      const topicId = await fixture.topic('in', [1])
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['queue'] })
      await fixture.sleep(1000)
      const joining = { memberId: 'a', memberEpoch: 0 }
      const worker = { ...joining, groupId: 'queue', topicNames: ['in'] }
      valueOf(await fixture.request(1, 'share-group-heartbeat', worker))
      const topology = { epoch: 0, subtopologies: [subtopology] }
      const instance = { ...joining, groupId: 'shop', rebalanceTimeoutMs: 60_000, topology }
      valueOf(await fixture.request(1, 'streams-group-heartbeat', instance))
      const describe = async () => {
        const request = { groupIds: ['queue', 'shop'] }
        return valueOf(await fixture.request(1, 'describe-groups', request)).groups
      }
      const before = await describe()
      expect(before).toMatchObject([
        { type: 'share', members: [{ memberId: 'a' }] },
        { type: 'streams', members: [{ memberId: 'a' }] },
      ])

      cluster.stop(node, 'kill')
      const features = nodeFeatures.map(({ groups: _groups, ...rest }) => rest)
      const { ports } = cluster.clientMachine(node.machine)
      const reduced = await Node.start({
        ports,
        features,
        settings: node.settings,
        nodeId: nodeId(1),
      })
      await reduced.ready()
      // Longer than the members' sessions, and than the interval of the check for expired groups.
      await fixture.sleep(11 * 60_000)
      const partitions = [
        { topicId, partition: partitionIndex(0), offset: offset(0), metadata: '' },
      ]
      valueOf(await fixture.request(1, 'commit-offsets', { groupId: 'plain', partitions }))
      expect(valueOf(await fixture.request(1, 'list-groups', {})).groups).toMatchObject([
        { groupId: 'plain' },
      ])

      cluster.stop(node, 'kill')
      cluster.start(node)
      await fixture.until(() => fixture.isRunning(node))
      await fixture.sleep(1000)
      expect(await describe()).toEqual(before)
    },
    settings,
  )
})
