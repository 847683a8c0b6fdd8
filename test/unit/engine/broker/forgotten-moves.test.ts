/** Tests that a log directory move is cancelled when its replica is reassigned away. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type BrokerStage, onBrokers } from './stage.ts'

const topicPartition = { topic: 't', partition: partitionIndex(0) }
const slow = {
  'log.dirs': '/data,/more',
  'replica.alter.log.dirs.io.max.bytes.per.second': '4096',
}

async function reassign(stage: BrokerStage, ids: readonly number[]): Promise<void> {
  const partitions = [{ ...topicPartition, replicas: ids.map((id) => nodeId(id)) }]
  await stage.request(1, 'alter-reassignments', { partitions })
  await stage.until(
    () => stage.replica(1, 't')?.state.registration()?.replicas.join() === ids.join(),
  )
}

test('a move whose future log was deleted as a stray does not restart when the replica returns', async () => {
  const play = async (stage: BrokerStage): Promise<void> => {
    const { cluster } = stage
    const node = stage.node(3)
    const id = await stage.topic('t', [1, 3])
    for (let count = 0; count < 20; count++)
      await stage.produce(1, id, { values: ['v'.repeat(6000)] })
    const path = stage.replica(3, 't')?.log.directory().path === '/data' ? '/more' : '/data'
    await stage.request(3, 'alter-replica-log-dirs', { moves: [{ ...topicPartition, path }] })
    await stage.sleep(1000)
    cluster.stop(node, 'kill')
    await reassign(stage, [1])
    cluster.start(node)
    await stage.sleep(90_000) // `file.delete.delay.ms` is one minute.
    const startCount = (): number =>
      cluster.telemetry.lines().filter(({ event }) => event === 'log-move-started').length
    const countBefore = startCount()
    await reassign(stage, [1, 3])
    await stage.sleep(3000)
    expect(stage.replica(3, 't')?.log.endOffset()).toBe(20)
    expect(startCount()).toBe(countBefore)
  }
  await onBrokers(3, play, slow)
})
