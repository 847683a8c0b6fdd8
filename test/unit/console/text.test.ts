/** The console's pure text functions: CSV cells, offsets, fields as columns and the line diff. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { plainOffset } from '../../../src/console/format.ts'
import { csvOf, indentJson, jsonFields } from '../../../src/console/records/record-text.ts'
import { diffLines } from '../../../src/features/schemas/console/line-diff.ts'

test.each([
  ['-12.5', '-12.5'],
  ['+4915112345', '+4915112345'],
  ['-1e-3;-2,5', '-1e-3;-2,5'],
  ['---\nitems:\n  - tea\n  - name: Müller', '---\nitems:\n  - tea\n  - name: Müller'],
  ['=1+1', "'=1+1"],
  ['-1+SUM(A1)', "'-1+SUM(A1)"],
  ['- SUM(A1)', "'- SUM(A1)"],
  ['a;=1\n @x', "a;'=1\n' @x"],
])('the CSV cell of %j is %j', (value, cell) => {
  const record = {
    topic: 't',
    partition: 0,
    offset: 0,
    timestampMs: -1,
    key: null,
    value,
    headers: {},
  }
  expect(csvOf([record])).toContain(`0,0,"","","${cell}","{}"\r\n`)
})

test('an offset may have digit separators, and other positions are unchanged', () => {
  expect(
    ['1,031', ' 1.234.567 ', '1\u202f031', '-1,000', '1,5', 'latest'].map(plainOffset),
  ).toEqual(['1031', '1234567', '1031', '-1000', '1,5', 'latest'])
})

test('fields keep all digits, and arrays and deep objects are one field', () => {
  const json =
    '{"id": 9007199254740993,"a":{"b":{"c":{"d":"}"}},"e":{}},"list":[{"x":[]},"["],"z":null}'
  expect(Object.fromEntries(jsonFields(json))).toEqual({
    id: '9007199254740993',
    'a.b.c': '{"d":"}"}',
    'a.e': '{}',
    list: '[{"x":[]},"["]',
    z: 'null',
  })
  for (const other of ['[{"a":1}]', '{"a":', '{}', 'tea']) expect(jsonFields(other).size).toBe(0)
})

test('indentation changes no value', async () => {
  await fc.assert(
    fc.property(fc.json(), (json) => {
      expect(indentJson(json)).toBe(JSON.stringify(JSON.parse(json), undefined, 2))
    }),
  )
})

function expectComplete(
  before: readonly string[],
  after: readonly string[],
): ReturnType<typeof diffLines> {
  const diff = diffLines(before, after)
  expect(diff.lines.flatMap((line) => line.before ?? []).join()).toBe([...before.keys()].join())
  expect(diff.lines.flatMap((line) => line.after ?? []).join()).toBe([...after.keys()].join())
  const unequal = diff.lines.filter(
    (line) =>
      line.before !== undefined &&
      line.after !== undefined &&
      before[line.before] !== after[line.after],
  )
  expect(unequal).toEqual([])
  return diff
}

test('a diff has every line of both texts, and keeps a longest common subsequence', async () => {
  const lines = fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 12 })
  await fc.assert(
    fc.property(lines, lines, (before, after) => {
      let common = Array.from({ length: after.length + 1 }, () => 0)
      for (const line of before) {
        const row = [0]
        for (const [at, other] of after.entries())
          row.push(
            line === other ? (common[at] ?? 0) + 1 : Math.max(row[at] ?? 0, common[at + 1] ?? 0),
          )
        common = row
      }
      expect(expectComplete(before, after).lines).toHaveLength(
        before.length + after.length - (common.at(-1) ?? 0),
      )
    }),
    { numRuns: 500 },
  )
})

test('a diff with too many changes reports the differing part as replaced', () => {
  const text = (prefix: string): string[] => [
    '{',
    ...Array.from({ length: 1500 }, (_, at) => `${prefix}${at}`),
    '}',
  ]
  const { lines, isMinimal } = expectComplete(text('a'), text('b'))
  expect([lines.length, isMinimal]).toEqual([3002, false])
})
