/** Tests failed and full log directories: the node keeps running, and resumes using them automatically. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../../src/base/id.ts'
import { keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { alter, withBrokers, type BrokerFixture } from '../broker-fixture.ts'

const mib = 1024 * 1024

function stateOf(fixture: BrokerFixture, id: number): string | undefined {
  return fixture.node(id).node?.status().broker?.directories[0]?.state
}

function failures(fixture: BrokerFixture): readonly string[] {
  return fixture.cluster.telemetry
    .lines()
    .filter(({ event }) => event === 'node-failed')
    .map(({ fields }) => `${String(fields['name'])}: ${String(fields['cause'])}`)
}

test('a node survives a change of flush mode for a log in a failed directory', async () => {
  await withBrokers(
    2,
    async (fixture) => {
      const one = await fixture.topic('one', [1])
      const fault = { code: 'io', afterCount: 0, isPersistent: true, pathPrefix: '/data/' } as const
      fixture.node(1).machine.disk.faults.inject({ ...fault, on: 'write' })
      await fixture.produce(1, one, { timeoutMs: 2000 })
      await fixture.sleep(1000)
      await alter(fixture, 2, 'one', { key: 'flush', value: 'interval' })
      await fixture.sleep(1000)
      expect(failures(fixture)).toEqual([])
    },
    { 'log.dirs': '/data,/more' },
  )
})

test('a node survives a full disk while it has unclean logs', async () => {
  await withBrokers(3, async (fixture) => {
    const t = await fixture.topic('t', [1, 2], { flush: 'interval' })
    const u = await fixture.topic('u', [1])
    await fixture.produce(1, t)
    fixture.cluster.stop(fixture.node(1), 'power-loss')
    while ((await fixture.describe('t')).isr.length > 1) await fixture.sleep(10)
    fixture.cluster.stop(fixture.node(2), 'kill')
    fixture.cluster.start(fixture.node(1))
    await fixture.until(() => fixture.replica(1, 'u')?.state.leader() !== undefined)
    await fixture.sleep(1000)
    fixture.node(1).machine.disk.faults.inject({
      on: 'write',
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    })
    await fixture.produce(1, u, { timeoutMs: 2000 })
    await fixture.until(() => stateOf(fixture, 1) === 'full')
    await fixture.request(3, 'delete-topics', { names: ['t'] })
    await fixture.sleep(5000)
    expect(failures(fixture)).toEqual([])
  })
})

test('retention frees space on a full disk', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const config = {
        'retention.ms': '-1',
        'file.delete.delay.ms': '0',
        'segment.bytes': String(mib),
      }
      const id = await fixture.topic('t', [1], config)
      for (let n = 0; n < 30; n++) await fixture.produce(1, id, { values: ['x'.repeat(500_000)] })
      await fixture.sleep(2000)
      const { disk } = fixture.node(1).machine
      disk.capacityBytes = disk.usedBytes() + mib / 2 // With 4 MiB free the disk would only be `low`.
      await fixture.until(() => stateOf(fixture, 1) === 'full')
      await alter(fixture, 1, 't', { key: 'retention.bytes', value: '0' })
      await fixture.sleep(60_000)
      expect(stateOf(fixture, 1)).toBe('online')
      expect((await fixture.produce(1, id)).error).toBeUndefined()
    },
    {
      'log.dir.reserve.bytes': String(8 * mib),
      'log.dir.ballast.bytes': String(mib),
      'log.retention.check.interval.ms': '1000',
    },
  )
})

test('compaction does not fill a disk that is low on space', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], {
        'cleanup.policy': 'compact',
        'segment.bytes': String(10 * mib),
        'min.cleanable.dirty.ratio': '0',
        'min.compaction.lag.ms': '60000',
        'message.timestamp.type': 'LogAppendTime',
      })
      for (let n = 0; n < 90; n++)
        await fixture.produce(1, id, {
          bytes: keyedBatch(0, [[`k${n % 80}`, 'x'.repeat(300_000)]]),
        })
      await fixture.sleep(2000)
      const { disk } = fixture.node(1).machine
      disk.capacityBytes = disk.usedBytes() + 5 * mib
      await fixture.until(() => stateOf(fixture, 1) === 'low')
      await fixture.sleep(300_000)
      expect(stateOf(fixture, 1)).toBe('low')
    },
    {
      'log.dir.reserve.bytes': String(16 * mib),
      'log.dir.ballast.bytes': String(2 * mib),
      'log.tail.cache.bytes': '0',
    },
  )
})

test('a topic that is deleted on a full disk frees its space once the disk accepts writes', async () => {
  await withBrokers(1, async (fixture) => {
    const [old, other] = [await fixture.topic('old', [1]), await fixture.topic('other', [1])]
    for (let n = 0; n < 10; n++) await fixture.produce(1, old, { values: ['x'.repeat(500_000)] })
    await fixture.sleep(70_000) // Wait out the only scan for stray logs, a minute after startup.
    const { disk } = fixture.node(1).machine
    const fault = {
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    } as const
    disk.faults.inject({ ...fault, on: 'write' })
    await fixture.produce(1, other, { timeoutMs: 2000 })
    await fixture.until(() => stateOf(fixture, 1) === 'full')
    await fixture.request(1, 'delete-topics', { names: ['old'] })
    await fixture.sleep(3000)
    disk.faults.clear()
    await fixture.until(() => stateOf(fixture, 1) === 'online')
    await fixture.sleep(90_000) // `file.delete.delay.ms` is one minute.
    expect(disk.filePaths().filter((path) => path.startsWith('/data/segments'))).toEqual([])
    expect(failures(fixture)).toEqual([])
  })
})

test('a replica that is reassigned back to a broker gets a new log in a healthy directory', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const t = await fixture.topic('t', [1, 2, 3])
      await fixture.produce(1, t)
      const home = fixture.replica(3, 't')?.log.directory()
      const fault = { code: 'io', afterCount: 0, isPersistent: true } as const
      const pathPrefix = `${home?.path}/`
      fixture.node(3).machine.disk.faults.inject({ ...fault, on: 'write', pathPrefix })
      await fixture.produce(1, t)
      await fixture.until(() => home?.state() === 'offline')
      for (const replicas of [
        [1, 2],
        [1, 2, 3],
      ]) {
        const reassignment = {
          topic: 't',
          partition: partitionIndex(0),
          replicas: replicas.map(nodeId),
        }
        const outcome = await fixture.request(1, 'alter-reassignments', {
          partitions: [reassignment],
        })
        expect(outcome).toMatchObject({ ok: true })
        await fixture.until(
          () => fixture.replica(1, 't')?.state.registration()?.isr.length === replicas.length,
        )
      }
      await fixture.produce(1, t)
      expect(fixture.replica(3, 't')?.log.directory().path).not.toBe(home?.path)
      fixture.node(3).machine.disk.faults.clear()
      fixture.cluster.stop(fixture.node(3), 'power-loss')
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => fixture.replica(3, 't')?.log.endOffset() === 3)
      expect(fixture.replica(3, 't')?.log.directory().path).not.toBe(home?.path)
    },
    { 'log.dirs': '/data,/more' },
  )
})

// Simulator seed 731001, scenario `counters`: the next leader lost data and no replica was eligible.
test('a leader that resigns because of a full disk stays in the ELR', async () => {
  await withBrokers(3, async (fixture) => {
    const t = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    await fixture.produce(1, t)
    const fault = {
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    } as const
    fixture.node(1).machine.disk.faults.inject({ ...fault, on: 'write' })
    await fixture.produce(1, t, { timeoutMs: 2000 })
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    expect(fixture.replica(2, 't')?.state.registration()).toMatchObject({ isr: [2], elr: [1] })
  })
})
