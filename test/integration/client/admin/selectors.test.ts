/**
 * Checks that a destructive SDK call affects exactly what the same selector lists, and rejects a selector that it does
 * not know.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type DeadLetterSelector } from '../../../../src/features/queues/client/admin/dead-letters/dead-letter-admin.ts'
import { reasonOf } from '../../../../src/client/handler/dead-letter.ts'
import { startCluster } from '../start-cluster.ts'

type Admin = Client['admin']

let cluster: TestCluster
let client: Client
let admin: Admin
let topicCount = 0

beforeAll(async () => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  cluster = await startCluster(1, { settings })
  client = cluster.client()
  admin = client.admin
  for (const name of ['jobs', 'other']) await admin.createTopic(name, { partitions: 1 })
})

afterAll(async () => cluster.close())

async function newTopic(): Promise<string> {
  const name = `topic-${++topicCount}`
  await admin.createTopic(name, { partitions: 2 })
  return name
}

/** Writes a dead-letter record for each reason, to both partitions in turn. */
async function fail(topic: string, reasons: readonly string[]): Promise<void> {
  await using producer = client.producer()
  for (const [at, reason] of reasons.entries()) {
    const headers = { 'dead-letter-reason': reason, 'dead-letter-topic': 'jobs' }
    await producer.send(topic, { value: 'v', partition: at % 2, headers })
  }
}

async function idsOf(topic: string, choice: DeadLetterSelector = {}): Promise<readonly string[]> {
  return (await admin.deadLetters.list(topic, choice)).records.map(({ id }) => id).sort()
}

const choices: readonly (readonly [DeadLetterSelector, number])[] = [
  [{}, 5],
  [{ reason: 'order 1' }, 3],
  [{ exactReason: 'order 1' }, 2],
  [{ exactReason: '' }, 1],
  [{ ids: ['0@1', '1@0'] }, 2],
  [{ ids: [] }, 0],
  [{ countMax: 1 }, 1],
  [{ countMax: 0 }, 0],
  [{ reason: 'order', countMax: 2 }, 2],
]

test.each(
  (['retry', 'delete'] as const).flatMap((action) =>
    choices.map(([choice, count]) => ({ action, choice, count })),
  ),
)('deadLetters.$action with $choice affects the listed records and no later ones', async (row) => {
  const topic = await newTopic()
  const reasons = ['order 1', 'order 12', 'order 1', 'order 2', '']
  await fail(topic, reasons)
  const { records, snapshot } = await admin.deadLetters.list(topic, row.choice)
  expect(records).toHaveLength(row.count)
  await fail(topic, reasons)
  const others = (await idsOf(topic)).filter((id) => !records.some((each) => each.id === id))
  await admin.deadLetters[row.action](topic, { ...row.choice, snapshot })
  expect(await idsOf(topic)).toEqual(others)
})

test(
  'a snapshot excludes scheduled records that failed later, and records of a recreated topic',
  { tags: 'release' },
  async () => {
    const topic = await newTopic()
    await fail(topic, ['old'])
    await using producer = client.producer()
    // The record with the lower ID fails last.
    const late = await producer.send(topic, { value: 'late', partition: 0, delayMs: 20_000 })
    await producer.send(topic, { value: 'early', partition: 0, delayMs: 3000 })
    const ofTopic = await admin.deadLetters.list(topic)
    await admin.deleteTopic(topic)
    const hasCount = (count: number) => async () =>
      (await admin.deadLetters.list(topic)).count === count
    await cluster.advance(500)
    await cluster.waitUntil(hasCount(1))
    const { snapshot } = await admin.deadLetters.list(topic)
    await cluster.waitUntil(hasCount(2))
    expect(await admin.deadLetters.delete(topic, { snapshot })).toBe(1)
    await admin.createTopic(topic, { partitions: 2 })
    await fail(topic, ['new'])
    expect(await admin.deadLetters.delete(topic, { snapshot: ofTopic.snapshot })).toBe(0)
    expect(await idsOf(topic)).toEqual([late.scheduleId, '0@0'].sort())
  },
)

