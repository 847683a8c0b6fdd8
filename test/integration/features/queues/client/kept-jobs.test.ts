/** A failed job is kept until someone retries or deletes it, and a full queue rejects new jobs instead of losing old ones. */
import { describe, expect, test } from 'vitest'
import { type Client, RetryAfterError, serde, topic } from '../../../../../src/app/sdk/index.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { storeSettings } from '../../tiered-storage/tiered/tiered-fixture.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { sample } from '../../../../sample.ts'

const [minuteMs, dayMs] = [60_000, 86_400_000]
const monthMs = 31 * dayMs
const mails = topic('mails', { value: serde.json<number>() })
const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index)
const quiet = { logger: warningsTo(() => undefined) }

/** The test checks what the run does. A failure of the run shows there. */
function start(run: Promise<void>): void {
  run.catch(() => undefined)
}

function fail(): never {
  throw new Error('the mail server is down')
}

async function storedCount({ admin }: Client, name: string): Promise<number> {
  const sumOf = async (type: 'earliest' | 'latest'): Promise<number> =>
    (await admin.listOffsets(name, { type })).reduce((sum, { offset = 0 }) => sum + offset, 0)
  return (await sumOf('latest')) - (await sumOf('earliest'))
}

async function fill(client: Client, count: number): Promise<void> {
  await client.admin.createTopic(mails, { partitions: 3 })
  await using producer = client.producer()
  for (const value of numbers(count)) await producer.send(mails, { value, partition: value % 3 })
}

/** Each dead-letters the jobs of `mails`, and returns the dead-letter topic. */
const sources: Record<string, (client: Client, signal: AbortSignal) => Promise<string>> = {
  'client.queue without options': async (client, signal) => {
    start(client.queue(mails, { group: 'send' }).run(fail, { signal }))
    return Promise.resolve('mails.send.dead')
  },
  'client.queue with a group that no topic name can hold': async (client, signal) => {
    start(client.queue(mails, { group: 'send mail/ü' }).run(fail, { signal }))
    return Promise.resolve('mails.send_mail__.dead')
  },
  'client.queue with retention configs on its own topic': async (client, signal) => {
    const config = { 'retention.ms': '1000', 'retention.bytes': '1', 'segment.ms': '1000' }
    await client.admin.createTopic('failed', { config })
    start(client.queue(mails, { group: 'send' }).run(fail, { signal, deadLetter: 'failed' }))
    return 'failed'
  },
  'consumer.run': async (client, signal) => {
    await client.admin.createTopic('failed')
    const consumer = client.consumer({ group: 'send', from: 'earliest' })
    start(consumer.run(mails, fail, { signal, deadLetter: 'failed' }))
    return 'failed'
  },
  'a transactional run': async (client, signal) => {
    await client.admin.createTopic('failed')
    const transaction = client.producer({ transactionalId: 'send' })
    const consumer = client.consumer({ group: 'send', from: 'earliest' })
    start(consumer.run(mails, fail, { signal, deadLetter: 'failed', transaction }))
    return 'failed'
  },
  'a tiered topic': async (client, signal) => {
    const config = { 'remote.storage.enable': 'true', 'local.retention.ms': '1000' }
    await client.admin.createTopic('failed', { config })
    start(client.queue(mails, { group: 'send' }).run(fail, { signal, deadLetter: 'failed' }))
    return 'failed'
  },
}

async function deadLettered(
  cluster: TestCluster,
  source: (typeof sources)[string],
): Promise<string> {
  await using client = cluster.client(quiet)
  await fill(client, 20)
  const stop = new AbortController()
  const name = await source(client, stop.signal)
  await cluster.advance(minuteMs)
  stop.abort()
  await cluster.advance(5000)
  return name
}

