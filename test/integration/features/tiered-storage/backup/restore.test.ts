/** Tests restoring topics from a bucket, both into the cluster that deleted them and into an empty cluster. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { type BackupLoss } from '../../../../../src/features/tiered-storage/restore/backup-reader.ts'
import {
  type RestoredTopic,
  type RestoreOptions,
  restoreTopic,
} from '../../../../../src/features/tiered-storage/restore/restore.ts'
import { numbers, withTieredCluster, type TieredFixture } from '../tiered/tiered-fixture.ts'
import { afterDisaster } from './after-disaster.ts'

async function restore(
  fixture: TieredFixture,
  options: Partial<RestoreOptions> = {},
): Promise<RestoredTopic> {
  return restoreTopic(fixture.client, await fixture.openBackup(), { timeoutMs: 30_000, ...options })
}

test('an override of flush replaces the backup’s flush.messages', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1], { 'flush.messages': '1000' })
      await fixture.send(0, 30)
      await fixture.awaitLocalStart([1], 30)
    },
    async (fixture) => {
      await restore(fixture, { config: { flush: 'ack' } })
      expect(await fixture.admin.describeConfig({ type: 'topic', name: 't' })).toContainEqual(
        expect.objectContaining({ key: 'flush', value: 'ack' }),
      )
    },
  )
})

test('an empty cluster gets records, configs and committed offsets capped at the backup’s end, and treats no new record as a duplicate', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1], {
        'max.message.bytes': '5000',
        'leader.replication.throttled.replicas': '0:1',
        'follower.replication.throttled.replicas': '',
      })
      await fixture.admin.createPartitions('t', 2)
      await fixture.send(0, 30)
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 4 }])
      await fixture.awaitLocalStart([1], 30)
      fixture.store.faults = ({ key }) => (key.endsWith('.records') ? 'refused' : undefined)
      await fixture.send(30, 35)
      await fixture.admin.groups.resetOffsets('slow', { offset: 10 }, { topic: 't' })
      await fixture.admin.groups.resetOffsets('quick', 'latest', { topic: 't' })
      await fixture.on.sleep(1000)
    },
    async (fixture) => {
      const planned = await restore(fixture, { isDryRun: true })
      expect(await fixture.admin.listTopics()).toEqual([])
      const restored = await restore(fixture)
      expect({ ...planned, planned: undefined }).toEqual(restored)
      expect(restored).toEqual({
        name: 't',
        partitions: [
          { start: 4, end: 30 },
          { start: 0, end: 0 },
        ],
        groups: ['quick', 'slow'],
        groupsLeftOut: [],
        settingsLeftOut: ['leader.replication.throttled.replicas'],
        keepsRecordIds: true,
        skipped: [],
      })
      const partitionsOf = async (group: string) =>
        (await fixture.admin.groups.describe(group)).partitions
      expect((await partitionsOf('slow'))[0]?.committed).toBe(10)
      expect(await partitionsOf('quick')).toMatchObject([{ committed: 31, lag: 0 }, { lag: 0 }])
      expect(await fixture.admin.describeConfig({ type: 'topic', name: 't' })).toContainEqual(
        expect.objectContaining({ key: 'max.message.bytes', value: '5000' }),
      )
      // This producer has the same ID and sequence numbers as the old cluster's first producer.
      await fixture.send(100, 103)
      expect(await fixture.values()).toEqual([...numbers(4, 30), ...numbers(100, 103)])
      expect(await fixture.offsetOf({ type: 'earliest' })).toBe(4)
      await expect(restore(fixture)).rejects.toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' })
    },
  )
})

test('aborted records stay hidden, and a transaction that is incomplete in the backup is aborted', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1])
      const [one, other] = ['one', 'other'].map((transactionalId) =>
        fixture.client.producer({ transactionalId }),
      )
      await one?.transaction(async (whole) => whole.send('t', { value: 'whole' }))
      const aborting = one?.transaction(async (aborted) => {
        await aborted.send('t', { value: 'aborted' })
        throw new Error('abort')
      })
      await expect(aborting).rejects.toThrow('abort')
      await one?.transaction(async (cut) => {
        await cut.send('t', { value: 'first half' })
        await new Promise((begun) => {
          other
            ?.transaction(async (open) => {
              begun(await open.send('t', { value: 'open' }))
              await fixture.on.sleep(50_000)
            })
            .catch(() => undefined)
        })
        await cut.send('t', { value: 'second half' })
      })
      await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 5)
    },
    async (fixture) => {
      await restore(fixture)
      await fixture.send(7, 8)
      expect(await fixture.values()).toEqual(['whole', '7'])
    },
  )
})

test('an interrupted restore blocks producers, and resumes despite store faults and a failover', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 60)
      await fixture.awaitLocalStart([1], 60)
    },
    async (fixture) => {
      const from = await fixture.openBackup()
      let runCount = 0
      const onCopied = (): void => {
        if (++runCount === 3) throw new Error('ended')
        if (runCount !== 6) return
        const leader = [1, 2, 3].find((id) => fixture.replica(id)?.state.leader() !== undefined)
        fixture.on.cluster.stop(fixture.node(leader ?? 0), 'kill')
      }
      const options = { timeoutMs: 30_000, replicationFactor: 3, onCopied }
      await expect(restoreTopic(fixture.client, from, options)).rejects.toThrow('ended')
      await expect(fixture.send(0, 1)).rejects.toThrow(/is being restored/)
      let requestCount = 0
      fixture.store.faults = () =>
        (['garbled', undefined, 'unanswered', undefined] as const)[requestCount++ % 4]
      await restoreTopic(fixture.client, from, options)
      fixture.store.faults = () => undefined
      expect(runCount).toBeGreaterThan(6)
      expect(await fixture.values()).toEqual(numbers(0, 60))
    },
    3,
  )
})

test('a deleted topic is restored with its committed offsets, and an empty topic with its start offset', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 10)
    await fixture.admin.groups.resetOffsets('billing', { offset: 6 }, { topic: 't' })
    await fixture.on.sleep(1000)
    await fixture.admin.deleteTopic('t')
    await fixture.on.sleep(4000)
    const deleted = await fixture.openBackup()
    expect(deleted.backup.deletedAtMs).toBeGreaterThan(
      deleted.backup.manifests.get(0)?.copiedAtMs ?? Infinity,
    )
    await restore(fixture)
    expect(await fixture.values()).toEqual(numbers(0, 10))
    expect((await fixture.admin.groups.describe('billing')).partitions[0]?.committed).toBe(6)
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 11 }])
    const { topics } = await deleted.backups.list()
    const backup = present(
      topics.find(({ deletedAtMs }) => deletedAtMs === undefined),
      'the backup of the restored topic',
    )
    await restoreTopic(fixture.client, { ...deleted, backup }, { timeoutMs: 30_000, name: 'empty' })
    expect(await fixture.offsetOf({ type: 'earliest' }, 'empty')).toBe(11)
    expect(await fixture.values('committed', 'empty')).toEqual([])
  })
})

test('a manifest preserved after an unclean election can be restored', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2], {
      'unclean.leader.election.enable': 'true',
      'min.insync.replicas': '1',
    })
    fixture.on.cluster.stop(fixture.node(2), 'kill')
    await fixture.send(0, 20)
    await fixture.awaitLocalStart([1], 20)
    fixture.on.cluster.start(fixture.node(2))
    await fixture.failOver(1, 2)
    await fixture.on.until(() => fixture.manifest()?.setAside.length === 1)
    await fixture.on.sleep(3000)
    const { backups, backup } = await fixture.openBackup()
    const from = { backups, backup: await backups.withPreservedManifests(backup) }
    await restoreTopic(fixture.client, from, { timeoutMs: 30_000, name: 'before' })
    expect(await fixture.values('committed', 'before')).toEqual(numbers(0, 20))
  })
})

/**
 * Corrupts or deletes the object that holds an offset of `t`. Returns the object's offset range and a function that
 * undoes the change.
 */
