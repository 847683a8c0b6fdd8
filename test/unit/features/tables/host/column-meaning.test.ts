/** Tests that a column holds what its name says, that a change of that is reported, and that one field cannot void a row. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { ParquetFileReader } from '../../../../../src/features/tables/host/file-reader.ts'
import { batchOf, encodeAll, framed, requestOf } from '../../../../property/tables/encoded-table.ts'
import { avroLong } from '../../../../property/tables/scalars.ts'
import { closed, record, tableOf } from './schema-tables.ts'

/** A message that is numbered by position, and a record in which each field holds its own name. */
function positional(names: readonly string[]): readonly [string, number[]] {
  return [
    `message Value { ${names.map((name, at) => `string ${name} = ${at + 1};`).join(' ')} }`,
    names.flatMap((name, at) => [8 * (at + 1) + 2, name.length, ...utf8(name)]),
  ]
}

test('a renumbered Protobuf field stays in the column of its name', async () => {
  const all = ['name', 'email', 'city', 'line', 'line_2']
  await fc.assert(
    fc.property(
      fc.array(fc.shuffledSubarray(all, { minLength: 1 }), { maxLength: 3 }),
      async (later) => {
        const versions = [all, ...later]
        const { rows } = await tableOf('PROTOBUF', ...versions.map(positional))
        expect(rows).toEqual(
          versions.map((names) => Object.fromEntries(names.map((name) => [name, name]))),
        )
      },
    ),
    { numRuns: 40 },
  )
})

test('a new Protobuf field takes no column by its number once another field is renumbered', async () => {
  const { rows, warnings } = await tableOf(
    'PROTOBUF',
    positional(['a', 'b', 'c']),
    positional(['c', 'd']),
  )
  expect([rows[1], warnings]).toEqual([{ c: 'c', d: 'd' }, undefined])
})

const [created, paid] = [record({ id: 'int' }, 'Created'), record({ cents: 'int' }, 'Paid')]

test.each([
  [
    'price (int) and price_2 (double)',
    'AVRO',
    [record({ price: 'int' }), [2]],
    [record({ price: 'double' }), Array<number>(8).fill(0)],
  ],
  [
    'id (int) and Created.id (int)',
    'AVRO',
    [[created], [0, 2]],
    [
      [created, paid],
      [0, 2],
    ],
  ],
  [
    'e.id (int) and e.Created.id',
    'AVRO',
    [record({ e: [created] }), [0, 2]],
    [record({ e: [created, paid] }), [0, 2]],
  ],
  ['also holds the field', 'PROTOBUF', positional(['email']), positional(['city'])],
] as const)(
  'a change of meaning is reported, whichever version comes first: %s',
  async (text, type, one, other) => {
    expect((await tableOf(type, one, other)).warnings).toEqual([expect.stringContaining(text)])
    expect((await tableOf(type, other, one)).warnings).toHaveLength(1)
  },
)

test('fields that only look split are not reported', async () => {
  const schema = record({ line: 'int', line_2: 'int', id: 'int', customer: created })
  expect(await tableOf('AVRO', [schema, [0, 0, 0, 0]])).not.toHaveProperty('warnings')
})

test.each([
  [{ format: 'date-time' }, '"1970-01-01T01:00:01.000002+01:00"', 'timestamptz', '1000002'],
  [{ format: 'date-time' }, '"1970-01-01T00:00:01.000002999Z"', 'timestamptz', '1000002'],
  [{ format: 'date-time-local' }, '"1969-12-31 23:59:59"', 'timestamp', '-1000000'],
  [{ format: 'date' }, '"1970-02-01"', 'date', '31'],
  [{ format: 'int64' }, '"9007199254740993"', 'long', '9007199254740993'],
  [
    { format: 'decimal', precision: 20, scale: 2 },
    '90071992547409930.1',
    'decimal(20, 2)',
    '9007199254740993010',
  ],
])('a JSON string with %j stores %s as a %s', async (format, json, type, cell) => {
  expect(
    await tableOf('JSON', [closed({ a: { type: 'string', ...format } }), `{"a":${json}}`]),
  ).toEqual({ columns: `a ${type}`, rows: [{ a: cell }] })
})

test('a time has a typed column, unless its column already holds strings', async () => {
  const text = '1970-01-01T00:00:01Z'
  const version = (a: unknown) => [record({ a }), [2 * text.length, ...utf8(text)]] as const
  const zoned = version({ type: 'string', 'connect.name': 'io.debezium.time.ZonedTimestamp' })
  expect(await tableOf('AVRO', zoned)).toEqual({
    columns: 'a timestamptz',
    rows: [{ a: '1000000' }],
  })
  expect(await tableOf('AVRO', version('string'), zoned)).toEqual({
    columns: 'a string',
    rows: [{ a: text }, { a: text }],
  })
})

test.each([
  [
    'AVRO',
    record({ a: { type: 'long', 'connect.name': 'io.debezium.time.Timestamp' }, n: 'int' }),
    [...avroLong(9_223_372_036_825_200_000n), 2],
  ],
  [
    'JSON',
    closed({ a: { type: 'string', format: 'date-time' }, n: { type: 'integer' } }),
    '{"a":"infinity","n":1}',
  ],
  [
    'JSON',
    closed({ a: closed({ b: { type: 'string' } }), n: { type: 'integer' } }),
    '{"a":7,"n":1}',
  ],
  [
    'PROTOBUF',
    'import "google/protobuf/struct.proto"; message M { google.protobuf.Value a = 1; int32 n = 2; }',
    [10, 9, 17, 0, 0, 0, 0, 0, 0, 248, 127, 16, 1],
  ],
] as const)(
  'a field in %s that its column cannot hold leaves the other columns filled',
  async (type, schema, body) => {
    expect((await tableOf(type, [schema, body])).rows).toEqual([
      { n: '1', _kafka_error: expect.stringMatching(/^a /) as unknown },
    ])
  },
)

test('nulls do not split a wide table into many row groups', async () => {
  const properties = Object.fromEntries(
    Array.from({ length: 600 }, (_, at) => [`f${at}`, { type: 'integer' }]),
  )
  const records = Array.from({ length: 2000 }, (_, at) => ({
    value: framed(1, utf8(`{"f${at % 600}":1}`)),
  }))
  const { files, schema } = await encodeAll(
    requestOf(batchOf(records), [{ type: 'JSON', text: JSON.stringify(closed(properties)) }]),
  )
  expect(files.flatMap(({ bytes }) => new ParquetFileReader(bytes, schema).groups).length).toBe(1)
})
