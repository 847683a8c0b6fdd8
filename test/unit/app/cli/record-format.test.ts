/** Tests the output formats of `sluice consume`. */
import { expect, test } from 'vitest'
import { type PrintableRecord } from '../../../../src/app/operations/json-record.ts'
import { outputPrinter } from '../../../../src/app/cli/records/record-format.ts'
import { printedBytes } from './printed.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const print = (format: string, record: PrintableRecord): string =>
  new TextDecoder().decode(printedBytes(outputPrinter(format), record))
const record: PrintableRecord = {
  topic: 'orders',
  partition: 2,
  offset: 41,
  timestampMs: 0,
  key: bytes('ann'),
  value: bytes('tea'),
  headers: [{ name: 'trace', value: bytes('x1') }],
}

test('value prints the value, and an empty line for null', () => {
  expect(print('value', record)).toBe('tea')
  expect(print('value', { ...record, value: undefined })).toBe('')
})

test('binary values, keys and headers are printed unchanged', () => {
  const value = Uint8Array.of(255, 0, 254)
  const binary = { ...record, key: value, value, headers: [{ name: 'h', value }] }
  expect([...printedBytes(outputPrinter('value'), binary)]).toEqual([255, 0, 254])
  const printed = [...printedBytes(outputPrinter('{key}{value}{headers}'), binary)]
  expect(printed).toEqual([255, 0, 254, 255, 0, 254, ...bytes('h='), 255, 0, 254])
})

test('json has the keys that programs rely on', () => {
  expect(JSON.parse(print('json', record))).toEqual({
    topic: 'orders',
    partition: 2,
    offset: 41,
    timestampMs: 0,
    key: 'ann',
    value: 'tea',
    headers: { trace: 'x1' },
  })
})

test('json distinguishes null from empty, and encodes binary data as base64', () => {
  const printed: unknown = JSON.parse(
    print('json', { ...record, key: undefined, value: Uint8Array.of(255, 0) }),
  )
  expect(printed).toMatchObject({ key: null, value: { base64: '/wA=' } })
})

test('a template refers to fields and may contain tabs', () => {
  const template = '{partition}\\t{offset}\\t{key}={value} {headers} {timestamp}'
  expect(print(template, record)).toBe('2\t41\tann=tea trace=x1 1970-01-01T00:00:00.000Z')
})

test('a template with an unknown field, or with no field, is rejected', () => {
  expect(() => outputPrinter('{valu}')).toThrow(
    /--format takes value, json, jsonl, csv or a template/,
  )
  expect(() => outputPrinter('jsno')).toThrow(/not 'jsno'/)
})
