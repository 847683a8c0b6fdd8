/** A Protobuf or JSON Schema record decodes to what was written, or fails with an error that says why. */
import { create, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { ReadableRecords } from '../../../src/features/schemas/admin/readable-records.ts'
import { type TestCluster } from '../../../src/testkit/index.ts'
import { startCluster } from '../../integration/client/start-cluster.ts'
import { readWith, writerOf } from './registered-serde.ts'

let cluster: TestCluster
let client: Client
let subjectCount = 0
const newSubject = () => `subject-${subjectCount++}`

beforeAll(async () => {
  cluster = await startCluster(1)
  client = cluster.client()
})
afterAll(async () => cluster[Symbol.asyncDispose]())

const proto = (body: string) => `syntax = "proto3"; message M { ${body} }`
const recordOf = (id: number, ...rest: number[]) =>
  Uint8Array.of(0, 0, 0, id >> 8, id & 255, ...rest)
const register = async (text: string, subject = newSubject(), normalize = false) =>
  client.admin.schemas.register(subject, { type: 'PROTOBUF', text }, { normalize })
const shown = async (bytes: Uint8Array) => new ReadableRecords(client).read(bytes)

describe('a message that is nested behind a map', () => {
  const messages =
    'message Placed { string item = 1; } message Cancelled { string reason = 1; } message Paid { int32 cents = 1; }'
  const text = proto(`map<string, string> labels = 1; ${messages}`)
  const byJava = proto(`repeated .M.LabelsEntry labels = 1;
    message LabelsEntry { option map_entry = true; string key = 1; string value = 2; } ${messages}`)
  const field = (name: string, number: number, type = 9) => ({ name, number, type, label: 1 })
  const nestedType = [
    {
      name: 'LabelsEntry',
      field: [field('key', 1), field('value', 2)],
      options: { mapEntry: true },
    },
    { name: 'Placed', field: [field('item', 1)] },
    { name: 'Cancelled', field: [field('reason', 1)] },
    { name: 'Paid', field: [field('cents', 1, 5)] },
  ]
  const labels = { ...field('labels', 1, 11), label: 3, typeName: '.M.LabelsEntry' }
  const file = create(FileDescriptorProtoSchema, {
    syntax: 'proto3',
    messageType: [{ name: 'M', field: [labels], nestedType }],
  })
  const descriptor = Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')
  const [aString, aNumber] = [
    [10, 1, 97],
    [8, 5],
  ]
  const nested = (id: number, index: number, body: number[]) =>
    recordOf(id, 4, 0, index * 2, ...body)
  const serdeFor = (name: string, more = {}) =>
    serde.protobuf<unknown>(text, { message: `M.${name}`, ...more })

  test.each([
    ['a descriptor', descriptor],
    ['declared entries', byJava],
  ])('is read by the indexes of a producer that registered %s', async (_, schema) => {
    const subject = newSubject()
    const plain = await register(text, subject)
    const found = await client.admin.schemas.lookUp(subject, { type: 'PROTOBUF', text: schema })
    expect(found.id).toBe(plain.id)
    const { id } = await register(schema, subject)
    expect(id).not.toBe(plain.id)
    expect(await shown(nested(id, 1, aString))).toMatchObject({
      message: 'M.Placed',
      json: '{"item":"a"}',
    })
    expect(await readWith(client, serdeFor('Placed'), nested(id, 1, aString))).toMatchObject({
      item: 'a',
    })
    await expect(readWith(client, serdeFor('Cancelled'), nested(id, 1, aString))).rejects.toThrow(
      'type is Placed',
    )
    const written = { schemaId: id, json: '{"item":"a"}', message: 'M.Placed' }
    expect(await new ReadableRecords(client).write(written)).toEqual(nested(id, 1, aString))
  })

  test('keeps the ID of its text when the SDK registers its descriptor', async () => {
    expect((await register(descriptor, newSubject(), true)).id).toBe((await register(text)).id)
  })

  test.each([
    [0, aString, 'M.Placed'],
    [1, aString, undefined],
    [2, aString, 'M.Cancelled'],
    [2, aNumber, 'M.Paid'],
    [3, aNumber, 'M.Paid'],
    [4, aNumber, undefined],
  ])(
    'in a schema with map<K, V>, index %i with the fields %j is %s',
    async (index, body, message) => {
      expect((await shown(nested((await register(text)).id, index, body)))?.message).toBe(message)
    },
  )

  test('is rejected if its indexes are ambiguous, until mapEntries says how to read them', async () => {
    const bytes = nested((await register(text)).id, 1, aString)
    expect(await shown(bytes)).toBeUndefined()
    await expect(readWith(client, serdeFor('Placed'), bytes)).rejects.toThrow(
      'can mean M.Placed or M.Cancelled',
    )
    const skipping = serdeFor('Cancelled', { mapEntries: 'skip' })
    expect(await readWith(client, skipping, bytes)).toMatchObject({ reason: 'a' })
    expect((await writerOf(client, skipping, newSubject())).write({ reason: 'a' })).toEqual(bytes)
    expect(
      await readWith(client, serdeFor('Placed', { mapEntries: 'count' }), bytes),
    ).toMatchObject({ item: 'a' })
  })

  test('is read without an option by the serde that wrote it unpadded', async () => {
    const bytes = nested((await register(text)).id, 1, aString)
    expect(await readWith(client, serdeFor('Cancelled'), bytes)).toMatchObject({ reason: 'a' })
  })

  test('is not padded in a key, so that the key keeps its partition', async () => {
    const { id } = await register(text)
    await client.admin.createTopic('cancellations', { partitions: 1 })
    const serdes = { key: serdeFor('Cancelled'), value: serdeFor('Cancelled') }
    const producer = client.producer()
    await producer.send(topic('cancellations', serdes), {
      key: { reason: 'a' },
      value: { reason: 'a' },
    })
    const key = nested(id, 1, aString)
    const value = recordOf(id, 0x84, 0, 0, 2, ...aString)
    const raw = topic('cancellations', { key: serde.bytes, value: serde.bytes })
    for await (const record of client.consumer({ from: 'earliest' }).subscribe(raw)) {
      expect([[...(record.key ?? [])], [...record.value]]).toEqual([[...key], [...value]])
      break
    }
    const typed = { schemaId: id, json: '{"reason":"a"}', message: 'M.Cancelled' }
    expect(await new ReadableRecords(client).write(typed, 'key')).toEqual(key)
    expect(await new ReadableRecords(client).write(typed, 'value')).toEqual(value)
  })

  test('is never ambiguous in a value that Sluice writes, and is padded only where it would be', async () => {
    const { write, schemaId } = await writerOf(client, serdeFor('Cancelled'), newSubject())
    expect(write({ reason: 'a' })).toEqual(recordOf(schemaId, 0x84, 0, 0, 2, ...aString))
    expect((await shown(write({ reason: 'a' })))?.message).toBe('M.Cancelled')
    const paid = await writerOf(client, serdeFor('Paid'), newSubject())
    expect(paid.write({ cents: 5 })).toEqual(nested(schemaId, 2, aNumber))
  })

  test('both spellings of a map are one schema if no index depends on them', async () => {
    const ids = [
      await register(text.replace(messages, '')),
      await register(byJava.replace(messages, '')),
    ]
    expect(ids[0]?.id).toBe(ids[1]?.id)
  })
})

test('a message is not read as a message of the same name in another parent', async () => {
  const text =
    'syntax = "proto3"; message Order { message Created {} } message Refund { message Created {} }'
  const { write } = await writerOf(
    client,
    serde.protobuf<unknown>(text, { message: 'Order.Created' }),
    newSubject(),
  )
  await expect(
    readWith(client, serde.protobuf<unknown>(text, { message: 'Refund.Created' }), write({})),
  ).rejects.toThrow('type is Order.Created')
})

test('a field that is read as any other type keeps its value, or the error names it', async () => {
  const valuesByType: Record<string, unknown[]> = {
    int32: [1, -1],
    uint32: [2 ** 32 - 1],
    sint32: [1],
    fixed32: [2 ** 32 - 1],
    sfixed32: [-1],
    int64: [1n, 2n ** 40n],
    uint64: [2n ** 63n],
    sint64: [2n ** 40n],
    float: [1.5],
    double: [1.5],
    bool: [true],
    string: ['1'],
    bytes: [Uint8Array.of(255)],
    'repeated int32': [[1, 2]],
    'repeated string': [['a', 'b']],
  }
  const serdes = Object.keys(valuesByType).map((type) =>
    serde.protobuf<unknown>(proto(`${type} amount = 1;`)),
  )
  const textOf = (value: unknown): string => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
    return String(typeof value === 'boolean' ? Number(value) : value)
  }
  let readCount = 0
  for (const [at, values] of Object.values(valuesByType).entries()) {
    const { write } = await writerOf(
      client,
      serdes[at] ?? serde.protobuf<unknown>(''),
      newSubject(),
    )
    for (const [amount, reader] of values.flatMap((one) =>
      serdes.map((each) => [one, each] as const),
    )) {
      const outcome = await readWith(client, reader, write({ amount })).then(
        (read) => textOf((read as { amount: unknown }).amount),
        String,
      )
      if (outcome === textOf(amount)) readCount++
      else expect(outcome, textOf(amount)).toMatch(/^Error: amount /)
    }
  }
  expect(readCount).toBeGreaterThan(35)
})

