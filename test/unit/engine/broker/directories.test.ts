/** Tests brokers with several log directories (JBOD). */
import { expect, test } from 'vitest'
import { type DirectoryState } from '../../../../src/engine/storage/partition-log.ts'
import { onBrokers, type BrokerStage } from './stage.ts'

const settings = { 'log.dirs': '/data,/more' }

function statesOf(stage: BrokerStage, id: number): readonly (DirectoryState | undefined)[] {
  return (
    stage
      .node(id)
      .node?.status()
      .broker?.directories.map(({ state }) => state) ?? []
  )
}

function fail(stage: BrokerStage, id: number, path: string): void {
  const fault = { code: 'io', afterCount: 0, isPersistent: true, pathPrefix: path } as const
  stage.node(id).machine.disk.faults.inject({ ...fault, on: 'write' })
  stage.node(id).machine.disk.faults.inject({ ...fault, on: 'sync' })
}

function homeOf(stage: BrokerStage, id: number, topic: string): string | undefined {
  return stage.replica(id, topic)?.log.directory().path
}

test('a failed directory takes only its own partitions offline, and their leadership moves', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const one = await stage.topic('one', [1, 2, 3])
      const two = await stage.topic('two', [1, 2, 3])
      expect([homeOf(stage, 1, 'one'), homeOf(stage, 1, 'two')]).toEqual(['/data', '/more'])
      await stage.produce(1, one)
      fail(stage, 1, '/data/')
      await stage.produce(1, one)
      await stage.until(() => stage.replica(2, 'one')?.state.registration()?.leader !== 1)
      await stage.until(() => stage.replica(2, 'one')?.state.registration()?.isr.length === 2)
      expect(statesOf(stage, 1)).toEqual(['offline', 'online'])
      expect(stage.node(1).incarnation).toBe(1)
      expect(await stage.produce(1, two)).toMatchObject({ baseOffset: 0 })
      expect(stage.replica(1, 'two')?.state.registration()?.isr).toHaveLength(3)
      expect(await stage.produce(await stage.leaderOf('one'), one)).toMatchObject({
        logStartOffset: 0,
      })
      const before = stage.replica(1, 'one')?.log.endOffset()
      await stage.sleep(1000)
      expect(stage.replica(1, 'one')?.log.endOffset()).toBe(before)
    },
    settings,
  )
})

test('after a restart with a failed directory, the other directory is served immediately', async () => {
  await onBrokers(
    3,
    async (stage) => {
      await stage.topic('one', [1, 2, 3])
      const two = await stage.topic('two', [1])
      await stage.produce(1, two)
      const { disk } = stage.node(1).machine
      fail(stage, 1, '/data/')
      stage.cluster.stop(stage.node(1), 'kill')
      disk.faults.inject({
        on: 'read',
        code: 'io',
        afterCount: 0,
        isPersistent: true,
        pathPrefix: '/data/',
      })
      stage.cluster.start(stage.node(1))
      await stage.until(() => stage.isRunning(stage.node(1)))
      expect(statesOf(stage, 1)).toEqual(['online', 'offline'])
      await stage.until(() => stage.replica(1, 'two')?.state.leader() !== undefined)
      expect(await stage.produce(1, two)).toMatchObject({ baseOffset: 1 })
      await stage.sleep(500)
      expect(stage.replica(1, 'one')).toBeUndefined()
      expect(stage.replica(2, 'one')?.state.registration()?.isr).toEqual([2, 3])
      disk.faults.clear()
      stage.cluster.stop(stage.node(1), 'kill')
      stage.cluster.start(stage.node(1))
      await stage.until(() => stage.replica(2, 'one')?.state.registration()?.isr.length === 3)
      expect(homeOf(stage, 1, 'one')).toBe('/data')
    },
    settings,
  )
})

test('a node stops when all of its log directories have failed, and lists them', async () => {
  await onBrokers(
    1,
    async (stage) => {
      const one = await stage.topic('one', [1])
      const two = await stage.topic('two', [1])
      fail(stage, 1, '/data/')
      fail(stage, 1, '/more/')
      await Promise.all([stage.produce(1, one), stage.produce(1, two)])
      await stage.until(() => stage.node(1).node === undefined)
      const failure = stage.cluster.telemetry.lines().find(({ event }) => event === 'node-failed')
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
    await onBrokers(
      1,
      async (stage) => {
        const id = await stage.topic('t', [1])
        for (let count = 0; count < 4; count++)
          await stage.produce(1, id, { values: ['x'.repeat(70_000)] })
        await stage.sleep(1000) // Wait for the checkpoint, so that the cache may evict the batches.
        const { faults } = stage.node(1).machine.disk
        const before = faults.count('read')
        expect((await stage.fetch(1, id, { from: 0 }))?.records).not.toHaveLength(0)
        reads = faults.count('read') - before
      },
      { 'log.dirs': dirs, 'log.tail.cache.bytes': '400000', 'log.scrub.interval.ms': '0' },
    )
    return reads
  }
  expect(await readsWith('/data')).toBe(0)
  expect(await readsWith('/data,/more')).toBeGreaterThan(0)
})
