/**
 * With random schemas and values: an Avro record decodes to what was written or fails, and every schema that registers
 * can be written and read by the SDK and as JSON, which is what the CLI and the console do.
 */
import avsc from 'avsc'
import { expect, test } from 'vitest'
import { seededRandom } from '../../src/base/random.ts'
import { checkSchema } from '../../src/features/schemas/core/checker.ts'
import { SchemaError } from '../../src/base/step-budget.ts'
import {
  avroCases,
  jsonCodec,
  jsonText,
  sdkCodec,
  sdkValue,
  typeOf,
} from '../golden/schema/avro-cases.ts'
import { ourVerdict } from '../golden/schema/avro-pairs.ts'

const cases = avroCases('property', 400).map((one) => {
  const value = sdkValue(typeOf(one.writer), one.value)
  return { ...one, json: jsonText(typeOf(one.writer), one.value), value }
})

/** Only an error that names a field, or the whole value, counts as a rejection. */
function outcomeOf(read: () => unknown): { value: unknown } | { problem: string } {
  try {
    return { value: read() }
  } catch (cause) {
    if (cause instanceof SchemaError || String(cause).includes('rawBytes'))
      return { problem: String(cause) }
    throw cause
  }
}

function expectEveryRoundTrip(writer: string, value: unknown, json: string): void {
  const schema = { type: 'AVRO', text: writer, imports: [] } as const
  expect(checkSchema({ type: 'compare', schema, earlier: [] }), writer).toMatchObject({ ok: true })
  const bytes = sdkCodec(writer).write(value)
  expect(sdkCodec(writer).read(bytes), writer).toEqual(value)
  expect(jsonCodec(writer).write(json), `${writer} ${json}`).toEqual(bytes)
  const plain = sdkCodec(writer, { logicalTypes: false })
  expect(plain.write(plain.read(bytes)), writer).toEqual(bytes)
  for (const codec of [jsonCodec(writer), jsonCodec(writer, false)]) {
    const read = codec.read(bytes)
    expect(codec.write(read.json, read.rawDecimals), `${writer} ${read.json}`).toEqual(bytes)
  }
}

test('the SDK and JSON write the same bytes and read them back, with and without logical types', () => {
  expect(cases).toHaveLength(400)
  for (const { writer, value, json } of cases) expectEveryRoundTrip(writer, value, json)
})

test('so they do with names beyond ASCII, names of Object’s properties, and comments', () => {
  const renamed = (text: string) =>
    text
      .replaceAll('"a"', '"größe"')
      .replaceAll('"b"', '"toString"')
      .replaceAll('"c"', '"__proto__"')
  for (const one of avroCases('names', 100)) {
    const writer = `/* "licence */ // {\n${renamed(one.writer)}`
    const value: unknown = JSON.parse(renamed(JSON.stringify(one.value)))
    expectEveryRoundTrip(writer, sdkValue(typeOf(writer), value), jsonText(typeOf(writer), value))
  }
})

test('without options, the SDK’s values have the shapes that avsc gives them', () => {
  let comparedCount = 0
  for (const { writer, value } of cases) {
    const bytes = sdkCodec(writer).write(value)
    const ours = outcomeOf(() =>
      sdkCodec(writer, { isBig: false, logicalTypes: false }).read(bytes),
    )
    if ('problem' in ours) expect(ours.problem).toContain("longs: 'bigint'")
    // avsc drops the key __proto__, and rounds some longs from 2^52 on.
    else if (!/__proto__|\d{16}/.test(JSON.stringify(ours.value))) {
      const type = avsc.Type.forSchema(
        JSON.parse(writer.replaceAll(/,"default":[^,}]+/g, '')) as avsc.Schema,
      )
      expect(JSON.stringify(ours.value), writer).toBe(
        JSON.stringify(type.fromBuffer(bytes.subarray(5))),
      )
      comparedCount += 1
    }
  }
  expect(comparedCount).toBeGreaterThan(200)
})

test('an added field changes no other value', () => {
  const outer = (type: string, more = '') =>
    `{"type":"record","name":"Outer","fields":[{"name":"old","type":${type}}${more}]}`
  const unions = [
    ['["string","bytes"]', Buffer.of(0xff, 0xfe)],
    ['["bytes","string"]', 'tea'],
    ['["null","double","long"]', 2n ** 53n + 1n],
    ['["double","float","int"]', { int: 5 }],
  ] as const
  for (const [type, old] of [
    ...unions,
    ...cases.map(({ writer, value }) => [writer, value] as const),
  ]) {
    const reader = outer(type, ',{"name":"added","type":"long","default":9223372036854775807}')
    const bytes = sdkCodec(outer(type)).write({ old })
    expect(sdkCodec(reader).read(bytes, outer(type)), type).toEqual({ old, added: 2n ** 63n - 1n })
    const newer = sdkCodec(reader).write({ old })
    expect(sdkCodec(outer(type)).read(newer, reader), type).toEqual({ old })
  }
})

test('a compatible reader rejects a record only if it would change a value', () => {
  for (const { writer, reader, value } of cases.filter((one) => ourVerdict(one) === 'y')) {
    const read = outcomeOf(() => sdkCodec(reader).read(sdkCodec(writer).write(value), writer))
    if ('problem' in read)
      expect(read.problem, `${writer} ${reader}`).toMatch(
        /would round|not UTF-8|decimal|\((date|time)|Date cannot|its default/,
      )
  }
})

test('a truncated record is rejected, and a corrupt one is rejected or read alike by the SDK and as JSON', () => {
  const random = seededRandom('corrupt')
  for (const { writer, value } of cases.filter((one) => typeOf(one.writer).type !== 'bytes')) {
    const [sdk, json] = [sdkCodec(writer, { logicalTypes: false }), jsonCodec(writer, false)]
    const bytes = sdkCodec(writer).write(value)
    if (bytes.length === 5) continue
    expect(outcomeOf(() => sdk.read(bytes.subarray(0, -1)))).toHaveProperty('problem')
    bytes[5 + random.below(bytes.length - 5)] = random.below(256)
    const read = outcomeOf(() => sdk.read(bytes))
    if ('problem' in read) expect(outcomeOf(() => json.read(bytes))).toEqual(read)
    else expect(sdk.read(json.write(json.read(bytes).json, true)), writer).toEqual(read.value)
  }
})
