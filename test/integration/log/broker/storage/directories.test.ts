/** Tests brokers with several log directories (JBOD). */
import { expect, test } from 'vitest'
import { type DirectoryState } from '../../../../../src/log/storage/partition-log.ts'
import { withBrokers, type BrokerFixture } from '../broker-fixture.ts'

const settings = { 'log.dirs': '/data,/more' }

function statesOf(fixture: BrokerFixture, id: number): readonly (DirectoryState | undefined)[] {
  return (
    fixture
      .node(id)
      .node?.status()
      .broker?.directories.map(({ state }) => state) ?? []
  )
}

function fail(fixture: BrokerFixture, id: number, path: string): void {
  const fault = { code: 'io', afterCount: 0, isPersistent: true, pathPrefix: path } as const
  fixture.node(id).machine.disk.faults.inject({ ...fault, on: 'write' })
  fixture.node(id).machine.disk.faults.inject({ ...fault, on: 'sync' })
}

function directoryOf(fixture: BrokerFixture, id: number, topic: string): string | undefined {
  return fixture.replica(id, topic)?.log.directory().path
}

test('a failed directory takes only its own partitions offline, and their leadership moves', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const one = await fixture.topic('one', [1, 2, 3])
      const two = await fixture.topic('two', [1, 2, 3])
      expect([directoryOf(fixture, 1, 'one'), directoryOf(fixture, 1, 'two')]).toEqual([
        '/data',
        '/more',
      ])
      await fixture.produce(1, one)
      fail(fixture, 1, '/data/')
      await fixture.produce(1, one)
      await fixture.until(() => fixture.replica(2, 'one')?.state.registration()?.leader !== 1)
      await fixture.until(() => fixture.replica(2, 'one')?.state.registration()?.isr.length === 2)
      expect(statesOf(fixture, 1)).toEqual(['offline', 'online'])
      expect(fixture.node(1).incarnation).toBe(1)
      expect(await fixture.produce(1, two)).toMatchObject({ baseOffset: 0 })
      expect(fixture.replica(1, 'two')?.state.registration()?.isr).toHaveLength(3)
      expect(await fixture.produce(await fixture.leaderOf('one'), one)).toMatchObject({
        logStartOffset: 0,
      })
      const before = fixture.replica(1, 'one')?.log.endOffset()
      await fixture.sleep(1000)
      expect(fixture.replica(1, 'one')?.log.endOffset()).toBe(before)
    },
    settings,
  )
})

test('after a restart with a failed directory, the other directory is served immediately', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      await fixture.topic('one', [1, 2, 3])
      const two = await fixture.topic('two', [1])
      await fixture.produce(1, two)
      const { disk } = fixture.node(1).machine
      fail(fixture, 1, '/data/')
      fixture.cluster.stop(fixture.node(1), 'kill')
      disk.faults.inject({
        on: 'read',
        code: 'io',
        afterCount: 0,
        isPersistent: true,
        pathPrefix: '/data/',
      })
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.isRunning(fixture.node(1)))
      expect(statesOf(fixture, 1)).toEqual(['online', 'offline'])
      await fixture.until(() => fixture.replica(1, 'two')?.state.leader() !== undefined)
      expect(await fixture.produce(1, two)).toMatchObject({ baseOffset: 1 })
      await fixture.sleep(500)
      expect(fixture.replica(1, 'one')).toBeUndefined()
      expect(fixture.replica(2, 'one')?.state.registration()?.isr).toEqual([2, 3])
      disk.faults.clear()
      fixture.cluster.stop(fixture.node(1), 'kill')
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.replica(2, 'one')?.state.registration()?.isr.length === 3)
      expect(directoryOf(fixture, 1, 'one')).toBe('/data')
    },
    settings,
  )
})

test('a node stops when all of its log directories have failed, and lists them', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const one = await fixture.topic('one', [1])
      const two = await fixture.topic('two', [1])
      fail(fixture, 1, '/data/')
      fail(fixture, 1, '/more/')
      await Promise.all([fixture.produce(1, one), fixture.produce(1, two)])
      await fixture.until(() => fixture.node(1).node === undefined)
      const failure = fixture.cluster.telemetry.lines().find(({ event }) => event === 'node-failed')
      expect(String(failure?.fields['cause'])).toContain(
        'Every log directory of this broker is offline (/data, /more)',
      )
    },
    settings,
  )
})

test('the directories of a node share the tail cache', async () => {
  const readsWith = async (dirs: string): Promise<number> => {
    let reads = -1
    await withBrokers(
      1,
      async (fixture) => {
        const id = await fixture.topic('t', [1])
        for (let count = 0; count < 4; count++)
          await fixture.produce(1, id, { values: ['x'.repeat(70_000)] })
        await fixture.sleep(1000) // Wait for the checkpoint, so that the cache may evict the batches.
        const { faults } = fixture.node(1).machine.disk
        const before = faults.count('read')
        expect((await fixture.fetch(1, id, { from: 0 }))?.records).not.toHaveLength(0)
        reads = faults.count('read') - before
      },
      { 'log.dirs': dirs, 'log.tail.cache.bytes': '400000', 'log.scrub.interval.ms': '0' },
    )
    return reads
  }
  expect(await readsWith('/data')).toBe(0)
  expect(await readsWith('/data,/more')).toBeGreaterThan(0)
})
