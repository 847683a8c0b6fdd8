/** Tests enabling and disabling tiered storage on a topic, and deleting tiered topics. */
import { expect, test } from 'vitest'
import { checkObjectStore } from '../../../../src/app/doctor/check-object-store.ts'
import { numbers, withTieredCluster, tiered } from './tiered-fixture.ts'

test('a topic without remote.storage.enable sends no store request, and ignores local.retention', async () => {
  await withTieredCluster(1, async (stage) => {
    const requests: unknown[] = []
    stage.store.faults = (request) => {
      requests.push(request)
      return undefined
    }
    await stage.admin.createTopic('t', { partitions: 1, config: { 'local.retention.bytes': '0' } })
    await stage.send(0, 5)
    await stage.admin.groups.resetOffsets('billing', 'latest', { topic: 't' })
    await stage.on.sleep(2000)
    expect(await stage.values()).toEqual(numbers(0, 5))
    await stage.admin.deleteTopic('t')
    await stage.on.sleep(2000)
    expect(requests).toEqual([])
  })
})

test('a cluster without a store accepts a tiered topic and keeps its records locally, and doctor reports the missing store', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1])
      await stage.send(0, 5)
      await stage.on.sleep(2000)
      expect(stage.replica(1)?.log.startOffset()).toBe(0)
      const directories = (await stage.admin.describeLogDirs(1)).map((one) => ({
        ...one,
        broker: 1,
      }))
      expect(checkObjectStore(directories)[0]?.message).toMatch(
        /topic t .*remote\.log\.storage\.url is not set/,
      )
      await stage.alter({ 'remote.storage.enable': 'false' })
    },
    { 'remote.log.storage.url': '' },
  )
})

test('conflicting configs are rejected for both new and existing topics', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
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
      await expect(stage.create([1], config, 'new')).rejects.toThrow(expected)
      await expect(stage.alter(config)).rejects.toThrow(expected)
    }
    for (const value of ['false', undefined])
      await expect(stage.alter({ 'remote.storage.enable': value })).rejects.toThrow(
        /remote\.log\.delete\.on\.disable/,
      )
    await expect(stage.alter({ 'remote.restore.from': 'x' })).rejects.toThrow(/only a new topic/)
    const lower = async () =>
      stage.admin.updateFeatures({ 'metadata.version': 3 }, { mayLower: true })
    await expect(lower()).rejects.toThrow(/tiered storage/)
    await stage.admin.deleteTopic('t')
    await lower()
    await expect(stage.create([1])).rejects.toThrow(/needs metadata\.version 4/)
  })
})

test('a topic with records can enable tiered storage, pause uploads, disable it and enable it again', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.admin.createTopic('t', { partitions: 1 })
    await stage.send(0, 10)
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 3 }])
    await stage.alter(tiered)
    await stage.awaitLocalStart([1], 10)
    await stage.alter({ 'remote.log.copy.disable': 'true' })
    await stage.send(10, 15)
    await stage.on.sleep(2000)
    expect(stage.manifest()?.objects.at(-1)?.next).toBe(10)
    expect(await stage.values()).toEqual(numbers(3, 15))
    await stage.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await stage.on.until(() => stage.keys('.records').length === 0)
    expect(await stage.values()).toEqual(numbers(10, 15))
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 12 }])
    await stage.alter({ 'remote.storage.enable': 'true', 'remote.log.copy.disable': undefined })
    await stage.awaitLocalStart([1], 15)
    expect(await stage.values()).toEqual(numbers(12, 15))
  })
})

test('records deleted while tiered storage was disabled and the store unreachable stay deleted when it is re-enabled', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1], { 'local.retention.bytes': '-2' })
    await stage.send(0, 10)
    await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 10)
    stage.store.faults = () => 'refused'
    await stage.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await stage.on.until(() => stage.replica(1)?.remote() === undefined)
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 6 }])
    await stage.alter({ 'remote.storage.enable': 'true' })
    await stage.on.until(() => stage.replica(1)?.remote() !== undefined)
    const firstWhileAway = stage.replica(1)?.firstOffset()
    stage.store.faults = () => undefined
    await stage.on.sleep(1000)
    expect(await stage.values()).toEqual(numbers(6, 10))
    expect([firstWhileAway, stage.manifest()?.start]).toEqual([6, 6])
  })
})

