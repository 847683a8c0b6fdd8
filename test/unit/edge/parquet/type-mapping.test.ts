import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { describe, expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type SchemaType } from '../../../../src/core/api/schemas.ts'
import { builtInColumns, formatType, initialSchema } from '../../../../src/core/iceberg/schema.ts'
import {
  batchOf,
  encodeAll,
  framed,
  requestOf,
  rowsOf,
  valueColumns,
} from '../../../property/tables/encoded-table.ts'
import { avroLong as long } from '../../../property/tables/scalars.ts'

type Body = Uint8Array | readonly number[] | string

/** Encodes one record of each version in order, and returns the table's columns and rows. */
async function tableOf(type: SchemaType, ...versions: readonly (readonly [unknown, Body])[]) {
  const records = versions.map(([, body], at) => ({
    value: framed(
      at + 1,
      type === 'PROTOBUF' ? [0] : [],
      typeof body === 'string' ? utf8(body) : body,
    ),
  }))
  const schemas = versions.map(([schema]) => ({
    type,
    text: type === 'PROTOBUF' ? `syntax = "proto3"; ${String(schema)}` : JSON.stringify(schema),
  }))
  const table = await encodeAll(requestOf(batchOf(records), schemas))
  const rows = await rowsOf(table)
  for (const [at, row] of rows.entries())
    if ('_kafka_error' in row)
      expect(row['_kafka_raw_value']).toBe(Buffer.from(records[at]?.value ?? []).toString('hex'))
  const fields = table.schema.fields.slice(builtInColumns.length)
  const columns = fields.map(({ name, type: one }) => `${name} ${formatType(one)}`).join('; ')
  return { columns, rows: rows.map(valueColumns) }
}

const record = (fields: Record<string, unknown>, name = 'R') => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})
const object = (properties: object, rest = {}) => ({ type: 'object', properties, ...rest })
const closed = (properties: object) => object(properties, { additionalProperties: false })
const decimal = (precision: number) => ({
  type: 'bytes',
  logicalType: 'decimal',
  precision,
  scale: 1,
})
const array = (items: unknown) => ({ type: 'array', items })
const wire = (): BinaryWriter => new BinaryWriter()
const imported = (name: string): string => `import "google/protobuf/${name}.proto";`
const timestamp = (seconds: bigint, nanos: number): Uint8Array =>
  wire().tag(1, 2).fork().tag(1, 0).int64(seconds).tag(2, 0).int32(nanos).join().finish()