function corruptObject(
  fixture: TieredFixture,
  at: number,
  change: (bytes: Uint8Array) => Uint8Array | undefined,
): { from: number; to: number; undo: () => void } {
  const { objects } = fixture.store
  const { name, base, next } = present(
    fixture.manifest()?.objects.find((one) => one.next > at),
    'an object',
  )
  const key = present(fixture.keys(name)[0], name)
  const original = present(objects.get(key), key)
  const changed = change(original)
  if (changed === undefined) objects.delete(key)
  else objects.set(key, changed)
  return { from: base, to: next, undo: () => objects.set(key, original) }
}

test('a restore stops at a corrupt object, and resumes once it is repaired or skips exactly the reported offsets', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    for (let end = 4; end <= 24; end += 4) {
      await fixture.send(end - 4, end)
      await fixture.awaitLocalStart([1], end)
    }
    const from = await fixture.openBackup()
    const repaired = corruptObject(fixture, 4, () => undefined)
    const lost = [
      corruptObject(fixture, 8, (bytes) => bytes.subarray(0, -9)),
      corruptObject(fixture, 12, (bytes) => bytes.with(70, (bytes[70] ?? 0) ^ 1)),
      corruptObject(fixture, 23, () => undefined),
    ]
    const options = { name: 'again', timeoutMs: 30_000 }
    const stopsAt = async (at: number) =>
      expect(restoreTopic(fixture.client, from, options)).rejects.toMatchObject({
        code: 'damaged',
        message: expect.stringMatching(
          `^offsets ${at} to \\d+ of partition 0: .*\\.records`,
        ) as unknown,
      })
    await stopsAt(4)
    repaired.undo()
    await stopsAt(8)
    const reported: BackupLoss[] = []
    const skipping = { ...options, onSkipped: (one: BackupLoss) => reported.push(one) }
    // A failing store has lost no data, so nothing may be skipped.
    fixture.store.faults = ({ operation }) => (operation === 'read' ? 'refused' : undefined)
    await expect(restoreTopic(fixture.client, from, skipping)).rejects.toMatchObject({
      code: 'failed',
    })
    fixture.store.faults = () => undefined
    const { skipped, partitions } = await restoreTopic(fixture.client, from, skipping)
    expect(skipped).toEqual(reported)
    expect(skipped.map(({ offsets }) => offsets?.from)).toEqual(lost.map((one) => one.from))
    // The flipped bit loses one block, not the entire object.
    expect(skipped[1]?.offsets?.to).toBeLessThan(16)
    expect(partitions).toEqual([{ start: 0, end: 24 }])
    const named = skipped.flatMap(({ offsets }) => numbers(offsets?.from ?? 0, offsets?.to ?? 0))
    const expected = numbers(0, 24).filter((value) => !named.includes(value))
    expect(await fixture.values('committed', 'again')).toEqual(expected)
    await fixture.awaitLocalStart([1], 24, 'again')
    expect(await fixture.values('committed', 'again')).toEqual(expected)
  })
})

