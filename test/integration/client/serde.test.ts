/** Tests the built-in string and JSON serdes, and the classification of SDK errors. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { utf8 } from '../../../src/base/bytes.ts'
import { recordOf } from '../../../src/testkit/index.ts'
import { TransportFault } from '../../../src/ports/fault.ts'
import { SluiceError, sluiceErrorOf } from '../../../src/client/errors.ts'
import { headerText } from '../../../src/client/header-text.ts'
import { serde } from '../../../src/client/serde.ts'
import { type StandardSchema } from '../../../src/client/validated-json.ts'
import { topic } from '../../../src/client/topic-handle.ts'

/** A Standard Schema that accepts objects whose `n` is a number. */
const counted: StandardSchema<{ n: number }> = {
  '~standard': {
    validate: (value) => {
      const isCounted =
        typeof value === 'object' && value !== null && 'n' in value && typeof value.n === 'number'
      return isCounted ? { value } : { issues: [{ message: 'n is not a number' }] }
    },
  },
}

function codeOf(work: () => unknown): string {
  try {
    work()
    return 'none'
  } catch (cause) {
    return cause instanceof SluiceError ? `${cause.code}: ${cause.message}` : String(cause)
  }
}

test('strings and JSON round-trip', () => {
  expect(serde.string.deserialize(serde.string.serialize('été'))).toBe('été')
  const json = serde.json<{ a: readonly number[] }>()
  expect(json.deserialize(json.serialize({ a: [1, 2] }))).toEqual({ a: [1, 2] })
})

test('every character round-trips, including a byte-order mark', () => {
  for (const text of ['\uFEFFk', '\uFEFF', 'a\uFEFFb', '\0\r\n'])
    expect(serde.string.deserialize(serde.string.serialize(text))).toBe(text)
  expect(serde.json().deserialize(utf8('\uFEFF{"a":1}'))).toEqual({ a: 1 })
})

const texts = topic('t', { key: serde.string, value: serde.string })
const withHeaders = (headers: Record<string, string>) =>
  recordOf(texts, { value: '', headers }).headers[0]

/** For each record field that accepts a string, a function that writes one and reads it back. */
const stringFields: Readonly<Record<string, (text: string) => string | undefined>> = {
  'a key of serde.string': (key) => recordOf(texts, { key, value: '' }).key,
  'a value of serde.string': (value) => recordOf(texts, { value }).value,
  'a value of serde.json': (value) =>
    recordOf(topic('t', { value: serde.json<string>() }), { value }).value,
  'a key without a serde': (key) =>
    serde.string.deserialize(recordOf<unknown, unknown>('t', { key, value: '' }).raw().key),
  'a value without a serde': (value) =>
    serde.string.deserialize(recordOf<unknown, unknown>('t', { value }).raw().value),
  'the name of a header': (name) => withHeaders({ [name]: '' })?.name,
  'the value of a header': (value) =>
    headerText(recordOf(texts, { value: '', headers: { name: value } }), 'name'),
}

test.each(Object.entries(stringFields))(
  '%s round-trips, or is rejected for a lone surrogate',
  async (_, readBack) => {
    const unit = fc.constantFrom('a', 'é', '\uFFFD', '😀', '\uD83D', '\uDE00', 'long '.repeat(10))
    const property = fc.property(fc.string({ unit, maxLength: 4 }), (text) => {
      let read: string | undefined
      const rejection = codeOf(() => (read = readBack(text)))
      if (rejection === 'none') expect(read).toBe(text)
      else {
        expect(rejection).toMatch(/^SERIALIZATION_FAILED.* contains a lone surrogate/)
        expect(text).toMatch(/\p{Surrogate}/u)
      }
    })
    await fc.assert(property)
  },
)

test('headerText returns the last header with the name, and tolerates any bytes', () => {
  const headers = [
    ['a', '1'],
    ['a', '\uFEFF2'],
    ['null', undefined],
    ['binary', new Uint8Array([255])],
  ] as const
  const record = recordOf(texts, { value: '', headers })
  const names = ['a', 'null', 'binary', 'A', 'constructor']
  expect(names.map((name) => headerText(record, name))).toEqual([
    '\uFEFF2',
    undefined,
    '\uFFFD',
    undefined,
    undefined,
  ])
})

test('a validator checks both serialization and deserialization', () => {
  const json = serde.json(counted)
  expect(json.deserialize(json.serialize({ n: 1 }))).toEqual({ n: 1 })
  expect(codeOf(() => json.deserialize(utf8('{"n":"1"}')))).toBe(
    'DESERIALIZATION_FAILED: the validator rejected the value: n is not a number',
  )
  const invalid: unknown = { n: 'x' }
  expect(codeOf(() => json.serialize(invalid as { n: number }))).toMatch(/^SERIALIZATION_FAILED/)
})

test('an asynchronous validator is rejected with the reason', () => {
  const asyncValidator: StandardSchema<string> = {
    '~standard': { validate: async (value) => Promise.resolve({ value }) },
  }
  expect(codeOf(() => serde.json(asyncValidator).serialize('x'))).toMatch(
    'only synchronous validators are supported',
  )
})