test('applyReset commits the offsets of a dry run, even after more records have arrived', async () => {
  const topic = await newTopic()
  await fail(topic, ['a', 'b'])
  const resets = await admin.groups.resetOffsets('shown', 'latest', { topic, dryRun: true })
  await fail(topic, ['c', 'd'])
  await admin.groups.applyReset('shown', resets)
  const { partitions } = await admin.groups.describe('shown')
  expect(partitions.map(({ committed, lag }) => [committed, lag])).toEqual([
    [1, 1],
    [1, 1],
  ])
})

test('acls.remove removes what acls.list shows for the same filter', async () => {
  const entry = {
    principal: 'User:ann',
    operation: 'read',
    resourceType: 'topic',
    name: 'pay',
  } as const
  const all = [
    entry,
    { ...entry, principal: 'User:anna' },
    { ...entry, name: 'payments' },
    { ...entry, name: '*' },
    { ...entry, patternType: 'prefixed' },
    { ...entry, permission: 'deny' },
  ] as const
  for (const [filter, count] of [
    [{ principal: 'User:ann' }, 5],
    [{ name: 'pay' }, 4],
    [{ name: 'payments', patternType: 'match' }, 3],
    [{ permission: 'deny' }, 1],
    [{ name: '' }, 0],
  ] as const) {
    await admin.acls.add(all)
    await cluster.advance(200)
    const listed = await admin.acls.list(filter)
    expect(listed).toHaveLength(count)
    expect(new Set(await admin.acls.remove(filter))).toEqual(new Set(listed))
  }
})

