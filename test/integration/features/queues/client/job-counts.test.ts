/** Tests that every count of a queue's jobs leaves out each kind of offset without a job, or says that it does not. */
import { expect, test } from 'vitest'
import { type Transaction } from '../../../../../src/app/sdk/index.ts'
import { present } from '../../../../../src/base/assert.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { StorageFault } from '../../../../../src/ports/fault.ts'
import { storeSettings } from '../../tiered-storage/tiered/tiered-fixture.ts'
import { interceptedClient } from '../../../client/start-cluster.ts'
import { group, jobs, numbers } from './jobs.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'
import { type Broker } from '../../../../../src/log/broker/broker.ts'
import { type GroupPosition } from '../../../../../src/log/broker/broker-services.ts'
import { type Sample } from '../../../../../src/ports/telemetry.ts'

const topic = { type: 'topic', name: 'jobs' } as const
const quick = { ...group, quick: true }
const none = {
  scheduled: 0,
  waiting: 0,
  running: 0,
  retrying: 0,
  completed: 0,
  dead: 0,
  cancelled: 0,
}
const settings = {
  ...storeSettings,
  'log.retention.check.interval.ms': 1000,
  'log.cleaner.backoff.ms': 500,
}

async function startIdle(options: Parameters<typeof startQueue>[0] = {}): Promise<QueueFixture> {
  const on = await startQueue({ partitions: 2, settings, ...options })
  const stop = on.work()
  await on.cluster.advance(2000)
  await stop()
  return on
}

function brokersOf({ cluster }: QueueFixture) {
  const { cluster: nodes } = cluster.parts()
  return nodes.nodes.flatMap((node) => nodes.partsOf(node)?.broker() ?? [])
}

function logsOf(on: QueueFixture) {
  return brokersOf(on).flatMap((broker) =>
    [...broker.hosted()].flatMap(({ topicName, log }) => (topicName === 'jobs' ? log : [])),
  )
}

/** Writes one batch with these keys to each of the two partitions. */
async function send(sender: Pick<Transaction, 'send'>, keys: readonly string[]): Promise<void> {
  const value = 'compressible'.repeat(50)
  await Promise.all(
    [0, 1].flatMap((partition) =>
      keys.map(async (key) => sender.send(jobs, { partition, key, value })),
    ),
  )
}

/** Each partition gets these offsets: 3 aborted, 2 committed, a marker, 1 plain, 1 aborted and a marker. */
async function interleave(on: QueueFixture, whileOpen?: () => Promise<void>): Promise<void> {
  const aborted = on.client.producer({ transactionalId: 'outer' }).transaction(async (outer) => {
    await send(outer, numbers(3))
    await on.client
      .producer({ transactionalId: 'inner' })
      .transaction(async (inner) => send(inner, ['a', 'b']))
    await on.cluster.advance(100)
    await send(on.producer, ['c'])
    await send(outer, ['3'])
    await whileOpen?.()
    throw new Error('abort')
  })
  await expect(aborted).rejects.toThrow(/^abort$/)
}

async function keysIn(
  on: QueueFixture,
  state: 'waiting' | 'retrying' | 'completed',
): Promise<string> {
  const listed = await on.queues.listJobs(jobs, { ...group, state })
  return listed.map(({ key }) => new TextDecoder().decode(key)).join('')
}

async function waitingJobs(
  broker: Broker,
  positions: readonly GroupPosition[],
): Promise<readonly Sample[]> {
  const metrics = await broker.serviceGroupMetrics(positions)
  const found = metrics.find(({ name }) => name === 'sluice_share_group_waiting_jobs')
  return present(found, 'the metric of waiting jobs').samples
}

async function metricOf(on: QueueFixture): Promise<readonly number[]> {
  const scrapes = Promise.all(
    brokersOf(on).map(async (broker) => waitingJobs(broker, await broker.groupPositions())),
  )
  await on.cluster.advance(2000)
  return (await scrapes).flat().map(({ value }) => value)
}

/** A worker acquires all jobs, and its locks expire before it has acknowledged anything. */
async function crashWhileHolding(on: QueueFixture): Promise<void> {
  let hasCrashed = false
  await using client = interceptedClient(on.cluster, async (api, forward) => {
    if (api === 'share-fetch' && hasCrashed) return reject('BROKER_NOT_AVAILABLE', 'crashed')
    const outcome = await forward()
    hasCrashed ||= api === 'share-fetch' && JSON.stringify(outcome).includes('deliveryCount')
    return outcome
  })
  const queue = client.queue(jobs, { ...group, lockMs: 2000, stopTimeoutMs: 10 })
  const running = queue.run(() => undefined, { concurrency: 100 })
  await on.cluster.advance(10_000)
  await Promise.allSettled([queue.close(), running])
}

