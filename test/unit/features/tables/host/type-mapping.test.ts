import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { type SchemaType } from '../../../../../src/features/schemas/core/api/schemas.ts'
import {
  batchOf,
  encodeAll,
  framed,
  requestOf,
  rowsOf,
  valueColumns,
} from '../../../../property/tables/encoded-table.ts'
import { avroLong as long } from '../../../../property/tables/scalars.ts'
import { array, type Body, closed, object, record, tableOf, wide } from './schema-tables.ts'

const decimal = (precision: number) => ({
  type: 'bytes',
  logicalType: 'decimal',
  precision,
  scale: 1,
})
const wire = (): BinaryWriter => new BinaryWriter()
const imported = (name: string): string => `import "google/protobuf/${name}.proto";`
const timestamp = (seconds: bigint, nanos: number): Uint8Array =>
  wire().tag(1, 2).fork().tag(1, 0).int64(seconds).tag(2, 0).int32(nanos).join().finish()

const mappings: readonly (readonly [string, SchemaType, unknown, Body, string, object])[] = [
  [
    'an explicit null in a field with a default',
    'AVRO',
    {
      ...record({}),
      fields: [
        { name: 's', type: ['string', 'null'], default: 'x' },
        { name: 'n', type: 'int' },
      ],
    },
    [2, 2],
    's string; n int',
    { n: '1' },
  ],
  [
    'a map of lists of records',
    'AVRO',
    record({ m: { type: 'map', values: array(record({ a: 'int' }, 'Item')) } }),
    [2, 2, 107, 2, 6, 0, 0],
    'm map<string, list<struct<a: int>>>',
    { m: [['k', [{ a: '3' }]]] },
  ],
  [
    'a pair of fields that differ in case',
    'AVRO',
    record({ id: 'int', ID: 'int' }),
    [2, 4],
    'id int; ID_2 int',
    { id: '1', ID_2: '2' },
  ],
  [
    'a Debezium timestamp before 1970',
    'AVRO',
    record({ at: { type: 'long', 'connect.name': 'io.debezium.time.MicroTimestamp' } }),
    [1],
    'at timestamp',
    { at: '-1' },
  ],
  [
    'a logical type beside the type of its field, which Avro ignores,',
    'AVRO',
    { ...record({}), fields: [{ name: 'at', type: 'long', logicalType: 'timestamp-millis' }] },
    [2],
    'at long',
    { at: '1' },
  ],
  [
    'a duration',
    'AVRO',
    record({ d: { type: 'fixed', name: 'D', size: 12, logicalType: 'duration' } }),
    Array<number>(12).fill(1),
    'd binary',
    { d: '01'.repeat(12) },
  ],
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
    // These two errors concern one field, so the others keep their defaults.
    const others = /becomes JSON text|unknown field 9/.test(error) && { n: '0', s: '' }
    expect(rows).toEqual([{ _kafka_error: expect.stringContaining(error) as string, ...others }])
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