test('every destructive call rejects a selector that it would otherwise ignore, and changes nothing', async () => {
  const topic = await newTopic()
  await fail(topic, ['a', 'b'])
  await using producer = client.producer()
  await producer.send('other', { value: 'v' })
  const { scheduleId } = await producer.send(topic, { value: 'v', delayMs: 3_600_000 })
  await admin.groups.resetOffsets('g', 'earliest', { topic })
  await admin.acls.add([
    { principal: 'User:bob', operation: 'read', resourceType: 'topic', name: topic },
  ])
  await admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1000 })
  await admin.schemas.register('s', { text: '"string"' })
  await admin.users.set('ann', 'password')
  await cluster.advance(500)
  const state = async () =>
    Promise.all([
      idsOf(topic),
      admin.scheduled.counts(),
      admin.groups.describe('g'),
      admin.acls.list(),
      admin.quotas.list(),
      admin.schemas.list(),
      admin.users.list(),
      admin.listOffsets('other', { type: 'earliest' }),
    ])
  const before = await state()
  const dryRun = { dryRun: true }
  const letters = [
    { id: '0@0' },
    { reason: '' },
    { reason: null },
    { ids: null },
    { ids: '0@0' },
    { countMax: -1 },
    { snapshot: '' },
    ['0@0'],
    dryRun,
  ]
  const partitions = [{ topic, partition: 0 }]
  const calls: Record<string, readonly [(given: never) => Promise<unknown>, ...unknown[]]> = {
    'deadLetters.retry': [async (given) => admin.deadLetters.retry(topic, given), ...letters],
    'deadLetters.delete': [async (given) => admin.deadLetters.delete(topic, given), ...letters],
    'scheduled.cancel': [
      async (given) => admin.scheduled.cancel(scheduleId, given),
      { topics: ['jobs'] },
    ],
    'scheduled.deliverNow': [
      async (given) => admin.scheduled.deliverNow(scheduleId, given),
      dryRun,
    ],
    'acls.list': [async (given) => admin.acls.list(given), { principle: 'User:x' }],
    'acls.remove filter': [
      async (given) => admin.acls.remove(given),
      { principle: 'User:x' },
      { resourceName: 'x' },
      { principal: null },
      { principal: undefined },
      [{ principal: 'User:x' }],
    ],
    'acls.remove': [async (given) => admin.acls.remove({}, given), dryRun],
    'groups.resetOffsets': [
      async (given) => admin.groups.resetOffsets('g', 'latest', given),
      { topics: ['jobs'] },
      { dryrun: true },
    ],
    'groups.deleteOffsets': [
      async (given) => admin.groups.deleteOffsets('g', topic, given),
      { partitions: [0] },
    ],
    'groups.delete': [async (given) => admin.groups.delete('g', given), dryRun],
    'queues.purge': [
      async (given) => admin.queues.purge(topic, given),
      undefined,
      'g',
      {},
      { group: 'g', partitions: [0] },
      { group: 'g', dryrun: true },
      { group: 'g', dryRun: 'true' },
      { group: 'g', scheduled: 'false' },
    ],
    'queues.pause': [async (given) => admin.queues.pause('g', given), dryRun, { topic }],
    'queues.resume': [async (given) => admin.queues.resume('g', given), dryRun],
    'queues.setLimits': [
      async (given) => admin.queues.setLimits('g', { concurrency: 1 }, given),
      dryRun,
    ],
    'schemas.delete': [async (given) => admin.schemas.delete('s', given), { versions: [2] }, 2],
    'quotas.set owner': [
      async (given) => admin.quotas.set(given, { producer_byte_rate: undefined }),
      { user: 'ann', clientID: 'x' },
    ],
    'reassignments.cancel': [
      async (given) => admin.reassignments.cancel(partitions, given),
      dryRun,
    ],
    'reassignments.cancel partitions': [
      async (given) => admin.reassignments.cancel(given),
      [{ topic }],
    ],
    'transactions.abort': [async (given) => admin.transactions.abort('t', given), dryRun],
    'users.remove': [
      async (given) => admin.users.remove('ann', given),
      { mechanism: 'SCRAM-SHA-256' },
    ],
    'mirrors.promote': [
      async (given) => admin.mirrors.promote(given),
      { topic: 'orders' },
      { topics: ['orders'] },
      { now: 'false' },
      'orders',
      dryRun,
    ],
    'tables.resume': [async (given) => admin.tables.resume('orders', given), dryRun],
    'tables.erase': [async (given) => admin.tables.erase('orders', given), dryRun],
    'tables.rebuild': [async (given) => admin.tables.rebuild('orders', given), dryRun],
    'tables.delete': [async (given) => admin.tables.delete('orders', given), dryRun],
    'mirrors.restart': [async (given) => admin.mirrors.restart('orders', given), dryRun],
    'mirrors.restart topics': [
      async (given) => admin.mirrors.restart(given),
      undefined,
      ['orders'],
    ],
    'mirrors.stop': [
      async (given) => admin.mirrors.stop(given),
      { topics: 'orders' },
      'kafka:9092',
    ],
    electLeaders: [async (given) => admin.electLeaders(undefined, given), { topic }],
    demoteBroker: [async (given) => admin.demoteBroker(9, given), dryRun],
    reinstateBroker: [async (given) => admin.reinstateBroker(9, given), dryRun],
    unregisterBroker: [async (given) => admin.unregisterBroker(9, given), dryRun],
    'deleteRecords deletions': [
      async (given) => admin.deleteRecords(topic, given),
      [{ topic: 'other', partition: 0, before: 'end' }],
      [{ partition: 0, offset: 1 }],
    ],
    deleteRecords: [
      async (given) => admin.deleteRecords(topic, [{ partition: 0, before: 'end' }], given),
      dryRun,
    ],
    deleteTopic: [async (given) => admin.deleteTopic(topic, given), { validateOnly: true }],
  }
  for (const [name, [call, ...inputs]] of Object.entries(calls))
    for (const given of inputs) {
      const outcome = await call(given as never).catch((cause: unknown) => cause)
      expect
        .soft(outcome, `${name} ${JSON.stringify(given)}`)
        .toMatchObject({ code: 'INVALID_ARGUMENT' })
    }
  await cluster.advance(500)
  expect(await state()).toEqual(before)
})

test('the reason of a dead-letter record lists each error of the cause chain once', () => {
  const rejected = new Error('connect ECONNREFUSED')
  expect(reasonOf(new TypeError('fetch failed', { cause: rejected }))).toBe(
    'fetch failed: connect ECONNREFUSED',
  )
  rejected.cause = new Error(`retry: ${rejected.message}`, { cause: rejected })
  expect(reasonOf(rejected.cause)).toBe('retry: connect ECONNREFUSED')
})
