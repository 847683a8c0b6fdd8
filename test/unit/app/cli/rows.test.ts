/** Tests CSV and JSON Lines as the input of `sluice produce`, and as the output of `sluice consume`. */
import { Readable } from 'node:stream'
import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { toUtf8 } from '../../../../src/app/cli/records/record-lines.ts'
import { RowInput } from '../../../../src/app/cli/records/rows/row-input.ts'
import {
  type CsvOptions,
  type RowInputOptions,
} from '../../../../src/app/cli/records/rows/row-options.ts'
import { csvPrinter } from '../../../../src/app/cli/records/rows/row-output.ts'
import { printedBytes } from './printed.ts'

type Options = Partial<RowInputOptions> & { readonly encoding?: string }

/** Returns `KEY TIMESTAMP VALUE` or the error of each line. The chunks split every line ending and character. */
async function read(file: string | Buffer, options: Options = {}): Promise<string[]> {
  const chunks = Readable.from(Array.from(Buffer.from(file), (byte) => Buffer.of(byte)))
  const seen: string[] = []
  try {
    const input = new RowInput({ format: 'csv', ...options })
    for await (const batch of input.read(toUtf8(chunks, 'f', options.encoding), 'f'))
      for (const { line, record } of batch)
        seen.push(
          record instanceof Error
            ? `line ${line}: ${record.message}`
            : [
                record.key && Buffer.from(record.key),
                record.timestampMs,
                Buffer.from(record.value ?? []),
              ]
                .filter((one) => one !== undefined)
                .join(' '),
        )
  } catch (cause) {
    seen.push((cause as Error).message)
  }
  return seen
}

const clean = `id,note\n${'007,"é ""a""\nb"\n8,\n'.repeat(12)}`

test.each<[string, string | Buffer, Options?]>([
  ['nothing special', clean],
  ['a byte-order mark and semicolons', `\uFEFF${clean.replaceAll(',', ';')}`],
  ['UTF-16 and tabs', Buffer.from(`\uFEFF${clean.replaceAll(',', '\t')}`, 'utf16le')],
  ['CRLF', clean.replaceAll('\n', '\r\n')],
  ['CR', clean.replaceAll('\n', '\r')],
  ['blank lines', `${',\n'.repeat(30)}${clean.replaceAll('8,', '\n8,')} \n`],
  ['skipped empty rows', clean.replaceAll('8,', '\n,\n8,'), { emptyRows: 'skip' }],
  ['a legacy encoding', Buffer.from(clean, 'latin1'), { encoding: 'windows-1252' }],
  ['UTF-16 without a byte-order mark', Buffer.from(clean, 'utf16le'), { encoding: 'utf-16le' }],
  ['a byte-order mark and another --encoding', `\uFEFF${clean}`, { encoding: 'windows-1252' }],
  ['an empty column', clean.replaceAll(/^(id|007|8)/gm, ',$1')],
  ['no last line break', clean.trimEnd()],
  ['a sep= line', `sep=|\r\n${clean.replaceAll(',', '|')}`],
  ['a skipped title', `5" disks\r\n\r\n${clean}`, { skipLines: '2' }],
  ['no header', clean.slice(8), { columns: 'id,note' }],
])('a CSV file with %s gives the same records', async (_, file, options) => {
  const pair = [String.raw`{"id":"007","note":"é \"a\"\nb"}`, '{"id":"8","note":""}']
  expect(await read(file, options)).toEqual(Array.from({ length: 12 }, () => pair).flat())
})

test.each<[string, RegExp, Options?]>([
  ['Sales\na;b\n1;2', /^Line 1 .*--skip-lines 1/],
  ['Sales\nMay\n\na,b\n1,2', /^Line 1 .*--skip-lines 3/],
  ['Sales;;\n;;\na;b;c\n1;2;3', /^Line 1 .*--skip-lines 2/],
  ['Sales, May\na;b\n1;2', /^Line 1 .*--skip-lines 1/],
  ['Sales, May\na;b\n1,5;2\n2,5;3', /^Line 1 .*--skip-lines 1/],
  ['"Sales, May"\n"a";"b"\n"1";"2"', /^Line 1 .*--skip-lines 1/],
  ['Sales, May\nWho,What\nAnn,Tea', /^Line 1 .*--skip-lines 1/],
  ['sales,may\nid,item\n1,tea', /^Line 1 .*--skip-lines 1/],
  ['Shop:,Acme\nName,City\nAnn,Oslo', /^Line 1 .*--skip-lines 1/],
  ['a,a\n1,2', /^Line 1 .*two columns/],
  ['a,,b\n0,1,2', /^Line 1 .*column 2 has a value/],
  ['a,b;c\n1,2;3', /^Line 1 .*--delimiter/],
  ['a,b\n1,2', /^Line 1 .*no column "id"/, { keyField: ['id'] }],
])('%j is rejected before its first record', async (file, message, options) => {
  expect(await read(file, options)).toEqual([expect.stringMatching(message)])
})

