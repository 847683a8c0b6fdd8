/** Measures what an Iceberg table costs its broker: CPU time and memory for a backfill, and latency while it is current. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { randomBytes } from 'node:crypto'
import avsc from 'avsc'
import { Client } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { measureAlternating } from '../alternate.ts'
import { runLoad } from '../cases/sluice-side.ts'
import { cpuSeconds, peakResidentMiB, residentMiB } from '../proc.ts'
import { rounded, type Row, type Suite } from '../row.ts'

const dayMs = 86_400_000
const commitIntervalMs = 1000
const fieldsOf = (types: Record<string, unknown>) =>
  Object.entries(types).map(([name, type]) => ({ name, type }))
const record = (name: string, types: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: fieldsOf(types),
})

/** 13 primitive columns, and about 145 bytes a record. */
const orderSchema = record('Order', {
  id: 'string',
  placedAt: { type: 'long', logicalType: 'timestamp-millis' },
  status: { type: 'enum', name: 'Status', symbols: ['NEW', 'PAID', 'SHIPPED'] },
  isGift: 'boolean',
  note: ['null', 'string'],
  customer: record('Customer', { id: 'long', name: 'string', city: 'string', zip: 'string' }),
  items: { type: 'array', items: record('Item', { sku: 'string', count: 'int', price: 'double' }) },
  total: 'double',
})
const orderType = avsc.Type.forSchema(orderSchema as avsc.Schema)

function orderOf(at: number, schemaId: number): Uint8Array {
  const item = (step: number) => ({
    sku: `sku-${(at * step) % 5000}`,
    count: 1 + (at % step),
    price: (at % 997) / 4,
  })
  const order = {
    id: `order-${at}-${(at * 2_654_435_761) % 1e9}`,
    placedAt: 1_800_000_000_000 + at,
    status: ['NEW', 'PAID', 'SHIPPED'][at % 3],
    isGift: at % 7 === 0,
    note: at % 4 === 0 ? 'Leave it at the door' : null,
    customer: {
      id: at % 50_000,
      name: `Customer ${at % 50_000}`,
      city: `City ${at % 200}`,
      zip: String(10_000 + (at % 9000)),
    },
    items: [item(3), item(5), item(11)],
    total: at / 8,
  }
  return Buffer.concat([Buffer.of(0, 0, 0, 0, schemaId), orderType.toBuffer(order)])
}

interface Broker {
  readonly client: Client
  readonly bootstrap: string
  readonly pid: number
}

/** Each measurement gets a new broker, so that its memory has no history. */
async function withBroker<T>(measure: (broker: Broker) => Promise<T>): Promise<T> {
  const warehouse = await mkdtemp(join(tmpdir(), 'sluice-warehouse-'))
  try {
    const set = [`iceberg.warehouse.url=${pathToFileURL(warehouse).href}`]
    await using running = await startTemporaryCluster({ nodeCount: 1, set })
    const { bootstrap, status } = running
    await using client = new Client({ bootstrap })
    return await measure({ client, bootstrap, pid: status.nodes[0]?.pid ?? 0 })
  } finally {
    await rm(warehouse, { recursive: true, force: true })
  }
}

interface Backfill {
  readonly mode: 'schema' | 'bytes'
  readonly recordCount: number
  readonly dayCount: number
}

/** Enables the table of a filled topic. The CPU time is the whole broker's, including its reads and uploads. */
async function backfill({ client, pid }: Broker, { mode, recordCount, dayCount }: Backfill) {
  const { admin } = client
  await admin.createTopic('orders', { partitions: 4, config: { 'retention.ms': '-1' } })
  const { id } = await admin.schemas.register('orders-value', {
    type: 'AVRO',
    text: JSON.stringify(orderSchema),
  })
  await using producer = client.producer()
  const nowMs = Date.now()
  for (let done = 0; done < recordCount; done += 1000) {
    const records = Array.from({ length: 1000 }, (_, at) => ({
      value:
        mode === 'schema' ? orderOf(done + at, id) : Buffer.from(randomBytes(512).toString('hex')),
      timestampMs: nowMs - ((done + at) % dayCount) * dayMs,
    }))
    await producer.sendMany('orders', records)
  }
  await producer.flush()
  const [beforeMiB, beforeSeconds, peakMiB] = [
    residentMiB(pid),
    cpuSeconds([pid]),
    peakResidentMiB([pid]),
  ]
  await admin.alterConfig({ type: 'topic', name: 'orders' }, { 'sluice.iceberg.mode': mode })
  await admin.tables.flush('orders', { timeoutMs: 600_000 })
  const recordsPerSecond = recordCount / (cpuSeconds([pid]) - beforeSeconds)
  const { contents } = await admin.tables.describe('orders')
  if (contents?.rowCount !== recordCount || contents.invalidRowCount !== 0)
    throw new Error(
      `The table does not hold its ${recordCount} records: ${JSON.stringify(contents)}`,
    )
  return { recordsPerSecond, addedMb: (peakMiB() - beforeMiB) * 1.048576 }
}

