/** Tests the conversion between Avro binary and JSON against `avsc`, an independent implementation. */
import avsc from 'avsc'
import { expect, test } from 'vitest'
import { parseAvro } from '../../../../../src/features/schemas/core/avro/parse.ts'
import { type AvroType } from '../../../../../src/features/schemas/core/avro/types.ts'
import { avroJson } from '../../../../../src/features/schemas/core/avro/values.ts'
import { StepBudget } from '../../../../../src/base/step-budget.ts'
import { type Json, parseJson, printJson } from '../../../../../src/base/json-value.ts'

const parsed = (schema: unknown): AvroType =>
  parseAvro(
    { text: JSON.stringify(schema), imports: [] },
    { budget: new StepBudget(), isNew: true },
  )

const avroToJson = (type: AvroType, bytes: Uint8Array) => avroJson(type, false).read(bytes).json
const avroFromJson = (type: AvroType, json: Json) => avroJson(type, false).write(json)

const item = { type: 'record', name: 'Item', fields: [{ name: 'string', type: 'string' }] }
const order = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'reals', type: { type: 'array', items: ['float', 'double', 'int'] } },
    {
      name: 'tags',
      type: { type: 'map', values: ['null', 'string', 'bytes', 'boolean', item] },
      default: {},
    },
    { name: 'kind', type: { type: 'enum', name: 'Kind', symbols: ['A', 'B'] }, default: 'B' },
    { name: 'hash', type: { type: 'fixed', name: 'Hash', size: 2 }, default: 'ab' },
  ],
}

test('avsc’s output survives a round trip through JSON byte for byte', () => {
  const [ours, theirs] = [parsed(order), avsc.Type.forSchema(order as avsc.Schema)]
  for (let count = 0; count < 300; count++) {
    const bytes = theirs.toBuffer(theirs.random())
    const json = printJson(avroToJson(ours, bytes))
    expect(Buffer.from(avroFromJson(ours, parseJson(json))), json).toEqual(bytes)
  }
})

test('a long keeps its digits, defaults are filled in, and a union is unwrapped if unambiguous', () => {
  const json = '{"id":-9223372036854775808,"reals":[0.1,1e+39,{"int":2}],"tags":{"a":null,"b":"ü"}'
  const bytes = avroFromJson(parsed(order), parseJson(`${json}}`))
  expect(printJson(avroToJson(parsed(order), bytes))).toBe(`${json},"kind":"B","hash":"ab"}`)
})

test.each([
  ['{"reals":[]}', 'value.id is missing'],
  ['{"id":1.5,"reals":[]}', 'value.id is 1.5, but must be long'],
  ['{"id":1,"reals":["a"]}', 'value.reals[0] is "a", but must be float or double or int'],
  ['{"id":1,"reals":[1e999]}', 'value.reals[0] is 1e999, but must be float or double or int'],
  [
    '{"id":1,"reals":[],"tags":{"\\ud83d":null}}',
    'value.tags has a key that contains a lone surrogate',
  ],
  ['{"id":1,"reals":[],"tags":{"a":"\\ud83d"}}', 'value.tags.a contains a lone surrogate'],
  ['{"id":1,"reals":[],"knd":"A"}', 'value has "knd", which is not a field of Order'],
])('%s is rejected with the path of the field', (json, message) => {
  expect(() => avroFromJson(parsed(order), parseJson(json))).toThrow(message)
})

test('a short record that declares a huge item count is rejected', () => {
  const nulls = parsed({ type: 'array', items: 'null' })
  expect(() => avroToJson(nulls, Uint8Array.of(0xfe, 0xff, 0xff, 0x01))).toThrow('steps')
  const bytes = Uint8Array.of(0xfe, 0xff, 0xff, 0xff, 0xff, 0x7f)
  expect(() => avroToJson(nulls, bytes)).toThrow('items cannot fit')
})
