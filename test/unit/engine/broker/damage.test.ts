/** Tests how brokers detect corrupt log ranges and repair them from other replicas. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { type ListedOffset } from '../../../../src/core/api/list-offsets.ts'
import { type HostedPartition } from '../../../../src/engine/partitions/hosted-partition.ts'
import { onBrokers, type BrokerStage } from './stage.ts'

const batchCount = 60
/** The cache is small enough that most reads go to disk. */
const settings = { 'log.tail.cache.bytes': '100000' }

async function fill(stage: BrokerStage, topicId: Parameters<BrokerStage['produce']>[1]) {
  for (let count = 0; count < batchCount; count++) {
    await stage.produce(1, topicId, { values: [`v${count}`.repeat(8000)] })
  }
  await stage.sleep(1500)
}

/** Corrupts the header or only the body of the first batch in every segment file. */
function corrupt(stage: BrokerStage, id: number, where: 'header' | 'body' = 'header'): void {
  const { disk } = stage.node(id).machine
  for (const path of disk.filePaths()) {
    if (path.includes('/data/') && path.endsWith('.segment'))
      disk.flipBit(path, 64 + (where === 'header' ? 20 : 500))
  }
}

/** Waits until broker `id` has detected its corruption, refetched the records and rejoined the ISR. */
async function isHealed(stage: BrokerStage, id: number): Promise<void> {
  await stage.until(() => stage.replica(id, 't')?.log.corruptFrom() !== undefined)
  await stage.until(() => stage.replica(id, 't')?.log.corruptFrom() === undefined)
  await stage.until(() => stage.replica(id, 't')?.state.registration()?.isr.length === 3)
  expect(await isReadable(stage.replica(id, 't'))).toBe(true)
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

test('a leader with a corrupt log rejoins the ISR only after refetching from its successor', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2, 3])
      await fill(stage, id)
      corrupt(stage, 1)
      expect(await stage.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await stage.until(() => stage.replica(2, 't')?.state.registration()?.leader !== 1)
      await stage.until(() => stage.replica(2, 't')?.state.registration()?.isr.length === 3)
      expect(await isReadable(stage.replica(1, 't'))).toBe(true)
      expect(stage.replica(1, 't')?.log.corruptFrom()).toBeUndefined()
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      expect((await stage.fetch(1, id))?.records.length).toBeGreaterThan(0)
    },
    settings,
  )
})

test('a timestamp lookup that hits a corrupt batch body fails over to the next leader', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2, 3])
      const other = await stage.topic('u', [1])
      await fill(stage, id)
      corrupt(stage, 1, 'body')
      const query = { type: 'at-time', timestampMs: 1 } as const
      const list = async (from: number): Promise<readonly ListedOffset[]> => {
        const partitions = [id, other].map((topicId) => ({
          topicId,
          partition: partitionIndex(0),
          question: query,
        }))
        const outcome = await stage.request(from, 'list-offsets', { partitions })
        return outcome.ok ? outcome.value.partitions : []
      }
      const [broken, sound] = await list(1)
      expect(broken?.error?.code).toBe('KAFKA_STORAGE_ERROR')
      expect(sound).not.toHaveProperty('error')
      await isHealed(stage, 1)
      expect((await list(await stage.leaderOf('t')))[0]).toMatchObject({ offset: 0 })
    },
    settings,
  )
})

test('a corrupt range without another replica returns CORRUPT_MESSAGE, and nothing is deleted', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1])
      await fill(stage, id)
      corrupt(stage, 1)
      const { leaderEpoch = 0 } = stage.replica(1, 't')?.state.registration() ?? {}
      // The first error is retriable, because another replica might take over. Later ones are permanent.
      for (const code of ['KAFKA_STORAGE_ERROR', 'CORRUPT_MESSAGE', 'CORRUPT_MESSAGE']) {
        expect(await stage.fetch(1, id)).toMatchObject({ error: { code } })
        await stage.sleep(1000)
      }
      // The leader resigned once and was re-elected, because it is the only replica.
      expect(stage.replica(1, 't')?.state.registration()?.leaderEpoch).toBe(leaderEpoch + 1)
      expect(stage.replica(1, 't')?.log.endOffset()).toBe(batchCount)
      expect((await stage.fetch(1, id, { from: batchCount - 1 }))?.records.length).toBe(1)
    },
    settings,
  )
})

