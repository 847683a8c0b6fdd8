/**
 * Every Protobuf or JSON schema that registers can be written and read: by the SDK, and as JSON by the CLI and the
 * console. A schema that could not be used is rejected at registration.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client, serde } from '../../../src/app/sdk/index.ts'
import { ReadableRecords } from '../../../src/features/schemas/admin/readable-records.ts'
import { type TestCluster } from '../../../src/testkit/index.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { StepBudget } from '../../../src/base/step-budget.ts'
import { interpretedValidator } from '../../../src/features/schemas/host/json-interpreter.ts'
import { startCluster } from '../../integration/client/start-cluster.ts'
import { drafts, randomJsonSchema } from './random-json-schema.ts'
import { randomProtobuf } from './random-protobuf.ts'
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

async function shownAsJson(bytes: Uint8Array): Promise<unknown> {
  const shown = await new ReadableRecords(client).read(bytes, new StepBudget())
  return shown && JSON.parse(shown.json)
}

/** Writes JSON as the CLI does, passes the record through the SDK, and reads it as the console does. */
async function roundTrip(of: Parameters<typeof writerOf>[1], json: string, message?: string) {
  const { schemaId, write } = await writerOf(client, of, newSubject())
  const bytes = await new ReadableRecords(client).write({
    schemaId,
    json,
    ...(message !== undefined && { message }),
  })
  return shownAsJson(write(await readWith(client, of, bytes)))
}

/** Whether the validator that the console writes with accepts each value. */
function consoleVerdicts(
  schema: object,
  others: Readonly<Record<string, object>>,
  values: readonly unknown[],
): boolean[] {
  const imports = Object.entries(others).map(([name, one]) => ({ name, text: JSON.stringify(one) }))
  const check = interpretedValidator({
    schema: { type: 'JSON', text: JSON.stringify(schema), references: [] },
    imports,
  })
  return values.map((value) => check(value) === undefined)
}

const proto = (body: string, rest = '') => `syntax = "proto3"; ${rest} message M { ${body} }`
const json = (schema: object, imports = {}) =>
  serde.json<unknown>(schema, { registry: true, imports })

test('generated Protobuf schemas with import graphs in any order', async () => {
  for (let seed = 0; seed < 25; seed++) {
    const { text, imports, message, value } = randomProtobuf(seededRandom(seed), `case${seed}`)
    const of = serde.protobuf<unknown>(text, { message, imports })
    expect(await roundTrip(of, JSON.stringify(value), message), `seed ${seed}`).toEqual(value)
  }
})

test.each(drafts)('generated JSON Schemas of draft %i', async (draft) => {
  for (let seed = 0; seed < 6; seed++) {
    const name = `case-${draft}-${seed}`
    const { schema, imports, valid, invalid } = randomJsonSchema(seededRandom(name), draft, name)
    expect(consoleVerdicts(schema, imports, [valid, invalid]), name).toEqual([true, false])
    const of = json(schema, imports)
    expect(await roundTrip(of, JSON.stringify(valid)), name).toEqual(valid)
    await expect(roundTrip(of, JSON.stringify(invalid)), name).rejects.toThrow('payload')
  }
})

test.each<[string, string, object]>([
  [
    'a built-in type without its import',
    proto('google.type.LatLng at = 1;'),
    { at: { latitude: 1, longitude: 2 } },
  ],
  [
    'an import for options only',
    proto(
      'int32 a = 1 [(confluent.field_meta) = { doc: "x" }];',
      'import "confluent/meta.proto"; import "confluent/new.proto";',
    ),
    { a: 1 },
  ],
  [
    'a package named service',
    proto('service.N n = 1;', 'package service;') + 'message N {}',
    { n: {} },
  ],
  [
    'a map with a declared entry',
    proto(
      'repeated .M.AEntry a = 1; message AEntry { option map_entry = true; string key = 1; bool value = 2; }',
    ),
    { a: { x: true } },
  ],
  [
    'an Any with a type that is not imported',
    proto('google.protobuf.Any a = 1;'),
    { a: { '@type': 'type.googleapis.com/google.protobuf.Duration', value: '1s' } },
  ],
])('Protobuf with %s', async (_, text, value) => {
  expect(await roundTrip(serde.protobuf<unknown>(text), JSON.stringify(value))).toEqual(value)
})

