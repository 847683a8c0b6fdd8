/** What `sluice consume` exports as CSV or JSON Lines, `sluice produce` imports with equal values. `JSON.parse` judges. */
import { Readable } from 'node:stream'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { outputPrinter } from '../../src/app/cli/records/record-format.ts'
import { toUtf8 } from '../../src/app/cli/records/record-lines.ts'
import { RowInput } from '../../src/app/cli/records/rows/row-input.ts'
import {
  type CsvOptions,
  formulaModes,
  type RowInputOptions,
} from '../../src/app/cli/records/rows/row-options.ts'
import { CommandError } from '../../src/app/operations/failure.ts'
import { printedBytes } from '../unit/app/cli/printed.ts'

const runs = { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 500) }

type Row = Readonly<Record<string, unknown>>

const awkward = [...`=+-@'" ,;|:\t\r\n\\1aé\uFEFF\uFFFD`.split(''), '\r\n', '😀', '1.250']
const text = fc.oneof(
  fc.string({ unit: fc.constantFrom(...awkward), maxLength: 4 }),
  fc.string({ unit: 'binary', maxLength: 4 }),
  fc.constantFrom('', 'a', 'b'),
)
const name = text.filter((one) => /^[^\0\r\n\u2028\u2029]+$/.test(one) && one.trim() !== '')
const cells = {
  string: text,
  integer: fc.maxSafeInteger(),
  number: fc.double({ noNaN: true, noDefaultInfinity: true }),
  boolean: fc.boolean(),
  json: fc.array(fc.jsonValue({ maxDepth: 1 }), { maxLength: 2 }),
}

function tablesOf(types: readonly (keyof typeof cells)[], hasNulls: boolean) {
  const column = fc.record({ name, type: fc.constantFrom(...types) })
  return fc
    .uniqueArray(column, { selector: (one) => one.name, minLength: 1, maxLength: 4 })
    .chain((columns) => {
      const row = columns.map(({ name, type }) => {
        // The only cell of a row is written as `""`, which is an empty string.
        const mayBeNull = hasNulls && (columns.length > 1 || type !== 'string')
        const cell: fc.Arbitrary<unknown> = cells[type]
        return (mayBeNull ? fc.option(cell, { freq: 3 }) : cell).map((one) => [name, one] as const)
      })
      const rows = fc.array(fc.tuple(...row), { minLength: 1, maxLength: 5 })
      return rows.map((all) => ({ columns, rows: all.map((one): Row => Object.fromEntries(one)) }))
    })
}

function exported(rows: readonly Row[], format: string, options: CsvOptions = {}): Buffer {
  const print = outputPrinter(format, options)
  const record = {
    topic: 't',
    partition: 0,
    offset: 0,
    timestampMs: 0,
    key: undefined,
    headers: [],
  }
  const lines = rows.map((row) =>
    printedBytes(print, { ...record, value: Buffer.from(JSON.stringify(row)) }),
  )
  return Buffer.concat(lines.flatMap((line) => [line, Buffer.from('\n')]))
}

async function imported(
  file: Buffer,
  options: RowInputOptions,
  chunkBytes: number,
): Promise<unknown[]> {
  const chunks: Buffer[] = []
  for (let at = 0; at < file.length; at += chunkBytes)
    chunks.push(file.subarray(at, at + chunkBytes))
  const rows: unknown[] = []
  for await (const batch of new RowInput(options).read(toUtf8(Readable.from(chunks), 'f'), 'f'))
    for (const { record } of batch) {
      if (record instanceof Error) throw new CommandError('FAILED', record.message)
      rows.push(JSON.parse(Buffer.from(record.value ?? []).toString()))
    }
  return rows
}

const typedTable = tablesOf(['string', 'string', 'integer', 'number', 'boolean', 'json'], true)
const chunkBytes = fc.integer({ min: 1, max: 200 })

test('an export is imported with equal values, given the options that describe it', async () => {
  const dialect = fc.record({
    delimiter: fc.constantFrom(',', ';', '\t', '|', ':', ' ', '^'),
    formulas: fc.constantFrom(...formulaModes),
  })
  await fc.assert(
    fc.property(typedTable, dialect, chunkBytes, async ({ columns, rows }, csv, size) => {
      const expected: unknown = JSON.parse(JSON.stringify(rows))
      const options: RowInputOptions = {
        ...csv,
        format: 'csv',
        type: columns.map((column) => `${column.name}=${column.type}`),
        skipLines: '0',
        nullMarker: '',
        emptyRows: 'keep',
        decimalSeparator: '.',
      }
      expect(await imported(exported(rows, 'csv', csv), options, size)).toEqual(expected)
      expect(await imported(exported(rows, 'jsonl'), { format: 'jsonl' }, size)).toEqual(expected)
    }),
    runs,
  )
})

test('without options, exported strings are imported unchanged, or the error names the option', async () => {
  let equalCount = 0
  await fc.assert(
    fc.property(tablesOf(['string'], false), chunkBytes, async ({ rows }, size) => {
      try {
        expect(await imported(exported(rows, 'csv'), { format: 'csv' }, size)).toEqual(rows)
        equalCount += 1
      } catch (cause) {
        if (!(cause instanceof CommandError)) throw cause
        expect(cause.message).toMatch(/--(formulas|skip-lines|empty-rows|delimiter)/)
      }
    }),
    runs,
  )
  expect(equalCount).toBeGreaterThan(runs.numRuns / 4)
})
