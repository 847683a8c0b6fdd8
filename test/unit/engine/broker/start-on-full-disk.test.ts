/** Tests a broker whose disk has been filled by another program. */
import { expect, test } from 'vitest'
import { type BrokerStage, offsetsOf, onBrokers } from './stage.ts'

const mib = 1024 * 1024

function stateOf(stage: BrokerStage): string | undefined {
  return stage.node(1).node?.status().broker?.directories[0]?.state
}

test.each(['kill', 'shutdown'])(
  'after a %s, a broker starts on a full disk, serves reads and frees the space of a deleted topic',
  async (how) => {
    const play = async (stage: BrokerStage): Promise<void> => {
      const node = stage.node(1)
      const kept = await stage.topic('kept', [1])
      const junk = await stage.topic('junk', [1], { 'file.delete.delay.ms': '0' })
      await stage.produce(1, kept)
      for (let n = 0; n < 12; n++) await stage.produce(1, junk, { values: ['x'.repeat(900_000)] })
      await stage.sleep(2000)
      if (how === 'shutdown') await node.node?.shutdown()
      stage.cluster.stop(node, 'kill')
      node.machine.disk.capacityBytes = node.machine.disk.usedBytes()
      stage.cluster.start(node)
      await stage.until(() => stage.replica(1, 'kept')?.state.leader() !== undefined)
      expect(offsetsOf(await stage.fetch(1, kept))).toEqual([0])
      expect((await stage.produce(1, kept)).error?.code).toBe('STORAGE_FULL')
      expect(await stage.request(1, 'delete-topics', { names: ['junk'] })).toMatchObject({
        ok: true,
      })
      await stage.until(() => stateOf(stage) === 'online')
      expect(await stage.produce(1, kept)).toMatchObject({ baseOffset: 1 })
    }
    await onBrokers(1, play, { 'log.dir.reserve.bytes': String(20 * mib) })
  },
)

test('a directory that rejects new logs is logged once, not for each partition and attempt', async () => {
  await onBrokers(1, async (stage) => {
    const { faults } = stage.node(1).machine.disk
    faults.inject({
      on: 'write',
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    })
    const topics = [{ name: 't', partitionCount: 20, replicationFactor: 1, configs: {} }]
    await stage.request(1, 'create-topics', { topics, validateOnly: false })
    await stage.sleep(5000)
    const lines = stage.cluster.telemetry.lines()
    expect(lines.filter(({ event }) => event === 'log-not-created')).toHaveLength(1)
    faults.clear()
    await stage.until(() => stage.node(1).node?.status().broker?.leaderCount === 20)
  })
})
