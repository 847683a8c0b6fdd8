/** Tests the schema checker by example: each format's compatibility rules, schema equality, and invalid schemas. */
import { describe, expect, test } from 'vitest'
import {
  type SchemaImport,
  type SchemaType,
} from '../../../../../src/features/schemas/core/api/schemas.ts'
import { checkSchema } from '../../../../../src/features/schemas/core/checker.ts'

const textOf = (schema: unknown): string =>
  typeof schema === 'string' ? schema : JSON.stringify(schema)

/**
 * Returns the incompatibilities of a reader schema with a writer schema, or the error if the reader schema is invalid.
 */
function verdict(
  type: SchemaType,
  reader: unknown,
  writer?: unknown,
  imports: readonly SchemaImport[] = [],
): string {
  const source = { type, text: textOf(writer), imports }
  const earlier =
    writer === undefined ? [] : [{ version: 1, source, checksBackward: true, checksForward: false }]
  const outcome = checkSchema({
    type: 'compare',
    schema: { type, text: textOf(reader), imports },
    earlier,
  })
  return outcome.ok ? outcome.value.problems.join('\n') : outcome.message
}

const record = (...fields: object[]): object => ({ type: 'record', name: 'Order', fields })
const closed = (properties: object, more = {}): object => ({
  type: 'object',
  properties,
  additionalProperties: false,
  ...more,
})
const open = (properties: object, more = {}): object => ({ type: 'object', properties, ...more })
const proto = (body: string, rest = ''): string =>
  `syntax = "proto3"; ${rest} message Order { ${body} }`
const [text, integer, number] = [{ type: 'string' }, { type: 'integer' }, { type: 'number' }]

test('an Avro incompatibility names the field at any depth', () => {
  const order = (price: string): object =>
    record({
      name: 'items',
      type: [
        'null',
        {
          type: 'array',
          items: { type: 'record', name: 'Item', fields: [{ name: 'price', type: price }] },
        },
      ],
    })
  expect(verdict('AVRO', order('int'), order('double'))).toBe(
    'The new schema cannot read records of version 1: Order.items[].price is double in the writer schema but int in the reader schema.',
  )
  expect(
    verdict(
      'AVRO',
      record({ name: 'title', type: 'string' }),
      record({ name: 'name', type: 'string' }),
    ),
  ).toContain('Order.title is missing from the writer schema and has no default')
})

