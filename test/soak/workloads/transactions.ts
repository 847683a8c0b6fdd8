/**
 * Transactions over two partitions, of which some are aborted, and the Iceberg table of their topic. A consumer and the
 * table must both have exactly the committed records.
 */
import {
  pointerPath,
  tableDirectories,
  tablePrefix,
} from '../../../src/features/tables/core/table/layout.ts'
import { currentSchema } from '../../../src/features/tables/core/table/table-metadata.ts'
import { present } from '../../../src/base/assert.ts'
import { nativeCompressor } from '../../../src/host/compression/codecs.ts'
import { inlineTableEncoder } from '../../../src/features/tables/host/inline-encoder.ts'
import { type ObjectStore } from '../../../src/features/tiered-storage/ports.ts'
import { MissingFileError, StoredTableView } from '../../sim/scenarios/tables/stored-table.ts'
import { Cursor, type ReadRecord } from '../checkers/ledger.ts'
import { stallMsMax } from '../findings.ts'
import { type Workload } from '../soak.ts'
import { LedgerTopic } from './ledger-topic.ts'

const topic = 'payments'
const tableRetentionMs = 4 * 60_000
const abortEvery = 5

export const transactions: Workload = async (soak) => {
  const { findings, operator } = soak
  const payments = await LedgerTopic.create(
    soak,
    { topic, partitionCount: 2, paddingBytes: 200 },
    {
      'sluice.iceberg.mode': 'string',
      'sluice.iceberg.commit.interval.ms': '10000',
      'sluice.iceberg.retention.ms': String(tableRetentionMs),
      'sluice.iceberg.snapshots': '5',
    },
  )
  const producer = soak.worker.producer({ transactionalId: 'cashier' })
  const ended = {
    commit: findings.activity('transactions committed'),
    abort: findings.activity('transactions aborted'),
  }
  let count = 0
  soak.writer('transactions', 2000, async () => {
    const end = (count += 1) % abortEvery === 0 ? 'abort' : 'commit'
    await payments.transact(producer, end)
    ended[end]()
  })
  const follower = payments.follow()

  const checked = findings.activity('rows of the Iceberg table checked')
  const prefix = await soak.until('the table has a location', async () => {
    const { clusterId } = await operator.admin.describeCluster()
    return tablePrefix(clusterId, (await operator.admin.describeTopic(topic)).id)
  })
  soak.writer('table check', soak.scaled(40_000), async () => {
    const positions = follower.positions()
    await operator.admin.tables.flush(topic)
    const rows = await soak.until('the table has all its files', async () =>
      readTable(soak.store.client, prefix),
    )
    const options = { isScan: true, retentionMs: tableRetentionMs }
    const cursor = new Cursor('the Iceberg table', payments.ledger, options)
    for (const row of rows) cursor.see(row)
    cursor.expect(positions)
    checked(rows.length)
  })
}

/** Reads the rows from the store as a query engine would, in offset order. Undefined if a file is missing and a commit has come in between. */
async function readTable(
  store: ObjectStore,
  prefix: string,
): Promise<readonly ReadRecord[] | undefined> {
  const signal = AbortSignal.timeout(stallMsMax)
  const pointerKey = prefix + pointerPath
  const objects = new Map<string, Uint8Array>()
  const load = async (key: string): Promise<void> => {
    const object = objects.has(key) ? undefined : await store.get(key, signal)
    if (object !== undefined) objects.set(key, object.bytes)
  }
  await load(pointerKey) // First, so that the listing includes the files that it leads to.
  for (const directory of tableDirectories)
    for (const name of await store.list(prefix + directory, signal))
      await load(prefix + directory + name)
  try {
    const table = new StoredTableView(objects, pointerKey)
    const { fields } = currentSchema(table.metadata)
    const [partition, offset, value] = ['_kafka_partition', '_kafka_offset', 'value'].map((name) =>
      fields.findIndex((field) => field.name === name),
    )
    return (await table.rows(inlineTableEncoder(nativeCompressor())))
      .map((row) => ({
        partition: Number(row[present(partition, 'a column')]),
        offset: Number(row[present(offset, 'a column')]),
        value: row[present(value, 'a column')] as string,
      }))
      .sort((one, other) => one.offset - other.offset)
  } catch (cause) {
    const [before, now] = [objects.get(pointerKey), (await store.get(pointerKey, signal))?.bytes]
    if (cause instanceof MissingFileError && String(now) !== String(before)) return undefined
    throw cause
  }
}