async function backfillRows(isQuick: boolean): Promise<readonly Row[]> {
  const recordCount = isQuick ? 200_000 : 1_000_000
  const run = async (load: Backfill) => withBroker(async (broker) => backfill(broker, load))
  const avro = await run({ mode: 'schema', recordCount, dayCount: 1 })
  const raw = await run({ mode: 'bytes', recordCount: recordCount / 2, dayCount: 1 })
  const spread = await run({ mode: 'schema', recordCount: recordCount / 2, dayCount: 3000 })
  const memory = (name: string, { addedMb }: typeof avro): Row => ({
    name: `table: added memory, ${name}`,
    value: rounded(addedMb),
    unit: 'MB',
    isLowerBetter: true,
    atMost: 300,
  })
  const rate = { unit: 'rows per CPU s' }
  return [
    { name: 'table: Avro orders', value: rounded(avro.recordsPerSecond), ...rate, atLeast: 35_000 },
    {
      name: 'table: Avro orders over 3,000 days',
      value: rounded(spread.recordsPerSecond),
      ...rate,
    },
    {
      name: 'table: raw values of 1 KiB',
      value: rounded((raw.recordsPerSecond * 1024) / 1e6),
      unit: 'MB per CPU s',
      atLeast: 30,
    },
    memory('Avro orders', avro),
    memory('Avro orders over 3,000 days', spread),
    memory('raw values', raw),
  ]
}

const tableConfig = {
  'sluice.iceberg.mode': 'bytes',
  'sluice.iceberg.commit.interval.ms': String(commitIntervalMs),
}

/** The longest time from a record's acknowledgement until the table's committed metadata counts its row. */
async function queryableRow({ client }: Broker, isQuick: boolean): Promise<Row> {
  await client.admin.createTopic('quiet', { config: tableConfig })
  await using producer = client.producer()
  let longestMs = 0
  for (let count = 1; count <= (isQuick ? 3 : 20); count++) {
    await producer.send('quiet', { value: 'x' })
    const sentAtMs = performance.now()
    while ((await client.admin.tables.describe('quiet')).contents?.rowCount !== count)
      await pause(20)
    longestMs = Math.max(longestMs, performance.now() - sentAtMs)
  }
  await client.admin.deleteTopic('quiet')
  const name = 'table: until a record is queryable, commit interval 1 s'
  return {
    name,
    value: rounded(longestMs),
    unit: 'ms',
    isLowerBetter: true,
    atMost: commitIntervalMs + 5000,
  }
}

async function latencyRow({ client, bootstrap, pid }: Broker, isQuick: boolean): Promise<Row> {
  let count = 0
  const p99 = async (config: Record<string, string>): Promise<number> => {
    const topic = `latency-${++count}`
    await client.admin.createTopic(topic, { partitions: 4, config })
    const work = { type: 'rate', recordBytes: 100, recordsPerSecond: 10_000 } as const
    const { latency } = await runLoad({
      bootstrap,
      topic,
      work,
      warmUpSeconds: 3,
      seconds: isQuick ? 3 : 15,
      brokerPids: [pid],
    })
    await client.admin.deleteTopic(topic)
    return latency?.p99Ms ?? NaN
  }
  return measureAlternating(
    {
      name: 'table: produce p99 at 10,000 records/s, with and without a table',
      unit: 'ms',
      isLowerBetter: true,
      goal: 0.83,
      ours: async () => p99(tableConfig),
      theirs: async () => p99({}),
    },
    isQuick ? 1 : 4,
  )
}

export const tables: Suite = async ({ isQuick }) => [
  ...(await backfillRows(isQuick)),
  ...(await withBroker(async (broker) => [
    await queryableRow(broker, isQuick),
    await latencyRow(broker, isQuick),
  ])),
]
