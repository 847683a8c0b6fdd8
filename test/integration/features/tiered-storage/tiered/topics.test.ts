/** Tests enabling and disabling tiered storage on a topic, and deleting tiered topics. */
import { expect, test } from 'vitest'
import { checkObjectStore } from '../../../../../src/app/doctor/check-object-store.ts'
import { numbers, withTieredCluster, tiered } from './tiered-fixture.ts'

test('a topic without remote.storage.enable sends no store request, and ignores local.retention', async () => {
  await withTieredCluster(1, async (fixture) => {
    const requests: unknown[] = []
    fixture.store.faults = (request) => {
      requests.push(request)
      return undefined
    }
    await fixture.admin.createTopic('t', {
      partitions: 1,
      config: { 'local.retention.bytes': '0' },
    })
    await fixture.send(0, 5)
    await fixture.admin.groups.resetOffsets('billing', 'latest', { topic: 't' })
    await fixture.on.sleep(2000)
    expect(await fixture.values()).toEqual(numbers(0, 5))
    await fixture.admin.deleteTopic('t')
    await fixture.on.sleep(2000)
    expect(requests).toEqual([])
  })
})

test('a cluster without a store accepts a tiered topic and keeps its records locally, and doctor reports the missing store', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.on.sleep(2000)
      expect(fixture.replica(1)?.log.startOffset()).toBe(0)
      const directories = (await fixture.admin.describeLogDirs(1)).map((one) => ({
        ...one,
        broker: 1,
      }))
      expect(checkObjectStore(directories)[0]?.message).toMatch(
        /topic t .*remote\.log\.storage\.url is not set/,
      )
      await fixture.alter({ 'remote.storage.enable': 'false' })
    },
    { 'remote.log.storage.url': '' },
  )
})

test('conflicting configs are rejected for both new and existing topics', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    const rejected = [
      [{ 'cleanup.policy': 'compact' }, /does not support compacted topics/],
      [{ 'cleanup.policy': 'compact,delete' }, /does not support compacted topics/],
      [{ 'local.retention.ms': '2000', 'retention.ms': '1000' }, /local\.retention\.ms \(2000\)/],
      [
        { 'local.retention.bytes': '-1', 'retention.bytes': '1000' },
        /local\.retention\.bytes \(-1\)/,
      ],
    ] as const
    for (const [config, expected] of rejected) {
      await expect(fixture.create([1], config, 'new')).rejects.toThrow(expected)
      await expect(fixture.alter(config)).rejects.toThrow(expected)
    }
    for (const value of ['false', undefined])
      await expect(fixture.alter({ 'remote.storage.enable': value })).rejects.toThrow(
        /remote\.log\.delete\.on\.disable/,
      )
    await expect(fixture.alter({ 'remote.restore.from': 'x' })).rejects.toThrow(/only a new topic/)
  })
})

test('a topic with records can enable tiered storage, pause uploads, disable it and enable it again', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.admin.createTopic('t', { partitions: 1 })
    await fixture.send(0, 10)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 3 }])
    await fixture.alter(tiered)
    await fixture.awaitLocalStart([1], 10)
    await fixture.alter({ 'remote.log.copy.disable': 'true' })
    await fixture.send(10, 15)
    await fixture.on.sleep(2000)
    expect(fixture.manifest()?.objects.at(-1)?.next).toBe(10)
    expect(await fixture.values()).toEqual(numbers(3, 15))
    await fixture.alter({
      'remote.storage.enable': 'false',
      'remote.log.delete.on.disable': 'true',
    })
    await fixture.on.until(() => fixture.keys('.records').length === 0)
    expect(await fixture.values()).toEqual(numbers(10, 15))
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 12 }])
    await fixture.alter({ 'remote.storage.enable': 'true', 'remote.log.copy.disable': undefined })
    await fixture.awaitLocalStart([1], 15)
    expect(await fixture.values()).toEqual(numbers(12, 15))
  })
})

