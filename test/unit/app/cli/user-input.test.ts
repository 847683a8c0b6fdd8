/**
 * Tests user-supplied CLI input: password and token files, reassignment plans and `--add-scram`. Each is read as its
 * author intended, or rejected with the cause.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { parseScramUser } from '../../../../src/app/cli/commands/node/format.ts'
import { credentialsOf, readPassword } from '../../../../src/app/cli/credentials.ts'
import { readPlan } from '../../../../src/app/cli/commands/cluster/reassign-plan.ts'
import { clientTls } from '../../../../src/app/cli/tls.ts'

const dir = mkdtempSync(join(tmpdir(), 'sluice-written-'))

afterAll(() => {
  rmSync(dir, { recursive: true })
})

function fileWith(content: string | Uint8Array): string {
  const path = join(dir, 'file')
  writeFileSync(path, content)
  return path
}

const planIn = async (content: string | Uint8Array) => readPlan(fileWith(content), () => undefined)
const reassignment = { topic: 'orders', partition: 0, replicas: [1, 2] }
const planWith = (other: unknown): string => JSON.stringify({ partitions: [reassignment, other] })

test.each<[string, (text: string) => string | Uint8Array]>([
  ['Notepad', (text) => `\uFEFF${text}\r\n`],
  ['PowerShell', (text) => Buffer.from(`\uFEFF${text}\r\n`, 'utf16le')],
  ['an editor that ends lines with a carriage return', (text) => `${text}\r`],
])('a file saved by %s has the same meaning', async (_, saved) => {
  const credentials = credentialsOf({ tokenFile: fileWith(saved('token')) }, () => undefined)
  expect(credentials && 'token' in credentials && credentials.token()).toBe('token')
  expect(await planIn(saved(planWith(reassignment)))).toEqual([reassignment, reassignment])
  const pem = '-----BEGIN CERTIFICATE-----'
  expect(clientTls({ ca: fileWith(saved(pem)) })?.ca).toMatch(/^-----BEGIN CERTIFICATE/)
})

test.each<[string | Uint8Array, string, string?]>([
  [' sécret \r\nmore', ' sécret '],
  ['\uFEFFab\r\n', '\uFEFFab', 'a byte-order mark'],
  [Buffer.from('sé\n', 'latin1'), 's\uFFFD', 'bytes that are not UTF-8'],
  [Buffer.from('\uFEFFab\r\n', 'utf16le'), '\uFFFD\uFFFDa\0b\0\r\0', 'as in UTF-16'],
  ['ab\r', 'ab\r', 'a carriage return'],
])('a password keeps invisible characters, with a warning: %#', (content, password, expected) => {
  const notes: string[] = []
  expect(readPassword(fileWith(content), (note) => notes.push(note))).toBe(password)
  expect(notes).toEqual(expected === undefined ? [] : [expect.stringContaining(expected)])
})

test('a plan may have a comment that is not UTF-8, and PKCS12 is distinguished from PEM', async () => {
  const plan = JSON.stringify({ by: 'René', partitions: [reassignment] })
  expect(await planIn(Buffer.from(plan, 'latin1'))).toEqual([reassignment])
  expect(() => clientTls({ ca: fileWith(Buffer.from('3082ff00', 'hex')) })).toThrow('is not PEM')
})

test.each([
  ['', 'It is empty.'],
  ['{"partitions": [\n],}', /It is not JSON: .*position 19/],
  ['{"topics": []}', 'It has no "partitions" array.'],
  [planWith(null), 'Entry 2 of "partitions" is not an object.'],
  [planWith({ ...reassignment, topic: undefined }), 'Entry 2 of "partitions" has no "topic".'],
  [
    planWith({ ...reassignment, partition: '1' }),
    'has "partition": "1", which is not a non-negative integer',
  ],
  [planWith({ ...reassignment, replicas: '1,2' }), 'has "replicas": "1,2", which is not a list of'],
])('an invalid plan is rejected with the location of the error: %s', async (content, expected) => {
  await expect(planIn(content)).rejects.toThrow(expected)
})

test.each([
  ['name=ann,password=se=cret', 'se=cret'],
  ['name="ann",password="secret",iterations="4096"', 'secret'],
  ['password=a,b,name=ann', 'a,b'],
  ['name=ann,password=a"b', 'a"b'],
  ['name=ann,password=secret,salt="c2FsdA=="', 'secret'],
])('--add-scram reads [%s] as Kafka does', (fields, password) => {
  const user = { mechanism: 'SCRAM-SHA-256', name: 'ann', password, iterations: 4096 }
  expect(parseScramUser(`SCRAM-SHA-256=[${fields}]`, () => undefined)).toEqual(user)
})

test.each([
  ['many', 4096],
  ['8192x', 8192],
])('--add-scram reports the value that it uses for iterations=%s', (count, iterations) => {
  const notes: string[] = []
  const text = `SCRAM-SHA-256=[name=ann,password=secret,iterations=${count}]`
  expect(parseScramUser(text, (note) => notes.push(note))).toMatchObject({ iterations })
  expect(notes).toEqual([expect.stringContaining(`Using ${iterations}.`)])
})

test.each([
  'name=ann,password=secret,iterations=1',
  'name=ann,password=""',
  'name=ann,salt=c2FsdA==,saltedpassword=c2FsdA==',
])('--add-scram rejects [%s]', (fields) => {
  expect(() => parseScramUser(`SCRAM-SHA-256=[${fields}]`, () => undefined)).toThrow(
    '--add-scram takes',
  )
})
