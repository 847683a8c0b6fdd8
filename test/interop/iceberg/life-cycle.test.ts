/** Reads a real node's tables with DuckDB and pyiceberg, through erasures and rebuilds. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../../src/app/sdk/index.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../../processes/temporary-cluster.ts'
import { canRunPythonReaders, runWithReaders } from './python-readers.ts'

const valueSchema = {
  properties: {
    seen: { type: 'string', format: 'date-time' },
    total: { type: 'string', format: 'decimal', precision: 12, scale: 2 },
  },
}

/** Keeps one pyiceberg table open, and queries it again after each change that it requests. */
const program = `import duckdb, json, sys, urllib.request
from pyiceberg.catalog import load_catalog
origin, name, columns, *actions = sys.argv[1:]
table = load_catalog("sluice", type="rest", uri=origin + "/iceberg").load_table(("topics", name))
for action in actions:
    urllib.request.urlopen(urllib.request.Request(f"{origin}/api/v1/tables/{name}/{action}", b"{}", {"content-type": "application/json"}))
arrow = table.refresh().scan().to_arrow()
db = duckdb.connect()
db.execute(f"SET enable_progress_bar = false; ATTACH 'sluice' (TYPE iceberg, ENDPOINT '{origin}/iceberg', AUTHORIZATION_TYPE 'none')")
newest = "QUALIFY row_number() OVER (PARTITION BY _kafka_key, _kafka_raw_key ORDER BY _kafka_offset DESC) = 1 AND _kafka_tombstone IS NOT TRUE"
print(json.dumps([[" ".join(map(str, row)) for row in db.execute(f"SELECT {columns} FROM {source} {newest} ORDER BY 1").fetchall()] for source in ["arrow", "sluice.topics." + name]]))`

describe.runIf(canRunPythonReaders())('the newest row of each key', () => {
  let running: TemporaryCluster
  let client: Client

  beforeAll(async () => {
    running = await startTemporaryCluster({ nodeCount: 1, set: [longFetchTimeout] })
    client = new Client({ bootstrap: running.bootstrap })
  })

  afterAll(async () => {
    await client.close()
    await running[Symbol.asyncDispose]()
  })

  async function fill(name: string, config: Record<string, string>): Promise<void> {
    await client.admin.createTopic(name, { partitions: 3, config })
    await using producer = client.producer()
    const newer = '{"seen":"1970-01-01T01:00:01.000002+01:00","total":"20.50"}'
    for (const [id, value] of [
      [1, '{}'],
      [2, '{}'],
      [3, '{}'],
      [4, '{}'],
      [1, newer],
      [3, null],
    ] as const)
      await producer.send(name, { key: `{"id":${id}}`, value })
    expect(await client.admin.tables.erase(name, { keys: ['{"id":4}'] })).toBe(1)
  }

  async function query(...args: readonly string[]): Promise<unknown> {
    const output = await runWithReaders([
      '-c',
      program,
      `http://${running.status.nodes[0]?.http}`,
      ...args,
    ])
    const [pyiceberg, duckdb] = JSON.parse(output) as unknown[]
    expect(pyiceberg).toEqual(duckdb)
    return duckdb
  }

  test('has the declared columns after an erasure, and after a rebuild', async () => {
    await fill('typed', {
      'sluice.iceberg.mode': 'schema',
      'sluice.iceberg.key': 'schema',
      'sluice.iceberg.key.schema': '{"properties":{"id":{"type":"integer"}}}',
      'sluice.iceberg.value.schema': JSON.stringify(valueSchema),
    })
    const columns = '_kafka_key_fields.id, epoch_us(seen), total'
    const rows = ['1 1000002 20.50', '2 None None']
    expect(await query('typed', columns)).toEqual(rows)
    expect(await query('typed', columns, 'rebuild', 'flush')).toEqual([...rows, '4 None None'])
  })

  test('survives a rebuild with another key type, and one without records', async () => {
    await fill('plain', { 'sluice.iceberg.mode': 'bytes' })
    await client.admin.alterConfig(
      { type: 'topic', name: 'plain' },
      { 'sluice.iceberg.key': 'string' },
    )
    expect(await query('plain', '_kafka_key', 'rebuild', 'flush')).toEqual(
      [1, 2, 4].map((id) => `{"id":${id}}`),
    )
    const { partitions } = await client.admin.tables.describe('plain')
    await client.admin.deleteRecords(
      'plain',
      partitions.map(({ partition, endOffset = 0 }) => ({ partition, before: endOffset })),
    )
    expect(await query('plain', '_kafka_key', 'rebuild', 'flush')).toEqual([])
  })
})
