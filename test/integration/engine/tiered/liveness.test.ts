/**
 * Tests that uploads, reads and deletions continue after unusual records, settings and store faults. Each case has
 * stalled tiered storage in another product.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { restoreTopic } from '../../../../src/engine/backup/restore.ts'
import { numbers, withTieredCluster, type TieredFixture } from './tiered-fixture.ts'

async function problemOf(stage: TieredFixture): Promise<string | undefined> {
  return (await stage.admin.describeLogDirs(1))[0]?.objectStore?.problem
}

test.each(['gone', 'damaged'])(
  'uploads continue after a restart when the newest object is %s',
  async (how) => {
    await withTieredCluster(1, async (stage) => {
      await stage.create([1])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1], 5)
      const key = present(stage.keys('.records').at(-1), 'an object')
      if (how === 'gone') stage.store.objects.delete(key)
      else stage.store.objects.get(key)?.fill(0)
      stage.on.cluster.stop(stage.node(1), 'kill')
      stage.on.cluster.start(stage.node(1))
      await stage.send(5, 10)
      await stage.awaitLocalStart([1], 10)
      await stage.admin.deleteRecords('t', [{ partition: 0, before: 5 }])
      expect(await stage.values()).toEqual(numbers(5, 10))
    })
  },
)

test('a store that rejects deletes is reported without slowing uploads, and its orphans are deleted once it recovers', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1], 5)
      const orphans = stage.keys('.records')
      stage.store.faults = ({ operation }) => (operation === 'remove' ? 'refused' : undefined)
      await stage.admin.deleteRecords('t', [{ partition: 0, before: 5 }])
      await stage.on.sleep(10_000)
      const beganAtMs = stage.on.nowMs()
      await stage.send(5, 65)
      await stage.awaitLocalStart([1], 65)
      // With a backoff after each of the 15 objects, this would take at least 15 s.
      expect(stage.on.nowMs() - beganAtMs).toBeLessThan(6000)
      await stage.on.sleep(3000)
      expect(await problemOf(stage)).toMatch(/remove of .*\.records/)
      stage.store.faults = () => undefined
      await stage.on.until(() => orphans.every((key) => !stage.store.objects.has(key)))
    },
    { 'remote.log.object.bytes': '1024', 'remote.log.manager.task.interval.ms': '2000' },
  )
})

test('uploads stalled by a mistyped rate limit resume when it is removed', async () => {
  await withTieredCluster(1, async (stage) => {
    const limit = async (value?: string) =>
      stage.admin.alterConfig(
        { type: 'cluster', name: '' },
        { 'remote.log.manager.copy.max.bytes.per.second': value },
      )
    await limit('1')
    await stage.create([1])
    await stage.send(0, 30)
    await stage.on.sleep(2000)
    expect(stage.replica(1)?.log.startOffset()).toBeLessThan(30)
    await limit()
    await stage.awaitLocalStart([1], 30)
  })
})

test('a record with a timestamp years in the future expires from the brokers and the store like any other', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1], {
      'local.retention.bytes': '-2',
      'local.retention.ms': '1000',
      'retention.ms': '5000',
      'message.timestamp.after.max.ms': '9000000000000',
    })
    await stage.client.producer().send('t', { value: 'early', timestampMs: 4e12 })
    await stage.awaitLocalStart([1], 1)
    expect(await stage.values()).toEqual(['early'])
    await stage.on.until(() => stage.keys('.records').length === 0)
  })
})

test.each([
  ['uploads are off', 'true'],
  ['uploads are on', 'false'],
])(
  'records written after a full deletion while %s are uploaded, and read from the correct offset',
  async (_, isOff) => {
    await withTieredCluster(1, async (stage) => {
      await stage.create([1])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1], 5)
      await stage.alter({ 'remote.log.copy.disable': isOff })
      await stage.send(5, 10)
      await stage.alter({ 'retention.bytes': '0' })
      await stage.on.until(() => stage.manifest()?.start === 10)
      await stage.alter({ 'retention.bytes': undefined })
      // The deletion ends inside a batch.
      const producer = stage.client.producer({ lingerMs: 50 })
      await Promise.all(numbers(10, 15).map(async (value) => producer.send('t', { value })))
      await stage.admin.deleteRecords('t', [{ partition: 0, before: 12 }])
      await stage.alter({ 'remote.log.copy.disable': 'false' })
      await stage.send(15, 17)
      await stage.awaitLocalStart([1], 17)
      expect(await stage.offsetOf({ type: 'earliest' })).toBe(12)
      expect(await stage.values()).toEqual(numbers(12, 17))
      const { backups, backup } = await stage.openBackup()
      await restoreTopic(stage.client, { backups, backup }, { timeoutMs: 30_000, name: 'again' })
      expect(await stage.values('committed', 'again')).toEqual(numbers(12, 17))
    })
  },
)

test('any number of partitions with failing uploads do not block the uploads of others', async () => {
  await withTieredCluster(1, async (stage) => {
    stage.store.faults = ({ key }) => (/\/[1-9]\/.*\.records$/.test(key) ? 'hung' : undefined)
    await stage.create([1])
    await stage.admin.createPartitions('t', 10)
    const records = numbers(1, 10).map((value) => ({ value, partition: Number(value) }))
    await stage.client.producer().sendMany('t', records)
    await stage.on.sleep(500)
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
  })
})

test('a consumer makes progress when every store response takes longer than the fetch wait', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1])
      await stage.send(0, 20)
      await stage.awaitLocalStart([1], 20)
      stage.store.faults = () => 'slow'
      expect(await stage.values()).toEqual(numbers(0, 20))
    },
    { 'remote.log.request.timeout.ms': '10000' },
  )
})

test('a timestamp search over old records and new markers gives the same result as on local disk', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1], { 'retention.ms': '-1' })
    const producer = stage.client.producer({ transactionalId: 'import' })
    for (const timestampMs of [1000, 2000, 3000])
      await producer.transaction(async (open) => open.send('t', { value: '', timestampMs }))
    await stage.create([1], { 'retention.ms': '-1', 'remote.storage.enable': 'false' }, 'local')
    for (const timestampMs of [1000, 2000, 3000])
      await producer.transaction(async (open) => open.send('local', { value: '', timestampMs }))
    await stage.awaitLocalStart([1], 6)
    for (const timestampMs of [1000, 1500, 3000]) {
      const question = { type: 'at-time', timestampMs } as const
      expect(await stage.offsetOf(question)).toBe(await stage.offsetOf(question, 'local'))
    }
  })
})