test('only a deleted topic’s objects are purged after the delay, even if all nodes restart in the meantime', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      const deletionConfigs = async () =>
        (await stage.admin.describeConfig({ type: 'cluster', name: '' })).filter(({ key }) =>
          key.startsWith('remote.log.deleted.'),
        )
      await stage.create([1])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1], 5)
      const { id } = await stage.admin.describeTopic('t')
      const deletedTopicKeys = () => stage.keys('').filter((key) => key.includes(id))
      const [cluster = ''] = deletedTopicKeys()[0]?.split('/') ?? []
      // As after a disaster, this topic was never in the cluster's metadata.
      const foreignKey = `${cluster}/${'A'.repeat(22)}/0/manifest.json`
      stage.store.objects.set(foreignKey, new Uint8Array(1))
      await stage.admin.deleteTopic('t')
      await stage.create([1])
      await stage.send(100, 102)
      await stage.on.sleep(4000)
      stage.on.cluster.stop(stage.node(1), 'kill')
      stage.on.cluster.start(stage.node(1))
      await stage.on.sleep(4000)
      expect(deletedTopicKeys().filter((key) => key.endsWith('.records')).length).toBeGreaterThan(0)
      expect(await deletionConfigs()).toMatchObject([
        { key: `remote.log.deleted.${id}`, value: 't' },
      ])
      await stage.on.until(() => deletedTopicKeys().length === 0)
      await stage.on.sleep(500)
      expect(await deletionConfigs()).toEqual([])
      expect(stage.store.objects.has(foreignKey)).toBe(true)
      expect(await stage.values()).toEqual(numbers(100, 102))
    },
    { 'remote.log.keep.after.delete.ms': '12000' },
  )
})

test('the newest records are uploaded after the upload interval, however few they are, and not earlier', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      await stage.create([1], { 'local.retention.bytes': '-2' })
      await stage.send(0, 1)
      await stage.on.until(() => stage.keys('.records').length === 1)
      await stage.send(1, 3)
      await stage.on.sleep(4000)
      expect(stage.keys('.records')).toHaveLength(1)
      await stage.on.sleep(1500)
      expect(stage.manifest()?.objects.at(-1)?.next).toBe(3)
    },
    { 'remote.log.upload.interval.ms': '5000' },
  )
})

test('a topic that disables and re-enables tiered storage keeps its local records', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    await stage.alter({ 'local.retention.bytes': '-1' })
    await stage.send(5, 10)
    await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 10)
    await stage.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await stage.on.until(() => stage.keys('.records').length === 0)
    await stage.alter({ 'remote.storage.enable': 'true' })
    await stage.on.sleep(2000)
    expect(await stage.values()).toEqual(numbers(5, 10))
    expect(stage.manifest()?.objects[0]?.base).toBe(5)
  })
})

test('a topic that disables tiered storage leaves no objects, even if all its configs are removed at once', async () => {
  await withTieredCluster(
    1,
    async (stage) => {
      const deletionConfigs = async () =>
        (await stage.admin.describeConfig({ type: 'cluster', name: '' })).filter(({ key }) =>
          key.startsWith('remote.log.deleted.'),
        )
      const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
      const unset = Object.fromEntries(
        Object.keys({ ...tiered, ...off }).map((key) => [key, undefined]),
      )
      await stage.admin.createTopic('never', { partitions: 1, config: off })
      await stage.alter(unset, 'never')
      await stage.create([1])
      await stage.alter(off)
      await stage.alter(tiered)
      expect(await deletionConfigs()).toEqual([])
      await stage.send(0, 5)
      await stage.awaitLocalStart([1], 5)
      const { id } = await stage.admin.describeTopic('t')
      await stage.alter(off)
      await stage.alter(unset)
      await stage.on.sleep(3000)
      expect(stage.keys('.records')).toEqual([])
      await stage.admin.deleteTopic('t')
      await stage.on.sleep(3000)
      expect(stage.keys('').filter((key) => key.includes(id))).toEqual([])
      expect(await deletionConfigs()).toEqual([])
    },
    { 'remote.log.keep.after.delete.ms': '1000' },
  )
})

test('an empty cleanup.policy keeps all remote records, regardless of retention', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1], { 'cleanup.policy': '', 'retention.ms': '1', 'retention.bytes': '1' })
    await stage.send(0, 5)
    await stage.awaitLocalStart([1], 5)
    await stage.on.sleep(2000)
    expect(await stage.values()).toEqual(numbers(0, 5))
  })
})

test('a cluster or broker default cannot make a tiered topic compacted', async () => {
  await withTieredCluster(1, async (stage) => {
    await stage.create([1])
    const compact = { 'log.cleanup.policy': 'compact' }
    const cluster = { type: 'cluster', name: '' } as const
    for (const resource of [cluster, { type: 'broker', name: '1' } as const])
      await expect(stage.admin.alterConfig(resource, compact)).rejects.toThrow(
        /Set cleanup\.policy=delete on topic t first/,
      )
    await stage.alter({ 'cleanup.policy': 'delete' })
    await stage.admin.alterConfig(cluster, compact)
  })
})
