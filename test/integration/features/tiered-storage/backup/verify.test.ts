/** Tests that a corrupt document of a tiered backup is named by `verify` and by a restore, wherever it is stored. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import {
  encodeManifest,
  encodeShareGroups,
} from '../../../../../src/features/tiered-storage/core/tiered/documents.ts'
import { clusterDifferences } from '../../../../../src/features/tiered-storage/restore/not-restored.ts'
import {
  verifyClusterDocuments,
  verifyRetained,
  verifyTopic,
} from '../../../../../src/features/tiered-storage/restore/verify.ts'
import { type TieredFixture, withTieredCluster } from '../tiered/tiered-fixture.ts'

async function problemsOf(fixture: TieredFixture): Promise<string> {
  const { backups, backup } = await fixture.openBackup()
  return [
    ...(await verifyTopic(backups, backup, () => undefined)).map(({ reason }) => reason),
    ...(await verifyRetained(backups, backup)),
    ...(await verifyClusterDocuments(backups, backup.clusterId)),
  ].join('\n')
}

/** Flips a bit in a digit or a name, so that the document stays valid JSON. Returns a function that repairs it. */
function corrupt({ store }: TieredFixture, key: string): () => void {
  const bytes = present(store.objects.get(key), key)
  const flip = (found: string): string => String.fromCodePoint((found.codePointAt(0) ?? 0) ^ 1)
  const corrupted = key.endsWith('.records')
    ? bytes.with(70, (bytes[70] ?? 0) ^ 1)
    : utf8(textOf(bytes).replace(/(?<=:\d+)\d|(?<=(?:committed|users)":)\d|(?<=worker)s/, flip))
  store.objects.set(key, corrupted)
  return () => store.objects.set(key, bytes)
}

/** Sets aside all records of partition 0, as an unclean election does. */
async function setAside(fixture: TieredFixture): Promise<void> {
  const manifest = present((await fixture.openBackup()).backup.manifests.get(0), 'a manifest')
  const key = present(fixture.keys('/0/manifest.json')[0], 'its key')
  const { objects } = fixture.store
  objects.set(key.replace('manifest.json', 'old.aside'), encodeManifest(manifest))
  const aside = { objects: [], epochs: [], setAside: [{ name: 'old.aside', atMs: 0 }] }
  objects.set(key, encodeManifest({ ...manifest, ...aside }))
}

test('verify names any corrupt object, and a broker replaces a corrupt schema backup', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { admin } = fixture
    const register = async (subject: string) =>
      admin.schemas.register(subject, { type: 'AVRO', text: '"string"' })
    await fixture.create([1])
    await admin.createPartitions('t', 2)
    await fixture.send(0, 3)
    await admin.groups.resetOffsets('billing', { offset: 2 }, { topic: 't' })
    await register('a')
    await fixture.on.sleep(1000)
    await admin.deleteTopic('t')
    await fixture.on.sleep(1000)
    await setAside(fixture)
    const { backups, backup } = await fixture.openBackup()
    const { clusterId } = backup
    fixture.store.objects.set(`${clusterId}/share-groups/9.json`, encodeShareGroups(['workers']))
    expect(await problemsOf(fixture)).toBe('')

    const kinds = ['manifest.json', '.aside', '.records', 'deleted.json', 'inventory.json']
    const keys = fixture
      .keys('')
      .filter((key) => key.startsWith(clusterId) && !key.endsWith('.jsonl'))
    for (const kind of [...kinds, '/groups/', '/share-groups/']) expect(keys.join()).toContain(kind)
    for (const key of keys) {
      const repair = corrupt(fixture, key)
      expect(await problemsOf(fixture)).toMatch(new RegExp(`${key} .* wrong checksum`))
      repair()
    }

    const repair = corrupt(fixture, `${clusterId}/inventory.json`)
    const source = { clusterId, done: [], hasSchemas: true }
    const [first] = await clusterDifferences({ admin, backups }, source)
    expect(first?.message).toMatch(/inventory\.json .* wrong checksum/)
    repair()

    const [schemas = ''] = fixture.keys('.jsonl')
    const text = textOf(present(fixture.store.objects.get(schemas), schemas))
    fixture.store.objects.set(schemas, utf8(text.replace('string', 'strinf')))
    expect(await problemsOf(fixture)).toMatch(/\.jsonl .* wrong checksum/)
    await register('b')
    await fixture.on.sleep(1000)
    expect(await problemsOf(fixture)).toBe('')
  })
})