test('a replica that restarts with known corruption rejoins the ISR only after refetching', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2, 3])
      await fill(stage, id)
      corrupt(stage, 1)
      const { links } = stage.cluster.network
      const [own, ...others] = stage.cluster.nodes.map(({ host }) => host)
      for (const other of others) {
        links.cut(own ?? '', other)
        links.cut(other, own ?? '')
      }
      expect(await stage.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await stage.sleep(100)
      stage.cluster.stop(stage.node(1), 'kill')
      links.healAll()
      await stage.until(() => stage.replica(2, 't')?.state.registration()?.isr.length === 2)
      stage.cluster.start(stage.node(1))
      await stage.until(() => stage.replica(2, 't')?.state.registration()?.isr.length === 3)
      expect(await isReadable(stage.replica(1, 't'))).toBe(true)
    },
    settings,
  )
})

test('a corrupt batch body is detected when a consumer reports a CRC failure', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2, 3])
      await fill(stage, id)
      corrupt(stage, 1, 'body')
      expect((await stage.fetch(1, id))?.error).toBeUndefined()
      expect(stage.replica(1, 't')?.log.corruptFrom()).toBeUndefined()
      const checked = await stage.fetch(1, id, { isSuspect: true })
      expect(checked).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await isHealed(stage, 1)
    },
    settings,
  )
})

test.each([1, 2])(
  'a corrupt batch body that no client reads is detected by the scrubber of broker %i',
  async (at) => {
    await onBrokers(
      3,
      async (stage) => {
        const id = await stage.topic('t', [1, 2, 3])
        await fill(stage, id)
        corrupt(stage, at, 'body')
        await isHealed(stage, at)
      },
      { ...settings, 'log.scrub.interval.ms': '3000' },
    )
  },
)

test('a log directory move detects a corrupt batch body and completes after the repair', async () => {
  await onBrokers(
    3,
    async (stage) => {
      await fill(stage, await stage.topic('t', [1, 2, 3]))
      corrupt(stage, 2, 'body')
      const moves = [{ topic: 't', partition: partitionIndex(0), path: '/more' }]
      await stage.request(2, 'alter-replica-log-dirs', { moves })
      await stage.sleep(12_000)
      expect(stage.replica(2, 't')?.log.directory().path).toBe('/more')
      expect(await isReadable(stage.replica(2, 't'))).toBe(true)
    },
    { ...settings, 'log.dirs': '/data,/more' },
  )
})