test('a field with the wire type of another type is not shown', async () => {
  const records = new ReadableRecords(client)
  const { id } = await register(proto('int32 a = 1;'))
  expect(await records.read(recordOf(id, 0, 10, 2, 8, 7))).toBeUndefined()
  expect(records.firstProblem).toContain('a has the wire type 2')
})

test('proto2 defaults have their declared values', async () => {
  const of = serde.protobuf<unknown>(
    'message M { optional int32 a = 1 [default = -0x10]; optional int32 b = 2 [default = 010]; optional string c = 3 [default = "\\303\\274\\n"]; }',
  )
  const { write } = await writerOf(client, of, newSubject())
  const { a, b, c } = (await readWith(client, of, write({}))) as Record<string, unknown>
  expect([a, b, c]).toEqual([-16, 8, 'ü\n'])
})

const [timestamp, date, time, decimal] = [
  'google.protobuf.Timestamp',
  'google.type.Date',
  'google.type.TimeOfDay',
  'confluent.type.Decimal',
]

test.each([
  ['int64', '9007199254740993', '"9007199254740993"'],
  ['google.protobuf.UInt64Value', '18446744073709551615', '"18446744073709551615"'],
  ['int32', '2.0', '2'],
  ['int64', '9007199254740993.5', undefined],
  ['int64', '""', undefined],
  [timestamp, '"2030-01-31T09:00:00.5+01:00"', '"2030-01-31T08:00:00.500Z"'],
  [timestamp, '"2030-02-30T08:00:00Z"', undefined],
  ['google.protobuf.Duration', '"1.0000000001s"', undefined],
  [date, '"2024-02-29"', '{"year":2024,"month":2,"day":29}'],
  [date, '"2023-02-29"', undefined],
  [time, '"08:00:01.5"', '{"hours":8,"minutes":0,"seconds":1,"nanos":500000000}'],
  [decimal, '40.58', '{"value":"D9o=","precision":4,"scale":2}'],
  [decimal, '"tea"', undefined],
])('the JSON input %s %s is stored as %s', async (type, given, expected) => {
  const { id } = await register(proto(`${type} amount = 1;`))
  const written = new ReadableRecords(client).write({ schemaId: id, json: `{"amount":${given}}` })
  if (expected === undefined) await expect(written).rejects.toThrow(`amount is ${given}`)
  else expect((await shown(await written))?.json).toBe(`{"amount":${expected}}`)
})

