/** A value from another realm, as Jest creates them, is treated like the same value from this one. */
import { globSync, readFileSync } from 'node:fs'
import { runInNewContext, runInThisContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type Serde, serde, SluiceError, topic } from '../../../../src/app/sdk/index.ts'
import { recordOf } from '../../../../src/testkit/index.ts'
import { copyOf } from '../../../../src/base/deep-copy.ts'
import { classifyError } from '../../../../src/client/handler/error-classification.ts'

const avro = (type: unknown, logicalTypes = true) =>
  serde.avro<unknown>(
    { type: 'record', name: 'R', fields: [{ name: 'v', type }] },
    { logicalTypes },
  )
const protobuf = (type: string, logicalTypes = true) =>
  serde.protobuf<unknown>(
    `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/wrappers.proto"; message M { ${type} v = 1; }`,
    { logicalTypes },
  )
const millis = { type: 'long', logicalType: 'timestamp-millis' }
const serdes: Record<string, () => Serde<unknown>> = {
  json: () => serde.json(),
  'json with a validator': () => serde.json<unknown>(z.object({ v: z.unknown() })),
  'json with a date validator': () => serde.json<unknown>(z.object({ v: z.coerce.date() })),
  'JSON Schema': () => serde.json<unknown>({ type: 'object' }, { registry: true }),
  'Avro timestamp': () => avro(millis),
  'Avro long': () => avro(millis, false),
  'Avro microseconds': () => avro({ type: 'long', logicalType: 'timestamp-micros' }),
  'Avro bytes': () => avro('bytes'),
  'Avro fixed': () => avro({ type: 'fixed', name: 'F', size: 2 }),
  'Avro union': () => avro(['null', 'bytes', millis, { type: 'map', values: 'int' }]),
  'Avro array': () => avro({ type: 'array', items: 'int' }),
  'Protobuf Timestamp': () => protobuf('google.protobuf.Timestamp'),
  'Protobuf Timestamp message': () => protobuf('google.protobuf.Timestamp', false),
  'Protobuf bytes': () => protobuf('bytes'),
  'Protobuf BytesValue': () => protobuf('google.protobuf.BytesValue'),
  'Protobuf map': () => protobuf('map<string, int32>'),
  'Protobuf list': () => protobuf('repeated int32'),
  'Protobuf Struct': () => protobuf('google.protobuf.Struct'),
}
const sources = [
  'new Date(5)',
  'new Date(NaN)',
  'new Uint8Array([1, 2])',
  'new ArrayBuffer(2)',
  'new Map([["a", 1]])',
  'new Set([1])',
  '/a/',
  'new Error("a")',
  'Promise.resolve()',
  '[1]',
  '({ a: 1 })',
]
const realms = [runInThisContext, runInNewContext] as readonly ((source: string) => unknown)[]

function outcomeOf(write: () => unknown): unknown {
  try {
    return write()
  } catch (error) {
    return String(error)
  }
}

test.each(Object.entries(serdes))('%s writes or rejects the same values', (_name, create) => {
  const handle = topic('t', { value: create() })
  for (const source of sources) {
    const [own, other] = realms.map((run) =>
      outcomeOf(() => recordOf(handle, { value: run(`({ v: ${source} })`) }).value),
    )
    expect(other, source).toEqual(own)
  }
})

describe('from another realm', () => {
  test('bytes are accepted as a key, a value and a header', () => {
    const bytes = runInNewContext('new Uint8Array([1])') as Uint8Array
    const { key, value, headers } = recordOf('t', {
      key: bytes,
      value: bytes,
      headers: { a: bytes },
    })
    expect([key?.[0], value[0], headers[0]?.value?.[0]]).toEqual([1, 1, 1])
  })

  test.each(['new Date(5)', 'new Uint8Array(1)', 'new Map()', 'new Set()'])(
    'a state store copies %s',
    (source) => {
      const value: unknown = runInNewContext(source)
      expect(copyOf(value)).not.toBe(value)
    },
  )

  test('an error is classified by its cause', () => {
    const cause = new SluiceError('TIMED_OUT', 'outage')
    expect(classifyError(runInNewContext('new Error("a", { cause })', { cause }))).toBe('transient')
  })
})

test('code that handles an application’s values does not test built-in types with instanceof', () => {
  const cwd = new URL('../../../../src/', import.meta.url).pathname
  const files = globSync(
    [
      '{app/sdk,client}/**/*.ts',
      'features/*/{client,sdk}/**/*.ts',
      'features/{schemas/host,streams/core}/**/*.ts',
    ],
    { cwd },
  )
  const pattern = /instanceof (Date|Uint8Array|ArrayBuffer|Array|Map|Set|RegExp|Promise)\b/
  expect(files.length).toBeGreaterThan(100)
  expect(files.filter((file) => pattern.test(readFileSync(cwd + file, 'utf8')))).toEqual([])
})
