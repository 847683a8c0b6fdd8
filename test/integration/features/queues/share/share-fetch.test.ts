/**
 * Tests share groups as Kafka's share consumers use them, where the broker counts deliveries and dead-letters records.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { present } from '../../../../../src/base/assert.ts'
import { concatBytes, textOf } from '../../../../../src/base/bytes.ts'
import { epoch, nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import {
  type Acknowledgement,
  type SharePartitionFetched,
  type ShareFetchRequest,
} from '../../../../../src/features/queues/core/api/share-groups.ts'
import { verifyBatch } from '../../../../../src/protocol/core/record/verify-batch.ts'
import { readRecords } from '../../../../../src/protocol/core/record/batch-reader.ts'
import { ShareMember } from '../../../../../src/features/queues/client/worker/share-member.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'

type FetchOptions = Partial<ShareFetchRequest> & { readonly acks?: readonly Acknowledgement[] }
type Fetch = (
  memberId: string,
  options?: FetchOptions,
) => Promise<Partial<SharePartitionFetched> & { got: string[] }>

function ack(type: Acknowledgement['type'], first: number, last = first): FetchOptions {
  return { acks: [{ type, first: offset(first), last: offset(last) }], recordCountMax: 0 }
}

/**
 * Creates the topic `jobs` with one batch, and the group `g` with these settings. In the results of the returned
 * function, `got` lists each acquired range as `FIRST-LAST/COUNT`.
 */
async function prepare(
  cluster: TestCluster,
  client: Client,
  { values = ['0'], config = {} }: { values?: readonly string[]; config?: Record<string, string> },
): Promise<Fetch> {
  const topicId = present((await client.admin.createTopic('jobs', { partitions: 1 })).id, 'an id')
  await client.admin.alterConfig(
    { type: 'group', name: 'g' },
    { 'share.auto.offset.reset': 'earliest', ...config },
  )
  await using producer = client.producer()
  await producer.sendMany(
    'jobs',
    values.map((value) => ({ value })),
  )
  await new ShareMember(client.connection(), 'g', ['jobs']).heartbeat(new AbortController().signal)
  return async (memberId, { acks: acknowledgements = [], ...options } = {}) => {
    const partitions = [{ topicId, partition: partitionIndex(0), acknowledgements }]
    const defaults = { groupId: 'g', memberId, waitMsMax: 100, bytesMax: 1e6, recordCountMax: 500 }
    const leader = nodeId(await cluster.leaderOf('jobs'))
    const request = { ...defaults, partitions, ...options }
    const outcome = await client
      .connection()
      .request(leader, 'share-fetch', request, { timeoutMs: 60_000 })
    if (!outcome.ok) throw new Error(outcome.message)
    const [response] = outcome.value.partitions
    const got =
      response?.acquired.map((one) => `${one.first}-${one.last}/${one.deliveryCount}`) ?? []
    return { ...response, got }
  }
}

test('a response exceeds its byte limit only if it has a single batch', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const value = 'x'.repeat(1000)
  const fetch = await prepare(cluster, client, { values: [value] })
  const producer = client.producer()
  for (let count = 0; count < 3; count++) await producer.send('jobs', { value })
  expect((await fetch('ann', { bytesMax: 1 })).got).toEqual(['0-0/1'])
  expect((await fetch('ann', { bytesMax: 1500 })).got).toEqual(['1-1/1'])
  expect((await fetch('ann', { bytesMax: 2500 })).got).toEqual(['2-3/1'])
})

test('an expired lock passes the record to the next member, and the first member’s acknowledgement is too late', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const fetch = await prepare(cluster, client, {
    config: { 'share.record.lock.duration.ms': '2000' },
  })
  expect((await fetch('ann')).got).toEqual(['0-0/1'])
  await cluster.advance(1500)
  await fetch('ann', ack('renew', 0))
  const sinceMs = cluster.nowMs()
  expect((await fetch('bob', { waitMsMax: 10_000 })).got).toEqual(['0-0/2'])
  expect(Math.round((cluster.nowMs() - sinceMs) / 1000)).toBe(2)
  expect((await fetch('ann', ack('accept', 0))).lost).toEqual([{ first: 0, last: 0 }])
  expect((await fetch('bob', ack('accept', 0))).lost).toEqual([])
})

test('a fetch that waits at the in-flight limit completes as soon as another member acknowledges', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const config = { 'share.partition.max.record.locks': '2' }
  const fetch = await prepare(cluster, client, { values: ['0', '1', '2'], config })
  expect((await fetch('ann')).got).toEqual(['0-1/1'])
  const waiting = fetch('bob', { waitMsMax: 20_000 })
  await cluster.advance(100)
  const sinceMs = cluster.nowMs()
  await fetch('ann', ack('accept', 1))
  expect((await waiting).got).toEqual(['2-2/1'])
  expect(cluster.nowMs() - sinceMs).toBeLessThan(100)
})

