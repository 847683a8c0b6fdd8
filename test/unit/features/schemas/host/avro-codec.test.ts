/** Logical types, defaults and schema resolution, in the SDK's Avro codec and in the JSON of the CLI and the console. */
import { expect, expectTypeOf, test } from 'vitest'
import { type Serde, serde, topic } from '../../../../../src/app/sdk/index.ts'
import { recordOf } from '../../../../../src/testkit/index.ts'
import { jsonCodec, sdkCodec } from '../../../../golden/schema/avro-cases.ts'

const record = (type: unknown, more = {}) =>
  JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'f', type, ...more }] })
const empty = '{"type":"record","name":"R","fields":[]}'
const logical = (type: string, logicalType: string) => ({ type, logicalType })
const connect = (type: string, name: string) => ({ type, 'connect.name': name })
const decimal = { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 2 } as const
const fixedDecimal = { ...decimal, type: 'fixed', name: 'Money', size: 2, precision: 9 }
const connectDecimal = (scale: string) => ({
  ...connect('bytes', 'org.apache.kafka.connect.data.Decimal'),
  'connect.parameters': { scale, 'connect.decimal.precision': '6' },
})
const variableDecimal = {
  type: 'record',
  name: 'VariableScaleDecimal',
  namespace: 'io.debezium.data',
  fields: [
    { name: 'scale', type: 'int' },
    { name: 'value', type: 'bytes' },
  ],
}
const [millis, micros] = [logical('long', 'timestamp-millis'), logical('long', 'timestamp-micros')]
const uuid = '00112233-4455-6677-8899-aabbccddeeff'

test.each<[object, unknown, string]>([
  [decimal, Buffer.of(0x0f, 0xda), '40.58'],
  [decimal, Buffer.of(0x80), '-1.28'],
  [decimal, Buffer.of(0, 0x80), '1.28'],
  [fixedDecimal, Buffer.of(0xff, 0xff), '-0.01'],
  [connectDecimal('2'), Buffer.of(0x0f, 0xda), '40.58'],
  [connectDecimal('-2'), Buffer.of(7), '700'],
  [variableDecimal, { scale: 3, value: Buffer.of(0x0f, 0xda) }, '4.058'],
  [logical('bytes', 'big-decimal'), Buffer.of(2, 5, 2), '0.5'],
  [
    { ...logical('fixed', 'uuid'), name: 'Id', size: 16 },
    Buffer.from(uuid.replaceAll('-', ''), 'hex'),
    uuid,
  ],
  [logical('int', 'date'), -1, '1969-12-31'],
  [logical('int', 'date'), 2 ** 31 - 1, '+5881580-07-11'],
  [connect('int', 'io.debezium.time.Date'), 11_016, '2000-02-29'],
  [connect('int', 'org.apache.kafka.connect.data.Time'), 1, '00:00:00.001'],
  [connect('long', 'io.debezium.time.MicroTime'), -3_020_399_000_000n, '-838:59:59.000000'],
  [micros, -1n, '1969-12-31T23:59:59.999999Z'],
  [micros, 2n ** 63n - 1n, '+294247-01-10T04:00:54.775807Z'],
  [logical('long', 'timestamp-nanos'), -(2n ** 63n), '1677-09-21T00:12:43.145224192Z'],
  [connect('long', 'io.debezium.time.Timestamp'), 1n, '1970-01-01T00:00:00.001'],
  [connect('long', 'io.debezium.time.NanoTimestamp'), 1n, '1970-01-01T00:00:00.000000001'],
])('%j stores %o for %s', (type, underlying, text) => {
  const schema = record(['null', type])
  const bytes = sdkCodec(schema, { logicalTypes: false }).write({ f: underlying })
  expect(sdkCodec(schema).read(bytes)).toEqual({ f: text })
  expect(sdkCodec(schema).write({ f: text })).toEqual(bytes)
  const json = `{"f":${Number.isNaN(Number(text)) ? `"${text}"` : text}}`
  expect(jsonCodec(schema).read(bytes)).toEqual({ json })
  expect(jsonCodec(schema).write(json)).toEqual(bytes)
})

