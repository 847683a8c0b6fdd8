/** The CLI commands that operators use to inspect and repair consumer groups and transactions. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'

let running: TestCluster
let client: Client

beforeAll(async () => {
  running = await TestCluster.start({ brokers: 1, ports: 'auto' })
  client = new Client({ bootstrap: running.bootstrap, clientId: 'payer' })
}, 100_000)

afterAll(async () => {
  await client.close({ timeoutMs: 100 }).catch(() => undefined)
  await running.close()
})

async function cli(...args: readonly string[]): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap])
}

test('group offsets can be reset to earliest, latest, an offset or a time, or shifted', async () => {
  await client.admin.createTopic('orders')
  await using producer = client.producer()
  const startMs = Date.now() - 60_000
  for (let index = 0; index < 10; index++)
    await producer.send('orders', { value: Buffer.from('v'), timestampMs: startMs + index * 1000 })
  const reset = async (...to: readonly string[]): Promise<unknown> => {
    const args = ['group', 'reset-offsets', 'billing', '--topic', 'orders', '--json']
    const { stdout, stderr } = await cli(...args, ...to)
    return stdout === '' ? stderr : JSON.parse(stdout)
  }
  const moved = (from: number | null, to: number) => [{ topic: 'orders', partition: 0, from, to }]
  expect(await reset('--to', 'latest')).toEqual(moved(null, 10))
  expect(await reset('--to', 'earliest', '--dry-run')).toEqual(moved(10, 0))
  expect(await reset('--shift', '-3')).toEqual(moved(10, 7))
  expect(await reset('--to', new Date(startMs + 3500).toISOString())).toEqual(moved(7, 4))
  expect(await reset('--to', '6')).toEqual(moved(4, 6))
  expect(await reset('--to', 'earliest')).toEqual(moved(6, 0))
  expect(await reset('--to', 'somewhere')).toContain('--to takes earliest, latest, an offset')
  const unknown = await cli('group', 'reset-offsets', 'typo', '--to', 'earliest')
  expect(unknown).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('--topic') as unknown,
  })
}, 100_000)

test('a group is consumed, described, explained and deleted without disturbing active members', async () => {
  await client.admin.createTopic('parcels')
  await using producer = client.producer()
  const send = async (value: string) => producer.send('parcels', { value: Buffer.from(value) })
  for (const value of ['a', 'b', 'c']) await send(value)
  const first = await cli('consume', 'parcels', '--group', 'packing', '--max', '2')
  expect(first).toMatchObject({ status: 0, stdout: 'a\nb\n' })
  const lag = async (): Promise<unknown> =>
    JSON.parse((await cli('group', 'lag', 'packing', '--json')).stdout)
  const position = { topic: 'parcels', partition: 0, committed: 2 }
  expect(await lag()).toEqual([{ ...position, end: 3, lag: 1, member: null }])

  const member = client.consumer({ group: 'packing' })
  const reading = member.subscribe('parcels')
  expect((await reading.next()).value).toMatchObject({ offset: 2 })
  const { stdout } = await cli('group', 'describe', 'packing', '--json')
  expect(JSON.parse(stdout)).toMatchObject({
    group: 'packing',
    state: 'Stable',
    protocol: 'uniform',
    members: [{ clientId: 'payer', assignment: [{ topic: 'parcels', partition: 0 }] }],
    partitions: [{ ...position, lag: 1 }],
  })
  expect((await cli('group', 'list')).stdout).toMatch(/^packing +consumer +Stable$/m)
  for (const change of [
    ['delete', 'packing'],
    ['reset-offsets', 'packing', '--to', 'earliest'],
    ['delete-offsets', 'packing', 'parcels'],
  ]) {
    const rejected = await cli('group', ...change)
    expect(rejected).toMatchObject({ status: 1, stdout: '' })
    expect(rejected.stderr).toMatch(/[Ss]top them first/)
  }
  await member.close()
  expect(await lag()).toEqual([{ ...position, end: 3, lag: 1, member: null }])
  const why = (await cli('why', 'group', 'packing')).stdout
  expect(why).toMatch(/joined[^]*because it left/)
  expect(await cli('group', 'delete', 'packing')).toMatchObject({ status: 0 })
  const gone = await cli('group', 'describe', 'packing')
  expect(gone).toMatchObject({ status: 1, stderr: 'sluice: There is no group packing.\n' })
}, 100_000)

test('a hanging transaction is found, aborted and explained', async () => {
  await client.admin.createTopic('debits')
  const producer = client.producer({ transactionalId: 'transfers', transactionTimeoutMs: 600_000 })
  await new Promise<void>((resolve, reject) => {
    const hanging = producer.transaction(async (transaction) => {
      await transaction.send('debits', { value: Buffer.from('half') })
      resolve()
      await new Promise(() => undefined)
    })
    hanging.catch(reject)
  })
  await using other = client.producer()
  await other.send('debits', { value: Buffer.from('whole') })
  const find = ['transaction', 'find-hanging', '--longer-than', '1ms', '--json']
  expect(JSON.parse((await cli(...find)).stdout)).toMatchObject([{ transactionalId: 'transfers' }])
  expect((await cli('transaction', 'list', '--state', 'ongoing')).stdout).toMatch(
    /^transfers +ongoing/m,
  )
  const described: unknown = JSON.parse(
    (await cli('transaction', 'describe', 'transfers', '--json')).stdout,
  )
  expect(described).toMatchObject({
    state: 'ongoing',
    partitions: [expect.stringMatching(/^debits-/)],
  })
  const misspelt = await cli('transaction', 'abort', 'transfer')
  expect(misspelt).toMatchObject({
    status: 1,
    stderr: 'sluice: No producer has initialized the transactional ID “transfer”.\n',
  })
  expect((await cli('transaction', 'abort', 'transfers')).stdout).toContain('is aborted')
  const again = await cli('transaction', 'abort', 'transfers')
  expect(again).toMatchObject({ status: 0, stdout: 'transfers has no open transaction.\n' })
  expect(JSON.parse((await cli(...find)).stdout)).toEqual([])
  const read = await cli('consume', 'debits', '--from', 'beginning', '--max', '1')
  expect(read.stdout).toBe('whole\n')
  expect((await cli('why', 'transaction', 'transfers')).stdout).toContain('because an operator')
}, 100_000)

test('doctor --no-loss fails with status 1 on a single-node cluster', async () => {
  await client.admin.createTopic('alone')
  const { status, stdout } = await cli('doctor', '--no-loss', 'alone')
  expect(status).toBe(1)
  expect(stdout).toMatch(/^BAD {2}Topic alone has a partition with only 1 replica/)
}, 100_000)