describe('JSON Schema: the wider schema can read the narrower one, but not vice versa', () => {
  const tree = (value: object): object => ({
    $ref: '#/$defs/node',
    $defs: { node: closed({ value, next: { $ref: '#/$defs/node' } }) },
  })
  const tuple = (items: object[], additionalItems: unknown): object => ({
    type: 'array',
    items,
    additionalItems,
  })
  test.each<[string, object, object, string]>([
    [
      'integer to number',
      integer,
      number,
      '$ is number in the writer schema but integer in the reader schema',
    ],
    ['an added type', text, { type: ['string', 'null'] }, 'is null in the writer schema'],
    ['a lower minLength', { ...text, minLength: 2 }, { ...text, minLength: 1 }, 'minLength 2'],
    [
      'no maxLength',
      { ...text, maxLength: 2 },
      text,
      'maxLength 2 in the reader schema but none in the writer schema',
    ],
    ['no pattern', { ...text, pattern: '^a' }, text, 'pattern'],
    ['a lower minimum', { ...number, minimum: 2 }, { ...number, minimum: 1 }, 'minimum 2'],
    [
      'an exclusive maximum made inclusive',
      { ...number, exclusiveMaximum: 2 },
      { ...number, maximum: 2 },
      'exclusiveMaximum',
    ],
    [
      'an exclusive maximum made inclusive in draft 4',
      { ...number, maximum: 2, exclusiveMaximum: true },
      { ...number, maximum: 2 },
      'exclusiveMaximum',
    ],
    [
      'a divisor of multipleOf',
      { ...number, multipleOf: 0.3 },
      { ...number, multipleOf: 0.1 },
      'multipleOf 0.3',
    ],
    ['a longer enum', { enum: ['a'] }, { enum: ['a', 'b'] }, '["b"]'],
    ['const to enum', { const: 1 }, { enum: [1, 2] }, '[2]'],
    [
      'a property added to a closed object',
      closed({ a: text }),
      closed({ a: text, b: text }),
      '$.b is allowed by the writer schema, but not',
    ],
    [
      'a property removed from an open object',
      open({ a: text, b: text }),
      open({ a: text }),
      '$.b is defined only by the reader',
    ],
    [
      'a property that a pattern covered',
      closed({ s_a: text }),
      closed({}, { patternProperties: { '^s_': text } }),
      '$./^s_/',
    ],
    [
      'a property that additionalProperties covers',
      closed({ a: text }),
      open({}, { additionalProperties: text }),
      'additionalProperties',
    ],
    [
      'wider additionalProperties',
      open({}, { additionalProperties: integer }),
      open({}, { additionalProperties: number }),
      '$.*',
    ],
    [
      'not required',
      closed({ a: text }, { required: ['a'] }),
      closed({ a: text }),
      '$.a is required',
    ],
    [
      'a higher maxProperties',
      open({}, { maxProperties: 1 }),
      open({}, { maxProperties: 2 }),
      'maxProperties',
    ],
    [
      'a removed dependency',
      open({}, { dependencies: { a: ['b'] } }),
      open({}),
      '$.a depends on b',
    ],
    ['wider items', { type: 'array', items: integer }, { type: 'array', items: number }, '$[]'],
    ['no uniqueItems', { type: 'array', uniqueItems: true }, { type: 'array' }, 'uniqueItems'],
    ['a lower minItems', { type: 'array', minItems: 1 }, { type: 'array' }, 'minItems'],
    [
      'an item added to a closed tuple',
      tuple([text], false),
      tuple([text, integer], false),
      '$[1]',
    ],
    [
      'an item removed from an open tuple',
      tuple([text, integer], true),
      tuple([text], true),
      '$[1]',
    ],
    [
      'an added alternative',
      { oneOf: [text, integer] },
      { oneOf: [text, integer, { type: 'null' }] },
      'null',
    ],
    ['a schema wrapped in anyOf', text, { anyOf: [integer, text] }, 'integer'],
    [
      'a part removed from allOf',
      { allOf: [text, { maxLength: 2 }] },
      { allOf: [text] },
      'maxLength',
    ],
    ['a not that excludes less', { not: number }, { not: integer }, 'excludes more'],
    [
      'within a recursive type',
      tree(integer),
      tree(number),
      '$.value is number in the writer schema',
    ],
    [
      'no if',
      { ...text, if: { minLength: 3 }, then: { pattern: 'a' } },
      text,
      'Cannot determine whether',
    ],
    [
      'no contains',
      { type: 'array', contains: text },
      { type: 'array' },
      'Cannot determine whether',
    ],
  ])('%s', (_, narrow, wide, problem) => {
    expect(verdict('JSON', wide, narrow)).toBe('')
    expect(verdict('JSON', narrow, wide)).toContain(problem)
    expect(verdict('JSON', { ...narrow, title: 'again' }, narrow)).toBe('')
  })

  test('a new required property needs a default', () => {
    const withB = (b: object): object => closed({ b }, { required: ['b'] })
    expect(verdict('JSON', withB({ ...text, default: '' }), closed({}))).toBe('')
    expect(verdict('JSON', withB(text), closed({}))).toContain('$.b is required')
  })

  test('a $ref resolves to a referenced schema', () => {
    const imports = [{ name: 'money.json', text: textOf({ $defs: { cents: integer } }) }]
    const price = closed({ price: { $ref: 'money.json#/$defs/cents' } })
    expect(verdict('JSON', price, closed({ price: number }), imports)).toContain(
      '$.price is number in the writer schema',
    )
  })
})