test('a member that acquires a small part of a batch receives only that part', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const values = Array.from({ length: 100 }, (_, index) => String(index).padEnd(100))
  const fetch = await prepare(cluster, client, { values })
  await fetch('ann', { recordCountMax: 40 })
  const { got, records = [] } = await fetch('bob', { recordCountMax: 2 })
  const batch = concatBytes(records)
  expect([got, verifyBatch(batch, 0)]).toEqual([['40-41/1'], undefined])
  const read = readRecords(batch, 0).map((one) => [one.offset, textOf(one.value() ?? batch).trim()])
  expect(read).toEqual([
    [40, '40'],
    [41, '41'],
  ])
  expect((await fetch('eve', { recordCountMax: 2, takesWholeBatches: true })).got).toEqual([
    '42-99/1',
  ])
})

test('released records follow the group’s backoff, and exhausted or rejected records are dead-lettered', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const naming = { 'errors.deadletterqueue.topic.name': 'dlq' }
  const early = client.admin.alterConfig({ type: 'group', name: 'g' }, naming)
  await expect(early).rejects.toThrow('errors.deadletterqueue.group.enable=true')
  await client.admin.createTopic('dlq', {
    partitions: 1,
    config: { 'errors.deadletterqueue.group.enable': 'true' },
  })
  const config = {
    ...naming,
    'errors.deadletterqueue.copy.record.enable': 'true',
    'share.delivery.count.limit': '2',
    'share.release.backoff.mode': 'fixed',
  }
  const fetch = await prepare(cluster, client, { values: ['bad', 'worse'], config })
  await fetch('ann')
  await fetch('ann', ack('reject', 0))
  await fetch('ann', ack('release', 1))
  expect((await fetch('ann', { waitMsMax: 800 })).got).toEqual([])
  expect((await fetch('ann', { waitMsMax: 800 })).got).toEqual(['1-1/2'])
  await fetch('ann', { isLeaving: true })
  expect((await fetch('bob', { waitMsMax: 3000 })).got).toEqual([])
  const deadLetters: string[] = []
  for await (const { value, headers } of client
    .consumer()
    .subscribe('dlq', { from: 'earliest', until: 'end' }))
    deadLetters.push(
      [value, ...headers.map((one) => one.value)]
        .map((bytes) => textOf(bytes ?? new Uint8Array()))
        .join(),
    )
  expect(deadLetters).toEqual([
    'bad,jobs,0,0,g,1,Offset rejected by client.',
    'worse,jobs,0,1,g,2,Offset delivery count exceeded the threshold.',
  ])
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions).toMatchObject([{ committed: 2, lag: 0, shared: { dead: 2 } }])
})

test('the admin API lists the dead-letter records of the broker, and retries those that have content', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('dlq', {
    partitions: 1,
    config: { 'errors.deadletterqueue.group.enable': 'true' },
  })
  const config = { 'errors.deadletterqueue.topic.name': 'dlq' }
  const fetch = await prepare(cluster, client, { values: ['not copied', 'copied'], config })
  await fetch('ann')
  await fetch('ann', ack('reject', 0))
  await cluster.advance(1000)
  const copying = { 'errors.deadletterqueue.copy.record.enable': 'true' }
  await admin.alterConfig({ type: 'group', name: 'g' }, copying)
  await cluster.advance(1000)
  await fetch('ann', ack('reject', 1))
  await cluster.advance(1000)
  const deadLetter = { reason: 'Offset rejected by client.', topic: 'jobs', group: 'g' }
  expect((await admin.deadLetters.list('dlq')).records).toMatchObject([
    { ...deadLetter, id: '0@0', valueBytes: 0 },
    { ...deadLetter, id: '0@1', valueBytes: 6 },
  ])
  expect(await admin.deadLetters.retry('dlq')).toEqual({ count: 1, incompleteCount: 1 })
  const retried: unknown[] = []
  const records = client.consumer().subscribe('jobs', { from: 'earliest', until: 'end' })
  for await (const { value, headers } of records) retried.push([value && textOf(value), headers])
  const mark = { name: 'sluice-retry-group', value: new TextEncoder().encode('jobs g') }
  expect(retried.slice(2)).toEqual([['copied', [mark]]])
  expect(await admin.deadLetters.delete('dlq')).toBe(1)
})

test('pending dead-letter records are discarded with a warning when the topic is unset', async () => {
  const warnings: string[] = []
  const logger = warningsTo((...line) => warnings.push(JSON.stringify(line)))
  await using cluster = await startCluster(1, { logger })
  await using client = cluster.client()
  await client.admin.createTopic('dlq', {
    config: { 'errors.deadletterqueue.group.enable': 'true' },
  })
  const key = 'errors.deadletterqueue.topic.name'
  const fetch = await prepare(cluster, client, { values: ['0', '1'], config: { [key]: 'dlq' } })
  await client.admin.deleteTopic('dlq')
  await fetch('ann')
  await fetch('ann', ack('reject', 0, 1))
  await client.admin.alterConfig({ type: 'group', name: 'g' }, { [key]: undefined })
  await cluster.advance(3000)
  expect(warnings.filter((line) => line.includes('share-records-discarded'))).toEqual([
    expect.stringContaining('jobs-0 at offsets 0 to 1'),
  ])
})