test('null is rejected unless the serde is nullable', () => {
  expect(codeOf(() => serde.string.deserialize(undefined))).toMatch('serde.nullable')
  const nullable = serde.nullable(serde.string)
  expect(nullable.serialize(undefined)).toBeUndefined()
  expect(nullable.deserialize(undefined)).toBeUndefined()
  const json = serde.nullable(serde.json<string | null>())
  expect(json.serialize(null)).toBeUndefined()
  expect(json.deserialize(utf8('null'))).toBeNull()
  expect(nullable.deserialize(utf8('x'))).toBe('x')
})

test('data in the wrong format is rejected with the reason', () => {
  expect(codeOf(() => serde.string.deserialize(new Uint8Array([0xff])))).toMatch('not UTF-8')
  expect(codeOf(() => serde.json().deserialize(utf8('{')))).toMatch('not JSON')
  expect(codeOf(() => serde.json<unknown>().serialize(undefined))).toMatch('undefined is not JSON')
})

test('the string serde rejects a value that is not a string', () => {
  const invalid = 5 as unknown as string
  expect(codeOf(() => serde.string.serialize(invalid))).toBe(
    'SERIALIZATION_FAILED: serde.string requires a string, not a value of type number',
  )
})

test('an error reports whether it is retriable and whether the operation may have happened', () => {
  const classOf = (error: SluiceError): readonly unknown[] => [error.isRetriable, error.outcome]
  expect(classOf(new SluiceError('NOT_LEADER_OR_FOLLOWER', 'x'))).toEqual([true, 'refused'])
  expect(classOf(new SluiceError('REQUEST_TIMED_OUT', 'x'))).toEqual([true, 'unknown'])
  expect(classOf(new SluiceError('MESSAGE_TOO_LARGE', 'x'))).toEqual([false, 'refused'])
  expect(classOf(new SluiceError('CLOSED', 'x'))).toEqual([false, 'refused'])
})

test.each([
  ['refused', 'refused'],
  ['unresolved', 'refused'],
  ['rejected', 'refused'],
  ['overloaded', 'refused'],
  ['disconnected', 'unknown'],
  ['timeout', 'unknown'],
  ['closed', 'unknown'],
] as const)('a connection fault %s means the outcome is %s', (code, outcome) => {
  const error = sluiceErrorOf(new TransportFault(code, 'why'), 'the request')
  expect([error.code, error.outcome, error.message]).toEqual([
    'BROKER_UNREACHABLE',
    outcome,
    'the request: why',
  ])
})

/**
 * Returns the value expected after a JSON round trip, which is known to change undefined fields, the sign of zero,
 * dates and buffers.
 */
function plain(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value === 'number') return value + 0 === 0 ? 0 : value
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Date) return value.toISOString()
  if (Buffer.isBuffer(value)) return { type: 'Buffer', data: [...value] }
  if (Symbol.iterator in value) return value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, plain(field)]))
}

test('a value either round-trips through serde.json or is rejected', async () => {
  const rare = fc.constantFrom<unknown>(
    new Date(Number.NaN),
    Buffer.from('ab'),
    new URLSearchParams('a=b'),
    new Headers({ a: 'b' }),
    new Set([1]).values(),
    { [Symbol.iterator]: () => [1].values() },
  )
  const anything = fc.anything({
    values: [fc.boolean(), fc.double(), fc.string(), fc.constantFrom(null, undefined), rare],
    withDate: true,
    withBigInt: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withSparseArray: true,
    withNullPrototype: true,
  })
  const json = serde.json()
  const property = fc.property(anything, (value) => {
    let bytes: Uint8Array | undefined
    try {
      bytes = json.serialize(value)
    } catch (cause) {
      expect(String(cause)).toMatch(/which JSON cannot represent|undefined is not JSON/)
      return
    }
    expect(json.deserialize(bytes)).toEqual(plain(value))
  })
  await fc.assert(property, { numRuns: 2000 })
})

test.each([
  [{ pages: new Set(['home']) }, 'pages is a Set'],
  [{ items: [{ at: new Map() }] }, 'items[0].at is a Map'],
  [{ run: () => 1 }, 'run is a function'],
  [{ n: 10n }, 'n is a bigint'],
  [[Number.NaN], '[0] is NaN'],
  [new Uint8Array(2), 'the value is bytes'],
  [{ at: new Date('never') }, 'at is an invalid Date'],
  [{ query: new URLSearchParams('a=b') }, 'query is a non-array iterable'],
  [[new Headers({ a: 'b' })], '[0] is a non-array iterable'],
  [{ why: new Error('x') }, 'why is an Error'],
])('serde.json names the path of a value that JSON cannot represent: %o', (value, message) => {
  expect(codeOf(() => serde.json().serialize(value))).toContain(
    `${message}, which JSON cannot represent`,
  )
})

test('a validator that parses a string into a date accepts a date for serialization', () => {
  const dated: StandardSchema<Date> = {
    '~standard': {
      validate: (value) =>
        typeof value === 'string'
          ? { value: new Date(value) }
          : { issues: [{ message: 'no text' }] },
    },
  }
  const json = serde.json(dated)
  const date = new Date(5)
  expect(json.deserialize(json.serialize(date))).toEqual(date)
})