/** Each job's key is one letter. */
async function expectWaiting(on: QueueFixture, keys: string): Promise<void> {
  expect(await on.queues.countJobs(jobs, group)).toEqual({ ...none, waiting: keys.length })
  expect(await keysIn(on, 'waiting')).toBe(keys)
  const { jobCount, isApproximate } = await on.queues.purge(jobs, { ...group, dryRun: true })
  expect([jobCount, isApproximate]).toEqual([keys.length, undefined])
  expect(await metricOf(on)).toEqual([keys.length])
}

test('counts, lists, a purge and the metric agree through transactions, a failover and a deletion', async () => {
  await using on = await startIdle({ brokers: 3 })
  await interleave(on, async () => expectWaiting(on, 'aabbcc'))
  await on.client.producer({ transactionalId: 'last' }).transaction(async (last) => {
    await send(last, ['d'])
    await expectWaiting(on, 'aabbcc')
  })
  await expectWaiting(on, 'aabbccdd')
  await on.cluster.kill(await on.cluster.leaderOf(jobs, 0))
  await expectWaiting(on, 'aabbccdd')
  await on.admin.deleteRecords(
    'jobs',
    [0, 1].map((partition) => ({ partition, before: 4 })),
  )
  await expectWaiting(on, 'bbccdd')
  // Only the jobs with a retry have a status.
  on.work(({ key }, { attempt }) => {
    if (key === 'c' && attempt === 1) throw new Error('once')
  })
  await on.untilSeen(8)
  await on.cluster.advance(1000)
  expect(await on.queues.countJobs(jobs, group)).toEqual({ ...none, completed: 6 })
  expect(await keysIn(on, 'completed')).toBe('ddccbb')
})

test.each(['none', 'gzip'] as const)(
  'compaction within a batch lowers the counts, also after a worker has crashed, compression %s',
  async (compression) => {
    await using on = await startIdle()
    await interleave(on)
    await send(on.client.producer({ compression }), ['x', 'a', 'y', 'a', 'z'])
    await expectWaiting(on, 'aabbccxxaayyaazz')
    await on.admin.alterConfig(topic, {
      'cleanup.policy': 'compact',
      'max.compaction.lag.ms': '1000',
    })
    await on.cluster.advance(3000)
    await send(on.producer, ['e'])
    await on.cluster.waitUntil(() => logsOf(on).every((log) => log.cleanedTo() >= 14))
    await on.cluster.advance(1000)
    await expectWaiting(on, 'bbccxxyyaazzee')
    await crashWhileHolding(on)
    expect(await on.queues.countJobs(jobs, group)).toEqual({ ...none, retrying: 14 })
    expect(await keysIn(on, 'retrying')).toBe('bbccxxyyaazzee')
    expect(await on.queues.purge(jobs, { ...group, dryRun: true })).toMatchObject({ jobCount: 14 })
  },
)

test('jobs that only the object store has are counted, but not for a scrape or a poll', async () => {
  await using on = await startIdle()
  await on.admin.alterConfig(topic, {
    'remote.storage.enable': 'true',
    'local.retention.ms': '100',
  })
  await interleave(on)
  await on.cluster.waitUntil(() => logsOf(on).every((log) => log.startOffset() === 9), {
    timeoutMs: 120_000,
  })
  await send(on.producer, ['d'])
  expect(await metricOf(on)).toEqual([])
  expect(await on.queues.countJobs(jobs, quick)).toMatchObject({ approximate: ['waiting'] })
  await expectWaiting(on, 'aabbccdd')
  expect(await on.queues.countJobs(jobs, quick)).toEqual({ ...none, waiting: 8 })
})

test('a scrape or a poll does not read a long log, but continues a count of it', async () => {
  await using on = await startIdle()
  await interleave(on)
  for (const log of logsOf(on)) {
    const segments = log.segments.bind(log)
    log.segments = () => segments().map((segment) => ({ ...segment, bytes: 2 ** 30 }))
  }
  expect(await metricOf(on)).toEqual([])
  expect(await on.queues.countJobs(jobs, quick)).toEqual({
    ...none,
    waiting: 18,
    approximate: ['waiting'],
  })
  await expectWaiting(on, 'aabbcc')
  await send(on.producer, ['d'])
  expect(await metricOf(on)).toEqual([8])
  await expect(on.queues.countJobs(jobs, { ...group, quick: 1 as never })).rejects.toThrow(
    /quick is 1/,
  )
})

