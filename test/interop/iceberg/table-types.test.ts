/** Independent readers return exactly the values that the table encoder was given. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { utf8 } from '../../../src/base/bytes.ts'
import { type EncodeRequest } from '../../../src/features/tables/core/rows/requests.ts'
import {
  type Field,
  type IcebergType,
  withTombstones,
} from '../../../src/features/tables/core/schema.ts'
import { primitiveKinds } from '../../../src/features/schemas/core/rows/cells.ts'
import {
  batchOf,
  encodeAll,
  type EncodedTable,
  framed,
  parquetEncoder,
  requestOf,
  rowsOf,
  shownNumber,
  type ShownRow,
  someTimeMs,
  valueColumns,
} from '../../property/tables/encoded-table.ts'
import { randomTopic } from '../../property/tables/random-topic.ts'
import { scalars } from '../../property/tables/scalars.ts'
import { canRunPythonReaders, runWithReaders } from './python-readers.ts'
import { canRunSpark, sparkSql } from './spark.ts'
import { writeTable } from './written-table.ts'

const limitMs = 600_000
let directory = ''
let tableCount = 0

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'sluice-table-types-'))
})
afterAll(() => {
  rmSync(directory, { recursive: true, force: true })
})

/** A stored table has the tombstone column from its first commit. */
const encodeTable = async (request: EncodeRequest): Promise<EncodedTable> =>
  encodeAll({ ...request, schema: withTombstones(request.schema) })

const written = (steps: EncodedTable['steps']): string =>
  writeTable(join(directory, String(++tableCount)), steps)

async function python<T>(job: object): Promise<T> {
  const program = fileURLToPath(new URL('read-rows.py', import.meta.url))
  const output = await runWithReaders([program], { input: JSON.stringify(job) })
  return JSON.parse(output, (_, value: { $float?: string } | null) =>
    value?.$float === undefined ? value : shownNumber(Number(value.$float)),
  ) as T
}

type Readings = readonly Record<'pyiceberg' | 'duckdb', ShownRow[]>[]

/** pyiceberg 0.12 reads a null list or map of structs as an empty one (apache/iceberg-python#3833), so this makes both null. */
function withoutEmptyStructLists(type: IcebergType, value: unknown): unknown {
  if (value === null || value === undefined) return null
  const items = value as unknown[][]
  const item = type.kind === 'list' ? type.element : type.kind === 'map' ? type.value : undefined
  if (item?.type.kind === 'struct' && items.length === 0) return null
  if (type.kind === 'list')
    return items.map((one) => withoutEmptyStructLists(type.element.type, one))
  if (type.kind === 'map')
    return items.map(([key, one]) => [key, withoutEmptyStructLists(type.value.type, one)])
  if (type.kind !== 'struct') return value
  return Object.fromEntries(
    type.fields.map(({ name, type: one }) => [
      name,
      withoutEmptyStructLists(one, (value as ShownRow)[name]),
    ]),
  )
}

/** One merged file per table partition. */
async function merged({ schema, files }: EncodedTable): Promise<EncodedTable['steps']> {
  const all = [...new Set(files.map((file) => file.partitionValue))].map(async (partitionValue) => {
    const group = files.filter((file) => file.partitionValue === partitionValue)
    return parquetEncoder.merge({ schema, partitionValue, files: group.map(({ bytes }) => bytes) })
  })
  return [{ schema, files: await Promise.all(all) }]
}

/**
 * A table with a column of every Avro scalar, which covers every Iceberg type. Each type that can be widened has
 * another column, which the second version widens. Each day has its own values, so that bounds can exclude files.
 */
async function everyType(repeatCount: number): Promise<EncodedTable & { expected: ShownRow[] }> {
  const plain = Object.entries(scalars.AVRO)
  const widened = plain.filter(([, { wider }]) => wider !== undefined)
  const names = [...plain.map(([name]) => name), ...widened.map(([name]) => `${name}_widened`)]
  const versions = [0, 1].map((version) => [
    ...plain.map(([, type]) => type),
    ...widened.map(([, type]) => (version === 0 ? type : scalars.AVRO[type.wider ?? ''])),
  ])
  const schemas = versions.map((types) => {
    const fields = types.map(
      (type, at) =>
        `{"name":"c_${names[at]}","type":["null",${type?.schema.replace('NAME', `N${at}`)}]}`,
    )
    return {
      type: 'AVRO',
      text: `{"type":"record","name":"R","fields":[${fields.join()}]}`,
    } as const
  })
  const records = versions.flatMap((types, version) =>
    Array.from({ length: 8 * repeatCount }, (_, count) => {
      const at = count % 8
      const samples = types.map((type) => type?.samples[at])
      const value = framed(version + 1, ...samples.map((one) => (one ? [2, ...one.bytes] : [0])))
      const cells = samples.flatMap((one, index) => (one ? [[`c_${names[index]}`, one.shown]] : []))
      return {
        value,
        timestampMs: someTimeMs + (at % 3) * 86_400_000,
        shown: Object.fromEntries(cells) as ShownRow,
      }
    }),
  )
  const table = await encodeTable(requestOf(batchOf(records), schemas))
  return { ...table, expected: records.map(({ shown }) => shown) }
}