describe('Protobuf', () => {
  const proto2 = (body: string): string => `message Order { ${body} }`
  test.each([
    ['a field is added', proto('int32 a = 1;'), proto('int32 a = 1; string b = 2;'), ''],
    [
      'a field is removed',
      proto('int32 a = 1; string b = 2;'),
      proto('int32 a = 1; reserved 2;'),
      '',
    ],
    ['a field is renamed', proto('int32 a = 1;'), proto('int32 b = 1;'), ''],
    ['int32 to bool', proto('int32 a = 1;'), proto('bool a = 1;'), ''],
    ['an enum to uint64', proto('E a = 1; enum E { X = 0; }'), proto('uint64 a = 1;'), ''],
    ['sint32 to sint64', proto('sint32 a = 1;'), proto('sint64 a = 1;'), ''],
    ['fixed32 to sfixed32', proto('fixed32 a = 1;'), proto('sfixed32 a = 1;'), ''],
    ['a string to repeated bytes', proto('string a = 1;'), proto('repeated bytes a = 1;'), ''],
    [
      'one field into a new oneof',
      proto('int32 a = 1;'),
      proto('oneof o { int32 a = 1; int32 b = 2; }'),
      '',
    ],
    ['a message is added', proto(''), proto('message Item {}'), ''],
    [
      'a field number changes its type',
      proto('int32 a = 1;'),
      proto('string b = 1;'),
      'Order.b (number 1) is int32 in the writer schema but string in the reader schema',
    ],
    ['int32 to sint32', proto('int32 a = 1;'), proto('sint32 a = 1;'), 'Order.a'],
    [
      'a repeated number becomes singular',
      proto('repeated int32 a = 1;'),
      proto('int32 a = 1;'),
      'is repeated int32 in the writer schema',
    ],
    [
      'the key type of a map changes',
      proto('map<int32, bool> a = 1;'),
      proto('map<string, bool> a = 1;'),
      'map<int32, bool>',
    ],
    [
      'the message type of a field changes',
      proto('A a = 1;', 'message A {} message B {}'),
      proto('B a = 1;', 'message A {} message B {}'),
      'is A in the writer schema but B in the reader schema',
    ],
    [
      'a message is removed',
      proto('message Item {}'),
      proto(''),
      'Order.Item is a message that is missing from the reader schema',
    ],
    [
      'the package changes',
      proto('', 'package a;'),
      proto('', 'package b;'),
      'package is a in the writer schema',
    ],
    [
      'a field leaves a oneof',
      proto('oneof o { int32 a = 1; int32 b = 2; }'),
      proto('oneof o { int32 a = 1; }'),
      'Order.b is missing',
    ],
    [
      'two fields into a oneof',
      proto('int32 a = 1; int32 b = 2;'),
      proto('oneof o { int32 a = 1; int32 b = 2; }'),
      'together with a',
    ],
    [
      'a field into an existing oneof',
      proto('oneof o { int32 a = 1; } int32 b = 2;'),
      proto('oneof o { int32 a = 1; int32 b = 2; }'),
      'together with a',
    ],
    [
      'a required field is added',
      proto2(''),
      proto2('required int32 a = 1;'),
      'Order.a is required only',
    ],
    [
      'a required field is removed',
      proto2('required int32 a = 1;'),
      proto2(''),
      'Order.a is required by the writer',
    ],
    [
      'an extension is removed',
      `${proto2('extensions 5 to 9;')} extend Order { optional int32 x = 5; }`,
      proto2(''),
      'Cannot determine',
    ],
  ])('%s', (_, before, after, problem) => {
    if (problem === '') expect(verdict('PROTOBUF', after, before)).toBe('')
    else expect(verdict('PROTOBUF', after, before)).toContain(problem)
  })

  test('an incompatible field in an imported file is reported', () => {
    const source = (type: string) => ({
      type: 'PROTOBUF' as const,
      text: proto('Money price = 1;', 'import "money.proto";'),
      imports: [
        { name: 'money.proto', text: `syntax = "proto3"; message Money { ${type} cents = 1; }` },
      ],
    })
    const earlier = [
      { version: 4, source: source('int64'), checksBackward: false, checksForward: true },
    ]
    expect(checkSchema({ type: 'compare', schema: source('double'), earlier })).toMatchObject({
      value: {
        problems: [
          expect.stringMatching(/^Version 4 cannot read records of the new schema: Money.cents/),
        ],
      },
    })
  })
})

