/**
 * State that is missing is not state that never existed: each use of an external store, with a store that is empty or
 * older, on running and on restarted nodes. An unmounted store is an empty one that returns.
 */
import { describe, expect, test } from 'vitest'
import { doctorViewOf } from '../../../../../src/app/doctor/check-cluster.ts'
import { gatherCluster } from '../../../../../src/app/doctor/gather-cluster.ts'
import { present } from '../../../../../src/base/assert.ts'
import { textOf } from '../../../../../src/base/bytes.ts'
import {
  type StoreKind,
  storeKinds,
} from '../../../../../src/features/tiered-storage/core/settings/store-marks.ts'
import { cluster, enableBackups, newestSequence, nextPoint } from '../backup/point-fixture.ts'
import { numbers, type TableFixture, withTables } from '../../tables/table-fixture.ts'
import { sample } from '../../../../sample.ts'

type Objects = ReadonlyMap<string, Uint8Array>

interface StoreUse {
  /** Creates the topic `t`, whose records leave the brokers as soon as the feature allows. */
  readonly enable: (on: TableFixture) => Promise<void>
  /** The time after which the store has all records, and the cluster has noted that. */
  readonly settleMs: number
  /** The check of `doctor`, and the object that commits a change. */
  readonly check: string
  readonly head: string
  readonly values: (on: TableFixture) => Promise<readonly (string | undefined)[]>
}

const uses: Readonly<Record<StoreKind, StoreUse>> = {
  table: {
    enable: async (on) =>
      on.createTable(
        [
          [1, 2],
          [2, 1],
        ],
        { 'retention.ms': '500', 'sluice.iceberg.commit.interval.ms': '1000' },
      ),
    settleMs: 4000,
    check: 'tables',
    head: 'version-hint.text',
    values: async (on) => on.flushed(),
  },
  tiered: {
    enable: async (on) => on.create([1, 2]),
    settleMs: 2000,
    check: 'object-store',
    head: 'manifest.json',
    values: async (on) => on.values(),
  },
  series: {
    enable: async (on) => {
      await on.admin.createTopic('t', { assignments: [[1, 2]] })
      await on.admin.alterConfig(cluster, { 'backup.topics': 't', 'backup.interval.ms': '61000' })
    },
    settleMs: 63_000,
    check: 'backups',
    head: 'head.json',
    values: backedUpValues,
  },
}

/** The values in the objects that the newest manifest of a restore point names. */
async function backedUpValues(on: TableFixture): Promise<readonly string[]> {
  await enableBackups(on, 't')
  const { document } = (await nextPoint(on)).point
  const read = (name: string): Uint8Array =>
    present(on.store.objects.get(on.keys(name)[0] ?? ''), name)
  const manifest = textOf(read(present(document.topics[0]?.partitions[0]?.manifest, 'a manifest')))
  return (manifest.match(/[\w-]+\.records/g) ?? []).flatMap(
    (name) =>
      Buffer.from(read(name))
        .toString('latin1')
        .match(/\d+(?= {200})/g) ?? [],
  )
}

/** Returns the former contents. */
function replaceStore(
  { store: { objects } }: TableFixture,
  contents: Objects = new Map(),
): Objects {
  const before = new Map(objects)
  objects.clear()
  for (const [key, bytes] of contents) objects.set(key, bytes)
  return before
}

async function problems({ admin }: TableFixture, check: string): Promise<string> {
  const { findings } = doctorViewOf(await gatherCluster(admin))
  return findings.flatMap((one) => (one.check === check && !one.ok ? one.message : [])).join('\n')
}

/** Does what a finding says, in order to accept the loss. */
async function follow(on: TableFixture, finding: string): Promise<void> {
  const action = /sluice table (rebuild|resume) t/.exec(finding)?.[1]
  const key = /sluice config unset cluster (\S+[\w-])/.exec(finding)?.[1]
  if (action === 'rebuild' || action === 'resume') await on.act(action)
  else if (key !== undefined) await on.admin.alterConfig(cluster, { [key]: undefined })
  else on.store.objects.set(present(/\S+begin-anew/.exec(finding)?.[0], finding), new Uint8Array())
}

