/** Rows that the CLI copies without parsing give the same result as parsed ones. `JSON.parse` judges what is JSON. */
import { isUtf8 } from 'node:buffer'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { JsonScanner } from '../../src/app/cli/records/rows/json-scanner.ts'
import { csvPrinter } from '../../src/app/cli/records/rows/row-output.ts'
import { formulaModes } from '../../src/app/cli/records/rows/row-options.ts'
import { printedBytes } from '../unit/app/cli/printed.ts'

const runs = {
  seed: Number(process.env['SEED'] ?? 1),
  numRuns: Number(process.env['RUNS'] ?? 3000),
}

const pieces = [
  ...'{}[]",:\\/ \t\n-+.01eEu\0é'.split(''),
  'true',
  'null',
  '\\u00e9',
  '\\u00g',
  '"a":',
]
const edit = fc.record({
  at: fc.nat(),
  removedCount: fc.nat(2),
  added: fc.oneof(
    fc.constantFrom('', ...pieces).map((text) => Buffer.from(text)),
    fc.uint8Array({ maxLength: 1 }),
  ),
})

const almostJson = fc
  .tuple(fc.jsonValue({ stringUnit: 'binary' }), fc.nat(1), fc.array(edit, { maxLength: 2 }))
  .map(([value, indent, edits]) =>
    edits.reduce(
      (bytes, { at, removedCount, added }) => {
        const from = at % (bytes.length + 1)
        return Buffer.concat([bytes.subarray(0, from), added, bytes.subarray(from + removedCount)])
      },
      Buffer.from(JSON.stringify(value, undefined, indent)),
    ),
  )

function parsed(bytes: Buffer): unknown {
  try {
    return isUtf8(bytes) && !/^\s|\s$/.test(bytes.toString())
      ? JSON.parse(bytes.toString())
      : undefined
  } catch {
    return undefined
  }
}

test('the scanner accepts exactly JSON, and locates the members of an object', async () => {
  const scanner = new JsonScanner()
  await fc.assert(
    fc.property(almostJson, (bytes) => {
      const value = parsed(bytes)
      expect(scanner.scan(bytes)).toBe(value !== undefined)
      if (value === undefined || !scanner.isObject) return
      const part = (from: number, to: number): unknown => parsed(bytes.subarray(from, to))
      const members = scanner.members
        .slice(0, scanner.memberCount)
        .map((one) => [part(one.nameAt - 1, one.nameEnd + 1), part(one.valueAt, one.valueEnd)])
      expect(JSON.stringify(Object.fromEntries(members))).toBe(JSON.stringify(value))
    }),
    runs,
  )
})

test.each([
  ['{"a":["\\n\\"é",1.50]}', true],
  ['{"a": 1}', false],
  ['"\\u00e9"', false],
  ['"\\/"', false],
])('%s is canonical: %s', (text, isCanonical) => {
  const scanner = new JsonScanner()
  expect([scanner.scan(Buffer.from(text)), scanner.isCanonical]).toEqual([true, isCanonical])
})

test('deep nesting is left to the parser', () => {
  expect(new JsonScanner().scan(Buffer.from('['.repeat(50_000) + ']'.repeat(50_000)))).toBe(false)
})

test('a copied CSV row equals the parsed row that --columns prints', async () => {
  const units = [...`=+-@'" ,;|:~\t\n\\1abé\u00A0＝`.split(''), '\uD800']
  const cell = fc.oneof(
    fc.string({ unit: fc.constantFrom(...units), maxLength: 3 }),
    fc.constantFrom('a', 'b', -1.5e-30),
    fc.jsonValue({ maxDepth: 1 }),
  )
  const options = fc.record({
    delimiter: fc.constantFrom(',', ';', ' ', '~', '\\t'),
    formulas: fc.constantFrom(...formulaModes),
  })
  const record = {
    topic: 't',
    partition: 0,
    offset: 0,
    timestampMs: 0,
    key: undefined,
    headers: [],
  }
  await fc.assert(
    fc.property(fc.array(cell, { minLength: 1, maxLength: 2 }), options, (cells, chosen) => {
      const names = ['a', 'b'].slice(0, cells.length)
      const rows = [names.map(() => 0), cells].map((row) =>
        Buffer.from(JSON.stringify(Object.fromEntries(names.map((name, at) => [name, row[at]])))),
      )
      const [copied, expected] = [chosen, { ...chosen, columns: names.join() }].map((one) => {
        const print = csvPrinter(one)
        try {
          return rows.map((value) => printedBytes(print, { ...record, value }).toString())
        } catch (cause) {
          return cause
        }
      })
      expect(copied).toEqual(expected)
    }),
    runs,
  )
})
