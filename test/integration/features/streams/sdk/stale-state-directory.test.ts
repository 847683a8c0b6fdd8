/** A state directory that returns to an older copy of itself gives the right results. It uses LevelDB and real time. */
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, test } from 'vitest'
import { Client } from '../../../../../src/app/sdk/client.ts'
import { StreamsApp } from '../../../../../src/features/streams/sdk/index.ts'
import { TestCluster } from '../../../../../src/testkit/index.ts'
import { levelStores } from '../../../../../src/host/leveldb/level-stores.ts'
import { warningsTo } from '../../../client/start-cluster.ts'
import { numbers, rowsOf, topologyOf } from '../app-fixture.ts'
import { sample } from '../../../../sample.ts'

const polling = { timeout: 30_000, interval: 20 }
const logger = warningsTo(() => undefined)
let cluster: TestCluster
let root: string

beforeAll(async () => {
  const settings = { 'log.cleaner.backoff.ms': 100, 'offsets.topic.num.partitions': 1 }
  cluster = await TestCluster.start({ brokers: 1, ports: 'auto', settings })
  root = mkdtempSync(join(tmpdir(), 'sluice-stale-state-'))
})

afterAll(async () => {
  await cluster.close()
  rmSync(root, { recursive: true })
})

/** Each kind of copy meets both roles and both guarantees. */
const cases = ['cold', 'hot', 'expired', 'torn'].flatMap((copy, at) =>
  (['at-least-once', 'exactly-once'] as const).map((guarantee, other) => {
    return { copy, guarantee, role: (at + other) % 2 === 0 ? 'active' : 'standby' }
  }),
)

test.concurrent.for(sample(cases, 2))(
  'the $copy copy is caught up or replaced: $role, $guarantee',
  { timeout: 240_000 },
  async ({ guarantee, role, copy }, { expect }) => {
    const id = `${copy}.${role}.${guarantee}`
    const [stateDir, saved] = [join(root, id), join(root, `${id}.copy`)]
    const [input, changelog] = [numbers(`in.${id}`), `${id}-rows-changelog`]
    const topology = topologyOf((builder) => {
      builder.table(input, { store: 'rows' }).toStream().groupByKey().count({ store: 'counts' })
      builder.globalTable(input, { store: 'global' })
    })
    await using client = new Client({ bootstrap: cluster.bootstrap, logger })
    await client.admin.createTopic(input.name, { partitions: 1 })
    const producer = client.producer()
    const options = { applicationId: id, guarantee, commitIntervalMs: 100, standbyReplicas: 1 }
    await using owner = new StreamsApp(client, topology, options)
    if (role === 'standby') await owner.start()
    /** Opens the directory, and closes it when these rows have reached it. */
    const run = async (rows: Record<string, number | undefined>, whileOpen?: () => void) => {
      await using app = new StreamsApp(client, topology, { ...options, stateDir })
      await app.start()
      for (const [key, value] of Object.entries(rows))
        await producer.send(input.name, {
          key: Buffer.from(key),
          value: value === undefined ? undefined : Buffer.from(String(value)),
        })
      await expect
        .poll(
          async () => (await client.admin.groups.describe(id)).partitions.map(({ lag }) => lag),
          polling,
        )
        .toEqual([0])
      await expect.poll(() => app.metrics().map(({ lag }) => lag), polling).toEqual([0])
      whileOpen?.()
    }
    const save = (): void => {
      cpSync(stateDir, saved, { recursive: true })
    }
    await run({ kept: 1, changed: 1, deleted: 1 })
    await run({ kept: 2 }, copy === 'hot' ? save : undefined)
    if (copy !== 'hot') save()
    await run({ changed: 2, deleted: undefined })
    await run({ added: 1 })
    // A slow copy reads the manifest early and the log late. LevelDB has compacted and deleted the log in between.
    if (copy === 'torn')
      cpSync(stateDir, saved, {
        recursive: true,
        filter: (path) => statSync(path).isDirectory() || path.endsWith('.log'),
      })
    if (copy === 'expired') {
      const config = {
        'delete.retention.ms': '0',
        'min.cleanable.dirty.ratio': '0',
        'segment.ms': '1',
      }
      await client.admin.alterConfig({ type: 'topic', name: changelog }, config)
      const hasTombstone = async (): Promise<boolean> => {
        await run({ filler: undefined })
        await using consumer = client.consumer({ from: 'earliest' })
        for await (const { key = [] } of consumer.subscribe(changelog, { until: 'end' }))
          if (Buffer.from(key).toString() === 'deleted') return true
        return false
      }
      await expect.poll(hasTombstone, polling).toBe(false)
    }
    expect(existsSync(join(saved, id, '0_0'))).toBe(true)
    rmSync(stateDir, { recursive: true })
    renameSync(saved, stateDir)
    if (copy === 'expired') await ageCheckpoints(join(stateDir, id, '0_0'))
    await using app = new StreamsApp(client, topology, { ...options, stateDir })
    await app.start()
    await owner.close()
    await producer.send(input, { key: 'kept', value: 3 })
    await expect
      .poll(async () => app.taskIds().length === 1 && (await rowsOf(app, 'rows'))['kept'], polling)
      .toBe(3)
    const rows = { kept: 3, changed: 2, added: 1 }
    expect(await rowsOf(app, 'rows')).toEqual(rows)
    expect(await rowsOf(app, 'counts')).toEqual({ ...rows, deleted: 1 })
    await expect.poll(async () => rowsOf(app, 'global'), polling).toEqual(rows)
  },
)

/** Makes a database as old as the default retention of tombstones. */
async function ageCheckpoints(path: string): Promise<void> {
  const database = await levelStores().open(path, { create: false })
  for (const { key, value } of await database.scan(
    { from: Uint8Array.of(0), to: Uint8Array.of(1) },
    10,
  )) {
    const aged = {
      ...(JSON.parse(Buffer.from(value).toString()) as object),
      savedAtMs: Date.now() - 86_400_000,
    }
    await database.batch([{ type: 'put', key, value: Buffer.from(JSON.stringify(aged)) }], {
      sync: false,
    })
  }
  await database.close()
}
