/** Tests listing by reason, retrying and deleting the dead letters of `consumer.run`. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { sdkDeadLetterHeaders } from '../../../../../src/protocol/core/record/dead-letter-headers.ts'
import { interceptedClient, startCluster } from '../../../client/start-cluster.ts'

/**
 * Sends values to `jobs` and waits until all are dead-lettered. The handler fails each with its first word as the
 * reason.
 */
async function deadLetterAll(
  cluster: TestCluster,
  client: Client,
  values: readonly string[],
): Promise<void> {
  await client.admin.createTopic('jobs', { partitions: 2 })
  await client.admin.createTopic('jobs.dead', {
    partitions: 1,
    config: { 'max.message.bytes': '2000' },
  })
  const records = values.map((value) => ({ key: 'k', value, partition: 1, headers: { own: 'x' } }))
  await using producer = client.producer()
  for (const record of records) await producer.send('jobs', record)
  await using consumer = client.consumer({ group: 'resize', from: 'earliest' })
  const stop = new AbortController()
  const running = consumer.run(
    'jobs',
    ({ value }) => {
      throw new Error(textOf(value ?? utf8('')).split(' ')[0])
    },
    { retry: { attempts: 1 }, deadLetter: 'jobs.dead', signal: stop.signal },
  )
  await cluster.waitUntil(async () => {
    const [end] = await client.admin.listOffsets('jobs.dead', { type: 'latest' })
    return end?.offset === values.length
  })
  stop.abort()
  await running
}

async function jobsFrom(client: Client, from: number): Promise<readonly object[]> {
  await using consumer = client.consumer()
  const records = []
  for await (const record of consumer.subscribe('jobs', { partitions: [1], from, until: 'end' }))
    records.push({ key: record.key, value: record.value, headers: record.headers })
  return records
}

test('dead letters are selected by reason or ID, and each is retried once as its original record', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { deadLetters } = client.admin
  await deadLetterAll(cluster, client, [
    'timeout 1',
    'corrupt 2',
    'timeout 3',
    'timeout 4',
    'corrupt 5',
  ])
  const { count, reasons, records } = await deadLetters.list('jobs.dead', { countMax: 1 })
  expect({ count, reasons }).toEqual({
    count: 5,
    reasons: [
      { reason: 'timeout', count: 3 },
      { reason: 'corrupt', count: 2 },
    ],
  })
  expect(records).toMatchObject([{ id: '0@0', topic: 'jobs', group: 'resize' }])
  expect(await deadLetters.retry('jobs.dead', { reason: 'time' })).toMatchObject({ count: 3 })
  expect(await deadLetters.retry('jobs.dead', { reason: 'time' })).toMatchObject({ count: 0 })
  expect(await deadLetters.delete('jobs.dead', { ids: ['0@1', '0@2'] })).toBe(1)
  const headers = [
    { name: 'sluice-retry-group', value: utf8('jobs resize') },
    { name: 'own', value: utf8('x') },
  ]
  expect(await jobsFrom(client, 5)).toEqual(
    [1, 3, 4].map((number) => ({ key: utf8('k'), value: utf8(`timeout ${number}`), headers })),
  )
  expect((await deadLetters.list('jobs.dead')).records.map(({ id }) => id)).toEqual(['0@4'])
  expect(await deadLetters.list('jobs')).toMatchObject({ count: 0, reasons: [], records: [] })
})

test('a dead letter without its payload is not retried as an empty record, and a misspelt filter selects nothing', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { deadLetters } = client.admin
  await deadLetterAll(cluster, client, ['large', 'small'])
  await deadLetters.delete('jobs.dead', { reason: 'large' })
  // Release 0.5.0 wrote this for a record that was too large.
  const origin = { reason: 'large', topic: 'jobs', partition: 1, offset: 0, group: 'resize' }
  const headers = sdkDeadLetterHeaders(origin, { lacks: 'key, value, headers' })
  await client.producer().send('jobs.dead', { value: undefined, headers })
  const misspelt: object = { id: '0@0' }
  await expect(deadLetters.delete('jobs.dead', misspelt)).rejects.toThrow('no option id')
  await client.admin.deleteRecords('jobs', [{ partition: 1, before: 1 }])
  expect(await deadLetters.retry('jobs.dead')).toEqual({ count: 1, incompleteCount: 1 })
  expect(await jobsFrom(client, 2)).toMatchObject([{ value: utf8('small') }])
  await client.admin.deleteTopic('jobs')
  expect(await deadLetters.delete('jobs.dead')).toBe(1)
})

test.each(['deadLetters.retry', 'job.retry'])(
  '%s rejects if the status of a job cannot be updated, and its dead letter counts as handled',
  async (call) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const queue = await client.jobs<string>('mail', { partitions: 1 })
    const { id } = await queue.add('hello')
    const stop = new AbortController()
    const fail = (): never => {
      throw new Error('declined')
    }
    const options = { deadLetter: 'mail.dead', retry: { attempts: 1 }, signal: stop.signal }
    const running = client.queue('mail', { group: 'mail' }).run(fail, options)
    await cluster.waitUntil(async () => (await queue.counts()).dead === 1)
    stop.abort()
    await running
    await using operator = interceptedClient(cluster, async (api, forward, request) =>
      api === 'share-fetch' && JSON.stringify(request).includes('successor')
        ? { ok: false, code: 'GROUP_AUTHORIZATION_FAILED', message: 'denied' }
        : forward(),
    )
    const retried =
      call === 'job.retry'
        ? (await operator.jobs('mail')).retry(id)
        : operator.admin.deadLetters.retry('mail.dead')
    await expect(retried).rejects.toThrow('may still list them as dead')
    expect(await client.admin.deadLetters.list('mail.dead')).toMatchObject({ count: 0 })
    expect(await client.admin.listOffsets('mail', { type: 'latest' })).toMatchObject([
      { offset: 2 },
    ])
  },
)