const mappings: readonly (readonly [string, SchemaType, unknown, Body, string, object])[] = [
  ['a top-level scalar', 'AVRO', 'int', [2], 'value int', { value: '1' }],
  [
    'a union',
    'AVRO',
    record({ u: ['null', 'int', record({ a: 'int' }, 'x.S')] }),
    [4, 6],
    'u struct<int: int, S: struct<a: int>>',
    { u: { S: { a: '3' } } },
  ],
  [
    'a union of events',
    'AVRO',
    [record({ a: 'int' }, 'A'), record({ b: 'int' }, 'B')],
    [2, 2],
    'A struct<a: int>; B struct<b: int>',
    { B: { b: '1' } },
  ],
  [
    'a recursive record',
    'AVRO',
    record({ n: 'int', next: ['null', 'R'] }),
    [2, 2, 4, 0],
    'n int; next string',
    { n: '1', next: '{"n":2,"next":null}' },
  ],
  ['an empty record', 'AVRO', record({ e: record({}, 'E') }), [], 'e string', { e: '{}' }],
  ['a decimal of 39 digits', 'AVRO', record({ d: decimal(39) }), [2, 15], 'd string', { d: '1.5' }],
  [
    'a duplicate map key',
    'AVRO',
    { type: 'map', values: 'int' },
    [4, 2, 97, 2, 2, 97, 4, 0],
    'value map<string, int>',
    { value: [['a', '2']] },
  ],
  [
    'reserved names',
    'AVRO',
    record({ _partition: 'int', _KAFKA_offset: 'int', id: 'int', ID: 'int' }),
    [2, 4, 6, 8],
    '_partition_2 int; _KAFKA_offset_2 int; id int; ID_2 int',
    { _partition_2: '1', _KAFKA_offset_2: '2', id: '3', ID_2: '4' },
  ],
  [
    'absent fields',
    'PROTOBUF',
    'message M { int32 a = 1; optional int32 b = 2; M2 c = 3; repeated bool d = 4; } message M2 { string s = 1; }',
    [],
    'a int; b int; c struct<s: string>; d list<boolean>',
    { a: '0', d: [] },
  ],
  [
    'a oneof that is set twice',
    'PROTOBUF',
    'message M { oneof o { int32 a = 1; int32 b = 2; } }',
    [8, 1, 16, 0],
    'a int; b int',
    { b: '0' },
  ],
  [
    'a message in two parts',
    'PROTOBUF',
    'message M { P p = 1; } message P { int32 a = 1; int32 b = 2; }',
    [10, 2, 8, 1, 10, 2, 16, 2],
    'p struct<a: int, b: int>',
    { p: { a: '1', b: '2' } },
  ],
  [
    'an empty map entry',
    'PROTOBUF',
    'message M { map<uint64, P> m = 1; } message P { int32 a = 1; }',
    [10, 0],
    'm map<decimal(20, 0), struct<a: int>>',
    { m: [['0', { a: '0' }]] },
  ],
  [
    'a recursive message',
    'PROTOBUF',
    'message M { repeated M c = 1; int32 n = 2; }',
    [10, 2, 16, 5],
    'c list<string>; n int',
    { c: ['{"c":[],"n":5}'], n: '0' },
  ],
  ['an empty message', 'PROTOBUF', 'message M {}', [], 'value string', { value: '{}' }],
  [
    'a timestamp with nanoseconds',
    'PROTOBUF',
    `${imported('timestamp')} message M { google.protobuf.Timestamp at = 1; }`,
    timestamp(-1n, 1999),
    'at timestamptz; at_nanos int',
    { at: '-999999', at_nanos: '999' },
  ],
  [
    'a wrapper',
    'PROTOBUF',
    `${imported('wrappers')} message M { google.protobuf.Int32Value a = 1; google.protobuf.BoolValue b = 2; }`,
    [10, 0],
    'a int; b boolean',
    { a: '0' },
  ],
  [
    'a Struct',
    'PROTOBUF',
    `${imported('struct')} message M { google.protobuf.Value v = 1; }`,
    [10, 2, 32, 1],
    'v string',
    { v: 'true' },
  ],
  [
    'Confluent’s decimal',
    'PROTOBUF',
    'import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }',
    [10, 5, 10, 1, 15, 24, 1],
    'd string',
    { d: '1.5' },
  ],
  [
    'undeclared properties',
    'JSON',
    object({ a: { type: 'integer' } }),
    '{"b":1.0,"a":2}',
    'a long; _extra string',
    { a: '2', _extra: '{"b":1.0}' },
  ],
  [
    'odd names',
    'JSON',
    closed({ constructor: {}, toString: {}, 'a.b': {}, '': {}, 名前: {} }),
    '{"a.b":1,"":2,"名前":3}',
    'constructor string; toString string; a_b string; _ string; 名前 string',
    { a_b: '1', _: '2', 名前: '3' },
  ],
  [
    'a recursive reference',
    'JSON',
    closed({ c: array({ $ref: '#' }) }),
    '{"c":[{"c":[]}]}',
    'c list<string>',
    { c: ['{"c":[]}'] },
  ],
  ['a reference to itself', 'JSON', { $ref: '#' }, '1', 'value string', { value: '1' }],
  [
    'allOf',
    'JSON',
    { allOf: [object({ a: { type: 'boolean' } }), object({ b: { const: 'x' } })] },
    '{"a":true,"b":"x"}',
    'a boolean; b string; _extra string',
    { a: true, b: 'x' },
  ],
  [
    'several types',
    'JSON',
    closed({ u: { type: ['string', 'integer'] } }),
    '{"u":"1"}',
    'u string',
    { u: '"1"' },
  ],
]

test.each(mappings)(
  '%s in %s has columns that hold it exactly',
  async (...[, type, schema, body, columns, row]) => {
    expect(await tableOf(type, [schema, body])).toEqual({ columns, rows: [row] })
  },
)

const wide = (count: number, from = 0) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`f${from + at}`, 'null']))
/** Each level refers to the previous one twice, so that the columns double. */
const doubling = (depth: number): unknown =>
  depth === 0
    ? record({ a: 'int' }, 'D0')
    : record({ a: doubling(depth - 1), b: `D${depth - 1}` }, `D${depth}`)
const proto = 'message M { int32 n = 1; string s = 2; M next = 3; }'

