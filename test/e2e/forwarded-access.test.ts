/**
 * A node forwards the calls of its JSON API with its own credentials. These tests make each call through all three nodes,
 * of which at most one decides it, and expect the caller's ACLs to apply on each.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { type NewAcl } from '../../src/client/admin/security-admin.ts'
import { sdkDeadLetterHeaders } from '../../src/protocol/core/record/dead-letter-headers.ts'
import { encodeScheduleHeader } from '../../src/protocol/core/record/schedule-header.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

type Grant = readonly [NewAcl['operation'], NewAcl['resourceType'], name: string]

const password = 'secret'
const polling = { timeout: 60_000, interval: 200 }
const denied = /^403 \w+_AUTHORIZATION_FAILED/
const once = { partitions: 1, results: true, retry: { attempts: 1 } }
const retry = 'POST /topics/{topic}/queue/retry'
const remove = 'POST /topics/{topic}/queue/delete'

let running: TemporaryCluster
let root: Client

beforeAll(async () => {
  const set = [
    longFetchTimeout,
    'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:admin',
    'offsets.topic.num.partitions=1',
    'scheduled.topic.num.partitions=1',
    'share.coordinator.state.topic.num.partitions=1',
  ]
  running = await startTemporaryCluster({ set })
  const sasl = { username: 'admin', password }
  root = new Client({ bootstrap: running.bootstrap, sasl, requestTimeoutMs: 60_000 })
})

afterAll(async () => {
  await root.close()
  await running[Symbol.asyncDispose]()
})

/** Adds ACLs to a user, and returns its API on each node. */
async function apisOf(user: string, ...grants: readonly Grant[]): Promise<readonly WebApi[]> {
  if (grants.length > 0) {
    const principal = `User:${user}`
    await root.admin.users.set(user, password)
    await root.admin.acls.add(
      grants.map(([operation, resourceType, name]) => ({
        principal,
        operation,
        resourceType,
        name,
      })),
    )
  }
  await waitForMetadata(root)
  return running.status.nodes.map(({ http }) => new WebApi(http, `${user}:${password}`))
}

function fail(): never {
  throw new Error('SECRET')
}

test('a flow is shown and changed only with ACLs on its queues', async () => {
  const [books, pages] = [await root.jobs('books', once), await root.jobs('pages', once)]
  await using _worker = pages.work(fail)
  const { id } = await books.add('book', { children: [pages.job('page')] })
  await expect(books.result(id)).rejects.toThrow('SECRET')
  const all = { name: 'books.dead', input: { all: true } }
  const job = { name: 'books', input: { group: 'books', id } }
  for (const api of await apisOf('ann', ['read', 'topic', 'books.dead'])) {
    expect((await api.call('GET /topics/{topic}/queue', { name: all.name })).dead.count).toBe(0)
    await expect(api.call(remove, all)).rejects.toThrow('no matching dead-letter record')
  }
  for (const api of await apisOf('ann', ['read', 'topic', 'books'], ['read', 'group', 'books'])) {
    const status = JSON.stringify(await api.call('GET /topics/{topic}/jobs/status', job))
    expect(status).toContain('a child has failed')
    expect(status).not.toMatch(/SECRET|pages/)
    for (const endpoint of [retry, remove] as const)
      for (const options of [all, { ...all, dryRun: true } as const])
        await expect(api.call(endpoint, options)).rejects.toThrow(denied)
    for (const options of [job, { ...job, dryRun: true } as const]) {
      await expect(api.call('POST /topics/{topic}/jobs/cancel', options)).rejects.toThrow(denied)
      await expect(api.call('POST /topics/{topic}/jobs/retry', options)).rejects.toThrow(denied)
    }
  }
  expect(await books.flow(id)).toMatchObject([{ state: 'dead' }, { state: 'dead' }])
  const [api] = await apisOf('ann', ['read', 'topic', 'pages'], ['read', 'group', 'pages'])
  expect(await api.call(remove, all)).toMatchObject({ summary: 'Deleted 1 dead-letter record.' })
})

test('dead jobs of flows are counted without a record, and a deletion names those that it keeps', async () => {
  const [films, scenes] = [await root.jobs('films', once), await root.jobs('scenes', once)]
  await using _worker = films.work(fail)
  const { id } = await films.add('film', { children: [films.job('title'), scenes.job('healthy')] })
  await expect(films.result(id)).rejects.toThrow('SECRET')
  const [api] = await apisOf('admin')
  await expect
    .poll(async () => api.call('GET /dead-letters', { input: { topic: 'films' } }), polling)
    .toEqual([{ topic: 'films.dead', count: 2, isExact: true }])
  const all = { name: 'films.dead', input: { all: true } }
  const {
    summary,
    previewId = '',
    snapshot = '',
  } = await api.call(remove, { ...all, dryRun: true })
  expect(summary).toMatch(/^Deletes 1 dead-letter record\. Keeps 1 job\. .*sluice job cancel/)
  await api.call(remove, { ...all, input: { all: true, snapshot }, confirms: { previewId } })
  await expect(api.call(remove, all)).rejects.toThrow(/^400 .*sluice job cancel/)
  expect((await films.flow(id))?.map(({ state }) => state)).toEqual([
    'dead',
    'cancelled',
    'waiting',
  ])
})