describe.runIf(canRunPythonReaders())('pyiceberg and DuckDB', () => {
  const groups = (['AVRO', 'PROTOBUF', 'JSON'] as const).flatMap((format) =>
    [0, 20, 160].map((from) => [format, from, from === 0 ? 20 : from + 140] as const),
  )

  test.each(groups)(
    'read random %s schemas with evolution, seeds %i to %i',
    async (format, from, to) => {
      const topics = Array.from({ length: to - from }, (_, at) => randomTopic(format, from + at))
      const tables: string[] = []
      const columns: (readonly Field[])[] = []
      for (const [at, { request }] of topics.entries()) {
        const table = await encodeTable(request)
        columns.push(table.schema.fields)
        tables.push(written(at % 3 === 0 ? await merged(table) : table.steps))
      }
      // DuckDB is slow to open a table, so it reads only the first group.
      const readings = await python<Readings>({ tables, skipsDuckdb: from > 0 })
      for (const [at, { expected }] of topics.entries()) {
        const { pyiceberg = [], duckdb = [] } = readings[at] ?? {}
        const lenient = (row: ShownRow) =>
          withoutEmptyStructLists({ kind: 'struct', fields: columns[at] ?? [] }, row)
        if (from === 0)
          expect.soft(duckdb.map(valueColumns), `DuckDB, seed ${from + at}`).toEqual(expected)
        expect
          .soft(pyiceberg.map(valueColumns).map(lenient), `pyiceberg, seed ${from + at}`)
          .toEqual(expected.map(lenient))
      }
    },
    limitMs,
  )

  test(
    'read keys, headers, invalid rows and renamed columns',
    async () => {
      const properties = { _partition: {}, 'a.b': {}, A_B: {}, 名前: {}, '1st': {} }
      const value = framed(1, utf8('{"_partition":1,"a.b":2,"A_B":3,"名前":4,"1st":5,"other":6}'))
      const headers = [
        { name: 'h', value: undefined },
        { name: 'h', value: utf8('x') },
      ]
      const records = [
        { key: utf8('k'), value, headers },
        { value: utf8('junk') },
        { timestampMs: -1 },
      ]
      const table = await encodeTable(
        requestOf(batchOf(records), [{ type: 'JSON', text: JSON.stringify({ properties }) }]),
      )
      const rows = await rowsOf(table)
      expect(await python({ tables: [written(table.steps)] })).toEqual([
        { pyiceberg: rows, duckdb: rows },
      ])
    },
    limitMs,
  )

  test(
    'return the same rows for a filter with and without column bounds',
    async () => {
      const { steps } = await everyType(1)
      const unbounded = steps.map(({ schema, files }) => ({
        schema,
        files: files.map((file) => ({ ...file, columns: [] })),
      }))
      const result = await python<Record<string, unknown>>({
        filters: [written(steps), written(unbounded)],
      })
      expect(result['differences']).toEqual([])
      expect(result['prunedCount']).toBeGreaterThan(100)
    },
    limitMs,
  )
})

/** Selects a column in the form that the tests compare. */
function sparkColumn({ name, type }: Field): string {
  const forms: Record<string, string> = {
    boolean: name,
    binary: `lower(hex(${name}))`,
    float: `string(double(${name}))`,
    date: `string(unix_date(${name}))`,
    timestamp: `string(unix_micros(timestamp(${name})))`,
    timestamptz: `string(unix_micros(${name}))`,
  }
  return `${forms[type.kind] ?? `string(${name})`} AS ${name}`
}

function fromSpark(fields: readonly Field[], row: ShownRow): ShownRow {
  const entries = Object.entries(row).map(([name, value]) => {
    const kind = fields.find((field) => field.name === name)?.type.kind
    if (kind === 'decimal') return [name, String(BigInt(String(value).replace('.', '')))]
    return [name, kind === 'float' || kind === 'double' ? shownNumber(Number(value)) : value]
  })
  return Object.fromEntries(entries) as ShownRow
}

test.runIf(canRunSpark())(
  'Spark reads every type with both its readers, and filters by bounds',
  async () => {
    // Enough rows for compressed pages.
    const table = await everyType(60)
    const fields = table.schema.fields.filter(({ name }) => !name.startsWith('_kafka_'))
    expect(new Set(fields.map(({ type }) => type.kind))).toEqual(
      new Set([...primitiveKinds, 'decimal']),
    )
    const columns = fields.map(sparkColumn).join(', ')
    const filters = [
      'c_int < 0',
      'c_float > 2',
      'c_double = 0',
      'c_string > "a"',
      'c_decimal9 < 0',
      'c_int_widened > 300',
      'c_date IS NULL',
    ]
    const paths = [written(table.steps), written(await merged(table))]
    const views = paths.map(
      (path, at) => `CREATE TEMPORARY VIEW t${at} USING iceberg OPTIONS (path '${path}')`,
    )
    const results = await sparkSql(
      [
        ...views,
        // Only a query without nested columns selects the vectorized reader.
        `SELECT ${columns} FROM t0 ORDER BY _kafka_offset`,
        `SELECT ${columns} FROM t1 ORDER BY _kafka_offset`,
        `SELECT ${columns} FROM t0 WHERE size(_kafka_headers) = 0 ORDER BY _kafka_offset`,
        `SELECT ${filters.map((filter, at) => `count_if(${filter}) AS n${at}`).join(', ')} FROM t0`,
        `SELECT ${filters.map((filter, at) => `(SELECT count(_kafka_offset + 1) FROM t0 WHERE ${filter}) AS n${at}`).join(', ')}`,
      ],
      {
        'spark.sql.catalog.default_iceberg': 'org.apache.iceberg.spark.SparkCatalog',
        'spark.sql.catalog.default_iceberg.type': 'hadoop',
        'spark.sql.catalog.default_iceberg.warehouse': directory,
      },
    )
    expect(results.flatMap(({ error }) => error ?? [])).toEqual([])
    for (const { rows = [] } of results.slice(2, 5))
      expect(rows.map((row) => fromSpark(fields, row))).toEqual(table.expected)
    expect(results[6]).toEqual(results[5])
  },
  limitMs,
)