async function marks({ admin }: TableFixture): Promise<readonly string[]> {
  const configs = await admin.describeConfig({ type: 'broker', name: '1' })
  return configs.map(({ key }) => key).filter((key) => key.startsWith('remote.log.mark.'))
}

describe.each(storeKinds)('%s', (kind) => {
  const { enable, settleMs, check, head, values } = uses[kind]

  /** Writes 0 to 9, loses the store, and writes 10 to 14. Returns what the store had. */
  async function lose(on: TableFixture, loss: string, nodes: string): Promise<Objects> {
    await enable(on)
    await on.send(0, 5)
    await on.on.sleep(settleMs)
    const older = new Map(on.store.objects)
    await on.send(5, 10)
    await on.on.sleep(settleMs)
    const real = replaceStore(on, loss === 'older' ? older : undefined)
    const heads = (): unknown => on.keys(head).map((key) => on.store.objects.get(key))
    const before = heads()
    if (nodes === 'restarted') on.restart([1, 2])
    await on.send(10, 15)
    await on.on.sleep(settleMs + 10_000)
    expect(await problems(on, check)).toMatch(/is missing|older state/)
    expect(heads()).toEqual(before)
    expect(on.replica(1)?.log.startOffset()).toBeLessThanOrEqual(10)
    return real
  }

  test.each(
    sample(
      [
        ['empty', 'running'],
        ['empty', 'restarted'],
        ['older', 'running'],
        ['older', 'restarted'],
      ],
      2,
    ),
  )(
    'an %s store is reported by %s nodes, and nothing is lost when the real one returns',
    async (loss, nodes) => {
      await withTables(2, async (on) => {
        replaceStore(on, await lose(on, loss, nodes))
        await on.on.sleep(10_000)
        expect(await values(on)).toEqual(numbers(0, 15))
        expect(await problems(on, check)).toBe('')
      })
    },
  )

  test.each(sample(['empty', 'older']))('an operator can accept an %s store', async (loss) => {
    await withTables(2, async (on) => {
      await lose(on, loss, 'running')
      await follow(on, await problems(on, check))
      await on.on.sleep(10_000)
      const kept = kind === 'series' ? 10 : Number(kind === 'table' && loss === 'older') * 5
      expect(await values(on)).toEqual([...numbers(0, kept), ...numbers(10, 15)])
      expect(await problems(on, check)).toBe('')
    })
  })

  test('an idle cluster reports an empty store, and the mark ends with its owner', async () => {
    await withTables(2, async (on) => {
      await enable(on)
      await on.on.sleep(settleMs)
      replaceStore(on)
      await on.on.sleep(settleMs + 10_000)
      expect(await problems(on, check)).toMatch(/is missing/)
      expect(await marks(on)).toHaveLength(1)
      await on.admin.deleteTopic('t')
      await on.admin.alterConfig(cluster, {
        'backup.topics': undefined,
        'backup.series.id': undefined,
      })
      await on.on.sleep(1000)
      expect(await marks(on)).toEqual([])
    })
  })
})

test('local retention keeps uploaded records that the store has lost since', async () => {
  await withTables(1, async (on) => {
    await on.create([1], { 'local.retention.bytes': '-2', 'local.retention.ms': '1200' })
    await on.send(0, 5)
    await on.on.until(() => on.manifest()?.objects.at(-1)?.next === 5)
    replaceStore(on)
    await on.on.sleep(10_000)
    expect(on.replica(1)?.log.startOffset()).toBe(0)
    await follow(on, await problems(on, 'object-store'))
    await on.awaitLocalStart([1], 5)
    expect(await on.values()).toEqual(numbers(0, 5))
  })
})

