/** Tests a broker whose disk has been filled by another program. */
import { expect, test } from 'vitest'
import { type BrokerFixture, offsetsOf, withBrokers } from '../broker-fixture.ts'

const mib = 1024 * 1024

function stateOf(fixture: BrokerFixture): string | undefined {
  return fixture.node(1).node?.status().broker?.directories[0]?.state
}

test.each(['kill', 'shutdown'])(
  'after a %s, a broker starts on a full disk, serves reads and frees the space of a deleted topic',
  async (how) => {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const node = fixture.node(1)
      const kept = await fixture.topic('kept', [1])
      const junk = await fixture.topic('junk', [1], { 'file.delete.delay.ms': '0' })
      await fixture.produce(1, kept)
      for (let n = 0; n < 12; n++) await fixture.produce(1, junk, { values: ['x'.repeat(900_000)] })
      await fixture.sleep(2000)
      if (how === 'shutdown') await node.node?.shutdown()
      fixture.cluster.stop(node, 'kill')
      node.machine.disk.capacityBytes = node.machine.disk.usedBytes()
      fixture.cluster.start(node)
      await fixture.until(() => fixture.replica(1, 'kept')?.state.leader() !== undefined)
      expect(offsetsOf(await fixture.fetch(1, kept))).toEqual([0])
      expect((await fixture.produce(1, kept)).error?.code).toBe('STORAGE_FULL')
      expect(await fixture.request(1, 'delete-topics', { names: ['junk'] })).toMatchObject({
        ok: true,
      })
      await fixture.until(() => stateOf(fixture) === 'online')
      expect(await fixture.produce(1, kept)).toMatchObject({ baseOffset: 1 })
    }
    await withBrokers(1, play, { 'log.dir.reserve.bytes': String(20 * mib) })
  },
)

test('a directory that rejects new logs is logged once, not for each partition and attempt', async () => {
  await withBrokers(1, async (fixture) => {
    const { faults } = fixture.node(1).machine.disk
    faults.inject({
      on: 'write',
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    })
    const topics = [{ name: 't', partitionCount: 20, replicationFactor: 1, configs: {} }]
    await fixture.request(1, 'create-topics', { topics, validateOnly: false })
    await fixture.sleep(5000)
    const lines = fixture.cluster.telemetry.lines()
    expect(lines.filter(({ event }) => event === 'log-not-created')).toHaveLength(1)
    faults.clear()
    await fixture.until(() => fixture.node(1).node?.status().broker?.leaderCount === 20)
  })
})