test.each([
  ['aborted', []],
  ['committed', ['first']],
])(
  'a transaction that was %s keeps its outcome when the object with its marker is lost',
  async (how, values) => {
    await withTieredCluster(
      1,
      async (fixture) => {
        // Each batch of 1100 bytes fills an object.
        await fixture.create([1], { 'remote.log.copy.disable': 'true' })
        const producer = fixture.client.producer({ transactionalId: 'till' })
        for (const value of ['first', 'later'])
          await producer
            .transaction(async (open) => {
              await open.send('t', { value: value.padEnd(1100) })
              if ((how === 'aborted') === (value === 'first')) throw new Error('abort')
            })
            .catch(() => undefined)
        await fixture.alter({ 'remote.log.copy.disable': 'false' })
        await fixture.awaitLocalStart([1], 4)
        const from = await fixture.openBackup()
        // The block holds the first marker and the next record. The second marker has the opposite outcome.
        expect(
          corruptObject(fixture, 1, (bytes) => bytes.with(30, (bytes[30] ?? 0) ^ 1)).from,
        ).toBe(1)
        const options = { name: 'again', timeoutMs: 30_000 }
        await expect(restoreTopic(fixture.client, from, options)).rejects.toThrow('offsets 1 to 2 ')
        await restoreTopic(fixture.client, from, { ...options, onSkipped: () => undefined })
        expect(await fixture.values('committed', 'again')).toEqual(values)
      },
      { 'remote.log.object.bytes': '1024' },
    )
  },
)