const tables = [
  'id,item\n1,tea\n2,cake',
  'Kunde,Betrag\nAnn,3.50\nBo,',
  '品名,数量\n茶,1\n餅,2',
  'author,book\nAnn Lee,Tea\nBo Ek,Cake',
  'Who,Contact\nAnn,ann@example.com',
]

test.each(['Sales report,2026-06-01', 'Acme,North', 'Shop:,Acme\nPrinted:,today\n,'])(
  'the title %j, which fills every column, is rejected with the option that skips it',
  async (title) => {
    const skipLines = String(title.split('\n').length)
    for (const table of tables) {
      const file = `${title}\n${table}`
      expect(await read(file), file).toEqual([
        expect.stringMatching(`^Line 1 .*title.*If so, add --skip-lines ${skipLines}`),
      ])
      expect(await read(file, { skipLines })).toEqual(await read(table))
    }
  },
)

test.each<[string, Options?]>([
  ['who,score\nAnn,n/a\nBo,3'],
  ['Region,2025,2026\nNorth,1,2\nSouth,3,4', { skipLines: '0' }],
  ['wer,punkte\nAnn,k.A.\nBo,3'],
  ['Field,Meaning\nOrder date,Due date\nQty,How many'],
  ['Who,Says\nAnn,yes\nBo,no'],
  ['city,zip\nLondon,SW1A\nOslo,0150', { skipLines: '0' }],
  ['user,channel\nann,email\nbo,web'],
  ['Customer,Channel\nAnn,web\nBo,phone'],
  ['Who,Score\nAnn,absent\nBo,3', { skipLines: '0' }],
  ['Who,Score\nAnn,absent\nBo,3', { keyField: ['Who'] }],
])('the first line of %j with %j is the header', async (file, options) => {
  expect(await read(file, options)).toHaveLength(2)
})

test.each(['unknown', 'unbekannt', '不明'])(
  'the word %s for a missing value hides no title',
  async (word) => {
    expect(await read(`Acme,North\nWho,Score\nAnn,${word}\nBo,3`)).toEqual([
      expect.stringContaining('add --skip-lines 1'),
    ])
  },
)

test.each<[string | Buffer, Options, (string | RegExp)[]]>([
  ['a, b\nx, y', {}, [/^Line 1 .*--trim/]],
  ['a, b\nx, y', { trim: false }, ['{"a":"x","b":" y"}']],
  ['a, b, c\nx , " y,", ""', { trim: true, nullMarker: '' }, ['{"a":"x","b":" y,","c":""}']],
  ['ID\n1', { keyField: ['id'] }, [/case-sensitive: use "ID"/]],
  [',a\n0,x', {}, ['{"":"0","a":"x"}']],
  ['a,b\n,\n1,2', {}, [/^line 2: .*--empty-rows/, '{"a":"1","b":"2"}']],
  ['"a","b"\n"",""', {}, [/^line 2: .*--empty-rows/]],
  ['a,b\n,\n\n', { emptyRows: 'keep' }, ['{"a":"","b":""}']],
  ['a,b\n,\n1,2', { keyField: ['a'] }, ['1 {"a":"1","b":"2"}']],
  ['a\n""\nx\n\n', {}, ['{"a":""}', '{"a":"x"}']],
  ['a\n\nx', {}, [/^line 2: .*--empty-rows/, '{"a":"x"}']],
  ['a,b,c\n"",,x', { nullMarker: '' }, ['{"a":"","b":null,"c":"x"}']],
  ["a\n'+47", {}, [/^line 2: .*--formulas escaped/]],
  ["'=a\nx", {}, [/^Line 1 .*--formulas escaped/]],
  ["a\n'+47\n'x", { formulas: 'escaped' }, ['{"a":"+47"}', `{"a":"'x"}`]],
  ["a\n'+47", { formulas: 'exact' }, [`{"a":"'+47"}`]],
  ['a,b\n1,5" disk', { relaxQuotes: true }, [String.raw`{"a":"1","b":"5\" disk"}`]],
  ['a,b\n1,"x\n2,"y"', { relaxQuotes: true }, [/^Line 2 .*never closed/]],
  ['a\tb\n1\t1.250', { type: ['b=number'] }, [/^line 2: .*--decimal-separator/]],
  [Buffer.from('a\n\x80', 'latin1'), { encoding: 'windows-1252' }, ['{"a":"€"}']],
  [Buffer.from('a,b\n1,2', 'utf16le'), {}, [/^Line 1 .*--encoding/]],
  [Buffer.from('a\n\x82', 'latin1'), { encoding: 'shift_jis' }, [/not valid shift_jis/]],
])('%j with %j gives %j', async (file, options, results) => {
  expect(await read(file, options)).toEqual(
    results.map((one): unknown => (one instanceof RegExp ? expect.stringMatching(one) : one)),
  )
})

test.each([
  ['1,2,3', 'line 5: the row has 3 cells', 3],
  ['1', 'line 5: the row has 1 cell', 3],
  ['a,b', 'line 5: the row repeats', 3],
  ['\u00E9,2', 'line 5: the line is not UTF-8', 3],
  ['24" box,2', 'Line 5 of f: a cell has a quote', 2],
  ['"1"1,2', 'Line 5 of f: a cell continues', 2],
  ['"1,2', 'Line 5 of f: a quote is never closed', 2],
])('the row %s is reported with its line', async (row, message, count) => {
  const seen = await read(Buffer.from(`a,b\r\n"x\r\ny",0\r\n\r\n${row}\r\n3,4\r\n`, 'latin1'))
  expect([seen[1], seen.length]).toEqual([expect.stringContaining(message), count])
})