test('records deleted while tiered storage was disabled and the store unreachable stay deleted when it is re-enabled', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1], { 'local.retention.bytes': '-2' })
    await fixture.send(0, 10)
    await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 10)
    fixture.store.faults = () => 'refused'
    await fixture.alter({
      'remote.storage.enable': 'false',
      'remote.log.delete.on.disable': 'true',
    })
    await fixture.on.until(() => fixture.replica(1)?.remote() === undefined)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 6 }])
    await fixture.alter({ 'remote.storage.enable': 'true' })
    await fixture.on.until(() => fixture.replica(1)?.remote() !== undefined)
    const firstWhileAway = fixture.replica(1)?.firstOffset()
    fixture.store.faults = () => undefined
    await fixture.on.sleep(1000)
    expect(await fixture.values()).toEqual(numbers(6, 10))
    expect([firstWhileAway, fixture.manifest()?.start]).toEqual([6, 6])
  })
})

test('only a deleted topic’s objects are purged after the delay, even if all nodes restart in the meantime', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      const deletionConfigs = async () =>
        (await fixture.admin.describeConfig({ type: 'cluster', name: '' })).filter(({ key }) =>
          key.startsWith('remote.log.deleted.'),
        )
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      const { id } = await fixture.admin.describeTopic('t')
      const deletedTopicKeys = () => fixture.keys('').filter((key) => key.includes(id))
      const [cluster = ''] = deletedTopicKeys()[0]?.split('/') ?? []
      // As after a disaster, this topic was never in the cluster's metadata.
      const foreignKey = `${cluster}/${'A'.repeat(22)}/0/manifest.json`
      fixture.store.objects.set(foreignKey, new Uint8Array(1))
      await fixture.admin.deleteTopic('t')
      await fixture.create([1])
      await fixture.send(100, 102)
      await fixture.on.sleep(4000)
      fixture.on.cluster.stop(fixture.node(1), 'kill')
      fixture.on.cluster.start(fixture.node(1))
      await fixture.on.sleep(4000)
      expect(deletedTopicKeys().filter((key) => key.endsWith('.records')).length).toBeGreaterThan(0)
      expect(await deletionConfigs()).toMatchObject([
        { key: `remote.log.deleted.${id}`, value: 't' },
      ])
      await fixture.on.until(() => deletedTopicKeys().length === 0)
      await fixture.on.sleep(500)
      expect(await deletionConfigs()).toEqual([])
      expect(fixture.store.objects.has(foreignKey)).toBe(true)
      expect(await fixture.values()).toEqual(numbers(100, 102))
    },
    { 'remote.log.keep.after.delete.ms': '12000' },
  )
})

test('the newest records are uploaded after the upload interval, however few they are, and not earlier', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1], { 'local.retention.bytes': '-2' })
      await fixture.send(0, 1)
      await fixture.on.until(() => fixture.keys('.records').length === 1)
      await fixture.send(1, 3)
      await fixture.on.sleep(4000)
      expect(fixture.keys('.records')).toHaveLength(1)
      await fixture.on.sleep(1500)
      expect(fixture.manifest()?.objects.at(-1)?.next).toBe(3)
    },
    { 'remote.log.upload.interval.ms': '5000' },
  )
})

test('a topic that disables and re-enables tiered storage keeps its local records', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    await fixture.alter({ 'local.retention.bytes': '-1' })
    await fixture.send(5, 10)
    await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 10)
    await fixture.alter({
      'remote.storage.enable': 'false',
      'remote.log.delete.on.disable': 'true',
    })
    await fixture.on.until(() => fixture.keys('.records').length === 0)
    await fixture.alter({ 'remote.storage.enable': 'true' })
    await fixture.on.sleep(2000)
    expect(await fixture.values()).toEqual(numbers(5, 10))
    expect(fixture.manifest()?.objects[0]?.base).toBe(5)
  })
})

