/** Tests of the record search language. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { hintsOf, noEvidence } from '../../../../../src/protocol/http/core/filter-hints.ts'
import { matches, parseFilter } from '../../../../../src/protocol/http/core/record-filter.ts'

const order =
  '{"id":9007199254740993,"item":"Green Tea","total":120,"at":"2026-11-23","lines":[{"sku":"a"},{"sku":"b"}],"note":null}'

function finds(text: string, value: string | Uint8Array | null = order): boolean | string {
  const terms = parseFilter(text)
  if (!terms.ok) return terms.message
  return matches(terms.value, {
    key: () => utf8('ann'),
    value: () => (typeof value === 'string' ? utf8(value) : (value ?? undefined)),
    headers: () => [
      { name: 'trace.id', value: utf8('x1') },
      { name: 'empty', value: undefined },
    ],
  })
}

test.each([
  ['', true],
  ['tea', true],
  ['"green tea" ANN x1', true],
  ['tea coffee', false],
  ['-coffee', true],
  ['"total":120', true],
  ['key=ann', true],
  ['key=an', false],
  ['key:AN', true],
  ['key!=ann', false],
  ['-key!=ann', true],
  ['value.item="Green Tea"', true],
  ['value.total>100 value.total<=120', true],
  ['value.total>=1000', false],
  ['value.total=120.0', true],
  ['value.item>5', false],
  ['value.at>2026-01-01', true],
  ['value.id=9007199254740993', true],
  ['value.id=9007199254740992', false],
  ['value.lines.sku=b', true],
  ['value.lines.0.sku=b', false],
  ['value.note=null', true],
  ['value.missing!=1', true],
  ['value.constructor:object', false],
  ['header.trace.id=x1', true],
  ['header.empty:x', false],
  ['header:x1', true],
  ['is:json is:text -is:binary', true],
  ['value.total==120', true],
  ['value.lines[1].sku=b', true],
  ['.*', false],
])('%s: %s', (text, isFound) => {
  expect(finds(text)).toBe(isFound)
})

test('non-JSON, binary, empty and null values can be searched', () => {
  const avro = Uint8Array.of(0, 255, 6, 116, 101, 97)
  expect([finds('tea is:binary', avro), finds('value.item=tea', avro)]).toEqual([true, false])
  expect([finds('-is:json', '{"a":'), finds('is:tombstone', null)]).toEqual([true, true])
  expect(finds('value=""', '')).toBe(true)
})

test.each([
  ['müller', String.raw`{"name":"M\u00fcller"}`],
  ['u00fc', String.raw`{"name":"M\u00fcller"}`],
  ['value:😀', String.raw`["\ud83d\ude00"]`],
  ['a/b', String.raw`"a\/b"`],
  ['Müller', 'Mu\u0308ller'],
  ['value.name=Müller', '{"name":"Mu\u0308ller"}'],
  ['MÜLLER 東京', Uint8Array.of(0xc8, ...utf8('Müller'), 0xe3, ...utf8('東京'), 0xff)],
  ['value.service.name=checkout', '{"service.name":"checkout"}'],
  ['value.a.b.c.d=1', '{"a":{"b":2,"b.c":[{"d":1}]}}'],
])('%s finds %s', (text, value) => {
  expect(finds(text, value)).toBe(true)
})

test.each([
  ['value.totl>1', 'Did you mean value.total\\?', order],
  ['value.sku=a', 'Did you mean value.lines.sku\\?', order],
  ['value.customer=ann', 'fields include value.id, value.item', order],
  ['value.lines=a', 'value.lines is an object.*value.lines.sku', order],
  ['value.item=tea', 'values have no fields', 'tea'],
  ['key.id=1', 'keys have no fields', order],
  ['customer=ann', 'write value.customer=ann', order],
  ['$.total>1', 'write value.total>1', order],
  ['headers.trace=x', 'write header.trace=x', order],
  ['trace=x1', 'write header.trace=x1', order],
  ['partition=3', 'Select a partition', order],
  ['coffee OR milk', 'must match every term', order],
  ['cof*', 'no wildcards', order],
  ["value.item='Green", 'double quotes', order],
  ['value.total=1', '^$', order],
  ['coffee', '^$', order],
  ['https://example.com', '^$', order],
  ['"customer=ann"', '^$', order],
  ['customer=ann', '^$', 'customer=ann'],
])('the hint for %s matches /%s/', (text, hint, value) => {
  const [terms, evidence] = [parseFilter(text), noEvidence()]
  if (!terms.ok) throw new Error(terms.message)
  const headers = [{ name: 'trace', value: utf8('x1') }]
  const record = { key: () => utf8('ann'), value: () => utf8(value), headers: () => headers }
  matches(terms.value, record, { evidence })
  expect(
    hintsOf(terms.value, evidence)
      .map(({ message }) => message)
      .join(' '),
  ).toMatch(new RegExp(hint))
})

test.each([
  ['key= ann', 'key= is incomplete'],
  ['"green tea', '"green is incomplete'],
  ['value.total > 100', 'without spaces'],
  ['is:avro', 'takes json, text'],
  ['a '.repeat(17), 'at most 16 terms'],
])('%s is rejected', (text, why) => {
  expect(finds(text)).toContain(why)
})

test('any string is either parsed or rejected, and any quoted value matches itself', async () => {
  const piece = fc.constantFrom(
    'key',
    'value',
    '.',
    '-',
    '"',
    '\\',
    ' ',
    '\n',
    '=',
    '!',
    ':',
    '<',
    'é',
  )
  await fc.assert(
    fc.property(fc.string({ unit: piece }), (text) => {
      expect(['boolean', 'string']).toContain(typeof finds(text))
      expect(finds(`value="${text.replaceAll(/["\\]/g, '\\$&')}"`, text)).toBe(true)
    }),
  )
})