describe('dead letters', () => {
  test.each(sample(Object.entries(sources)))(
    'those of %s outlast retention until they are deleted',
    async (title, source) => {
      // The testkit skips no time in a cluster with tiered storage.
      const isTiered = title.includes('tiered')
      const settings = {
        ...storeSettings,
        'log.retention.ms': 20_000,
        'log.retention.check.interval.ms': 5000,
      }
      const waitMs = isTiered ? minuteMs : monthMs
      await using cluster = await startCluster(3, isTiered ? { settings } : {})
      const name = await deadLettered(cluster, source)
      const client = cluster.client(quiet)
      const { deadLetters } = client.admin
      await cluster.advance(waitMs)
      expect((await deadLetters.list(name)).count).toBe(20)
      expect(await deadLetters.delete(name, { countMax: 19 })).toBe(19)
      await cluster.advance(waitMs)
      expect((await deadLetters.list(name)).count).toBe(1)
      expect((await deadLetters.retry(name, { countMax: 1 })).count).toBe(1)
      await cluster.advance(waitMs)
      expect(await storedCount(client, name)).toBe(0)
    },
  )

  test('a topic can let them expire, and a copy in its source topic is no dead letter', async () => {
    await using cluster = await startCluster(1)
    const name = await deadLettered(cluster, sources['consumer.run'] ?? fail)
    const client = cluster.client(quiet)
    await client.admin.deleteTopic(mails)
    await client.admin.createTopic(mails)
    const copies = client.consumer().subscribe(name, { from: 'earliest', until: 'end' })
    for await (const { value, headers } of copies)
      await client.producer().send('mails', { value, headers })
    await client.admin.alterConfig(
      { type: 'topic', name },
      { 'sluice.dead.letters.retain': 'false' },
    )
    await cluster.advance(8 * dayMs)
    expect([await storedCount(client, name), await storedCount(client, 'mails')]).toEqual([0, 0])
  })

  test("only onFailure's skip discards a job", async () => {
    await using cluster = await startCluster(1)
    await deadLettered(cluster, async (client, signal) => {
      start(client.queue(mails, { group: 'send' }).run(fail, { signal, onFailure: () => 'skip' }))
      return Promise.resolve('')
    })
    expect((await cluster.client().admin.listTopics()).map(({ name }) => name)).toEqual(['mails'])
  })

  test('a job whose workers crash is dead-lettered without any option', async () => {
    await using cluster = await startCluster(1)
    const client = cluster.client(quiet)
    await fill(client, 1)
    const options = { retry: { attempts: 2 } }
    for (let crashCount = 0; crashCount < 2; crashCount++) {
      let hasCrashed = false
      const worker = interceptedClient(
        cluster,
        async (_api, forward) =>
          hasCrashed ? reject('BROKER_NOT_AVAILABLE', 'crashed') : forward(),
        quiet,
      )
      const queue = worker.queue(mails, { group: 'send', lockMs: 2000, stopTimeoutMs: 10 })
      const crash = async (_: unknown, { signal }: { signal: AbortSignal }): Promise<void> => {
        hasCrashed = true
        await new Promise((resolve) => {
          signal.addEventListener('abort', resolve)
        })
      }
      start(queue.run(crash, options))
      await cluster.waitUntil(() => hasCrashed)
      await cluster.advance(5000)
      await worker.close()
    }
    start(client.queue(mails, { group: 'send' }).run(fail, options))
    await cluster.advance(minuteMs)
    const { records } = await client.admin.deadLetters.list('mails.send.dead')
    expect(records.map(({ reason }) => reason)).toEqual([expect.stringContaining('crashed')])
  })

  test('a dead job is counted, listed, found and retried after a month, until it is deleted', async () => {
    await using cluster = await startCluster(3)
    const client = cluster.client(quiet)
    const jobs = await client.jobs<number>('mails', { priorities: { high: 2, normal: 1 } })
    const failing = jobs.work(fail, { concurrency: 5 })
    const added = await jobs.addMany(numbers(6), (value) => ({
      ...(value % 2 === 1 && { priority: 'high' }),
      ...(value >= 3 && { delayMs: 1000 }),
    }))
    const ids = added.map(({ id }) => id)
    await cluster.advance(minuteMs)
    await failing.close()
    const dead = async (): Promise<unknown> => ({
      count: (await jobs.counts()).dead,
      values: (await jobs.list('dead')).map(({ value }) => value).toSorted(),
    })
    await client.admin.deadLetters.delete('mails.dead', { ids: ids.slice(0, 1) })
    expect(await dead()).toEqual({ count: 5, values: [1, 2, 3, 4, 5] })
    await cluster.advance(monthMs)
    expect(await storedCount(client, 'mails')).toBe(0)
    expect(await dead()).toEqual({ count: 5, values: [1, 2, 3, 4, 5] })
    const ran: unknown[] = []
    jobs.work(({ id, value }) => void ran.push([id, value]))
    for (const value of [1, 4]) {
      const id = ids[value] ?? ''
      const lastError = 'the mail server is down'
      expect(await jobs.get(id)).toMatchObject({ id, state: 'dead', value, attempts: 5, lastError })
      expect(await jobs.retry(id)).toEqual({ isRetried: true, state: 'dead' })
      await cluster.advance(5000)
    }
    expect(ran).toEqual([1, 4].map((value) => [ids[value], value]))
    expect(await client.admin.deadLetters.delete('mails.dead', { countMax: 1 })).toBe(1)
    expect(await dead()).toMatchObject({ count: 2 })
  })

  test('an undeliverable scheduled record is still listed after a month', async () => {
    await using cluster = await startCluster(1)
    const client = cluster.client(quiet)
    await fill(client, 0)
    await client.producer().send(mails, { value: 1, delayMs: minuteMs })
    await client.admin.deleteTopic(mails)
    await cluster.advance(monthMs)
    expect((await client.admin.deadLetters.list(mails)).count).toBe(1)
  })
})