test('a topic that disables tiered storage leaves no objects, even if all its configs are removed at once', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      const deletionConfigs = async () =>
        (await fixture.admin.describeConfig({ type: 'cluster', name: '' })).filter(({ key }) =>
          key.startsWith('remote.log.deleted.'),
        )
      const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
      const unset = Object.fromEntries(
        Object.keys({ ...tiered, ...off }).map((key) => [key, undefined]),
      )
      await fixture.admin.createTopic('never', { partitions: 1, config: off })
      await fixture.alter(unset, 'never')
      await fixture.create([1])
      await fixture.alter(off)
      await fixture.alter(tiered)
      expect(await deletionConfigs()).toEqual([])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      const { id } = await fixture.admin.describeTopic('t')
      await fixture.alter(off)
      await fixture.alter(unset)
      await fixture.on.sleep(3000)
      expect(fixture.keys('.records')).toEqual([])
      await fixture.admin.deleteTopic('t')
      await fixture.on.sleep(3000)
      expect(fixture.keys('').filter((key) => key.includes(id))).toEqual([])
      expect(await deletionConfigs()).toEqual([])
    },
    { 'remote.log.keep.after.delete.ms': '1000' },
  )
})

test('an empty cleanup.policy keeps all remote records, regardless of retention', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1], { 'cleanup.policy': '', 'retention.ms': '1', 'retention.bytes': '1' })
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    await fixture.on.sleep(2000)
    expect(await fixture.values()).toEqual(numbers(0, 5))
  })
})

test('a cluster or broker default cannot make a tiered topic compacted', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    const compact = { 'log.cleanup.policy': 'compact' }
    const cluster = { type: 'cluster', name: '' } as const
    for (const resource of [cluster, { type: 'broker', name: '1' } as const])
      await expect(fixture.admin.alterConfig(resource, compact)).rejects.toThrow(
        /Set cleanup\.policy=delete on topic t first/,
      )
    await fixture.alter({ 'cleanup.policy': 'delete' })
    await fixture.admin.alterConfig(cluster, compact)
  })
})

test('the list of share groups of a broker is deleted when it is unregistered, not when it is down', async () => {
  const settings = { 'share.coordinator.state.topic.num.partitions': '1' }
  await withTieredCluster(
    5,
    async (fixture) => {
      const { admin, on } = fixture
      const lists = (): string =>
        fixture
          .keys('.json')
          .flatMap((key) => key.split('/share-groups/').slice(1))
          .sort()
          .join()
      for (const name of ['4', '5'])
        await admin.alterConfig({ type: 'broker', name }, { 'cordoned.log.dirs': '*' })
      await fixture.create([1])
      await fixture.send(0, 1)
      const stop = new AbortController()
      const finish = (): void => {
        stop.abort()
      }
      await fixture.client.queue('t', { group: 'workers' }).run(finish, { signal: stop.signal })
      await on.until(() => lists() === '1.json,2.json,3.json,4.json,5.json')
      for (const id of [4, 5]) on.cluster.stop(fixture.node(id), 'kill')
      await on.sleep(15_000)
      await admin.unregisterBroker(5)
      await on.sleep(1000)
      expect(lists()).toBe('1.json,2.json,3.json,4.json')
    },
    settings,
  )
})

test.each(['delete', ''])(
  'a trickle of small records leaves the brokers (cleanup.policy=%s)',
  async (policy) => {
    await withTieredCluster(
      1,
      async (fixture) => {
        const config = {
          'remote.storage.enable': 'true',
          'cleanup.policy': policy,
          'segment.ms': '2000',
          'local.retention.ms': '5000',
        }
        await fixture.admin.createTopic('t', { partitions: 1, config })
        for (let count = 0; count < 20; count++) {
          await fixture.send(count, count + 1)
          await fixture.on.sleep(1000)
        }
        expect(fixture.replica(1, 't')?.log.startOffset()).toBeGreaterThanOrEqual(10)
        expect(await fixture.values()).toEqual(numbers(0, 20))
      },
      { 'log.retention.check.interval.ms': '500' },
    )
  },
)
