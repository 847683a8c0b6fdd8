/** Tests when a partition leader acknowledges a transaction marker. */
import { expect, test } from 'vitest'
import { incarnationId, nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { withBrokers } from './broker-fixture.ts'

test('a marker is acknowledged only once the followers have it', async () => {
  await withBrokers(3, async (fixture) => {
    await fixture.produce(1, await fixture.topic('t', [1, 2]))
    const topics = [{ topic: 't', partitions: [partitionIndex(0)] }]
    const marker = { producerId: 7, producerEpoch: 1, isCommit: true, coordinatorEpoch: 0, topics }
    const broker = {
      brokerId: nodeId(3),
      incarnationId: incarnationId('A'.repeat(22)),
      directoryIds: [],
    }
    const hello = { protocolMin: 1, protocolMax: 1, clientId: 'coordinator', features: [], broker }
    // Slow enough to outlast the leader's write, but not for the follower to leave the ISR.
    fixture.node(2).machine.disk.extraLatencyMs = () => 400
    expect(
      await fixture.request(1, 'write-transaction-markers', { markers: [marker] }, { hello }),
    ).toMatchObject({ value: { failed: [] } })
    expect(fixture.replica(2, 't')?.log.durableOffset()).toBe(2)
  })
})
