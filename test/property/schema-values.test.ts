/**
 * A schema serde either reads back the value that it was given, or rejects it with an error that names the field. Tries
 * every kind of value in every kind of Avro and Protobuf field.
 */
import { expect, test } from 'vitest'
import { type Serde, serde, topic } from '../../src/app/sdk/index.ts'
import { recordOf } from '../../src/testkit/index.ts'

const values: readonly unknown[] = [
  ...['text', true, 7, 1.5, 2 ** 60, 7n, Symbol('x'), () => 1, Buffer.of(1), [7], { x: 7 }],
  ...[new Map([['x', 7]]), new Set([7]), new Date(7), new URLSearchParams('x=7'), Int8Array.of(7)],
  ...['😀', '\uD83D', `${'long '.repeat(20)}\uDE00`, ['\uD83D'], ['😀']],
  ...[1e39, -1e39, 2 ** 127, Infinity, Number.NaN],
]

const avro = (type: unknown): Serde<unknown> =>
  serde.avro<unknown>({ type: 'record', name: 'R', fields: [{ name: 'field', type }] })
const protobuf = (type: string): Serde<unknown> =>
  serde.protobuf<unknown>(`syntax = "proto3";
    import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
    message M { ${type} field = 1; } message Inner { int32 x = 1; }`)

const map = { type: 'map', values: 'int' }
const inner = { type: 'record', name: 'Inner', fields: [{ name: 'x', type: 'int', default: 0 }] }
const scalars = ['string', 'boolean', 'int', 'long', 'float', 'double', 'bytes']
const others = [
  ['null', 'string'],
  ['null', 'float'],
  ['null', 'double'],
  { type: 'array', items: 'string' },
]

const serdes: readonly (readonly [string, Serde<unknown>])[] = [
  ...[
    ...scalars,
    ...others,
    map,
    inner,
    ['null', map],
    ['null', inner],
    { type: 'array', items: 'int' },
  ].map((type) => [`Avro ${JSON.stringify(type)}`, avro(type)] as const),
  ...[
    ...[
      'string',
      'bool',
      'int32',
      'int64',
      'float',
      'double',
      'Inner',
      'repeated int32',
      'repeated string',
    ],
    ...['map<string, int32>', 'google.protobuf.StringValue'],
  ].map((type) => [`Protobuf ${type}`, protobuf(type)] as const),
]

function readBack(of: Serde<unknown>, value: unknown): unknown {
  return recordOf(topic('t', { value: of }), { value }).value
}

/** Normalizes a decoded Protobuf value: drops `$typeName`, and converts 64-bit integers from `bigint`. */
function plain(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value)
  if (typeof value !== 'object' || value === null || !('$typeName' in value)) return value
  const { $typeName: _, ...fields } = value
  return fields
}

test.each(serdes)('%s', (_, of) => {
  let acceptedCount = 0
  for (const field of values) {
    let read: { readonly field: unknown }
    try {
      read = readBack(of, { field }) as typeof read
    } catch (cause) {
      expect(String(cause)).toMatch(/: field\b|M\.field/)
      continue
    }
    expect(plain(read.field)).toStrictEqual(plain(field))
    acceptedCount += 1
  }
  expect(acceptedCount).toBeGreaterThan(0)
})

test('a Uint8Array in a union with a map is written as bytes, although it is not a Buffer', () => {
  const read = readBack(avro(['bytes', map]), { field: Uint8Array.of(1) })
  expect(read).toEqual({ field: Buffer.of(1) })
})

const lost = new Map([['x', 7]])
const order = serde.protobuf<unknown>(
  'syntax = "proto3"; message M { string order_id = 1; oneof paid { string card = 2; } }',
)

test.each<[string, Serde<unknown>, unknown]>([
  ['field.1 is a Map', avro({ type: 'array', items: map }), { field: [{}, lost] }],
  ['field.a is a Map', avro({ type: 'map', values: inner }), { field: { a: lost } }],
  ['field.map is a Map', avro([map, inner]), { field: { map: lost } }],
  ['field.float is number 1e+39', avro(['int', 'float']), { field: { float: 1e39 } }],
  [
    'field.a contains a lone surrogate',
    avro({ type: 'map', values: 'string' }),
    { field: { a: '\uD83D' } },
  ],
  ['the value contains a lone surrogate', serde.avro<unknown>('string'), '\uD83D'],
  [
    'field.a.0 contains a lone surrogate',
    protobuf('google.protobuf.Struct'),
    { field: { a: ['\uD83D'] } },
  ],
  ['field has a key that contains a lone surrogate', avro(map), { field: { '\uD83D': 7 } }],
  [
    'field has a key that contains a lone surrogate',
    protobuf('map<string, int32>'),
    { field: { '\uD83D': 7 } },
  ],
  ['the value is string x', serde.avro<unknown>(inner), 'x'],
  ['field.0 is a Map', protobuf('repeated Inner'), { field: [lost] }],
  ['field.a is a Map', protobuf('map<string, Inner>'), { field: { a: lost } }],
  ['field is a Date', protobuf('google.protobuf.Timestamp'), { field: new Date(7) }],
  ['field is a Map', protobuf('google.protobuf.Struct'), { field: lost }],
  ['the value is a Map', order, lost],
  ['order_id must be named orderId', order, { order_id: '7' }],
  [
    "card belongs to a oneof and must be passed as paid: { case: 'card', value }",
    order,
    { card: '7' },
  ],
  ['paid is string 7', order, { paid: '7' }],
  ['paid.value is number 7', order, { paid: { case: 'card', value: 7 } }],
])('a value is rejected because %s', (message, of, value) => {
  expect(() => readBack(of, value)).toThrow(message)
})

test.each([{ order_id: undefined }, { card: null }, { paid: {} }])(
  'a field without a value is accepted, whatever its name: %j',
  (value) => {
    expect(readBack(order, value)).toMatchObject({ orderId: '', paid: { case: undefined } })
  },
)

test.each<[Serde<unknown>, object]>([
  [order, { orderId: '7', paid: { case: 'card', value: '7' } }],
  [order, { orderId: '', paid: { case: undefined } }],
  [protobuf('google.protobuf.Struct'), { field: { fields: 'any', list: [1] } }],
  [protobuf('google.protobuf.Timestamp'), { field: { seconds: 7n } }],
  [protobuf('repeated google.protobuf.StringValue'), { field: [{ value: 'x' }] }],
  [avro([map, inner]), { field: { Inner: { x: 7 } } }],
  [avro({ type: 'map', values: 'bytes' }), { field: { a: Buffer.of(1) } }],
])('a decoded value can be encoded again: %#', (of, value) => {
  expect(readBack(of, readBack(of, value))).toMatchObject(value)
})
