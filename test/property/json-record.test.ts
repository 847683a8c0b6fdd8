/** A record with arbitrary bytes survives `consume --format json | produce --format json` unchanged. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { utf8 } from '../../src/base/bytes.ts'
import { outputPrinter } from '../../src/app/cli/records/record-format.ts'
import { type PrintableRecord, recordOfJson } from '../../src/app/operations/json-record.ts'
import { printedBytes } from '../unit/app/cli/printed.ts'

const lineOf = (record: PrintableRecord): Buffer => printedBytes(outputPrinter('json'), record)
const jsonOf = (record: PrintableRecord): unknown => JSON.parse(lineOf(record).toString())

const text = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.constantFrom(
    '\uFEFFk',
    '__proto__',
    '10',
    '2',
    '',
    'constructor',
    'trace-id',
    'a',
    '\r\n',
    '"\\',
  ),
)
/** Long keys and values are escaped by other code than short ones. */
const long = fc
  .tuple(text, fc.uint8Array({ maxLength: 1 }))
  .map(([part, end]) => Buffer.concat([utf8(`${part}\0é`.repeat(150)), end]))
const bytes = fc.option(fc.oneof(fc.uint8Array(), text.map(utf8), long), { nil: undefined })
const record: fc.Arbitrary<PrintableRecord> = fc.record({
  topic: fc.constant('orders'),
  partition: fc.nat(),
  offset: fc.maxSafeNat(),
  timestampMs: fc.maxSafeNat(),
  key: bytes,
  value: bytes,
  headers: fc.array(fc.record({ name: text, value: bytes }), { maxLength: 6 }),
})

function plain(value: Uint8Array | undefined): readonly number[] | undefined {
  return value === undefined ? undefined : [...value]
}

function contentOf({ key, value, headers, ...rest }: PrintableRecord): object {
  const list = headers.map((header) => [header.name, plain(header.value)])
  const { partition, timestampMs } = rest
  return { partition, timestampMs, key: plain(key), value: plain(value), headers: list }
}

test('arbitrary bytes in the key, value, header names and header values survive the round trip', async () => {
  await fc.assert(
    fc.property(record, (given) => {
      const line = lineOf(given)
      expect(line.toString()).toBe(JSON.stringify(jsonOf(given)))
      const read = { ...given, key: undefined, ...recordOfJson(line) } as PrintableRecord
      expect(contentOf(read)).toEqual(contentOf(given))
    }),
    { numRuns: 500 },
  )
})

test('headers are printed as an object by name, with headerOrder if a name is repeated', () => {
  const headers = [
    { name: 'a', value: utf8('1') },
    { name: 'b', value: undefined },
  ]
  const given = {
    topic: 't',
    partition: 0,
    offset: 0,
    timestampMs: 0,
    key: undefined,
    value: undefined,
  }
  expect(jsonOf({ ...given, headers })).toHaveProperty('headers', { a: '1', b: null })
  const again = [...headers, { name: 'a', value: utf8('2') }]
  const printed = jsonOf({ ...given, headers: again })
  expect(printed).toHaveProperty('headers', { a: ['1', '2'], b: null })
  expect(printed).toHaveProperty('headerOrder', ['a', 'b', 'a'])
})

test('a line that is not a valid record is rejected with the reason', () => {
  const rejected = {
    'not JSON': '{"value":',
    'not a JSON object': '[1]',
    'no value': '{"key":"a"}',
    'did you mean value\\?': '{"valeu":"a"}',
    'unknown record field "id".*--format jsonl': '{"id":1,"value":"a"}',
    'must be a string, null or': '{"value":{"total":1}}',
    'value is not base64': '{"value":{"base64":"?"}}',
    'lone surrogate': '{"value":"\\ud800"}',
    'timestampMs is not an integer': '{"value":"a","timestampMs":"now"}',
    'headerOrder lists "b"': '{"value":"a","headers":{"a":"1"},"headerOrder":["b"]}',
  }
  for (const [what, line] of Object.entries(rejected))
    expect(() => recordOfJson(utf8(line))).toThrow(new RegExp(what))
  expect(() => recordOfJson(Uint8Array.of(0x22, 0xe9, 0x22))).toThrow('not UTF-8')
})