test.each<[string, Options, string]>([
  ['+009007199254740993', { type: ['a=integer'] }, '"a":9007199254740993,'],
  ['1.000', { type: ['a=integer'] }, 'type integer'],
  ['', { type: ['a=number'] }, '"a":null'],
  ['3,50', { type: ['a=number'] }, '--decimal-separator'],
  ['1.234', { type: ['a=number'] }, '--decimal-separator'],
  ['3,50', { type: ['a=number'], decimalSeparator: ',' }, '"a":3.50,'],
  ['TRUE', { type: ['a=boolean'] }, '"a":true'],
  ['[1]', { type: ['a=json'] }, '"a":[1]'],
  ['NULL', { nullMarker: 'NULL' }, '"a":null'],
  ['7', { keyField: ['b', 'a'], type: ['a=integer'] }, '{"b":"x","a":7} '],
  ['', { keyField: ['a'] }, 'the key field a is empty'],
  ['2001-09-09 03:46:40.5+02', { timestampField: 'a' }, '1000000000500 '],
  ['1000000000', { timestampField: 'a' }, '--timestamp-unit'],
  ['1000000000.25', { timestampField: 'a', timestampUnit: 's' }, '1000000000250 '],
  ['01/02/2024', { timestampField: 'a' }, 'neither ISO 8601'],
  ['1965-01-01', { timestampField: 'a' }, 'years 1970'],
])('the cell %j with %j gives %s', async (cell, options, text) => {
  expect(await read(`a;b\n${cell};x`, options)).toEqual([expect.stringContaining(text)])
})

test('a first line with a number is the header only if that is confirmed', async () => {
  expect(await read('1,tea\n2,cake')).toEqual([expect.stringContaining('a number or date')])
  expect(await read('1,tea\n2,cake', { skipLines: '0' })).toEqual(['{"1":"2","tea":"cake"}'])
})

test('skipped empty rows are counted', async () => {
  const input = new RowInput({ format: 'csv', emptyRows: 'skip' })
  for await (const batch of input.read(Readable.from([Buffer.from('a,b\n,\n\n,')]), 'f'))
    expect([...batch]).toEqual([])
  expect(input.warnings).toEqual(['Skipped 2 empty rows of f.'])
})

test('a JSON line is the value unchanged, and its key keeps every digit', async () => {
  const line = '{"user": {"id": 9007199254740993}, "n": 1.10}'
  expect(
    await read(`\uFEFF${line}\r\n\n{}\n[1]\n{`, { format: 'jsonl', keyField: ['user.id'] }),
  ).toEqual([
    `9007199254740993 ${line}`,
    'line 3: the key field user.id is missing',
    expect.stringContaining('line 4: the line is not a JSON object'),
    expect.stringContaining('line 5: the line is not one JSON object'),
  ])
})

function printed(values: readonly (string | undefined)[], options: CsvOptions = {}): string[][] {
  const print = csvPrinter(options)
  const lines = values.map((value, offset) => {
    const record = {
      topic: 't',
      partition: 0,
      offset,
      timestampMs: 0,
      key: Buffer.from('=k'),
      headers: [],
    }
    const line = printedBytes(print, {
      ...record,
      value: value === undefined ? value : Buffer.from(value),
    })
    return line.toString()
  })
  return parse(lines.join('\n'), { delimiter: options.delimiter ?? ',' })
}

test('no name or cell becomes a formula, and nothing else is changed', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'=+-@\t\r\n ",;a'.split('')) })
  await fc.assert(
    fc.property(text, fc.constantFrom(',', ';', '\t'), (cell, delimiter) => {
      const safe = /^[\t\r\n]/.test(cell) || /^[=+@-]/.test(cell.trim()) ? `'${cell}` : cell
      const values = [JSON.stringify({ n: -1.5, [cell]: cell })]
      expect(printed(values, { delimiter, formulas: 'exact' })[1]).toEqual(['-1.5', cell])
      expect(printed(values, { delimiter })).toEqual([
        ['n', safe],
        ['-1.5', safe],
      ])
    }),
  )
})

test('a tombstone or a field that the header lacks is an error, unless the columns were chosen', () => {
  const values = [undefined, '{"a":"-1+1"}', '{"b":{"c":2}}']
  expect(() => printed(values)).toThrow('Offset 0 of t-0 is a tombstone')
  expect(() => printed(values.slice(1))).toThrow('Offset 1 of t-0 has the field "b"')
  expect(printed(values, { columns: '_kafka_key,_kafka_tombstone,a,b.c' }).slice(1)).toEqual([
    ["'=k", 'true', '', ''],
    ["'=k", 'false', "'-1+1", ''],
    ["'=k", 'false', '', '2'],
  ])
})
