/** The limit on the values that the console builds when it decodes a record. */
import { expect, test } from 'vitest'
import { type SchemaType } from '../../../../../src/features/schemas/core/api/schemas.ts'
import { StepBudget } from '../../../../../src/base/step-budget.ts'
import { descriptorOf } from '../../../../../src/features/schemas/core/protobuf/write-descriptor.ts'
import { recordJson } from '../../../../../src/features/schemas/host/record-json.ts'
import { protobufField } from '../../../../limits/large-requests.ts'

const longName = 'n'.repeat(3200)
const wideFields = Array.from({ length: 100 }, (_, at) => `int32 f${at} = ${at + 1};`).join(' ')
const proto = `syntax = "proto3";
import "google/protobuf/any.proto";
message M {
  repeated M children = 1;
  repeated sint64 numbers = 2;
  map<string, Wide> byName = 3;
  google.protobuf.Any any = 4;
  repeated Wide wide = 5;
  repeated Kind kinds = 6;
  repeated double reals = 7;
  map<int32, float> scores = 8;
}
message Wide { ${wideFields} }
enum Kind { ${longName} = 0; }`

function codecOf(type: SchemaType, source: string) {
  const text =
    type === 'PROTOBUF'
      ? Buffer.from(descriptorOf({ text: source, imports: [] }, 'm.proto')).toString('base64')
      : source
  return recordJson(1, { schema: { type, text, references: [] }, imports: [] })
}

const protobuf = codecOf('PROTOBUF', proto)
const avroArray = (items: unknown) => codecOf('AVRO', JSON.stringify({ type: 'array', items }))
const avroRecord = { type: 'record', name: 'R', fields: [{ name: longName, type: 'null' }] }
const listOf = (length: number, value: unknown) => Array.from({ length }, () => value)
const byName = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, {}]))

test.each([
  ['Protobuf messages', protobuf, (n: number) => ({ children: listOf(20 * n, {}) })],
  ['packed Protobuf numbers', protobuf, (n: number) => ({ numbers: listOf(100 * n, -1) })],
  ['packed Protobuf doubles', protobuf, (n: number) => ({ reals: listOf(100 * n, 0.5) })],
  ['Protobuf default values', protobuf, (n: number) => ({ wide: listOf(n, {}) })],
  ['Protobuf map entries', protobuf, (n: number) => ({ byName: byName(n), scores: { 1: 2 } })],
  ['long Protobuf enum names', protobuf, (n: number) => ({ kinds: listOf(n, 0) })],
  [
    'values inside a Protobuf Any',
    protobuf,
    (n: number) => ({ any: { '@type': 'type.googleapis.com/M', wide: listOf(n, {}) } }),
  ],
  ['Avro elements', avroArray('null'), (n: number) => listOf(100 * n, null)],
  ['long Avro field names', avroArray(avroRecord), (n: number) => listOf(n, { [longName]: null })],
  ['JSON values', codecOf('JSON', '{}'), (n: number) => listOf(100 * n, {})],
])('%s count towards the limit', (_, codec, valueOf) => {
  const recordOf = (n: number) => codec.write(JSON.stringify(valueOf(n)), undefined)
  expect(codec.read(recordOf(2), new StepBudget(1000))).toEqual(codec.read(recordOf(2)))
  expect(() => codec.read(recordOf(20), new StepBudget(1000))).toThrow('more than 1000 steps')
})

const anyOf = (name: string) => protobufField(4, protobufField(1, Buffer.from(`x/${name}`)))

test.each([
  ['a message with the wire type of a number', Buffer.of(8, 0), 'wire type 0'],
  [
    'an Any that is merged with another',
    Buffer.concat([anyOf('Wide'), anyOf('M')]),
    'duplicate message field',
  ],
])('%s is rejected, because the decoder would read other fields', (_, body, message) => {
  const record = Buffer.concat([protobuf.write('{}', undefined), body])
  expect(() => protobuf.read(record, new StepBudget())).toThrow(message)
})