test('a sole replica with corruption leads again after a restart and serves its intact records', async () => {
  await onBrokers(
    1,
    async (stage) => {
      const id = await stage.topic('t', [1])
      await fill(stage, id)
      corrupt(stage, 1)
      expect(await stage.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await stage.sleep(500)
      stage.cluster.stop(stage.node(1), 'power-loss')
      stage.cluster.start(stage.node(1))
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      expect(await stage.fetch(1, id)).toMatchObject({ error: { code: 'KAFKA_STORAGE_ERROR' } })
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      expect((await stage.fetch(1, id, { from: batchCount - 1 }))?.records.length).toBe(1)
      expect(stage.replica(1, 't')?.log.endOffset()).toBe(batchCount)
    },
    settings,
  )
})

// Simulator seed 979632497, scenario `transactions`.
test('a corrupt ELR member is repaired after all replicas restart', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2], { 'min.insync.replicas': '2' })
      for (let n = 0; n < 60; n++) await stage.produce(1, id, { values: [`v${n}`.repeat(8000)] })
      await stage.sleep(1500)
      stage.cluster.stop(stage.node(2), 'kill')
      await stage.until(() => stage.replica(1, 't')?.state.registration()?.elr.length === 1)
      corrupt(stage, 2)
      stage.cluster.stop(stage.node(1), 'kill')
      stage.cluster.start(stage.node(1))
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      // Below `min.insync.replicas`, the leader cannot recover its high watermark.
      expect(stage.replica(1, 't')?.state.highWatermark()).toBe(0)
      const { network } = stage.cluster
      const [leading = '', eligible = ''] = stage.cluster.nodes.map(({ host }) => host)
      network.links.cut(eligible, leading)
      stage.cluster.start(stage.node(2))
      await stage.until(() => stage.replica(2, 't')?.log.corruptFrom() !== undefined)
      // Drop the fetches that were sent before the corruption was detected.
      network.resetBetween(eligible, leading)
      network.links.healAll()
      await stage.sleep(10_000)
      expect(await stage.describe('t')).toMatchObject({ isr: [1, 2], elr: [] })
      expect(stage.replica(2, 't')?.log.corruptFrom()).toBeUndefined()
      expect(await stage.produce(1, id)).toMatchObject({ baseOffset: 60 })
    },
    { ...settings, 'log.scrub.interval.ms': '3000' },
  )
})

test('replicas that are corrupt in different ranges keep the only intact copy of each record', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2])
      await fill(stage, id)
      corrupt(stage, 1, 'body')
      const { disk } = stage.node(2).machine
      for (const path of disk.filePaths()) {
        const entry = disk.find(path)
        if (path.includes('/data/') && path.endsWith('.segment') && entry?.type === 'file')
          disk.flipBit(path, entry.inode.size - 500)
      }
      const { network } = stage.cluster
      const [first = '', second = ''] = stage.cluster.nodes.map(({ host }) => host)
      network.links.cut(first, second)
      network.links.cut(second, first)
      const replicas = [1, 2].map((broker) => stage.replica(broker, 't'))
      await stage.until(() => replicas.every((one) => one?.log.corruptFrom() !== undefined))
      network.resetBetween(first, second)
      network.links.healAll()
      await stage.sleep(10_000)
      const query = { bytesMax: 1, verifiesBodies: true }
      for (let from = 0; from < batchCount; from++) {
        const reads = replicas.map(async (one) => one?.log.read({ ...query, from: offset(from) }))
        expect((await Promise.allSettled(reads)).map(({ status }) => status)).toContain('fulfilled')
      }
    },
    { ...settings, 'log.scrub.interval.ms': '3000' },
  )
})

test('a corrupt follower is repaired even if the ISR drops below min.insync.replicas', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2], { 'min.insync.replicas': '2' })
      for (let n = 0; n < 60; n++) await stage.produce(1, id, { values: [`v${n}`.repeat(8000)] })
      await stage.sleep(1500)
      const { disk } = stage.node(2).machine
      for (const path of disk.filePaths())
        if (path.includes('/data/') && path.endsWith('.segment')) disk.flipBit(path, 64 + 500)
      const corruptFrom = () => stage.replica(2, 't')?.log.corruptFrom()
      let wasEligible = false
      stage.cluster.scheduler.afterEachEvent(() => {
        if (stage.replica(1, 't')?.state.registration()?.elr.length !== 0) wasEligible = true
      })
      await stage.until(() => corruptFrom() !== undefined)
      await stage.sleep(60_000)
      expect(wasEligible).toBe(false)
      expect(await stage.describe('t')).toMatchObject({ isr: [1, 2], elr: [] })
      expect(corruptFrom()).toBeUndefined()
      expect(await stage.produce(1, id)).toMatchObject({ baseOffset: 60 })
    },
    { 'log.tail.cache.bytes': '100000', 'log.scrub.interval.ms': '3000' },
  )
})
