/** CSV and JSON Lines through `sluice produce` and `sluice consume`, on one node. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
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
  const page = readFileSync(new URL('../../docs/guides/files.md', import.meta.url), 'utf8')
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
    '{"type":"record","name":"R","fields":[{"name":"id","type":"string"},{"name":"n","type":["null","int"]},{"name":"day","type":{"type":"int","logicalType":"date"}}]}',
  ],
  [
    'JSON',
    '{"properties":{"id":{"type":"string"},"n":{"type":"integer"},"day":{"type":"string","format":"date"}}}',
  ],
  [
    'PROTOBUF',
    'syntax = "proto3"; message R { string id = 1; optional int32 n = 2; string day = 3; }',
  ],
] as const)(
  'a registered %s schema gives cells their types, and the file comes back',
  async (type, text) => {
    const { admin } = client
    await admin.schemas.takeOver()
    await admin.createTopic(type, { partitions: 1 })
    await admin.schemas.register(`${type}-value`, { type, text })
    await admin.schemas.register(`${type}-key`, { text: '"long"' })
    const file = 'id,n,day\n007,-5,2020-02-29\n8,,2020-03-01\n'
    expect(
      await cli(
        `produce ${type} --format csv --key-field id --timestamp-field day`,
        `${file}9,x,2020-03-02\n`,
      ),
    ).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('line 4: The column n is "x"') as unknown,
    })
    expect(JSON.parse((await cli(`consume ${type} --format json --max 1`)).stdout)).toMatchObject({
      key: 7,
      value: { id: '007', n: -5 },
      timestampMs: Date.UTC(2020, 1, 29),
    })
    expect((await cli(`consume ${type} --format csv`)).stdout).toBe(file)
    expect((await cli(`consume ${type} --format jsonl --logical-types --max 1`)).stdout).toBe(
      '{"id":"007","n":-5,"day":"2020-02-29"}\n',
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