test('in-flight records that were deleted are skipped and do not count as lag', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const fetch = await prepare(cluster, client, { values: ['0', '1', '2', '3'] })
  await fetch('ann', { recordCountMax: 2 })
  await fetch('ann', ack('release', 0, 1))
  await client.admin.deleteRecords('jobs', [{ partition: 0, before: 3 }])
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions).toMatchObject([{ lag: 1, shared: { retrying: 0 } }])
  const { cluster: nodes } = cluster.parts()
  const broker = nodes.nodes.flatMap((node) => nodes.partsOf(node)?.broker() ?? [])[0]
  expect(await broker?.groupPositions()).toMatchObject([{ group: 'g', topic: 'jobs', lag: 1 }])
  expect((await fetch('ann')).got).toEqual(['3-3/1'])
})

test('a record that is corrupt on disk is not delivered', async () => {
  await using cluster = await startCluster(1, { settings: { 'log.tail.cache.bytes': 100_000 } })
  await using client = cluster.client()
  const values = Array.from({ length: 20 }, () => 'x'.repeat(100_000))
  const fetch = await prepare(cluster, client, { values })
  await cluster.advance(1500)
  const { disk } = present(cluster.parts().cluster.nodes[0], 'a node').machine
  for (const path of disk.filePaths())
    if (path.includes('/data/') && path.endsWith('.segment')) disk.flipBit(path, 5000)
  expect((await fetch('ann')).got).toEqual([])
  await cluster.waitUntil(async () => (await fetch('ann')).error?.code === 'CORRUPT_MESSAGE')
})

test('a deposed leader delivers nothing, and delivery counts survive the leader change', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const fetch = await prepare(cluster, client, { values: ['0', '1', '2'] })
  await cluster.waitForIsr('jobs', 3)
  const old = await cluster.leaderOf('jobs')
  expect((await fetch('ann', { recordCountMax: 1 })).got).toEqual(['0-0/1'])
  // Simulates the claim of a later leader.
  const { id: topicId } = await client.admin.describeTopic('jobs')
  const coordinator = nodeId(await cluster.leaderOf('__share_group_state'))
  const ends = { startOffset: offset(0), logStartOffset: offset(0), partitionCount: 1 }
  const partitions = [{ topicId, partition: partitionIndex(0), leaderEpoch: epoch(1), ...ends }]
  const claim = { groupId: 'g', claimId: 'later', partitions }
  await client.connection().request(coordinator, 'claim-share-state', claim, { timeoutMs: 5000 })
  for (const member of ['ann', 'bob'])
    expect(await fetch(member)).toMatchObject({ got: [], error: { code: 'FENCED_LEADER_EPOCH' } })
  await cluster.kill(old)
  await cluster.advance(5000)
  expect((await fetch('bob')).got).toEqual(['0-0/2', '1-2/1'])
})

test.each([
  ['latest', []],
  ['by_duration:PT1M', ['0-0/1']],
  ['by_duration:PT0.5S', []],
])(
  'a new group with share.auto.offset.reset=%s gets %j of a record that is a second old',
  async (rule, got) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const fetch = await prepare(cluster, client, { config: { 'share.auto.offset.reset': rule } })
    await cluster.advance(1000)
    expect((await fetch('ann')).got).toEqual(got)
  },
)

test.each([
  ['share.auto.offset.reset', 'by_duration:P', 'a duration such as'],
  ['share.delivery.count.limit', '0', 'from 1 to 1000'],
  ['share.delivery.count.limt', '3', 'did you mean share.delivery.count.limit?'],
])('%s=%s is rejected for a group', async (key, value, message) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await expect(
    client.admin.alterConfig({ type: 'group', name: 'g' }, { [key]: value }),
  ).rejects.toThrow(message)
})

const worker = { lockMs: 30_000, isolation: 'committed' } as const

test.each<[string, boolean, FetchOptions, Record<string, string>]>([
  ['a worker that allows a wait', true, { worker }, {}],
  ['a worker that allows no wait', false, { worker, waitMsMax: 0 }, {}],
  ['a Kafka share consumer', false, {}, {}],
  ['an ordered queue', false, { worker }, { 'sluice.share.key.concurrency': '1' }],
  ['a limited queue', false, { worker }, { 'sluice.share.concurrency': '1' }],
])('an accept of %s lingers: %s', async (...[, lingers, options, config]) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const fetch = await prepare(cluster, client, { config })
  await cluster.waitUntil(async () => (await fetch('ann', options)).got.length > 0)
  const { clock } = client.connection().ports
  const sinceMs = clock.nowMs()
  await fetch('ann', { ...options, ...ack('accept', 0) })
  expect(clock.nowMs() - sinceMs >= 20).toBe(lingers)
})
