/** CSV and JSON Lines through `sluice produce` and `sluice consume`, on one node. */
// @module-tag release
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

let running: TemporaryCluster
let client: Client

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [longFetchTimeout, 'log.retention.ms=-1'],
  })
  client = new Client({ bootstrap: running.bootstrap })
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
})

async function cli(line: string, input = ''): Promise<CommandResult> {
  return sluice([...line.split(' '), '--bootstrap', running.bootstrap], { input })
}

test('the commands of the guide print what it shows', async () => {
  const page = readFileSync(new URL('../../docs/build/files.md', import.meta.url), 'utf8')
  const script = Array.from(page.matchAll(/^```sh\n([^]*?)^```/gm), ([, block]) => block).join('')
  const env = {
    ...process.env,
    SLUICE_BOOTSTRAP: running.bootstrap,
    NODE: process.execPath,
    CLI: command,
  }
  const { stdout } = await promisify(execFile)(
    'bash',
    ['-ec', `sluice() { "$NODE" "$CLI" "$@"; }\n${script}`],
    { cwd: running.dir, env },
  )
  expect(stdout.split('\n').filter((line) => line !== '' && !line.includes('created'))).toEqual(
    script.match(/(?<=^# ).*/gm),
  )
})

test.each([
  [
    'AVRO',
    '{"type":"record","name":"R","fields":[{"name":"id","type":"string"},{"name":"n","type":["null","int"]},{"name":"day","type":{"type":"int","logicalType":"date"}},{"name":"s","type":["null","string"]}]}',
  ],
  [
    'JSON',
    '{"properties":{"id":{"type":"string"},"n":{"type":"integer"},"day":{"type":"string","format":"date"},"s":{"type":"string"}}}',
  ],
  [
    'PROTOBUF',
    'syntax = "proto3"; message R { string id = 1; optional int32 n = 2; string day = 3; optional string s = 4; }',
  ],
] as const)(
  'a registered %s schema gives cells their types, and the file comes back',
  async (type, text) => {
    const { admin } = client
    await admin.createTopic(type, { partitions: 1 })
    await admin.schemas.register(`${type}-value`, { type, text })
    await admin.schemas.register(`${type}-key`, { text: '"long"' })
    const file = 'id,n,day,s\n007,-5,2020-02-29,""\n8,,2020-03-01,\n'
    const produce = `produce ${type} --format csv --key-field id --timestamp-field day`
    expect(await cli(produce, `${file}9,x,2020-03-02,\n`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('line 4: The column n is "x"') as unknown,
    })
    expect((await cli(produce, file)).status).toBe(0)
    expect(JSON.parse((await cli(`consume ${type} --format json --max 1`)).stdout)).toMatchObject({
      key: 7,
      value: { id: '007', n: -5 },
      timestampMs: Date.UTC(2020, 1, 29),
    })
    expect((await cli(`consume ${type} --format csv`)).stdout).toBe(file)
    expect((await cli(`consume ${type} --format jsonl --logical-types --max 1`)).stdout).toBe(
      '{"id":"007","n":-5,"day":"2020-02-29","s":""}\n',
    )
  },
)

test('a transaction imports no row of a file with a malformed one, and a group member also prints CSV', async () => {
  await client.admin.createTopic('atomic', { partitions: 3 })
  for (const [file, status] of [
    ['a,b\n1,2\n"3', 1],
    ['a,b\n4,5', 0],
  ] as const)
    expect((await cli('produce atomic --format csv --transactional-id import', file)).status).toBe(
      status,
    )
  expect((await cli('consume atomic --format csv --delimiter ; --group g --max 1')).stdout).toBe(
    'a;b\n4;5\n',
  )
})

const uncommitted = '--isolation uncommitted'

test.each([
  ['csv', 'a,b\n1,2\n3\n4,5\n', 'line 3: The row has 1 cell'],
  ['csv', 'a,b\n1,2\n3,5" disk\n', 'Line 3 of'],
  [
    'jsonl',
    `{"a":1}\n{"a":"${'x'.repeat(1_100_000)}"}\n`,
    'MESSAGE_TOO_LARGE, the first in line 2',
  ],
  ['json', '{"value":"a"}\n{"value":', 'line 2'],
])('an invalid row of a %s file writes nothing to the log (%#)', async (format, content, cause) => {
  const topic = `invalid-${content.length}`
  await client.admin.createTopic(topic, { partitions: 1 })
  const file = join(running.dir, topic)
  writeFileSync(file, content)
  const { status, stderr } = await cli(`produce ${topic} ${file} --format ${format}`)
  expect([status, stderr]).toEqual([1, expect.stringMatching(`${cause}.*Nothing was imported`)])
  expect((await cli(`consume ${topic} ${uncommitted}`)).stdout).toBe('')
  expect((await cli(`produce ${topic} ${file} --format ${format} --no-atomic`)).status).toBe(1)
  expect((await cli(`consume ${topic} ${uncommitted}`)).stdout).not.toBe('')
})

test('stdin that exceeds the spool’s memory is imported whole, or not at all', async () => {
  await client.admin.createTopic('large', { partitions: 1 })
  const pad = 'x'.repeat(1000)
  const lines = Array.from({ length: 9000 }, (_, n) => `{"n":${n},"pad":"${pad}"}\n`).join('')
  expect((await cli('produce large --format jsonl', `${lines}{`)).status).toBe(1)
  expect((await cli('produce large --format jsonl', lines)).status).toBe(0)
  expect((await cli(`consume large ${uncommitted}`)).stdout === lines).toBe(true)
})

test('a dump keeps its keys, headers, timestamps, partitions and tombstones', async () => {
  await client.admin.createTopic('dump', { partitions: 2 })
  const record = { partition: 1, timestampMs: 0, key: '', value: null, headers: { a: ['1', null] } }
  await cli('produce dump --format json --atomic', JSON.stringify(record))
  expect(JSON.parse((await cli('consume dump --format json')).stdout)).toMatchObject(record)
})

test('a record that only the broker rejects aborts the import', async () => {
  await client.admin.createTopic('tight', { partitions: 1, config: { 'max.message.bytes': '999' } })
  const input = `{}\n{"a":"${randomBytes(2000).toString('hex')}"}\n`
  const { status, stderr } = await cli('produce tight --format jsonl --compression gzip', input)
  expect([status, stderr]).toEqual([
    1,
    expect.stringContaining('none of its records are committed'),
  ])
  expect((await cli('consume tight')).stdout).toBe('')
})

test('a killed import commits nothing, and does not delay its repetition', async () => {
  await client.admin.createTopic('killed', { partitions: 1 })
  const file = `n\n${'row\n'.repeat(100)}`
  const produce = 'produce killed --format csv'
  const child = spawn(process.execPath, [
    command,
    ...`${produce} --rate 1 --bootstrap ${running.bootstrap}`.split(' '),
  ])
  child.stdin.end(file)
  await expect
    .poll(async () => (await cli(`consume killed ${uncommitted}`)).stdout, { timeout: 60_000 })
    .not.toBe('')
  child.kill('SIGKILL')
  await once(child, 'exit')
  expect((await cli('consume killed')).stdout).toBe('')
  expect((await cli(produce, file)).status).toBe(0)
  expect((await cli('consume killed --format csv')).stdout).toBe(file)
})

test.each([
  ['sorted', '{"id":"1","shop":"a"}'],
  ['unsorted', '{"shop":"a","id":"1"}'],
])(
  'a key of several fields has the order that the SDK writes to a %s topic',
  async (order, key) => {
    await client.admin.createTopic(order, {
      partitions: 1,
      config: { 'sluice.json.key.order': order },
    })
    await cli(`produce ${order} --format csv --key-field shop --key-field id`, 'shop,id\na,1\n')
    expect((await cli(`consume ${order} --format {key}`)).stdout).toBe(`${key}\n`)
  },
)
