/** Tests that the `.properties` format is read as Java reads it. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { readProperties, writeProperties } from '../../../src/config/properties.ts'

test('keys and values are split at =, : or whitespace', () => {
  expect(readProperties('a=1\nb: 2\nc 3\nd = 4\n e=5\nf\n')).toEqual({
    a: '1',
    b: '2',
    c: '3',
    d: '4',
    e: '5',
    f: '',
  })
})

test('comments and empty lines are skipped, and the last entry for a key wins', () => {
  expect(readProperties('# a=1\n! b=2\n\n   \na=3\na=4')).toEqual({ a: '4' })
})

test('a backslash continues a line or escapes a character', () => {
  expect(readProperties('a=1,\\\n   2\nb=\\u0041\\t\\\\c\nd\\=e=f')).toEqual({
    a: '1,2',
    b: 'A\t\\c',
    'd=e': 'f',
  })
})

test('a value can contain = and :', () => {
  expect(readProperties('listeners=CLIENT://127.0.0.1:7092,X://[::1]:1=2')).toEqual({
    listeners: 'CLIENT://127.0.0.1:7092,X://[::1]:1=2',
  })
})

test.each([
  ['trailing spaces are part of the value', 'a=b  ', { a: 'b  ' }],
  ['leading spaces are skipped unless they are escaped', 'a= \t\\ b', { a: ' b' }],
  ['a no-break space is not whitespace', 'a=\u00a0b', { a: '\u00a0b' }],
  ['only the first = or : ends the key', 'a : = b', { a: '= b' }],
  ['a backslash does not continue a comment', '#a\\\nb=c', { b: 'c' }],
  ['a # within a value does not start a comment', 'a=b # c', { a: 'b # c' }],
  ['a continued line may begin with #', 'a=b\\\n#c', { a: 'b#c' }],
])('as in Java, %s', (_, text, values) => {
  expect({ ...readProperties(text) }).toEqual(values)
})

test('any keys and values survive a round trip', async () => {
  const text = fc.string({
    unit: fc.oneof(
      fc.constantFrom('\\', '=', ':', ' ', '#', '!', '\n', '\r', '\t', '\f', '\u00a0', 'u'),
      fc.string(),
    ),
  })
  const values = fc.dictionary(
    text.filter((key) => key !== '' && key !== '__proto__'),
    text,
  )
  await fc.assert(
    fc.property(values, (written) => {
      expect({ ...readProperties(writeProperties(written)) }).toEqual({ ...written })
    }),
  )
})