test('the value of a delayed job needs Read on the topic of its priority level', async () => {
  const mail = await root.jobs('mail', { ...once, priorities: { high: 2, normal: 1 } })
  const { id } = await mail.add('SECRET', { priority: 'high', delayMs: 3_600_000 })
  const job = { name: 'mail', input: { group: 'mail', id } }
  const statusesOf = async (apis: readonly WebApi[]) =>
    Promise.all(
      apis.map(async (api) =>
        api.call('GET /topics/{topic}/jobs/status', job).then(JSON.stringify, String),
      ),
    )
  const grants: Grant[] = [
    ['read', 'topic', 'mail'],
    ['read', 'group', 'mail'],
    ['describe', 'topic', '*'],
    ['describe-configs', 'topic', '*'],
  ]
  for (const status of await statusesOf(await apisOf('bob', ...grants)))
    expect(status).not.toContain('SECRET')
  for (const status of await statusesOf(await apisOf('bob', ['read', 'topic', '*'])))
    expect(status).toContain('SECRET')
})

test('the history of a group names only the topics that the caller may describe', async () => {
  await root.admin.createTopic('salaries', { partitions: 1 })
  await root.producer().send('salaries', { value: 'one' })
  await using consumer = root.consumer({ group: 'payroll', from: 'earliest' })
  await consumer.subscribe('salaries').next()
  const historyOf = async (api: WebApi) =>
    JSON.stringify(await api.call('GET /why', { input: { type: 'group', name: 'payroll' } }))
  for (const api of await apisOf('admin')) expect(await historyOf(api)).toContain('salaries')
  for (const api of await apisOf('eve', ['describe', 'group', 'payroll']))
    expect(await historyOf(api)).not.toContain('salaries')
})

test('a retried dead-letter record cannot replace the scheduled record of another user', async () => {
  for (const name of ['calls', 'calls.dead']) await root.admin.createTopic(name, { partitions: 1 })
  await using producer = root.producer()
  await producer.send('calls', { value: 'own', deduplicationId: 'a', delayMs: 3_600_000 })
  const due = { kind: 'delay', ms: 0, keepsTimestamp: false } as const
  const target = { topic: 'calls', partition: 0, metadataOffset: 0 }
  const origin = { reason: 'failed', topic: '__scheduled', partition: 0, offset: 0, group: '' }
  for (const deduplication of [
    { id: 'a', ifPending: 'replace' },
    { id: 'b', ifPending: 'keep', scope: 'alias' },
  ] as const) {
    const first = encodeScheduleHeader({ ...due, ...target, deduplication })
    const headers = [first, ...sdkDeadLetterHeaders(origin, {})]
    await producer.send('calls.dead', { value: '0', headers })
  }
  const grants = ['calls.dead', 'calls.dead.settled'].map((name): Grant => ['all', 'topic', name])
  for (const api of await apisOf('joe', ...grants, ['write', 'topic', 'calls']))
    for (const id of ['0@0', '0@1'])
      await expect(
        api.call(retry, { name: 'calls.dead', input: { id, allGroups: true } }),
      ).rejects.toThrow('accepts records only from the SDK')
  expect(await root.admin.scheduled.list('calls')).toHaveLength(1)
})

test('a dry run needs the ACLs of its change, and a retry of a unique job needs no Read on its queue', async () => {
  const bills = await root.jobs('bills', once)
  const worker = bills.work(fail)
  for (const uniqueId of ['a', 'b', 'c']) await bills.add('bill', { uniqueId })
  await expect.poll(async () => (await bills.counts()).dead, polling).toBe(3)
  await worker.close()
  const preview = { name: 'bills.dead', input: { all: true }, dryRun: true } as const
  const [first] = await apisOf('kim', ['read', 'topic', 'bills.dead'], ['describe', 'topic', '*'])
  await expect(first.call(remove, preview)).rejects.toThrow(/^403 .*bills\.dead\.settled/s)
  const settled = 'bills.dead.settled'
  await apisOf('kim', ['read', 'topic', settled], ['write', 'topic', settled])
  await expect(first.call(remove, preview)).rejects.toThrow(/^403 .*permission create/s)
  await apisOf('kim', ['create', 'cluster', 'kafka-cluster'])
  expect(await first.call(remove, preview)).toMatchObject({ isDone: false })
  const forAll = { ...preview, input: { all: true, allGroups: true } }
  await expect(first.call(retry, forAll)).rejects.toThrow(/^403 .*permission write/s)
  const apis = await apisOf('kim', ['write', 'topic', 'bills'])
  expect(await first.call(retry, forAll)).toMatchObject({ isDone: false })
  expect((await root.admin.listTopics()).map(({ name }) => name)).not.toContain(settled)
  for (const [at, api] of apis.entries()) {
    const input = { id: `0@${at}`, allGroups: true }
    expect(await api.call(retry, { name: 'bills.dead', input })).toMatchObject({
      summary: 'Retried 1 dead-letter record.',
    })
  }
})
