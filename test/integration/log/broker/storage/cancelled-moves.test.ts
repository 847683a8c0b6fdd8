/** Tests that a log directory move is cancelled when its replica is reassigned away. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../../src/base/id.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

const topicPartition = { topic: 't', partition: partitionIndex(0) }
const slow = {
  'log.dirs': '/data,/more',
  'replica.alter.log.dirs.io.max.bytes.per.second': '4096',
}

async function reassign(fixture: BrokerFixture, ids: readonly number[]): Promise<void> {
  const partitions = [{ ...topicPartition, replicas: ids.map((id) => nodeId(id)) }]
  await fixture.request(1, 'alter-reassignments', { partitions })
  await fixture.until(
    () => fixture.replica(1, 't')?.state.registration()?.replicas.join() === ids.join(),
  )
}

test('a move whose future log was deleted as a stray does not restart when the replica returns', async () => {
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const { cluster } = fixture
    const node = fixture.node(3)
    const id = await fixture.topic('t', [1, 3])
    for (let count = 0; count < 20; count++)
      await fixture.produce(1, id, { values: ['v'.repeat(6000)] })
    const path = fixture.replica(3, 't')?.log.directory().path === '/data' ? '/more' : '/data'
    await fixture.request(3, 'alter-replica-log-dirs', { moves: [{ ...topicPartition, path }] })
    await fixture.sleep(1000)
    cluster.stop(node, 'kill')
    await reassign(fixture, [1])
    cluster.start(node)
    await fixture.sleep(90_000) // `file.delete.delay.ms` is one minute.
    const startCount = (): number =>
      cluster.telemetry.lines().filter(({ event }) => event === 'log-move-started').length
    const countBefore = startCount()
    await reassign(fixture, [1, 3])
    await fixture.sleep(3000)
    expect(fixture.replica(3, 't')?.log.endOffset()).toBe(20)
    expect(startCount()).toBe(countBefore)
  }
  await withBrokers(3, play, slow)
})