test('a transaction with a lost marker stays aborted, even if a replica that never had its records uploaded the later objects', async () => {
  await withTieredCluster(
    2,
    async (fixture) => {
      await fixture.create([1], { 'remote.log.copy.disable': 'true' })
      const aborting = fixture.client
        .producer({ transactionalId: 'till' })
        .transaction(async (open) => {
          await open.send('t', { value: 'aborted'.padEnd(1100) })
          for (const value of numbers(1, 3))
            await fixture.client.producer().send('t', { value: value.padEnd(1100) })
          throw new Error('abort')
        })
      await expect(aborting).rejects.toThrow('abort')
      fixture.store.faults = ({ operation, from }) =>
        operation === 'put' && from === 'node-1' && fixture.keys('.records').length > 0
          ? 'refused'
          : undefined
      await fixture.alter({ 'remote.log.copy.disable': 'false' })
      await fixture.on.until(() => fixture.manifest()?.objects.at(-1)?.next === 1)
      // Advance the local start offset, as local retention does at a segment boundary.
      await fixture.replica(1)?.startAt(offset(1))
      await fixture.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [2] }])
      await fixture.awaitLocalStart([2], 4)
      const from = await fixture.openBackup()
      expect(corruptObject(fixture, 3, () => undefined).from).toBe(3)
      const options = { name: 'again', timeoutMs: 30_000 }
      await expect(restoreTopic(fixture.client, from, options)).rejects.toThrow('offsets 3 to 3 ')
      await restoreTopic(fixture.client, from, { ...options, onSkipped: () => undefined })
      expect(await fixture.values('committed', 'again')).toEqual(numbers(1, 3))
    },
    { 'remote.log.object.bytes': '1024' },
  )
})

test('a corrupt manifest loses only its partition, corrupt committed offsets only their groups, and unrelated files are ignored', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.admin.createPartitions('t', 2)
    await fixture.send(0, 5)
    await fixture.admin.groups.resetOffsets('billing', { offset: 2 }, { topic: 't' })
    await fixture.on.sleep(1000)
    await fixture.admin.deleteTopic('t')
    await fixture.on.sleep(1000)
    const { objects } = fixture.store
    for (const key of fixture.keys('.json').filter((one) => !one.endsWith('/0/manifest.json'))) {
      objects.set(key, utf8('{'))
      objects.set(key.replace(/[^/]+$/, 'Thumbs.db'), utf8(''))
    }
    await expect(restore(fixture)).rejects.toThrow(
      /^the committed offsets of some groups: .*\nall records of partition 1: .*not JSON$/,
    )
    expect(await restore(fixture, { onSkipped: () => undefined })).toMatchObject({
      groups: [],
      skipped: [{ reason: expect.stringContaining('/groups/') as unknown }, { partition: 1 }],
    })
    expect(await fixture.values()).toEqual(numbers(0, 5))
  })
})

test('objects without a manifest are reported as a loss, unless their deleted topic is being purged', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.admin.createPartitions('t', 2)
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1], 5)
    await fixture.admin.deleteTopic('t')
    await fixture.on.until(() => fixture.keys('deleted.json').length === 1)
    const { backups } = await fixture.openBackup()
    const lose = (end: string): boolean =>
      fixture.store.objects.delete(present(fixture.keys(end)[0], end))
    lose('/0/manifest.json')
    await expect(restore(fixture)).rejects.toThrow(
      /^all records of partition 0: .*no manifest\.json$/,
    )
    const { skipped } = await restore(fixture, { onSkipped: () => undefined })
    expect(skipped).toMatchObject([{ partition: 0 }])
    lose('/1/manifest.json')
    expect((await backups.list()).unreadable).toEqual([])
    lose('deleted.json')
    expect((await backups.list()).unreadable).toMatchObject([
      { reason: expect.stringContaining('no manifest.json') as unknown },
    ])
  })
})

test('produce limits do not block a restore, and records keep their original append timestamps', async () => {
  let times: readonly number[] = []
  const timesIn = async (fixture: TieredFixture): Promise<readonly number[]> => {
    await using consumer = fixture.client.consumer({ from: 'earliest' })
    const all: number[] = []
    for await (const { timestampMs } of consumer.subscribe('t', { until: 'end' }))
      all.push(timestampMs)
    return all
  }
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1], { 'message.timestamp.type': 'LogAppendTime' })
      await fixture.send(0, 4)
      await fixture.client.producer().send('t', { value: 'large'.padEnd(2000) })
      await fixture.alter({
        'max.message.bytes': '1024',
        'min.insync.replicas': '3',
        'message.timestamp.before.max.ms': '1',
      })
      await fixture.on.sleep(1000)
      times = await timesIn(fixture)
    },
    async (fixture) => {
      await restore(fixture)
      expect(times).toHaveLength(5)
      expect(await timesIn(fixture)).toEqual(times)
    },
    1,
  )
})
