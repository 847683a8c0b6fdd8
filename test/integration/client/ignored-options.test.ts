/** Checks that no call ignores an option silently: it rejects it, or warns if it could not affect any record. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../src/testkit/index.ts'
import { startCluster, warningsTo } from './start-cluster.ts'

type Call = (client: Client, extra: object) => Promise<unknown>

let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster(1, { settings: { 'transaction.state.log.num.partitions': 1 } })
  await using client = cluster.client()
  for (const name of ['jobs', 'later']) await client.admin.createTopic(name, { partitions: 1 })
  await client.producer().send('jobs', { value: 'a' })
})

afterAll(async () => cluster[Symbol.asyncDispose]())

function newClient() {
  const warnings: string[] = []
  const logger = warningsTo(({ reason }, event) => {
    if (event === 'unknown-option-ignored') warnings.push(String(reason))
  })
  return { client: cluster.client({ logger }), warnings }
}

/** Returns a producer that has already sent a record. */
async function used(client: Client) {
  const producer = client.producer()
  await producer.send('jobs', { value: 'first' })
  return producer
}

const record = { value: 'x' }
const sends: Record<string, Call> = {
  'the first record': async (client, extra) =>
    client.producer().send('later', { ...record, ...extra }),
  'a later record': async (client, extra) =>
    (await used(client)).send('later', { ...record, ...extra }),
  'a record of sendMany': async (client, extra) =>
    (await used(client)).sendMany('later', [{ ...record, ...extra }]),
  'the options of send': async (client, extra) => (await used(client)).send('later', record, extra),
  'the options of sendMany': async (client, extra) =>
    (await used(client)).sendMany('later', [record], extra),
  'the options of tx.send': async (client, extra) =>
    client
      .producer({ transactionalId: 'x' })
      .transaction(async (tx) => tx.send('later', record, extra)),
}
const from = 'earliest'
const lenientCalls: Record<string, Call> = {
  flush: async (client, extra) => client.producer().flush(extra),
  transaction: async (client, extra) =>
    client.producer({ transactionalId: 'x' }).transaction(async () => Promise.resolve(), extra),
  'producer.close': async (client, extra) => client.producer().close(extra),
  'client.close': async (client, extra) => client.close(extra),
}
const calls: Record<string, Call> = {
  ...sends,
  subscribe: async (client, extra) => client.consumer({ from }).subscribe('jobs', extra).next(),
  batches: async (client, extra) => client.consumer({ from }).batches('jobs', extra).next(),
  'subscribe in a group': async (client, extra) =>
    client.consumer({ group: 'a', from }).subscribe('jobs', extra).next(),
  'batches in a group': async (client, extra) =>
    client.consumer({ group: 'b', from }).batches('jobs', extra).next(),
  'admin.createTopic': async ({ admin }, extra) =>
    admin.createTopic('jobs', { ifNotExists: true, ...extra }),
  'admin.listOffsets': async ({ admin }, extra) =>
    admin.listOffsets('jobs', { type: 'latest' }, extra),
  'admin.groups.list': async ({ admin }, extra) => admin.groups.list(extra),
}

test.each(Object.entries(calls))('%s: an unknown option is rejected', async (_, call) => {
  await using client = cluster.client()
  await expect(call(client, { jobId: 7 })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('jobId') as unknown,
  })
  await call(client, { priority: undefined })
})

test.each(Object.entries(lenientCalls))(
  '%s: an unknown option gets one warning',
  async (_, call) => {
    const { client, warnings } = newClient()
    await call(client, { jobId: 7, priority: undefined })
    await client.close()
    expect(warnings).toEqual([expect.stringContaining('jobId')])
  },
)

test.each(Object.entries(sends))('%s: the error for repeat names schedules', async (_, call) => {
  await using client = cluster.client()
  await expect(call(client, { repeat: { every: 1000 } })).rejects.toThrow('schedules.upsert')
})

test.each(Object.entries(sends))(
  '%s: a delay that would be lost is rejected',
  async (name, call) => {
    const { client } = newClient()
    const ends = async () => client.admin.listOffsets('later', { type: 'latest' })
    const before = await ends()
    const misplaced = name.includes('options') ? ['delayMs', 'deliverAtMs'] : []
    for (const option of ['delay', 'deliverAt', ...misplaced])
      await expect(call(client, { [option]: 60_000 })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/value, (delayMs|deliverAtMs)/) as unknown,
      })
    expect(await ends()).toEqual(before)
    await client.close()
  },
)

test.each([
  ['recordCountMax', () => ({ recordCountMax: 1 })],
  [
    'concurrency',
    (client: Client) => ({
      concurrency: { by: 'key' },
      transaction: client.producer({ transactionalId: 'x' }),
    }),
  ],
])('run warns about %s, which belongs to its other form', async (name, optionsOf) => {
  const { client, warnings } = newClient()
  const options: object = { ...optionsOf(client), signal: AbortSignal.abort() }
  await client.consumer({ group: 'c' }).run('jobs', () => 0, options)
  await client.close()
  expect(warnings).toEqual([expect.stringContaining(`${name} is ignored`)])
})

test('an admin call that has no dry run rejects one, and changes nothing', async () => {
  const { client } = newClient()
  for (const extra of [{ validateOnly: true }, { dryRun: true }] as object[])
    await expect(client.admin.createPartitions('jobs', 2, extra)).rejects.toThrow('has no option')
  expect((await client.admin.describeTopic('jobs')).partitions).toHaveLength(1)
  await client.close()
})