const invalid: readonly (readonly [SchemaType, unknown, Body, string])[] = [
  [
    'AVRO',
    record({ d: decimal(38) }),
    [32, 127, ...Array<number>(15).fill(255)],
    'd has more than the 38 digits',
  ],
  ['AVRO', record({ l: array('string') }), [2, 2, 255, 0], 'l.0 is malformed: not UTF-8'],
  [
    'AVRO',
    record({ t: { type: 'long', logicalType: 'timestamp-millis' } }),
    long(2n ** 62n),
    'outside the range of a timestamp',
  ],
  ['AVRO', 'int', [2, 2], 'trailing bytes'],
  ['AVRO', 'int', [], 'ends too early'],
  ['AVRO', array('null'), [...long(9_000_000), 0], 'more than 250000 values'],
  [
    'AVRO',
    array(['null', record(wide(900))]),
    [...long(300), ...Array<number>(301).fill(0)],
    'more than 250000 values',
  ],
  [
    'AVRO',
    array({ type: 'enum', name: 'E', symbols: ['A'.repeat(500_000)] }),
    [...long(100), ...Array<number>(101).fill(0)],
    'the row has more than',
  ],
  ['AVRO', record({ self: 'R' }), [], 'nested more than 400 levels'],
  ['AVRO', doubling(14), [], 'more than 1000 fields'],
  ['AVRO', record({ ['n'.repeat(256)]: 'int' }), [0], 'more than 255 characters'],
  ['AVRO', { type: 'nonsense' }, [0], 'schema 1 cannot be mapped to columns'],
  ['AVRO', 'bytes', new Uint8Array(8 * 1024 * 1024), 'decodes at most 8388608'],
  [
    'PROTOBUF',
    proto,
    wire()
      .tag(1, 0)
      .int64(2n ** 32n)
      .finish(),
    'n is malformed: an integer has more than 32 bits',
  ],
  ['PROTOBUF', proto, [13, 0, 0, 0, 0], 'n has the wire type 5 instead of 0'],
  ['PROTOBUF', proto, [18, 1, 255], 's is malformed: not UTF-8'],
  [
    'PROTOBUF',
    proto,
    wire().tag(3, 2).bytes(new Uint8Array(1_048_577)).finish(),
    'next becomes JSON text, and has more than',
  ],
  ['PROTOBUF', proto, [72, 1], 'has the field 9, which its schema does not declare'],
  ['PROTOBUF', proto, [26, 2, 72, 1], 'has the unknown field 9'],
  [
    'PROTOBUF',
    `${imported('timestamp')} message M { google.protobuf.Timestamp at = 1; }`,
    timestamp(2n ** 62n, 0),
    'at is not a valid timestamp',
  ],
  ['PROTOBUF', `message ${'M'.repeat(256)} { int32 n = 1; }`, [], 'more than 255 characters'],
  ['PROTOBUF', 'message M { Unknown u = 1; }', [], 'cannot be mapped to columns'],
  ['JSON', { type: 'integer' }, '9223372036854775808', 'needs an integer of 64 bits'],
  ['JSON', { type: 'integer' }, '1.5', 'needs an integer of 64 bits'],
  ['JSON', { type: 'number' }, '9007199254740993', 'a number that a double can hold'],
  ['JSON', { type: 'number' }, '1e-400', 'a number that a double can hold'],
  ['JSON', object({ s: { type: 'string' } }), '{"s":"\\ud800"}', 's contains a lone surrogate'],
  ['JSON', object({ s: { type: 'string' } }), '{"s":1}', 's is 1, but its column needs a string'],
  ['JSON', closed({ a: {} }), '{"b":1}', 'has the property "b"'],
  ['JSON', {}, '['.repeat(10_000), 'nested more than 128 levels'],
]

test.each(invalid.map((row) => [row[0], row[3], row] as const))(
  'a record in %s is kept as an invalid row: %s',
  async (_, error, [type, schema, body]) => {
    const { rows } = await tableOf(type, [schema, body])
    expect(rows).toEqual([{ _kafka_error: expect.stringContaining(error) as string }])
  },
)

test.each([
  [
    'AVRO',
    JSON.stringify(record({ before: ['null', 'P'], after: 'P' })),
    JSON.stringify(record({ n: 'long' }, 'P')),
    [0, 2],
  ],
  [
    'PROTOBUF',
    'syntax = "proto3"; import "part"; message M { P before = 1; P after = 2; }',
    'syntax = "proto3"; message P { int64 n = 1; }',
    [0, 18, 2, 8, 1],
  ],
  [
    'JSON',
    JSON.stringify(closed({ before: { $ref: 'part' }, after: { $ref: 'part' } })),
    JSON.stringify(closed({ n: { type: 'integer' } })),
    utf8('{"after":{"n":1}}'),
  ],
] as const)(
  'a referenced %s type that is used twice is a struct both times',
  async (type, text, part, body) => {
    const sources = new Map([[1, { type, text, imports: [{ name: 'part', text: part }] }]])
    const table = await encodeAll(
      requestOf(batchOf([{ value: framed(1, body) }]), [], { mode: 'schema', sources }),
    )
    expect((await rowsOf(table)).map(valueColumns)).toEqual([{ after: { n: '1' } }])
  },
)