describe('schema equality: always, only with normalize, or never', () => {
  const file = `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto"; option java_package = "com.shop";
    message Order { message Item { string unit_name = 1 [json_name = "unit"]; } enum Kind { A = 0; B = -1; }
      repeated Item items = 1; map<string, Kind> kinds = 2; optional int64 total = 3; oneof pay { string card = 4; bool cash = 5; }
      google.protobuf.Timestamp at = 6 [deprecated = true]; }`
  const descriptor = checkSchema({
    type: 'descriptors',
    schema: { type: 'PROTOBUF', text: file, imports: [] },
    name: 'order.proto',
  })
  const field = (more: object): object => record({ name: 'a', type: 'long', ...more })
  test.each<[SchemaType, string, unknown, unknown, string]>([
    [
      'AVRO',
      'spaces',
      '{"type":"array","items":"int"}',
      '\uFEFF{ "type": "array",\r\n "items": "int" }',
      'always',
    ],
    [
      'AVRO',
      'the order of keys',
      field({ x: 1, y: 2 }),
      { fields: [{ y: 2, x: 1, type: 'long', name: 'a' }], name: 'Order', type: 'record' },
      'always',
    ],
    ['AVRO', 'a primitive as an object', '"string"', { type: 'string' }, 'always'],
    [
      'AVRO',
      'a namespace in the name',
      { ...field({ type: ['null', 'Order'] }), namespace: 'shop' },
      { ...field({ type: ['null', 'shop.Order'] }), name: 'shop.Order' },
      'always',
    ],
    ['AVRO', 'a doc', field({}), field({ doc: 'why' }), 'never'],
    [
      'AVRO',
      'the last digit of a default',
      textOf(field({ default: 1 })).replace('1', '9223372036854775807'),
      textOf(field({ default: 1 })).replace('1', '9223372036854775806'),
      'never',
    ],
    ['AVRO', 'the order of branches', ['null', 'int'], ['int', 'null'], 'never'],
    ['JSON', 'spaces', '{"type":"string"}', '{ "type" : "string" }', 'always'],
    [
      'JSON',
      'the order of keys',
      { type: 'string', title: 'a' },
      { title: 'a', type: 'string' },
      'normalized',
    ],
    ['JSON', 'a description', text, { ...text, description: 'a' }, 'never'],
    [
      'PROTOBUF',
      'comments and spaces',
      proto('int32 a = 1;'),
      proto('// why\r\n int32  a=0x1 /* so */ ;'),
      'always',
    ],
    [
      'PROTOBUF',
      'the spelling of a type',
      proto('Order a = 1;', 'package shop;'),
      proto('.shop.Order a = 1;', 'package shop;'),
      'always',
    ],
    [
      'PROTOBUF',
      'a text and its descriptor',
      file,
      descriptor.ok ? descriptor.value.texts[0] : '',
      'always',
    ],
    [
      'PROTOBUF',
      'the order of fields',
      proto('int32 a = 1; int32 b = 2;'),
      proto('int32 b = 2; int32 a = 1;'),
      'normalized',
    ],
    [
      'PROTOBUF',
      'the order of messages',
      proto('message A {} message B {}'),
      proto('message B {} message A {}'),
      'never',
    ],
  ])('%s, %s', (...[type, , one, other, when]) => {
    const [left, right] = [one, other].map((schema) => {
      const outcome = checkSchema({ type: 'identify', schema: { type, text: textOf(schema) } })
      if (!outcome.ok) throw new Error(outcome.message)
      return outcome.value.forms[0]
    })
    expect([left?.plain === right?.plain, left?.normal === right?.normal]).toEqual([
      when === 'always',
      when !== 'never',
    ])
  })
})

test.each<[SchemaType, unknown, string]>([
  ['AVRO', '{"type":\n"int",}', 'line 2, column 7'],
  ['AVRO', record({ name: 'a', type: 'Money' }), 'Order.a has the unknown type "Money"'],
  [
    'AVRO',
    record({ name: 'a', type: 'string', default: null }),
    'Order.a has the type string, but its default is null',
  ],
  ['AVRO', record({ name: 'a-b', type: 'int' }), '"a-b"'],
  ['AVRO', record({ name: 'a', type: 'Order', default: {} }), 'more than 400 levels deep'],
  ['AVRO', '['.repeat(100_000), 'nested more than 128 levels deep'],
  ['JSON', { type: 'text' }, '#/type is "text"'],
  ['JSON', open({ a: 5 }), '#/properties/a is 5'],
  ['JSON', { $ref: 'http://127.0.0.1:1/order.json' }, 'are not fetched'],
  ['JSON', { $ref: '#/$defs/gone' }, 'cannot be resolved'],
  ['PROTOBUF', proto('int32 a = 1'), 'line 1, column 49: expected ;'],
  [
    'PROTOBUF',
    proto('int32 a = 1; int32 b = 1;'),
    'Order.b has the number 1, which a already uses',
  ],
  ['PROTOBUF', proto('reserved 1 to 3; int32 a = 2;'), 'reserved'],
  ['PROTOBUF', proto('Money a = 1;'), 'unknown type Money'],
  ['PROTOBUF', proto('', 'import "money.proto";'), 'list it in the references'],
  ['PROTOBUF', 'edition = "2023";', 'use proto2 or proto3'],
  ['PROTOBUF', 'message A {'.repeat(50_000), 'more than 128 levels deep'],
  ['PROTOBUF', '/* '.repeat(100_000), 'not valid Protobuf'],
  ['PROTOBUF', 'order', 'The PROTOBUF schema is invalid'],
])(
  'an invalid %s schema is rejected with the location of the error: case %#',
  (type, schema, message) => {
    expect(verdict(type, schema)).toContain(message)
  },
)

test('a comparison that exceeds the step budget is reported as undetermined', () => {
  const union = (type: string): object[] =>
    Array.from({ length: 1500 }, (_, index) => ({
      type: 'fixed',
      name: `${type}${index}`,
      size: 1,
    }))
  expect(verdict('AVRO', union('A'), union('B'))).toContain(
    'Cannot determine compatibility with version 1: checking it takes more than',
  )
})
