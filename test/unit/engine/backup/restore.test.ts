/** Topics come back from a bucket, into the cluster that deleted them and into an empty one. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { Backups, type TopicBackup } from '../../../../src/engine/backup/backups.ts'
import {
  type RestoredTopic,
  type RestoreOptions,
  restoreTopic,
} from '../../../../src/engine/backup/restore.ts'
import { Bucket } from '../../../../src/engine/tiered/bucket.ts'
import { numbers, onTiers, type TieredStage } from '../tiered/tiered-stage.ts'

async function found(stage: TieredStage): Promise<{ backups: Backups; backup: TopicBackup }> {
  const { clock, openObjectStore } = stage.on.cluster.clientPorts()
  const store = present(await openObjectStore?.(stage.node(1).settings), 'a store')
  const { signal } = new AbortController()
  const backups = new Backups(new Bucket({ store, clock, signal, timeoutMs: 1000 }), clock)
  return { backups, backup: present((await backups.list()).topics[0], 'a backup') }
}

async function restore(
  stage: TieredStage,
  options: Partial<RestoreOptions> = {},
): Promise<RestoredTopic> {
  return restoreTopic(stage.client, await found(stage), { timeoutMs: 30_000, ...options })
}

/** Runs `write` on one cluster, and `read` on an empty one that has nothing of it but the bucket. */
async function afterDisaster(
  write: (stage: TieredStage) => Promise<void>,
  read: (stage: TieredStage) => Promise<void>,
  nodeCount = 2,
): Promise<void> {
  let objects = new Map<string, Uint8Array>()
  await onTiers(1, async (stage) => {
    await write(stage)
    objects = new Map(stage.store.objects)
  })
  await onTiers(nodeCount, async (stage) => {
    for (const [key, bytes] of objects) stage.store.objects.set(key, bytes)
    await read(stage)
    // The restored topic is written under a prefix of its own.
    expect([...objects].filter(([key, bytes]) => stage.store.objects.get(key) !== bytes)).toEqual(
      [],
    )
  })
}

test('an empty cluster gets offsets, settings and positions; those beyond the backup are cut, and no new record counts as a repeated one', async () => {
  await afterDisaster(
    async (stage) => {
      await stage.create([1], { 'max.message.bytes': '5000' })
      await stage.admin.createPartitions('t', 2)
      await stage.send(0, 30)
      await stage.admin.deleteRecords('t', [{ partition: 0, before: 4 }])
      await stage.leftBrokers([1], 30)
      stage.store.faults = ({ key }) => (key.endsWith('.records') ? 'refused' : undefined)
      await stage.send(30, 35)
      await stage.admin.groups.resetOffsets('slow', { offset: 10 }, { topic: 't' })
      await stage.admin.groups.resetOffsets('quick', 'latest', { topic: 't' })
      await stage.on.sleep(1000)
    },
    async (stage) => {
      expect(await restore(stage)).toEqual({
        name: 't',
        partitions: [
          { start: 4, end: 30 },
          { start: 0, end: 0 },
        ],
        groups: ['quick', 'slow'],
        groupsLeftOut: [],
      })
      const committed = async (group: string) =>
        (await stage.admin.groups.describe(group)).partitions[0]?.committed
      expect([await committed('slow'), await committed('quick')]).toEqual([10, 30])
      expect(await stage.admin.describeConfig({ type: 'topic', name: 't' })).toContainEqual(
        expect.objectContaining({ key: 'max.message.bytes', value: '5000' }),
      )
      // This producer has the id and the sequences that the old cluster's first one had.
      await stage.send(100, 103)
      expect(await stage.values()).toEqual([...numbers(4, 30), ...numbers(100, 103)])
      expect(await stage.offsetOf({ type: 'earliest' })).toBe(4)
      await expect(restore(stage)).rejects.toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' })
    },
  )
})

