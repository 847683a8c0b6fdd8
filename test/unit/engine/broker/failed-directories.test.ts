/** Tests failed and full log directories: the node keeps running, and resumes using them automatically. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { keyedBatch } from '../../../../src/sim/storage/keyed-log.ts'
import { alter, onBrokers, type BrokerStage } from './stage.ts'

const mib = 1024 * 1024

function stateOf(stage: BrokerStage, id: number): string | undefined {
  return stage.node(id).node?.status().broker?.directories[0]?.state
}

function failures(stage: BrokerStage): readonly string[] {
  return stage.cluster.telemetry
    .lines()
    .filter(({ event }) => event === 'node-failed')
    .map(({ fields }) => `${String(fields['name'])}: ${String(fields['cause'])}`)
}

test('a node survives a change of flush mode for a log in a failed directory', async () => {
  await onBrokers(
    2,
    async (stage) => {
      const one = await stage.topic('one', [1])
      const fault = { code: 'io', afterCount: 0, isPersistent: true, pathPrefix: '/data/' } as const
      stage.node(1).machine.disk.faults.inject({ ...fault, on: 'write' })
      await stage.produce(1, one, { timeoutMs: 2000 })
      await stage.sleep(1000)
      await alter(stage, 2, 'one', { key: 'flush', value: 'interval' })
      await stage.sleep(1000)
      expect(failures(stage)).toEqual([])
    },
    { 'log.dirs': '/data,/more' },
  )
})

test('a node survives a full disk while it has unclean logs', async () => {
  await onBrokers(3, async (stage) => {
    const t = await stage.topic('t', [1, 2], { flush: 'interval' })
    const u = await stage.topic('u', [1])
    await stage.produce(1, t)
    stage.cluster.stop(stage.node(1), 'power-loss')
    while ((await stage.describe('t')).isr.length > 1) await stage.sleep(10)
    stage.cluster.stop(stage.node(2), 'kill')
    stage.cluster.start(stage.node(1))
    await stage.until(() => stage.replica(1, 'u')?.state.leader() !== undefined)
    await stage.sleep(1000)
    stage.node(1).machine.disk.faults.inject({
      on: 'write',
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    })
    await stage.produce(1, u, { timeoutMs: 2000 })
    await stage.until(() => stateOf(stage, 1) === 'full')
    await stage.request(3, 'delete-topics', { names: ['t'] })
    await stage.sleep(5000)
    expect(failures(stage)).toEqual([])
  })
})

test('retention frees space on a full disk', async () => {
  await onBrokers(
    1,
    async (stage) => {
      const config = {
        'retention.ms': '-1',
        'file.delete.delay.ms': '0',
        'segment.bytes': String(mib),
      }
      const id = await stage.topic('t', [1], config)
      for (let n = 0; n < 30; n++) await stage.produce(1, id, { values: ['x'.repeat(500_000)] })
      await stage.sleep(2000)
      const { disk } = stage.node(1).machine
      disk.capacityBytes = disk.usedBytes() + mib / 2 // With 4 MiB free the disk would only be `low`.
      await stage.until(() => stateOf(stage, 1) === 'full')
      await alter(stage, 1, 't', { key: 'retention.bytes', value: '0' })
      await stage.sleep(60_000)
      expect(stateOf(stage, 1)).toBe('online')
      expect((await stage.produce(1, id)).error).toBeUndefined()
    },
    {
      'log.dir.reserve.bytes': String(8 * mib),
      'log.dir.ballast.bytes': String(mib),
      'log.retention.check.interval.ms': '1000',
    },
  )
})

test('compaction does not fill a disk that is low on space', async () => {
  await onBrokers(
    1,
    async (stage) => {
      const id = await stage.topic('t', [1], {
        'cleanup.policy': 'compact',
        'segment.bytes': String(10 * mib),
        'min.cleanable.dirty.ratio': '0',
        'min.compaction.lag.ms': '60000',
        'message.timestamp.type': 'LogAppendTime',
      })
      for (let n = 0; n < 90; n++)
        await stage.produce(1, id, { bytes: keyedBatch(0, [[`k${n % 80}`, 'x'.repeat(300_000)]]) })
      await stage.sleep(2000)
      const { disk } = stage.node(1).machine
      disk.capacityBytes = disk.usedBytes() + 5 * mib
      await stage.until(() => stateOf(stage, 1) === 'low')
      await stage.sleep(300_000)
      expect(stateOf(stage, 1)).toBe('low')
    },
    {
      'log.dir.reserve.bytes': String(16 * mib),
      'log.dir.ballast.bytes': String(2 * mib),
      'log.tail.cache.bytes': '0',
    },
  )
})

test('a topic that is deleted on a full disk frees its space once the disk accepts writes', async () => {
  await onBrokers(1, async (stage) => {
    const [old, other] = [await stage.topic('old', [1]), await stage.topic('other', [1])]
    for (let n = 0; n < 10; n++) await stage.produce(1, old, { values: ['x'.repeat(500_000)] })
    await stage.sleep(70_000) // Wait out the only scan for stray logs, a minute after startup.
    const { disk } = stage.node(1).machine
    const fault = {
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    } as const
    disk.faults.inject({ ...fault, on: 'write' })
    await stage.produce(1, other, { timeoutMs: 2000 })
    await stage.until(() => stateOf(stage, 1) === 'full')
    await stage.request(1, 'delete-topics', { names: ['old'] })
    await stage.sleep(3000)
    disk.faults.clear()
    await stage.until(() => stateOf(stage, 1) === 'online')
    await stage.sleep(90_000) // `file.delete.delay.ms` is one minute.
    expect(disk.filePaths().filter((path) => path.startsWith('/data/segments'))).toEqual([])
    expect(failures(stage)).toEqual([])
  })
})

test('a replica that is reassigned back to a broker gets a new log in a healthy directory', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const t = await stage.topic('t', [1, 2, 3])
      await stage.produce(1, t)
      const home = stage.replica(3, 't')?.log.directory()
      const fault = { code: 'io', afterCount: 0, isPersistent: true } as const
      const pathPrefix = `${home?.path}/`
      stage.node(3).machine.disk.faults.inject({ ...fault, on: 'write', pathPrefix })
      await stage.produce(1, t)
      await stage.until(() => home?.state() === 'offline')
      for (const replicas of [
        [1, 2],
        [1, 2, 3],
      ]) {
        const reassignment = {
          topic: 't',
          partition: partitionIndex(0),
          replicas: replicas.map(nodeId),
        }
        const outcome = await stage.request(1, 'alter-reassignments', {
          partitions: [reassignment],
        })
        expect(outcome).toMatchObject({ ok: true })
        await stage.until(
          () => stage.replica(1, 't')?.state.registration()?.isr.length === replicas.length,
        )
      }
      await stage.produce(1, t)
      expect(stage.replica(3, 't')?.log.directory().path).not.toBe(home?.path)
      stage.node(3).machine.disk.faults.clear()
      stage.cluster.stop(stage.node(3), 'power-loss')
      stage.cluster.start(stage.node(3))
      await stage.until(() => stage.replica(3, 't')?.log.endOffset() === 3)
      expect(stage.replica(3, 't')?.log.directory().path).not.toBe(home?.path)
    },
    { 'log.dirs': '/data,/more' },
  )
})

// Simulator seed 731001, scenario `counters`: the next leader lost data and no replica was eligible.
test('a leader that resigns because of a full disk stays in the ELR', async () => {
  await onBrokers(3, async (stage) => {
    const t = await stage.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    await stage.produce(1, t)
    const fault = {
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    } as const
    stage.node(1).machine.disk.faults.inject({ ...fault, on: 'write' })
    await stage.produce(1, t, { timeoutMs: 2000 })
    await stage.until(() => stage.replica(2, 't')?.state.leader() !== undefined)
    expect(stage.replica(2, 't')?.state.registration()).toMatchObject({ isr: [2], elr: [1] })
  })
})
