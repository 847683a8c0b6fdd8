/** Tests how `client.jobs` creates a queue, and what happens when processes declare it differently. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client, type JobQueueOptions } from '../../../../../src/app/sdk/index.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { secured } from '../schedule/schedule-fixture.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'

const settings = {
  'scheduled.topic.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 1,
}
const priorities = { high: 4, normal: 1 }
const warnings: string[] = []
let cluster: TestCluster
let client: Client

beforeAll(async () => {
  cluster = await startCluster(2, { settings })
  client = cluster.client({ logger: warningsTo(({ reason }) => warnings.push(String(reason))) })
})

afterAll(async () => {
  await client.close()
  await cluster.close()
})

const orderBy = String
const shared = {
  orderBy,
  priorities,
  concurrency: 3,
  rateLimit: { max: 5, intervalMs: 1000 },
  retry: { attempts: 2 },
  results: true,
  deduplicationWindowMs: 1000,
  ttlMs: 60_000,
} satisfies Required<
  Omit<JobQueueOptions, 'version' | 'schema' | 'partitions' | 'adopt' | 'signal' | 'timeoutMs'>
>

const limitsOf = async (name: string) => client.admin.queues.limits(name)

test.each(Object.keys(shared))('a declaration without %s is rejected by name', async (name) => {
  await client.jobs('same', shared)
  await client.jobs('same', { ...shared, priorities: { normal: 1, high: 4 } })
  await expect(client.jobs('same', { ...shared, [name]: undefined })).rejects.toThrow(
    `other options: ${name} is not set here`,
  )
  expect(await limitsOf('same')).toEqual({
    isPaused: false,
    concurrency: 3,
    rateLimit: shared.rateLimit,
    keyConcurrency: 1,
  })
})

test('of concurrent declarations, only those that equal the stored one succeed', async () => {
  for (const version of [1, 2]) {
    const declared = [1, 2, 3, 1, 2, 3].map(async (concurrency) => {
      await using own = cluster.client()
      await own.jobs('race', { version, concurrency })
      return concurrency
    })
    const won = (await Promise.allSettled(declared)).flatMap((one) =>
      one.status === 'fulfilled' ? one.value : [],
    )
    const { concurrency } = await limitsOf('race')
    expect(won).toEqual([concurrency, concurrency])
  }
})

test('no deployment or rollback undoes a pause, or silently changes an operator’s limit', async () => {
  const queue = await client.jobs('deploy', { concurrency: 10 })
  await queue.pause()
  await client.admin.queues.setLimits('deploy', { concurrency: 2 })
  const steps = [
    [{ concurrency: 10 }, { concurrency: 2 }, 'keeps the limits that an operator'],
    [
      { version: 2, concurrency: 10, orderBy },
      { concurrency: 2, keyConcurrency: 1 },
      'keeps the limits that an operator',
    ],
    [{ version: 3, concurrency: 20 }, { concurrency: 20 }, 'replaces limits that an operator'],
    [{ concurrency: 10 }, { concurrency: 20 }, 'newer definition'],
  ] as const
  for (const [options, limits, warning] of steps) {
    warnings.length = 0
    await client.jobs('deploy', options)
    expect(await limitsOf('deploy')).toEqual({ isPaused: true, ...limits })
    expect(warnings.join()).toContain(warning)
  }
})

test('limits from before the first declaration need a higher version to change', async () => {
  await client.admin.queues.setLimits('older', { concurrency: 2 })
  await expect(client.jobs('older', { concurrency: 5 })).rejects.toThrow('version: 2')
  await client.jobs('older', { concurrency: 5, version: 2 })
  expect(await limitsOf('older')).toMatchObject({ concurrency: 5 })
})

test('a process without options uses the stored ones, and drains a removed level', async () => {
  const job = await (
    await client.jobs('levels', { priorities, results: true })
  ).add(2, { priority: 'high' })
  await client.jobs('levels', { version: 2, results: true })
  await using _worker = (await client.jobs('levels')).work(({ priority }) => priority)
  expect(await job.result()).toBe('high')
})

test('a schedule that changes its priority exists once, and stays paused', async () => {
  const queue = await client.jobs('nightly', { priorities, orderBy })
  await queue.schedule('a', { cron: '@yearly', value: 1, skipIfUnfinished: true })
  await client.admin.schedules.pause('nightly', 'a')
  await queue.schedule('a', { cron: '@yearly', value: 1, priority: 'high' })
  expect(await queue.schedules()).toMatchObject([
    { topic: 'nightly.priority.high', isPaused: true },
  ])
  expect([await queue.unschedule('a'), await queue.unschedule('a')]).toEqual([true, false])
})

test('invalid input is rejected by name, and adds nothing', async () => {
  await client.admin.createTopic('compacted', { config: { 'cleanup.policy': 'compact' } })
  const queue = await client.jobs<{ key?: string }>('strict', {
    orderBy: ({ key }) => key as string,
  })
  const value = { key: 'a' }
  const producer = client.producer({ transactionalId: 'strict' })
  const cases: Record<string, () => Promise<unknown>> = {
    'is compacted': async () => client.jobs('compacted', { adopt: true }),
    'not a queue name': async () => client.jobs('a b'),
    reserved: async () => client.jobs('strict.dead'),
    'use rateLimit': async () => client.jobs('other', { limiter: {} } as never),
    'including orderBy': async () => (await client.jobs('strict')).add(value),
    'must return a string': async () => queue.addMany([value, {}]),
    'no priority high': async () =>
      queue.addMany([value, value], (_, at) => ({ priority: ['normal', 'high'][at] })),
    'the same ID': async () => queue.addMany([value, value], { uniqueId: 'a' }),
    'use delayMs': async () => queue.add(value, { delay: 5 } as never),
    'uniqueId must': async () => queue.add(value, { uniqueId: '' }),
    deduplicationWindowMs: async () => queue.add(value, { deduplicationId: 'a' }),
    'has orderBy': async () =>
      producer.transaction(async (transaction) => queue.add(value, { transaction, uniqueId: 'a' })),
    'results: true': async () => queue.result('0-0'),
    'no option dryRun': async () => queue.purge({ dryRun: true } as never),
  }
  for (const [message, call] of Object.entries(cases)) await expect(call()).rejects.toThrow(message)
  expect(await queue.counts()).toMatchObject({ scheduled: 0, waiting: 0 })
})

test('a process that may not read its queue adds jobs only once retention spares them', async () => {
  await using own = await startCluster(1, { settings: { ...settings, ...secured } })
  const resource = { principal: 'User:ann', name: 'mails', patternType: 'prefixed' } as const
  await own.client().admin.acls.add([
    { ...resource, resourceType: 'group', operation: 'alter-configs' },
    ...(['create', 'write', 'describe-configs'] as const).map((operation) => ({
      ...resource,
      resourceType: 'topic' as const,
      operation,
    })),
  ])
  await using ann = own.client({ clientId: 'User:ann' })
  const add = async (): Promise<unknown> => (await ann.jobs('mails', { results: true })).add('x')
  for (const _ of ['creates', 'opens'])
    await expect(add()).rejects.toThrow('without which retention deletes its jobs')
  const queue = await own.client().jobs('mails', { results: true })
  await add()
  await own.advance(8 * 86_400_000)
  expect((await queue.counts()).waiting).toBe(1)
})