test('a leader that hangs does not remove the metric of other queues', async () => {
  await using on = await startIdle({
    brokers: 3,
    partitions: 3,
    settings: {
      'offsets.topic.num.partitions': 1,
      'share.coordinator.state.topic.replication.factor': 1,
    },
  })
  const coordinators = [
    await on.cluster.leaderOf('__consumer_offsets', 0),
    await on.cluster.leaderOf('__share_group_state', 0),
  ]
  const hung = present(
    [1, 2, 3].find((id) => !coordinators.includes(id)),
    'a third broker',
  )
  const healthy: string[] = []
  for (const name of ['a', 'b', 'c']) {
    await (await on.client.jobs(name, { partitions: 1 })).add(name)
    if ((await on.cluster.leaderOf(name, 0)) !== hung) healthy.push(name)
  }
  const scraped = await Promise.all(
    brokersOf(on).map(async (broker) => ({ broker, positions: await broker.groupPositions() })),
  )
  const { broker, positions } = present(
    scraped.find((one) => one.positions.length > 0),
    'the coordinator',
  )
  on.cluster.pause(hung)
  // These are the positions of a scrape during the hang, without the time that it would give the failover.
  const scrape = waitingJobs(
    broker,
    positions.map(({ missedCount = 0, ...one }) =>
      healthy.includes(one.topic) ? { ...one, missedCount } : one,
    ),
  )
  await on.cluster.advance(3000)
  on.cluster.resume(hung)
  expect(healthy).not.toEqual([])
  expect((await scrape).map(({ value }) => value)).toEqual(healthy.map(() => 1))
})

test('an unfinished count is a marked upper limit, later ones continue it, and polling reads nothing again', async () => {
  await using on = await startIdle()
  await interleave(on)
  const log = present(logsOf(on)[0], 'a log')
  const read = log.read.bind(log)
  const starts: number[] = []
  log.read = () => {
    throw new StorageFault('io', 'the disk fails')
  }
  await on.cluster.advance(100)
  expect(await on.queues.countJobs(jobs, group)).toEqual({
    ...none,
    waiting: 3 + 9,
    approximate: ['waiting'],
  })
  expect(await on.queues.purge(jobs, { ...group, dryRun: true })).toMatchObject({
    isApproximate: true,
  })
  expect(await metricOf(on)).toEqual([])
  log.read = async (query) => {
    starts.push(query.from)
    await on.sleep(900)
    return read({ ...query, bytesMax: 1 })
  }
  expect(await on.queues.countJobs(jobs, { ...group, timeoutMs: 1000 })).toMatchObject({
    approximate: ['waiting'],
  })
  for (let poll = 0; poll < 3; poll++)
    expect(await on.queues.countJobs(jobs, group)).toEqual({ ...none, waiting: 6 })
  expect(starts).toEqual([0, 3, 5, 6, 7, 8])
})

test('a state is approximate if it was not requested as exact, or if the broker ignores that request', async () => {
  await using on = await startIdle()
  await interleave(on)
  await on.cluster.advance(100)
  const offsets = { ...none, waiting: 18, approximate: ['waiting'] }
  expect(await on.queues.countJobs(jobs, { ...group, exact: ['running'] })).toEqual(offsets)
  await expect(on.queues.countJobs(jobs, { ...group, exact: ['active'] as never })).rejects.toThrow(
    /exact is \["active"]/,
  )
  await using client = interceptedClient(on.cluster, async (_, forward, request) => {
    delete (request as { listing?: { exactStates?: unknown } }).listing?.exactStates
    return forward()
  })
  expect(await client.admin.queues.countJobs(jobs, group)).toEqual(offsets)
})

test('an aborted job does not exist, also behind an open transaction', async () => {
  await using on = await startIdle()
  const add = async (to: Pick<Transaction, 'send'>): Promise<string> =>
    (await to.send(jobs, { partition: 1, key: 'k', value: 'v' })).id
  await on.client.producer({ transactionalId: 'outer' }).transaction(async (outer) => {
    const ids = [await add(outer)]
    const aborted = on.client.producer({ transactionalId: 'inner' }).transaction(async (inner) => {
      ids.push(await add(inner))
      throw new Error('abort')
    })
    await expect(aborted).rejects.toThrow(/^abort$/)
    await on.cluster.advance(100)
    ids.push(await add(on.producer))
    const found = await Promise.all(ids.map(async (id) => on.queues.getJob(jobs, id, group)))
    expect(found.map((job) => job?.state)).toEqual(['waiting', undefined, 'waiting'])
    expect(await on.queues.cancelJob(jobs, ids[1], group)).toEqual({ isCancelled: false })
  })
  expect(await on.queues.countJobs(jobs, group)).toEqual({ ...none, waiting: 2 })
})