test('a job that waits in a new retry topic outlasts a month without a worker', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client(quiet)
  await fill(client, 1)
  const queue = client.queue(mails, { group: 'send' })
  await queue.run(async () => {
    await queue.close()
    throw new RetryAfterError(10 * minuteMs)
  })
  await cluster.advance(monthMs)
  const ran: number[] = []
  start(client.queue(mails, { group: 'send' }).run(({ value }) => ran.push(value)))
  await cluster.advance(minuteMs)
  expect(ran).toEqual([0])
})

describe("under the cluster's retention.bytes", () => {
  const settings = { 'log.retention.bytes': 100_000, 'log.segment.bytes': 65_536 }
  const text = 'x'.repeat(1000)

  test.each(
    sample([
      { kind: 'plain', options: () => ({}) },
      { kind: 'high-priority', options: () => ({ priority: 'high' }) },
      { kind: 'delayed', options: () => ({ delayMs: 1 }) },
    ]),
  )(
    'a full queue rejects $kind jobs by name, and runs all that it accepted',
    async ({ options }) => {
      await using cluster = await startCluster(3, { settings })
      const client = cluster.client(quiet)
      const priorities = { high: 2, normal: 1 }
      const jobs = await client.jobs<[number, string]>('mails', { partitions: 1, priorities })
      const accepted: number[] = []
      const errors: unknown[] = []
      for (const number of numbers(200)) {
        await jobs.add([number, text], options()).then(
          () => accepted.push(number),
          (error: unknown) => errors.push(error),
        )
        await cluster.advance(20)
      }
      expect(accepted.length).toBeGreaterThan(80)
      expect(accepted.length).toBeLessThan(150)
      expect(errors[0]).toMatchObject({
        code: 'POLICY_VIOLATION',
        outcome: 'refused',
      })
      expect(String(errors[0])).toContain('queue mails is full')
      await cluster.advance(8 * dayMs)
      const ran: number[] = []
      jobs.work(({ value }) => void ran.push(value[0]), { concurrency: 10 })
      await cluster.advance(minuteMs)
      expect(ran.toSorted((left, right) => left - right)).toEqual(accepted)
      await jobs.add([400, text], options())
    },
  )

  test('a queue whose workers keep up is never full, and loses its finished jobs', async () => {
    await using cluster = await startCluster(3, { settings })
    const client = cluster.client(quiet)
    const jobs = await client.jobs<string>('mails', { partitions: 1 })
    let ranCount = 0
    jobs.work(() => (ranCount += 1), { concurrency: 10 })
    for (const round of numbers(25)) {
      await jobs.addMany(numbers(40).map(() => text))
      await cluster.waitUntil(() => ranCount === 40 * (round + 1))
    }
    await cluster.advance(6 * minuteMs)
    expect(await storedCount(client, 'mails')).toBeLessThan(250)
  })

  test('lowering the limit deletes no job, and other topics keep accepting writes', async () => {
    await using cluster = await startCluster(1)
    const client = cluster.client(quiet)
    const jobs = await client.jobs<string>('mails', { partitions: 1 })
    await client.admin.createTopic('events', { partitions: 1 })
    const config = { 'retention.bytes': '1000', 'segment.ms': '1000' }
    // A limit never deletes the only segment.
    await client.admin.alterConfig({ type: 'topic', name: 'mails' }, { 'segment.ms': '1000' })
    for (const _ of numbers(5)) {
      await jobs.addMany(numbers(10).map(() => text))
      await cluster.advance(10 * minuteMs)
    }
    for (const name of ['mails', 'events'])
      await client.admin.alterConfig({ type: 'topic', name }, config)
    await cluster.advance(dayMs)
    for (const _ of numbers(5)) await client.producer().send('events', { value: text })
    expect((await jobs.counts()).waiting).toBe(50)
    await expect(jobs.add(text)).rejects.toThrow('queue mails is full')
  })
})

test('a worker starts no long backoff that the share coordinator could not track', async () => {
  await using cluster = await startCluster(1)
  const client = interceptedClient(
    cluster,
    async (api, forward) =>
      api === 'describe-jobs' ? { ok: true, value: { jobs: [], isBackoffFull: true } } : forward(),
    quiet,
  )
  await fill(client, 1)
  const attempts: number[] = []
  const queue = client.queue(mails, { group: 'send' })
  start(
    queue.run((_, { attempt }) => {
      if (attempts.push(attempt) === 1) throw new RetryAfterError(dayMs)
    }),
  )
  await cluster.advance(2 * minuteMs)
  await client.close()
  expect(attempts).toEqual([1, 2])
})
