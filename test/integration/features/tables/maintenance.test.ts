/** Tests that a table stays small under many commits. `TABLE_COMMITS=10000` runs a day's worth. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset, topicId } from '../../../../src/base/id.ts'
import { findGarbage } from '../../../../src/features/tables/core/table/maintenance.ts'
import { filePath, pointerPath } from '../../../../src/features/tables/core/table/layout.ts'
import {
  formatMetadata,
  parseMetadata,
} from '../../../../src/features/tables/core/table/metadata-json.ts'
import { currentSchema } from '../../../../src/features/tables/core/table/table-metadata.ts'
import { type MergeRequest } from '../../../../src/features/tables/core/rows/requests.ts'
import { type TablePolicy } from '../../../../src/features/tables/core/table/table-policy.ts'
import { nodeSettings as tableNodeSettings } from '../../../../src/features/tables/settings.ts'
import { OwnedTable } from '../../../../src/features/tables/broker/owned-table.ts'
import { TableMaintenance } from '../../../../src/features/tables/broker/table-maintenance.ts'
import { TableStore } from '../../../../src/features/tables/broker/table-store.ts'
import { StoredTableView } from '../../../sim/scenarios/tables/stored-table.ts'
import {
  batchOf,
  encodeAll,
  parquetEncoder,
  requestOf,
} from '../../../property/tables/encoded-table.ts'

const commitCount = Number(process.env['TABLE_COMMITS'] ?? 300)
const policy: TablePolicy = {
  hasKeyFields: false,
  declared: { key: '', value: '' },
  mode: 'bytes',
  key: 'bytes',
  partitioning: 'day',
  commitIntervalMs: 8000,
  invalidRecords: 'keep',
  retentionMs: -1,
  snapshotCount: 100,
}

/** A table of Parquet files, on a store without faults. */
async function openTable() {
  const objects = new Map<string, Uint8Array>()
  const state = { nowMs: 1_800_000_000_000, mergedRowCount: 0, seed: 1 }
  const entropy = {
    random: () => (state.seed = (state.seed * 48_271) % 2_147_483_647) / 2_147_483_647,
  }
  const bucket = {
    url: 's3://a-bucket-for-analytics/with/a/prefix',
    retried: (work: () => unknown) => work(),
    get: () => undefined,
    read: (key: string, decode: (bytes?: Uint8Array) => unknown) => decode(objects.get(key)),
    put: (key: string, [bytes]: Uint8Array[]) => objects.set(key, bytes.slice()),
    swap: (key: string, bytes: Uint8Array) => String(objects.set(key, bytes).size),
    remove: (key: string) => objects.delete(key),
    list: (prefix: string) =>
      [...objects.keys()]
        .filter((key) => key.startsWith(prefix))
        .map((key) => key.slice(prefix.length)),
  }
  const merge = async (request: MergeRequest) => {
    const merged = await parquetEncoder.merge(request)
    state.mergedRowCount += merged.rowCount
    return merged
  }
  const settings = Object.fromEntries(
    Object.entries(tableNodeSettings).map(([key, one]) => [key, one.default]),
  )
  const id = topicId(`${'A'.repeat(21)}Q`)
  const image = {
    configs: new Map(),
    features: new Map(),
    topics: new Map([[id, { name: 'orders' }]]),
  }
  const deps = {
    ports: {
      entropy,
      clock: { nowMs: () => state.nowMs },
      telemetry: { log: () => undefined },
      tableEncoder: { merge },
    },
    time: { now: () => ({ wallMs: state.nowMs }) },
    metadata: { current: () => image },
    confirmConfigs: () => true,
    marks: { get: () => undefined, raiseSoon: () => undefined },
    nodeConfig: { nodeId: 1, settings },
  } as never
  const store = new TableStore({
    bucket,
    prefix: `${id}/iceberg/${id}/`,
    entropy,
    ensureChecked: () => undefined,
  } as never)
  const table = new OwnedTable(deps, { topicId: id, topic: 'orders', epoch: epoch(0) }, store)
  const maintenance = new TableMaintenance(deps, table)
  await table.own(policy)
  /** Commits one row for each day. */
  const append = async (days: readonly (number | null)[]): Promise<void> => {
    const { metadata } = table.current()
    const [from, schema] = [metadata.positions.get(0), currentSchema(metadata)]
    const records = days.map((day) => ({
      value: utf8('a small value'),
      timestampMs: day === null ? -1 : day * 86_400_000,
    }))
    const { files } = await encodeAll(requestOf(batchOf(records, from?.next), [], { schema }))
    const added = await Promise.all(
      files.map(async (file) => table.files.writeData(metadata, 'day', file)),
    )
    const snapshot = await table.files.writeSnapshot(metadata, {
      operation: 'append',
      schema,
      added,
      removed: [],
    })
    const to = { next: offset((from?.next ?? 0) + added.length) }
    await table.commit(policy, {
      snapshot,
      advances: [{ partition: 0, from, to, skippedCount: 0 }],
    })
  }
  const maintain = async (afterMs: number): Promise<void> => {
    state.nowMs += afterMs
    while (await maintenance.step(policy));
  }
  return { state, append, maintain, view: () => StoredTableView.all(objects)[0] }
}

test(`after ${commitCount} small commits a table has few files and manifests, small metadata, and then no garbage`, async () => {
  const { state, append, maintain, view } = await openTable()
  for (let count = 0; count < commitCount; count++) {
    await append([20_000])
    await maintain(policy.commitIntervalMs)
  }
  const table = view()
  expect(table.files().length).toBeLessThanOrEqual(50)
  expect(table.manifests().length).toBeLessThanOrEqual(30)
  expect(table.bytesOf(table.path).length).toBeLessThanOrEqual(200_000)
  const offsets = (await table.rows(parquetEncoder)).map(([, at]) => Number(at))
  expect(offsets.toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: commitCount }, (_, at) => at),
  )
  expect(state.mergedRowCount / commitCount).toBeLessThan(2 * Math.log2(commitCount))
  expect(table.metadata.positions.get(0)?.next).toBe(commitCount)
  expect(parseMetadata(formatMetadata(table.metadata))).toEqual(table.metadata)
  await maintain(1_800_000)
  expect(view().unreferenced()).not.toEqual([])
  await maintain(3_600_000)
  expect(view().unreferenced()).toEqual([])
}, 300_000)

test('files of different table partitions are never merged, and partitions that get no more rows end with one file', async () => {
  const { append, maintain, view } = await openTable()
  const days = [null, ...Array.from({ length: 600 }, (_, day) => day - 100)]
  for (const values of [days, days, ...Array.from({ length: 17 }, () => [20_000])]) {
    await append(values)
    await maintain(1000)
  }
  const closed = view()
    .files()
    .filter(({ partitionValue }) => partitionValue !== 20_000)
  expect(
    closed.map(({ partitionValue, rowCount }) => `${partitionValue}: ${rowCount}`).toSorted(),
  ).toEqual(days.map((day) => `${day}: 2`).toSorted())
  expect(
    view()
      .manifests()
      .map(({ values }) => values),
  ).toContainEqual(expect.objectContaining({ hasNull: true, min: -100 }))
})

test('a file of a later version and a foreign object are never garbage', () => {
  const [earlier, later] = [7, 8].map((version) =>
    filePath('data', { version, random: 0, bytes: new Uint8Array() }),
  )
  const paths = [earlier, later, pointerPath, 'data/notes.txt']
  expect(findGarbage(paths, { version: 7, referenced: new Set() })).toEqual([earlier])
})