test.each<[object, string]>([
  [decimal, '40.581'],
  [decimal, '10000'],
  [decimal, '40,58'],
  [decimal, ''],
  [decimal, '1e99999'],
  [fixedDecimal, '327.68'],
  [connectDecimal('-2'), '750'],
  [logical('string', 'uuid'), 'tea'],
  [logical('int', 'date'), '2023-02-29'],
  [logical('int', 'date'), '+5881580-07-12'],
  [logical('int', 'date'), '2030-01-31T08:00:00Z'],
  [logical('int', 'time-millis'), '24:00:00'],
  [logical('int', 'time-millis'), '08:00:00.0001'],
  [millis, '2030-01-31T08:00:00.0001Z'],
  [millis, '2030-01-31T08:00:00'],
  [millis, '2030-01-31T23:59:60Z'],
  [logical('long', 'timestamp-nanos'), '2263-01-01T00:00:00Z'],
  [logical('long', 'local-timestamp-millis'), '2030-01-31T08:00:00Z'],
])('%j rejects %j instead of storing another value', (type, text) => {
  expect(() => sdkCodec(record(type)).write({ f: text })).toThrow(/^f is string/)
  expect(() => jsonCodec(record(type)).write(`{"f":"${text}"}`)).toThrow(/^value\.f is "/)
})

test.each<[unknown, string, string]>([
  [decimal, '"40.5"', '40.50'],
  [decimal, '4.0580e1', '40.58'],
  [millis, '"2030-01-31 08:00+01:30"', '"2030-01-31T06:30:00.000Z"'],
  [millis, '7', '"1970-01-01T00:00:00.007Z"'],
  ['int', '2.0', '2'],
  ['long', '9007199254740993.0', '9007199254740993'],
  [['int', 'double'], '2.0', '{"double":2}'],
  [['double', 'long'], '9007199254740993', '{"long":9007199254740993}'],
  [['float', 'double'], '0.123456789012', '{"double":0.123456789012}'],
])('as JSON, %j reads %s back as %s', (type, given, shown) => {
  const { read, write } = jsonCodec(record(type))
  expect(read(write(`{"f":${given}}`)).json).toBe(`{"f":${shown}}`)
})

test.each(
  [
    decimal,
    { ...fixedDecimal, size: 5 },
    connectDecimal('2'),
    ['null', decimal],
    [decimal, 'string'],
  ].map((type) => [type]),
)('without logical types, "40.58" is not stored as the bytes of %j', (type) => {
  expect(() => jsonCodec(record(type), false).write('{"f":"40.58"}')).toThrow(
    /value\.f .*--logical-types/,
  )
})

test('without logical types, the SDK rejects a string for a decimal, and JSON keeps its format', () => {
  const [sdk, json] = [
    sdkCodec(record(decimal), { logicalTypes: false }),
    jsonCodec(record(decimal), false),
  ]
  expect(() => sdk.write({ f: '40.58' })).toThrow(/^f is string 40.58.*logicalTypes: true/)
  expect(json.read(sdk.write({ f: Buffer.of(0x0f, 0xda) }))).toEqual({ json: '{"f":"\\u000fÚ"}' })
  expect(json.read(sdk.write({ f: Buffer.from('0') }))).toEqual({
    json: '{"f":"0"}',
    rawDecimals: true,
  })
})

test('a decimal’s default that is written as a number is never stored', () => {
  const schema = record(decimal, { default: '0.00' })
  expect(() => sdkCodec(schema).write({})).toThrow(
    'f is missing, and its default "0.00" is a number',
  )
  expect(() => jsonCodec(schema, false).write('{}')).toThrow('its default "0.00" is a number')
})

test.each<[unknown, string, unknown]>([
  [['string', 'null'], 'null', null],
  ['double', '"NaN"', NaN],
  ['long', '9007199254740993', 9007199254740993n],
  [decimal, '"\\u000fÚ"', '40.58'],
  [{ type: 'map', values: ['null', 'int'] }, '{"int":1}', { int: 1 }],
])('%j has the default %s when it is written and when it is read', (type, text, f) => {
  const schema = record(type, { default: '?' }).replace('"?"', text)
  const codec = sdkCodec(schema)
  expect(codec.read(codec.write({}))).toEqual({ f })
  expect(codec.read(sdkCodec(empty).write({}), empty)).toEqual({ f })
  expect(jsonCodec(schema).write('{}')).toEqual(codec.write({}))
})

test.each<[unknown, unknown, unknown, unknown]>([
  [decimal, '40.58', { ...decimal, scale: 3 }, '40.580'],
  [decimal, '40.58', { ...decimal, scale: 1 }, /^f is 40.58, which .* cannot hold exactly/],
  [millis, new Date(7), micros, '1970-01-01T00:00:00.007000Z'],
  [micros, '1970-01-01T00:00:00.000007Z', millis, /^f is 1970.* cannot hold exactly/],
  [logical('int', 'date'), '2030-01-31', millis, /^f is int \(date\) in the writer schema/],
  ['string', '40.58', decimal, /^f is string in the writer schema/],
  ['long', 2n ** 53n + 1n, 'double', /^f is the long 9007199254740993/],
  ['long', 2n ** 62n, millis, /^f is the timestamp .* a Date cannot hold/],
  ['bytes', Buffer.of(0xff), 'string', /^f is malformed: not UTF-8/],
])('%j with the value %o is read by %j as %o', (written, f, type, expected) => {
  const read = () =>
    sdkCodec(record(type)).read(sdkCodec(record(written)).write({ f }), record(written))
  if (expected instanceof RegExp) expect(read).toThrow(expected)
  else expect(read()).toEqual({ f: expected })
})

test('an alias matches without its namespace, and a field’s own name comes before its aliases', () => {
  const fields = [
    { name: 'f', type: 'int' },
    { name: 'g', type: 'int', aliases: ['f'] },
  ]
  const renamed = JSON.stringify({ type: 'record', name: 'shop.New', aliases: ['R'], fields })
  const codec = sdkCodec(renamed)
  expect(codec.read(sdkCodec(record('int')).write({ f: 1 }), record('int'))).toEqual({ f: 1, g: 1 })
  expect(codec.read(codec.write({ f: 1, g: 2 }))).toEqual({ f: 1, g: 2 })
})

test('the schema "bytes" has a length prefix unless rawBytes is set, and JSON rejects a value that it would write back with a prefix', () => {
  const [prefixed, raw] = [sdkCodec('"bytes"'), sdkCodec('"bytes"', { rawBytes: true })]
  const tea = Buffer.from('tea')
  expect([prefixed, raw].map((codec) => codec.write(tea).subarray(5).toString())).toEqual([
    '\x06tea',
    'tea',
  ])
  for (const codec of [prefixed, raw]) expect(codec.read(codec.write(tea))).toEqual(tea)
  const json = jsonCodec('"bytes"')
  expect(json.read(prefixed.write(tea)).json).toBe('"tea"')
  // The second value starts with its remaining length, but not in the shortest encoding.
  for (const value of [tea, Buffer.of(0x82, 0, 7)])
    expect(() => json.read(raw.write(value))).toThrow('no length prefix')
  expect(() => prefixed.read(raw.write(tea))).toThrow('rawBytes: true')
})

test('records of any size keep their bytes while later ones are written', () => {
  const codec = serde.avro('string')
  const texts = [10, 40_000, 900, 32_000, 1500, 100_000, 5].map((length) => 'ü'.repeat(length))
  const records = texts.map((value) => recordOf(topic('t', { value: codec }), { value }))
  expect(records.map(({ value }) => value)).toEqual(texts)
})

test('serde.avro takes comments, a bigint default and a namespace that another registry accepted', () => {
  const readBack = (of: Serde<unknown>) => recordOf(topic('t', { value: of }), { value: {} }).value
  const fields = [{ name: 'f', type: 'long', default: 2n ** 63n - 1n }]
  const schema = { type: 'record', name: 'R', namespace: 'my-db.shop', fields }
  expect(readBack(serde.avro<unknown>(schema, { longs: 'bigint' }))).toEqual({ f: 2n ** 63n - 1n })
  expect(
    readBack(serde.avro<unknown>(`/* licence */ ${record('string', { default: '// /*' })}`)),
  ).toEqual({ f: '// /*' })
  expect(() => serde.avro('int', { logicalTypes: 'yes' as never })).toThrow('true or false')
})

test('the value type follows logicalTypes', () => {
  const schema = {
    type: 'record',
    name: 'R',
    fields: [
      { name: 'amount', type: ['null', decimal] },
      { name: 'at', type: ['int', { type: 'long', logicalType: 'timestamp-millis' }] },
      { name: 'day', type: { type: 'int', 'connect.name': 'io.debezium.time.Date' } },
    ],
  } as const
  const value = { amount: '40.58', at: new Date(7), day: '2030-01-31' }
  const read = recordOf(topic('t', { value: serde.avro(schema, { logicalTypes: true }) }), {
    value,
  }).value
  expectTypeOf(read).toEqualTypeOf<{ amount: string | null; at: number | Date; day: string }>()
  expect(read).toEqual(value)
  expectTypeOf(serde.avro(decimal)).toEqualTypeOf<Serde<Uint8Array>>()
})