test('aborted records stay hidden, and a transaction whose end the backup lacks is aborted', async () => {
  await afterDisaster(
    async (stage) => {
      await stage.create([1])
      const [one, other] = ['one', 'other'].map((transactionalId) =>
        stage.client.producer({ transactionalId }),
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
              await stage.on.sleep(50_000)
            })
            .catch(() => undefined)
        })
        await cut.send('t', { value: 'second half' })
      })
      await stage.on.until(() => stage.manifest()?.objects.at(-1)?.next === 5)
    },
    async (stage) => {
      await restore(stage)
      await stage.send(7, 8)
      expect(await stage.values()).toEqual(['whole', '7'])
    },
  )
})

test('a restore that was ended keeps producers out, and goes on when it is run again, through faults of store and leader', async () => {
  await afterDisaster(
    async (stage) => {
      await stage.create([1])
      await stage.send(0, 60)
      await stage.leftBrokers([1], 60)
    },
    async (stage) => {
      const from = await found(stage)
      let runCount = 0
      const onCopied = (): void => {
        if (++runCount === 3) throw new Error('ended')
        if (runCount !== 6) return
        const leader = [1, 2, 3].find((id) => stage.replica(id)?.state.leader() !== undefined)
        stage.on.cluster.stop(stage.node(leader ?? 0), 'kill')
      }
      const options = { timeoutMs: 30_000, replicationFactor: 3, onCopied }
      await expect(restoreTopic(stage.client, from, options)).rejects.toThrow('ended')
      await expect(stage.send(0, 1)).rejects.toThrow(/is being restored/)
      let requestCount = 0
      stage.store.faults = () =>
        (['garbled', undefined, 'unanswered', undefined] as const)[requestCount++ % 4]
      await restoreTopic(stage.client, from, options)
      stage.store.faults = () => undefined
      expect(runCount).toBeGreaterThan(6)
      expect(await stage.values()).toEqual(numbers(0, 60))
    },
    3,
  )
})

test('a deleted topic comes back with the positions that its groups had, and an empty one with its offsets', async () => {
  await onTiers(1, async (stage) => {
    await stage.create([1])
    await stage.send(0, 10)
    await stage.admin.groups.resetOffsets('billing', { offset: 6 }, { topic: 't' })
    await stage.on.sleep(1000)
    await stage.admin.deleteTopic('t')
    await stage.on.sleep(4000)
    const deleted = await found(stage)
    expect(deleted.backup.deletedAtMs).toBeGreaterThan(
      deleted.backup.manifests.get(0)?.copiedAtMs ?? Infinity,
    )
    await restore(stage)
    expect(await stage.values()).toEqual(numbers(0, 10))
    expect((await stage.admin.groups.describe('billing')).partitions[0]?.committed).toBe(6)
    await stage.admin.deleteRecords('t', [{ partition: 0, before: 11 }])
    const { topics } = await deleted.backups.list()
    const backup = present(
      topics.find(({ deletedAtMs }) => deletedAtMs === undefined),
      'the new copy',
    )
    await restoreTopic(stage.client, { ...deleted, backup }, { timeoutMs: 30_000, name: 'empty' })
    expect(await stage.offsetOf({ type: 'earliest' }, 'empty')).toBe(11)
    expect(await stage.values('committed', 'empty')).toEqual([])
  })
})

test('what was set aside after an unclean election can be restored', async () => {
  await onTiers(3, async (stage) => {
    await stage.create([1, 2], {
      'unclean.leader.election.enable': 'true',
      'min.insync.replicas': '1',
    })
    stage.on.cluster.stop(stage.node(2), 'kill')
    await stage.send(0, 20)
    await stage.leftBrokers([1], 20)
    stage.on.cluster.start(stage.node(2))
    await stage.failOver(1, 2)
    await stage.on.until(() => stage.manifest()?.setAside.length === 1)
    await stage.on.sleep(3000)
    const { backups, backup } = await found(stage)
    const from = { backups, backup: await backups.setAside(backup) }
    await restoreTopic(stage.client, from, { timeoutMs: 30_000, name: 'before' })
    expect(await stage.values('committed', 'before')).toEqual(numbers(0, 20))
  })
})