test('a part below 16 levels is JSON text', async () => {
  const schema = Array.from({ length: 20 }).reduce<unknown>((items) => array(items), 'int')
  const { columns } = await tableOf('AVRO', [schema, [0]])
  expect(columns).toBe(`value ${'list<'.repeat(17)}string${'>'.repeat(17)}`)
})

describe('schema evolution', () => {
  const renamed = {
    type: 'record',
    name: 'R',
    fields: [{ name: 'b', aliases: ['a'], type: 'int' }],
  }

  test('an alias joins two names in one column, whichever version comes first', async () => {
    const original = [record({ a: 'int' }), [2]] as const
    expect(await tableOf('AVRO', original, [renamed, [4]])).toEqual({
      columns: 'a int',
      rows: [{ a: '1' }, { a: '2' }],
    })
    expect(await tableOf('AVRO', [renamed, [4]], original)).toEqual({
      columns: 'b int',
      rows: [{ b: '2' }, { b: '1' }],
    })
  })

  test('a field keeps its column when an alias for it becomes a field', async () => {
    const { columns, rows } = await tableOf(
      'AVRO',
      [record({ a: 'int' }), [2]],
      [renamed, [4]],
      [record({ b: 'int', a: 'int' }), [6, 8]],
    )
    expect([columns, rows[2]]).toEqual(['a int; b int', { a: '4', b: '3' }])
  })

  test('a type that changes back returns to its first column', async () => {
    const types = ['int', 'boolean', 'long', array('int')]
    const { columns } = await tableOf(
      'AVRO',
      ...types.map((type) => [record({ a: type }), [0]] as const),
    )
    expect(columns).toBe('a long; a_2 boolean; a_3 list<int>')
  })

  test('a field cannot take the name of the partition field', async () => {
    const { columns } = await tableOf('AVRO', [record({ _kafka_timestamp_day: 'int' }), [2]])
    expect(columns).toBe('_kafka_timestamp_day_2 int')
  })

  test('JSON text does not share a column with plain strings', async () => {
    const types = ['string', ['string', 'integer']]
    const { rows } = await tableOf(
      'JSON',
      ...types.map((type) => [closed({ a: { type } }), '{"a":"x"}'] as const),
    )
    expect(rows).toEqual([{ a: 'x' }, { a_2: '"x"' }])
  })

  test('an empty message can gain fields', async () => {
    const version = (fields: string) => `message M { E e = 1; } message E { ${fields} }`
    expect(
      await tableOf('PROTOBUF', [version(''), [10, 0]], [version('int32 n = 1;'), [10, 2, 8, 7]]),
    ).toEqual({
      columns: 'e string; e_2 struct<n: int>',
      rows: [{ e: '{}' }, { e_2: { n: '7' } }],
    })
  })

  test('two messages of one Protobuf schema do not share the column of a field number', async () => {
    const text = 'syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }'
    const records = [{ value: framed(1, [0, 8, 1]) }, { value: framed(1, [2, 2, 8, 2]) }]
    const rows = await rowsOf(
      await encodeAll(requestOf(batchOf(records), [{ type: 'PROTOBUF', text }])),
    )
    expect(rows.map(valueColumns)).toEqual([{ a: '1' }, { b: '2' }])
  })

  test('a version that would exceed 1,000 fields makes only its own records invalid', async () => {
    const first = [record({ n: 'int', ...wide(600) }), [2]] as const
    const { rows } = await tableOf('AVRO', first, [record(wide(600, 600)), []], first)
    expect(rows).toEqual([
      { n: '1' },
      { _kafka_error: expect.stringContaining('more than 1000 fields') as string },
      { n: '1' },
    ])
  })

  test('the nulls for the fields of other versions count as values', async () => {
    const items = [...long(1000), ...Array<number>(1001).fill(0)]
    const { rows } = await tableOf(
      'AVRO',
      [array(record(wide(900))), [0]],
      [array(record({ n: 'int' })), items],
    )
    expect(rows[1]).toEqual({ _kafka_error: 'the record has more than 250000 values' })
  })

  test('a change of the mode adds a column', async () => {
    const schema = initialSchema({ mode: 'bytes', key: 'bytes' })
    const table = await encodeAll(
      requestOf(batchOf([{ value: utf8('x') }]), [], { schema, mode: 'string' }),
    )
    expect((await rowsOf(table)).map(valueColumns)).toEqual([{ value_2: 'x' }])
  })
})