test.each<[string, unknown, object]>([
  [timestamp, '1969-12-31T23:59:59.000000001Z', { seconds: -1n, nanos: 1 }],
  [date, '0001-01-01', { year: 1, month: 1, day: 1 }],
  [date, { year: 0, month: 2, day: 29 }, { year: 0 }],
  [time, '23:59:59.250', { hours: 23, nanos: 250_000_000 }],
  [time, { hours: 24 }, { hours: 24 }],
  [decimal, '-1.280', { value: Uint8Array.of(251, 0), scale: 3 }],
  [decimal, { value: Uint8Array.of(125), precision: 2 }, { precision: 2 }],
])('with logicalTypes, a %s is %j wherever it occurs', async (type, one, fields) => {
  const text = proto(
    `${type} one = 1; repeated ${type} list = 2; map<string, ${type}> map = 3; oneof choice { M inner = 4; }`,
  )
  const of = serde.protobuf<unknown>(text, { logicalTypes: true })
  const { write } = await writerOf(client, of, newSubject())
  const value = { one, list: [one], map: { a: one }, choice: { case: 'inner', value: { one } } }
  const read = await readWith(client, of, write(value))
  expect(read).toMatchObject(value)
  expect(write(read)).toEqual(write(value))
  expect(await readWith(client, serde.protobuf<unknown>(text), write(value))).toMatchObject({
    one: fields,
  })
  expect(() => write({ list: ['soon'] })).toThrow('list.0 is string soon, but the schema expects a')
})

test('with logicalTypes, JSON has the texts of logical types, and can be written again', async () => {
  const { id } = await register(
    proto(
      `${date} on = 1; repeated ${time} at = 2; map<string, ${decimal}> prices = 3; ${date} birthday = 4;`,
    ),
  )
  const json =
    '{"on":"2024-02-29","at":["08:00:00"],"prices":{"tea":-12345678901234567890.50},"birthday":{"year":0,"month":2,"day":29}}'
  const records = new ReadableRecords(client, { logicalTypes: true })
  expect((await records.read(await records.write({ schemaId: id, json })))?.json).toBe(json)
})

test('a JSON integer beyond 2^53 is rounded only on request', async () => {
  const of = serde.json<unknown>({}, { registry: true })
  const { schemaId, write } = await writerOf(client, of, newSubject())
  const bytes = recordOf(schemaId, ...Buffer.from('{"ids":[9007199254740993]}'))
  await expect(readWith(client, of, bytes)).rejects.toThrow('ids.0 is 9007199254740993')
  expect(
    await readWith(
      client,
      serde.json<unknown>({}, { registry: true, largeIntegers: 'round' }),
      bytes,
    ),
  ).toEqual({ ids: [2 ** 53] })
  expect(await readWith(client, of, write([2 ** 60, 1e300]))).toEqual([2 ** 60, 1e300])
})
