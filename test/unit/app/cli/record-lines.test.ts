/**
 * Tests how `sluice produce` splits its input into records. The input is bytes: everything between line feeds is sent
 * unchanged.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { afterAll, expect, test } from 'vitest'
import {
  type InputRecord,
  RecordInput,
  splitLine,
} from '../../../../src/app/cli/records/record-input.ts'
import { checkInputs, lineBatches, toUtf8 } from '../../../../src/app/cli/records/record-lines.ts'

const scratch = mkdtempSync(join(tmpdir(), 'sluice-lines-'))

afterAll(() => {
  rmSync(scratch, { recursive: true, force: true })
})

type Chunks = readonly (string | Uint8Array)[]

async function linesOf(...chunks: Chunks): Promise<readonly string[]> {
  return split(chunks, { keepCr: false, bytesMax: 100 })
}

async function split(
  chunks: Chunks,
  options: Parameters<typeof lineBatches>[1],
): Promise<readonly string[]> {
  async function* input(): AsyncGenerator<Uint8Array> {
    for (const chunk of chunks) yield await Promise.resolve(Buffer.from(chunk))
  }
  const lines: string[] = []
  for await (const batch of lineBatches(toUtf8(input(), 'the test'), options))
    for (const line of batch)
      lines.push(line === undefined ? 'too long' : Buffer.from(line).toString('latin1'))
  return lines
}

test('a line ends at a line feed, with or without a carriage return before it, and nowhere else', async () => {
  const odd = Buffer.from('a\rb\u2028c\u2029d\u0085e').toString('latin1')
  const input = ['a\rb\u2028c\u2029d\u0085e\r', '\nnext\n\r\n\r']
  expect(await linesOf(...input)).toEqual([odd, 'next', '', '\r'])
  const kept = await split(input, { keepCr: true, bytesMax: 100 })
  expect(kept).toEqual([`${odd}\r`, 'next', '\r', '\r'])
})

test('an oversized line is reported without being buffered, and the next line is read', async () => {
  const options = { keepCr: false, bytesMax: 4 }
  expect(await split(['abcd\nab', 'cd', 'ef\nx'], options)).toEqual(['abcd', 'too long', 'x'])
  expect(await split(['abcde'], options)).toEqual(['too long'])
})

test('a byte-order mark is stripped, wherever the chunk boundaries fall', async () => {
  const mark = [0xef, 0xbb, 0xbf]
  for (const at of [1, 2, 3]) {
    const start = [Uint8Array.from(mark.slice(0, at)), Uint8Array.from(mark.slice(at))]
    expect(await linesOf(...start, 'a\n\uFEFFb')).toEqual(['a', '\xef\xbb\xbfb'])
  }
  expect(await linesOf(Uint8Array.from(mark))).toEqual([])
  expect(await linesOf(Uint8Array.of(0xef))).toEqual(['\xef'])
})

test('UTF-16 with a byte-order mark is decoded, wherever the chunk boundaries fall', async () => {
  const wide = Buffer.from('\uFEFFann:tea\r\nbob:é\r\n', 'utf16le')
  const lines = ['ann:tea', 'bob:\xc3\xa9']
  expect(await linesOf(wide)).toEqual(lines)
  expect(await linesOf(wide.subarray(0, 5), wide.subarray(5))).toEqual(lines)
  expect(await linesOf(Buffer.from(wide).swap16())).toEqual(lines)
  expect(await linesOf(wide.subarray(0, 1), wide.subarray(1))).toEqual(lines)
})

test('bytes that are not UTF-8 pass through', async () => {
  expect(await linesOf(Uint8Array.of(0xff, 0x00, 0xc3, 0x0a, 0x80))).toEqual(['\xff\0\xc3', '\x80'])
})

test('a final line without a line feed counts, but an empty remainder does not', async () => {
  expect(await linesOf('a\n\nb')).toEqual(['a', '', 'b'])
  expect(await linesOf('a\n')).toEqual(['a'])
  expect(await linesOf('\n')).toEqual([''])
  expect(await linesOf()).toEqual([])
})

test('lines may span chunk boundaries', async () => {
  expect(await linesOf('ab', 'cd', '\nef\n', '\n', 'g')).toEqual(['abcd', 'ef', '', 'g'])
})

test('the key ends at the first separator, compared byte for byte', () => {
  const line = Uint8Array.of(0xff, 0x3a, 0x3a, 0x80, 0x3a, 0x01)
  const { key, value } = splitLine(line, Buffer.from('::'))
  expect(Array.from(key ?? [])).toEqual([0xff])
  expect(Array.from(value)).toEqual([0x80, 0x3a, 0x01])
  expect(splitLine(line, Buffer.from('='))).toEqual({ key: undefined, value: line })
  expect(splitLine(line, undefined)).toEqual({ key: undefined, value: line })
})

test('line numbers continue across files, and count blank lines', async () => {
  const files = ['one', 'two'].map((name) => join(scratch, name))
  writeFileSync(files[0] ?? '', 'a\n\nb')
  writeFileSync(files[1] ?? '', 'c\n')
  expect(await recordsOf({ format: 'lines' }, files)).toEqual([
    [1, 'a'],
    [2, ''],
    [3, 'b'],
    [4, 'c'],
  ])
  expect(await recordsOf({ format: 'file' }, files)).toEqual([
    [1, 'a\n\nb'],
    [2, 'c\n'],
  ])
})

async function recordsOf(
  options: ConstructorParameters<typeof RecordInput>[0],
  files: readonly string[],
): Promise<readonly (readonly [number, string])[]> {
  const shown = ({ number, record }: InputRecord): readonly [number, string] => [
    number,
    record instanceof Error ? record.message : Buffer.from(record.value ?? []).toString(),
  ]
  const seen: (readonly [number, string])[] = []
  const input = new RecordInput(options)
  for await (const batch of input.read(files, new AbortController().signal))
    seen.push(...Array.from(batch, shown))
  return seen
}

test('a key separator may be an escape sequence, and a line without it fails', async () => {
  const file = join(scratch, 'tabs')
  writeFileSync(file, 'ann\ttea\nbob;jam\n')
  const input = new RecordInput({ format: 'lines', keySeparator: '\\t' })
  const records: unknown[] = []
  for await (const batch of input.read([file], new AbortController().signal))
    for (const { record } of batch) records.push(record)
  expect(records).toMatchObject([
    { key: new TextEncoder().encode('ann') },
    { code: 'INVALID_RECORD' },
  ])
  expect(() => new RecordInput({ format: 'lines', keySeparator: '' })).toThrow('at least one')
  expect(() => new RecordInput({ format: 'json', keySeparator: ':' })).toThrow('--format lines')
})

test('a missing file, a directory, or stdin given twice is rejected with the reason', async () => {
  const missing = join(scratch, 'missing')
  await expect(checkInputs([missing])).rejects.toThrow(
    `${missing} cannot be read: it does not exist`,
  )
  await expect(checkInputs([scratch])).rejects.toThrow(`${scratch} is a directory`)
  await expect(checkInputs(['-', '-'])).rejects.toThrow('only once')
})

test('input with carriage returns but no line feed is one record only with --keep-cr', async () => {
  const file = join(scratch, 'carriage-returns')
  writeFileSync(file, 'a\rb\rc')
  await expect(recordsOf({ format: 'lines' }, [file])).rejects.toThrow('add --keep-cr')
  expect(await recordsOf({ format: 'lines', keepCr: true }, [file])).toEqual([[1, 'a\rb\rc']])
  writeFileSync(file, 'a\rb\nc')
  expect(await recordsOf({ format: 'lines' }, [file])).toEqual([
    [1, 'a\rb'],
    [2, 'c'],
  ])
})

test('a first line that is shorter than a byte-order mark does not wait for more input', async () => {
  const terminal = new PassThrough()
  terminal.write('a\n')
  expect((await toUtf8(terminal, 'stdin').next()).value).toEqual(Buffer.from('a\n'))
})
