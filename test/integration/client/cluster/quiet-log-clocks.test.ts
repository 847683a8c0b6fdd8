/**
 * Checks that low-traffic logs are trimmed and compacted on time, even if their first records have timestamps in the
 * future.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { onCluster, type ClusterFixture } from '../cluster-fixture.ts'

const hourMs = 3_600_000

test('the metadata log is trimmed on time even if the clocks were an hour ahead when it started', async () => {
  const settings = {
    'metadata.log.max.record.bytes.between.snapshots': '100',
    'metadata.max.retention.bytes': '0',
  }
  const byAge = { 'metadata.max.retention.bytes': '-1', 'metadata.max.retention.ms': '20000' }
  const scenario = async (fixture: ClusterFixture): Promise<void> => {
    const { cluster } = fixture
    setClocks(fixture, hourMs)
    await using client = fixture.newClient()
    const { leaderId } = await client.admin.describeQuorum()
    const node = present(
      cluster.nodes.find(({ planned }) => planned.id !== leaderId),
      'a follower',
    )
    let topicCount = 0
    /** The log is only trimmed after a snapshot, and each new topic causes one. */
    const causeSnapshots = async (): Promise<void> => {
      for (let count = 0; count < 4; count++) {
        await client.admin.createTopic(`topic-${topicCount++}`, { assignments: [[leaderId]] })
        await fixture.sleep(100)
      }
    }
    const start = (): number =>
      present(cluster.partsOf(node), 'a running node').metadataLog.startOffset()
    // The follower falls behind, and restarts its log from a snapshot of the leader.
    cluster.stop(node, 'kill')
    await fixture.sleep(10_000)
    await causeSnapshots()
    Object.assign(node, { settings: { ...node.settings, ...byAge } })
    cluster.start(node)
    await fixture.sleep(2000)
    const initialStart = start()
    expect(initialStart).toBeGreaterThan(0)
    await causeSnapshots()
    setClocks(fixture, 0)
    await fixture.sleep(10_000)
    await causeSnapshots()
    expect(start()).toBe(initialStart)
    await fixture.sleep(11_000)
    await causeSnapshots()
    expect(start()).toBeGreaterThan(initialStart)
  }
  await onCluster(3, scenario, { settings })
})

test('a quiet log is compacted on time even if the clock was an hour ahead at its first record', async () => {
  const config = {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'min.cleanable.dirty.ratio': '0',
    'segment.ms': '5000',
  }
  const scenario = async (fixture: ClusterFixture): Promise<void> => {
    const node = present(fixture.cluster.nodes[0], 'a node')
    setClocks(fixture, hourMs)
    await using client = fixture.newClient()
    await client.admin.createTopic('prices', { partitions: 1, config })
    await using producer = client.producer()
    await producer.send('prices', { key: 'tea', value: 'old' })
    setClocks(fixture, 0)
    // The first record is checkpointed after 5 s, and its segment stays active for another 5 s.
    await fixture.sleep(12_000)
    // Once checkpointed, this record rolls a new segment, so the first can be compacted.
    await producer.send('prices', { key: 'tea', value: 'new' })
    await fixture.sleep(7000)
    const { hosted } = present(fixture.cluster.partsOf(node), 'a running node')
    const prices = [...hosted()].find(({ topicName }) => topicName === 'prices')
    expect(prices?.log.cleanedTo()).toBe(1)
  }
  await onCluster(1, scenario, { settings: { 'log.cleaner.backoff.ms': '500' } })
})

function setClocks({ cluster }: ClusterFixture, aheadMs: number): void {
  for (const { machine } of cluster.nodes) machine.wallSkewMs = aheadMs
}
