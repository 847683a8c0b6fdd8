/** Tests how brokers detect corrupt log ranges and repair them from other replicas. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { type ListedOffset } from '../../../../../src/protocol/core/api/list-offsets.ts'
import { type HostedPartition } from '../../../../../src/log/partitions/hosted-partition.ts'
import { withBrokers, type BrokerFixture } from '../broker-fixture.ts'
import { type CorruptedPart, corruptSegments } from '../corrupt-segments.ts'
import { sample } from '../../../../sample.ts'

const batchCount = 60
/** The cache is small enough that most reads go to disk. */
const settings = { 'log.tail.cache.bytes': '100000' }

async function fill(fixture: BrokerFixture, topicId: Parameters<BrokerFixture['produce']>[1]) {
  for (let count = 0; count < batchCount; count++) {
    await fixture.produce(1, topicId, { values: [`v${count}`.repeat(8000)] })
  }
  await fixture.sleep(1500)
}

function corrupt(fixture: BrokerFixture, id: number, where: CorruptedPart = 'header'): void {
  corruptSegments(fixture.node(id).machine.disk, where)
}

/** Waits until broker `id` has detected its corruption and repaired it. */
async function awaitRepair(fixture: BrokerFixture, id: number): Promise<void> {
  const { telemetry } = fixture.cluster
  for (let left = 600; left > 0; left--) {
    if (
      telemetry
        .lines()
        .some(({ node, event }) => node === `node-${id}` && event === 'range-repaired')
    )
      break
    await fixture.sleep(100)
  }
  await fixture.sleep(3000)
  expect(fixture.replica(id, 't')?.state.registration()?.isr).toHaveLength(3)
  expect(await isReadable(fixture.replica(id, 't'))).toBe(true)
}

async function isReadable(hosted: HostedPartition | undefined): Promise<boolean> {
  if (hosted === undefined) return false
  for (let from = hosted.log.startOffset(); from < hosted.log.endOffset();) {
    try {
      const query = { from, bytesMax: 1_000_000, verifiesBodies: true }
      from = (await hosted.log.read(query)).nextOffset
    } catch {
      return false
    }
  }
  return hosted.log.endOffset() === batchCount
}

test('a leader with a corrupt log repairs it from a follower, and keeps leading', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, id)
      corrupt(fixture, 1)
      expect(await fixture.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await awaitRepair(fixture, 1)
      expect((await fixture.fetch(1, id))?.records.length).toBeGreaterThan(0)
    },
    settings,
  )
})

test('a timestamp lookup that hits a corrupt batch body succeeds after the repair', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      const other = await fixture.topic('u', [1])
      await fill(fixture, id)
      corrupt(fixture, 1, 'body')
      const query = { type: 'at-time', timestampMs: 1 } as const
      const list = async (from: number): Promise<readonly ListedOffset[]> => {
        const partitions = [id, other].map((topicId) => ({
          topicId,
          partition: partitionIndex(0),
          question: query,
        }))
        const outcome = await fixture.request(from, 'list-offsets', { partitions })
        return outcome.ok ? outcome.value.partitions : []
      }
      const [broken, intact] = await list(1)
      expect(broken?.error?.code).toBe('KAFKA_STORAGE_ERROR')
      expect(intact).not.toHaveProperty('error')
      await awaitRepair(fixture, 1)
      expect((await list(await fixture.leaderOf('t')))[0]).toMatchObject({ offset: 0 })
    },
    settings,
  )
})

test('a corrupt range without another replica returns CORRUPT_MESSAGE, and nothing is deleted', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      await fill(fixture, id)
      corrupt(fixture, 1)
      const { leaderEpoch = 0 } = fixture.replica(1, 't')?.state.registration() ?? {}
      // The first error is retriable, because a repair might succeed. Later ones are permanent.
      for (const code of ['KAFKA_STORAGE_ERROR', 'CORRUPT_MESSAGE', 'CORRUPT_MESSAGE']) {
        expect(await fixture.fetch(1, id)).toMatchObject({ error: { code } })
        await fixture.sleep(1000)
      }
      expect(fixture.replica(1, 't')?.state.registration()?.leaderEpoch).toBe(leaderEpoch)
      expect(fixture.replica(1, 't')?.log.endOffset()).toBe(batchCount)
      expect((await fixture.fetch(1, id, { from: batchCount - 1 }))?.records.length).toBe(1)
    },
    settings,
  )
})

test('a replica that restarts with known corruption repairs it', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, id)
      corrupt(fixture, 1)
      const { links } = fixture.cluster.network
      const [own, ...others] = fixture.cluster.nodes.map(({ host }) => host)
      for (const other of others) {
        links.cut(own ?? '', other)
        links.cut(other, own ?? '')
      }
      expect(await fixture.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await fixture.sleep(100)
      fixture.cluster.stop(fixture.node(1), 'kill')
      links.healAll()
      await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.isr.length === 2)
      fixture.cluster.start(fixture.node(1))
      await fixture.sleep(15_000)
      await awaitRepair(fixture, 1)
    },
    settings,
  )
})

test('a corrupt batch body is detected when a consumer reports a CRC failure', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, id)
      corrupt(fixture, 1, 'body')
      expect((await fixture.fetch(1, id))?.error).toBeUndefined()
      expect(fixture.replica(1, 't')?.log.corruptFrom()).toBeUndefined()
      const checked = await fixture.fetch(1, id, { isSuspect: true })
      expect(checked).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await awaitRepair(fixture, 1)
    },
    settings,
  )
})