const deletions: Readonly<Record<string, (on: TableFixture) => Promise<unknown>>> = {
  'delete-records': async ({ admin }) => admin.deleteRecords('t', [{ partition: 0, before: 5 }]),
  'a retention that was raised again': async (on) => {
    await on.alter({ 'retention.ms': '8000' })
    await on.on.until(() => on.manifest()?.start === 5)
    await on.alter({ 'retention.ms': '-1' })
  },
}

describe.each(Object.entries(deletions))('tiered records that %s deleted', (_, remove) => {
  test.each(['running', 'restarted'])(
    'do not return with an older manifest on %s nodes',
    async (nodes) => {
      await withTables(2, async (on) => {
        await on.create([1, 2])
        await on.send(0, 5)
        await on.on.sleep(10_000)
        await on.send(5, 10)
        await on.awaitLocalStart([1, 2], 10)
        const older = new Map(on.store.objects)
        await remove(on)
        await on.on.sleep(2000)
        replaceStore(on, older)
        if (nodes === 'restarted') on.restart([1, 2])
        await on.send(10, 11)
        await on.on.sleep(10_000)
        expect(await on.values()).toEqual(numbers(5, 11))
        await on.admin.deleteTopic('t')
        await on.on.sleep(1000)
        expect(await marks(on)).toEqual([])
      })
    },
  )
})

test('a restore point does not name objects that only a lost one had', async () => {
  await withTables(1, async (on) => {
    await on.admin.createTopic('t', { partitions: 1 })
    await on.admin.alterConfig(cluster, { 'backup.topics': 't', 'backup.interval.ms': '2000' })
    await on.on.until(() => newestSequence(on) === 1)
    const older = new Map(on.store.objects)
    await on.send(0, 5)
    await on.on.until(() => newestSequence(on) === 2)
    replaceStore(on, older)
    await on.on.sleep(10_000)
    await follow(on, await problems(on, 'backups'))
    expect(await backedUpValues(on)).toEqual(numbers(0, 5))
  })
})

test('an older table is filled again if the topic has its records, and keeps the files that had become garbage', async () => {
  await withTables(
    1,
    async (on) => {
      await on.createTable([[1]], {
        'sluice.iceberg.commit.interval.ms': '1000',
        'sluice.iceberg.snapshots': '1',
      })
      let older: Objects | undefined
      for (let at = 0; at < 20; at++) {
        await on.send(at, at + 1)
        await on.act('flush')
        older ??= new Map(on.store.objects)
      }
      await on.on.sleep(12_000)
      replaceStore(on, older)
      await on.on.sleep(30_000)
      expect(await on.flushed()).toEqual(numbers(0, 20))
    },
    { 'log.retention.check.interval.ms': '300000', 'iceberg.file.delete.delay.ms': '20000' },
  )
})

test('a disabled table that is missing is neither reported as absent nor as deleted', async () => {
  await withTables(1, async (on) => {
    await on.createTable([[1]])
    await on.act('flush')
    await on.alter({ 'sluice.iceberg.mode': 'disabled' })
    await on.on.sleep(1000)
    replaceStore(on)
    expect(JSON.stringify(await on.request('describe-tables', {}))).toMatch(/table is missing/)
    await expect(on.act('delete')).rejects.toThrow(/Nothing was deleted/)
  })
})

test('the objects of a deleted topic are removed even if the store was unmounted when they expired', async () => {
  await withTables(
    1,
    async (on) => {
      await on.create([1])
      await on.send(0, 5)
      await on.awaitLocalStart([1], 5)
      await on.admin.deleteTopic('t')
      await on.on.sleep(3000)
      const real = replaceStore(on)
      await on.on.sleep(4000)
      replaceStore(on, real)
      await on.on.sleep(10_000)
      expect(on.keys('.records')).toEqual([])
    },
    { 'remote.log.keep.after.delete.ms': '5000' },
  )
})
