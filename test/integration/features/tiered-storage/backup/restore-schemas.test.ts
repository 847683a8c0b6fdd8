/** Tests that the schema registry is backed up to the bucket and restored with its schema IDs. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import {
  decodeRegistrySnapshot,
  encodeRegistrySnapshot,
} from '../../../../../src/features/schemas/core/registry/snapshot.ts'
import { BackupReader } from '../../../../../src/features/tiered-storage/restore/backup-reader.ts'
import { restoreSchemas } from '../../../../../src/features/tiered-storage/restore/restore-schemas.ts'
import { Bucket } from '../../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { recordOf } from '../../schemas/fixture.ts'
import { withTieredCluster, type TieredFixture } from '../tiered/tiered-fixture.ts'

const clusterId = 'old'
const key = `${clusterId}/schemas/${'A'.repeat(21)}Q.jsonl`

function uploaded(fixture: TieredFixture): Uint8Array {
  return present(fixture.store.objects.get(fixture.keys('.jsonl')[0] ?? ''), 'the schema backup')
}

/**
 * Backs up a registry with IDs 1 and 2 in subject `a`, 3 soft-deleted, 4 permanently deleted, and 5 with a reference.
 */
async function createBackup(): Promise<Uint8Array> {
  let copy: Uint8Array = new Uint8Array()
  await withTieredCluster(1, async (fixture) => {
    const { schemas } = fixture.admin
    await schemas.configure({ compatibility: 'FULL' })
    for (const [index, subject] of ['a', 'a', 'soft', 'gone'].entries())
      await schemas.register(subject, recordOf(`f${index}`))
    await fixture.on.sleep(1000)
    await schemas.delete('soft')
    await schemas.delete('gone')
    await schemas.delete('gone', { permanent: true })
    const references = [{ name: 'Order', subject: 'a', version: 1 }]
    await schemas.register('list', { text: '{"type":"array","items":"Order"}', references })
    await schemas.configure({ mode: 'READONLY' }, { subject: 'list' })
    await fixture.on.sleep(1000)
    copy = uploaded(fixture)
  })
  return copy
}

const copy = await createBackup()

async function restore(fixture: TieredFixture, bytes = copy): ReturnType<typeof restoreSchemas> {
  fixture.store.objects.set(key, bytes)
  const { clock, entropy, openObjectStore } = fixture.on.cluster.clientPorts()
  const store = present(await openObjectStore?.(fixture.node(1).settings), 'a store')
  const { signal } = new AbortController()
  const backups = new BackupReader(new Bucket({ store, clock, entropy, signal, timeoutMs: 1000 }))
  return restoreSchemas(fixture.client, { backups, clusterId })
}

test('a new cluster gets all schemas and settings, and assigns no ID that the old cluster may have used', async () => {
  await withTieredCluster(3, async (fixture) => {
    const { schemas } = fixture.admin
    expect(await restore(fixture)).toEqual({ versionCount: 4, findings: [] })
    const listed = await schemas.list({ withDeleted: true })
    expect(listed.map(({ subject, id, isDeleted }) => [subject, id, isDeleted])).toEqual([
      ['a', 2, false],
      ['list', 5, false],
      ['soft', 3, true],
    ])
    expect(await schemas.get(1)).toMatchObject(recordOf('f0'))
    await expect(schemas.get(4)).rejects.toThrow('permanently deleted')
    expect((await schemas.describe({ subject: 'list' })).effective).toMatchObject({
      compatibility: 'FULL',
      mode: 'READONLY',
    })
    expect((await schemas.register('new', { text: '"int"' })).id).toBeGreaterThan(100_000)
    await schemas.delete('soft', { permanent: true })
    expect(await restore(fixture)).toBeUndefined()
  })
})

test('a registry with a conflicting ID, or one that the cluster does not own, is left unchanged', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { schemas } = fixture.admin
    await fixture.admin.createTopic('_schemas', { partitions: 1 })
    await expect(restore(fixture)).rejects.toThrow('another registry may be writing')
    await expect(schemas.list()).rejects.toThrow('is off')
    await schemas.takeOver()
    await schemas.register('own', { text: '"int"' })
    await expect(restore(fixture)).rejects.toThrow(/ID 1 of .a. belongs to a different schema/)
    expect(await schemas.list()).toHaveLength(1)
  })
})

test('an interrupted restore resumes, and a registry with other IDs keeps its schemas and settings', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { schemas } = fixture.admin
    const life = `restored from ${key.replace(/\/schemas(.*)\.jsonl/, '$1')}`
    await fixture.admin.createTopic('_schemas', { partitions: 1 })
    await fixture.client.producer().sendMany('_schemas', [
      {
        key: '{"keytype":"NOOP","subject":"sluice-last-id","magic":0}',
        value: JSON.stringify({ id: 9, life }),
      },
      {
        key: '{"keytype":"SCHEMA","subject":"own","version":1,"magic":1}',
        value: '{"id":9,"schema":"\\"int\\""}',
      },
    ])
    await fixture.on.sleep(1000)
    expect(await restore(fixture)).toMatchObject({ versionCount: 4 })
    expect(await schemas.describe()).toMatchObject({
      schemaCount: 5,
      effective: { compatibility: 'BACKWARD' },
    })
  })
})

test('a truncated schema backup is rejected', async () => {
  await withTieredCluster(1, async (fixture) => {
    await expect(restore(fixture, copy.subarray(0, -9))).rejects.toThrow('not a complete copy')
  })
})

test('a schema of the maximum size is restored', async () => {
  const text = JSON.stringify({ type: 'enum', name: 'E', symbols: ['A'], doc: '"'.repeat(490_000) })
  let large = copy
  await withTieredCluster(1, async (fixture) => {
    await fixture.admin.schemas.register('large', { text })
    await fixture.on.sleep(1000)
    large = uploaded(fixture)
  })
  await withTieredCluster(1, async (fixture) => {
    await restore(fixture, large)
    expect((await fixture.admin.schemas.get(1)).text).toHaveLength(text.length)
  })
})

test('the schema backup stays current through store faults and a failover, and never overwrites that of a later leader', async () => {
  await withTieredCluster(
    3,
    async (fixture) => {
      const { schemas } = fixture.admin
      const versionCount = (): number =>
        decodeRegistrySnapshot(uploaded(fixture)).records.filter(({ type }) => type === 'version')
          .length
      fixture.store.faults = () => 'refused'
      await schemas.register('a', recordOf('one'))
      await fixture.on.sleep(1000)
      fixture.store.faults = () => undefined
      await fixture.on.until(() => fixture.keys('.jsonl').length === 1)
      const leader = [1, 2, 3].find(
        (id) => fixture.replica(id, '_schemas')?.state.leader() !== undefined,
      )
      fixture.on.cluster.stop(fixture.node(leader ?? 0), 'kill')
      await schemas.register('a', recordOf('two'))
      await fixture.on.until(() => versionCount() === 2)
      const later = { ...decodeRegistrySnapshot(uploaded(fixture)), leaderEpoch: 99 }
      fixture.store.objects.set(fixture.keys('.jsonl')[0] ?? '', encodeRegistrySnapshot(later))
      await schemas.register('a', recordOf('three'))
      await fixture.on.sleep(2000)
      expect(versionCount()).toBe(2)
    },
    { 'offsets.topic.replication.factor': '3' },
  )
})