test.each([1, 2])(
  'a corrupt batch body that no client reads is detected by the scrubber of broker %i',
  async (at) => {
    await withBrokers(
      3,
      async (fixture) => {
        const id = await fixture.topic('t', [1, 2, 3])
        await fill(fixture, id)
        corrupt(fixture, at, 'body')
        await awaitRepair(fixture, at)
      },
      { ...settings, 'log.scrub.interval.ms': '3000' },
    )
  },
)

test('a log directory move detects a corrupt batch body and completes after the repair', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      await fill(fixture, await fixture.topic('t', [1, 2, 3]))
      corrupt(fixture, 2, 'body')
      const moves = [{ topic: 't', partition: partitionIndex(0), path: '/more' }]
      await fixture.request(2, 'alter-replica-log-dirs', { moves })
      await fixture.sleep(12_000)
      expect(fixture.replica(2, 't')?.log.directory().path).toBe('/more')
      expect(await isReadable(fixture.replica(2, 't'))).toBe(true)
    },
    { ...settings, 'log.dirs': '/data,/more' },
  )
})

test('a sole replica with corruption leads again after a restart and serves its intact records', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      await fill(fixture, id)
      corrupt(fixture, 1)
      expect(await fixture.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await fixture.sleep(500)
      fixture.cluster.stop(fixture.node(1), 'power-loss')
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.fetch(1, id)
      await fixture.sleep(500)
      expect(await fixture.fetch(1, id)).toMatchObject({ error: { code: 'CORRUPT_MESSAGE' } })
      expect((await fixture.fetch(1, id, { from: batchCount - 1 }))?.records.length).toBe(1)
      expect(fixture.replica(1, 't')?.log.endOffset()).toBe(batchCount)
    },
    settings,
  )
})

// Simulator seed 979632497, scenario `transactions`.
test('a corrupt ELR member is repaired after all replicas restart', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
      for (let n = 0; n < 60; n++) await fixture.produce(1, id, { values: [`v${n}`.repeat(8000)] })
      await fixture.sleep(1500)
      fixture.cluster.stop(fixture.node(2), 'kill')
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.elr.length === 1)
      corrupt(fixture, 2)
      await fixture.node(1).node?.close()
      fixture.cluster.stop(fixture.node(1), 'kill')
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      // Below `min.insync.replicas`, the leader cannot recover its high watermark.
      expect(fixture.replica(1, 't')?.state.highWatermark()).toBe(0)
      const { network } = fixture.cluster
      const [leading = '', eligible = ''] = fixture.cluster.nodes.map(({ host }) => host)
      // Broker 2 must reach the active controller.
      while (fixture.node(3).node?.status().isActiveController !== true) {
        await fixture.node(1).node?.internals().quorum.resign()
        await fixture.sleep(500)
      }
      network.links.cut(eligible, leading)
      fixture.cluster.start(fixture.node(2))
      await fixture.until(() => fixture.replica(2, 't')?.log.corruptFrom() !== undefined)
      // Drop the fetches that were sent before the corruption was detected.
      network.resetBetween(eligible, leading)
      network.links.healAll()
      await fixture.sleep(10_000)
      expect(await fixture.describe('t')).toMatchObject({ isr: [1, 2], elr: [] })
      expect(fixture.replica(2, 't')?.log.corruptFrom()).toBeUndefined()
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 60 })
    },
    { ...settings, 'log.scrub.interval.ms': '3000' },
  )
})

test.each(
  sample([
    [1, 2],
    [2, 1],
  ]),
)(
  'replicas that are corrupt in different ranges keep the only intact copy of each record (%i before %i)',
  async (early, late) => {
    await withBrokers(
      3,
      async (fixture) => {
        const id = await fixture.topic('t', [1, 2])
        await fill(fixture, id)
        corrupt(fixture, early, 'body')
        corrupt(fixture, late, 'last body')
        const { network } = fixture.cluster
        const [first = '', second = ''] = fixture.cluster.nodes.map(({ host }) => host)
        network.links.cut(first, second)
        network.links.cut(second, first)
        const replicas = [1, 2].map((broker) => fixture.replica(broker, 't'))
        await fixture.until(() => replicas.every((one) => one?.log.corruptFrom() !== undefined))
        network.resetBetween(first, second)
        network.links.healAll()
        await fixture.sleep(10_000)
        const query = { bytesMax: 1, verifiesBodies: true }
        for (let from = 0; from < batchCount; from++) {
          const reads = replicas.map(async (one) => one?.log.read({ ...query, from: offset(from) }))
          expect((await Promise.allSettled(reads)).map(({ status }) => status)).toContain(
            'fulfilled',
          )
        }
      },
      { ...settings, 'log.scrub.interval.ms': '3000' },
    )
  },
)

test('a corrupt follower is repaired without the ISR dropping below min.insync.replicas', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
      for (let n = 0; n < 60; n++) await fixture.produce(1, id, { values: [`v${n}`.repeat(8000)] })
      await fixture.sleep(1500)
      corrupt(fixture, 2, 'body')
      const corruptFrom = () => fixture.replica(2, 't')?.log.corruptFrom()
      let wasEligible = false
      fixture.cluster.scheduler.afterEachEvent(() => {
        if (fixture.replica(1, 't')?.state.registration()?.elr.length !== 0) wasEligible = true
      })
      await fixture.sleep(60_000)
      expect(await isReadable(fixture.replica(2, 't'))).toBe(true)
      expect(wasEligible).toBe(false)
      expect(await fixture.describe('t')).toMatchObject({ isr: [1, 2], elr: [] })
      expect(corruptFrom()).toBeUndefined()
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 60 })
    },
    { 'log.tail.cache.bytes': '100000', 'log.scrub.interval.ms': '3000' },
  )
})