test('each file gets the version of an import that it references', async () => {
  const { schemas } = client.admin
  const add = async (subject: string, text: string, ...versions: [string, number][]) =>
    schemas.register(subject, {
      type: 'PROTOBUF',
      text,
      references: versions.map(([name, version]) => ({ name, subject: name, version })),
    })
  await add('base.proto', 'syntax = "proto3"; message Base { int32 a = 1; }')
  await add('base.proto', 'syntax = "proto3"; message Base { int32 a = 1; int32 b = 2; }')
  await add('old.proto', 'syntax = "proto3"; import "base.proto"; message Old { Base base = 1; }', [
    'base.proto',
    1,
  ])
  const text = proto('Base base = 1; Old old = 2;', 'import "base.proto"; import "old.proto";')
  const { id } = await add(newSubject(), text, ['base.proto', 2], ['old.proto', 1])
  const value = { base: { a: 1, b: 2 }, old: { base: { a: 3 } } }
  const bytes = await new ReadableRecords(client).write({
    schemaId: id,
    json: JSON.stringify(value),
  })
  expect(await shownAsJson(bytes)).toEqual(value)
})

const draft7 = 'http://json-schema.org/draft-07/schema#'

test.each<[object, unknown, unknown]>([
  [{ multipleOf: 0.01 }, 19.99, 19.991],
  [{ pattern: '^[\\w-.]+\\_\\p{L}{$' }, 'a-._ü{', 'a-._p{L}{'],
  [{ pattern: '(?i)\\A\\p{XDigit}+\\z' }, 'aF0', 'g'],
  [{ id: 'a', properties: { a: { id: 'a', type: 'null', $async: true } } }, { a: null }, { a: 1 }],
  [
    { type: 'object', nullable: true, properties: { a: { nullable: true, enum: [] } } },
    null,
    { a: 1 },
  ],
  [{ $schema: draft7, $ref: '#/x/a', type: 'null', x: { a: { type: 'string' } } }, 'a', null],
  [
    {
      items: { $id: 'urn:a', $ref: '#/$defs/a', $defs: { a: { type: 'null' } } },
      $defs: { a: {} },
    },
    [null],
    [1],
  ],
  [{ items: { $ref: draft7 } }, [{}], [1]],
  [{ type: 'object', properties: { a: { type: 'string', default: null } } }, {}, { a: null }],
  [{ type: 'object', properties: { next: { $ref: '#', default: {} } } }, {}, { next: 1 }],
])('the JSON Schema %j accepts %j and rejects %j', async (schema, valid, invalid) => {
  expect(consoleVerdicts(schema, {}, [valid, invalid])).toEqual([true, false])
  const of = serde.json<unknown>(schema, { registry: true })
  expect(await roundTrip(of, JSON.stringify(valid))).toEqual(valid)
  await expect(roundTrip(of, JSON.stringify(invalid))).rejects.toThrow(/must|schema is false/)
})

test.each<['JSON' | 'PROTOBUF', string, string]>([
  ['JSON', '{"pattern":"a++"}', 'the pattern "a++"'],
  ['JSON', '{"patternProperties":{"(":{}}}', 'the pattern "("'],
  ['JSON', '{"$ref":"#"}', 'leads only back to itself'],
  ['PROTOBUF', proto('google.type.Price a = 1;'), 'unknown type google.type.Price'],
  ['PROTOBUF', proto('int32 a_b = 1; int32 aB = 2;'), 'a_b and aB have the same'],
  ['PROTOBUF', proto('int32 a = 1; oneof a { int32 b = 2; }'), 'a and the oneof a have the same'],
  ['PROTOBUF', proto('oneof o { repeated int32 a = 1; }'), 'a oneof cannot contain'],
  ['PROTOBUF', proto('map<Vec32, bool> a = 1;'), 'invalid map key'],
  ['PROTOBUF', proto('enum E { A = 1; }'), 'does not start with the value 0'],
  [
    'PROTOBUF',
    'message M { optional E e = 1 [default = B]; enum E { A = 1; } }',
    'has the default B',
  ],
])('an unusable schema is rejected: %s %s', async (type, text, message) => {
  await expect(client.admin.schemas.register(newSubject(), { type, text })).rejects.toThrow(message)
})
