/**
 * Tests that uploads, reads and deletions continue after unusual records, settings and store faults. Each case has
 * stalled tiered storage in another product.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { restoreTopic } from '../../../../../src/features/tiered-storage/restore/restore.ts'
import { numbers, withTieredCluster, type TieredFixture } from './tiered-fixture.ts'

async function problemOf(fixture: TieredFixture): Promise<string | undefined> {
  return (await fixture.admin.describeLogDirs(1))[0]?.objectStore?.problem
}

test.each(['gone', 'damaged'])(
  'uploads continue after a restart when the newest object is %s',
  async (how) => {
    await withTieredCluster(1, async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      const key = present(fixture.keys('.records').at(-1), 'an object')
      if (how === 'gone') fixture.store.objects.delete(key)
      else fixture.store.objects.get(key)?.fill(0)
      fixture.on.cluster.stop(fixture.node(1), 'kill')
      fixture.on.cluster.start(fixture.node(1))
      await fixture.send(5, 10)
      await fixture.awaitLocalStart([1], 10)
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 5 }])
      expect(await fixture.values()).toEqual(numbers(5, 10))
    })
  },
)

test('a store that rejects deletes is reported without slowing uploads, and its orphans are deleted once it recovers', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      const orphans = fixture.keys('.records')
      fixture.store.faults = ({ operation }) => (operation === 'remove' ? 'refused' : undefined)
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 5 }])
      await fixture.on.sleep(10_000)
      const beganAtMs = fixture.on.nowMs()
      await fixture.send(5, 65)
      await fixture.awaitLocalStart([1], 65)
      // With a backoff after each of the 15 objects, this would take at least 15 s.
      expect(fixture.on.nowMs() - beganAtMs).toBeLessThan(6000)
      await fixture.on.sleep(3000)
      expect(await problemOf(fixture)).toMatch(/remove of .*\.records/)
      fixture.store.faults = () => undefined
      await fixture.on.until(() => orphans.every((key) => !fixture.store.objects.has(key)))
    },
    { 'remote.log.object.bytes': '1024', 'remote.log.manager.task.interval.ms': '2000' },
  )
})

test('uploads stalled by a mistyped rate limit resume when it is removed', async () => {
  await withTieredCluster(1, async (fixture) => {
    const limit = async (value?: string) =>
      fixture.admin.alterConfig(
        { type: 'cluster', name: '' },
        { 'remote.log.manager.copy.max.bytes.per.second': value },
      )
    await limit('1')
    await fixture.create([1])
    await fixture.send(0, 30)
    await fixture.on.sleep(2000)
    expect(fixture.replica(1)?.log.startOffset()).toBeLessThan(30)
    await limit()
    await fixture.awaitLocalStart([1], 30)
  })
})

test('a record with a timestamp years in the future expires from the brokers and the store like any other', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1], {
      'local.retention.bytes': '-2',
      'local.retention.ms': '1000',
      'retention.ms': '5000',
      'message.timestamp.after.max.ms': '9000000000000',
    })
    await fixture.client.producer().send('t', { value: 'early', timestampMs: 4e12 })
    await fixture.awaitLocalStart([1], 1)
    expect(await fixture.values()).toEqual(['early'])
    await fixture.on.until(() => fixture.keys('.records').length === 0)
  })
})

test.each([
  ['uploads are off', 'true'],
  ['uploads are on', 'false'],
])(
  'records written after a full deletion while %s are uploaded, and read from the correct offset',
  async (_, isOff) => {
    await withTieredCluster(1, async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      await fixture.alter({ 'remote.log.copy.disable': isOff })
      await fixture.send(5, 10)
      await fixture.alter({ 'retention.bytes': '0' })
      await fixture.on.until(() => fixture.manifest()?.start === 10)
      await fixture.alter({ 'retention.bytes': undefined })
      // The deletion ends inside a batch.
      const producer = fixture.client.producer({ lingerMs: 50 })
      await Promise.all(numbers(10, 15).map(async (value) => producer.send('t', { value })))
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 12 }])
      await fixture.alter({ 'remote.log.copy.disable': 'false' })
      await fixture.send(15, 17)
      await fixture.awaitLocalStart([1], 17)
      expect(await fixture.offsetOf({ type: 'earliest' })).toBe(12)
      expect(await fixture.values()).toEqual(numbers(12, 17))
      const { backups, backup } = await fixture.openBackup()
      await restoreTopic(fixture.client, { backups, backup }, { timeoutMs: 30_000, name: 'again' })
      expect(await fixture.values('committed', 'again')).toEqual(numbers(12, 17))
    })
  },
)

test('any number of partitions with failing uploads do not block the uploads of others', async () => {
  await withTieredCluster(1, async (fixture) => {
    fixture.store.faults = ({ key }) => (/\/[1-9]\/.*\.records$/.test(key) ? 'hung' : undefined)
    await fixture.create([1])
    await fixture.admin.createPartitions('t', 10)
    const records = numbers(1, 10).map((value) => ({ value, partition: Number(value) }))
    await fixture.client.producer().sendMany('t', records)
    await fixture.on.sleep(500)
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
  })
})

test('a consumer makes progress when every store response takes longer than the fetch wait', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 20)
      await fixture.awaitLocalStart([1], 20)
      fixture.store.faults = () => 'slow'
      expect(await fixture.values()).toEqual(numbers(0, 20))
    },
    { 'remote.log.request.timeout.ms': '10000' },
  )
})

test('a timestamp search over old records and new markers gives the same result as on local disk', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1], { 'retention.ms': '-1' })
    const producer = fixture.client.producer({ transactionalId: 'import' })
    for (const timestampMs of [1000, 2000, 3000])
      await producer.transaction(async (open) => open.send('t', { value: '', timestampMs }))
    await fixture.create([1], { 'retention.ms': '-1', 'remote.storage.enable': 'false' }, 'local')
    for (const timestampMs of [1000, 2000, 3000])
      await producer.transaction(async (open) => open.send('local', { value: '', timestampMs }))
    await fixture.awaitLocalStart([1], 6)
    for (const timestampMs of [1000, 1500, 3000]) {
      const question = { type: 'at-time', timestampMs } as const
      expect(await fixture.offsetOf(question)).toBe(await fixture.offsetOf(question, 'local'))
    }
  })
})
