/** Share group state, dead-letter records, queue limits and job statuses. */
import assert from 'node:assert/strict'
import { type Context, dayMs, type Feature, fillTopic, textOf, waitUntil } from '../feature.ts'

/** Runs a worker until the queue is empty, and returns each job with its attempt. The group has the name of the topic. */
async function drain({ client, reader }: Context, group: string): Promise<string[]> {
  const seen: string[] = []
  await using worker = client.queue(group, { group })
  const running = worker.run(({ value }, { attempt }) => {
    seen.push(`${textOf(value)} ${attempt}`)
  })
  const drained = waitUntil(
    'the queue is empty',
    async () => (await reader.admin.groups.describe(group)).partitions[0]?.lag === 0,
  )
  await Promise.race([running, drained])
  return seen.sort()
}

function retryUnlessDead(delayMs: number) {
  const when = (error: unknown): boolean => String(error) !== 'Error: dead'
  return { attempts: 3, backoff: { initialMs: delayMs, maxMs: delayMs, jitter: false }, when }
}

export const queue: Feature = {
  name: 'completed, retrying, dead and waiting jobs',
  level: 4,
  isBackedUp: true,
  async write(context) {
    const { client } = context
    await fillTopic(context, 'jobs', ['completed', 'retrying', 'completed', 'dead'])
    await fillTopic(context, 'jobs.dead', [])
    const worker = client.queue('jobs', { group: 'jobs' })
    const running = worker.run(
      ({ value }) => {
        if (textOf(value) !== 'completed') throw new Error(textOf(value))
      },
      { retry: retryUnlessDead(30_000), deadLetter: 'jobs.dead' },
    )
    await Promise.race([
      running,
      waitUntil(
        'a job is dead',
        async () => (await client.admin.deadLetters.list('jobs.dead')).count === 1,
      ),
    ])
    await worker.close()
    await client.producer().send('jobs', { value: 'waiting' })
  },
  async check(context) {
    assert.deepEqual(await drain(context, 'jobs'), ['retrying 2', 'waiting 1'])
    const { records } = await context.client.admin.deadLetters.list('jobs.dead')
    assert.deepEqual(
      records.map(({ topic, group, value }) => [topic, group, textOf(value)]),
      [['jobs', 'jobs', 'dead']],
    )
  },
}

export const runningJob: Feature = {
  name: 'job that a worker holds',
  level: 4,
  isBackedUp: false,
  async writeLast(context) {
    await fillTopic(context, 'held', ['running'])
    await new Promise((resolve, reject) => {
      context.client
        .queue('held', { group: 'held', lockMs: 3000 })
        .run(async (record) => {
          resolve(record)
          await new Promise(() => undefined)
        })
        .catch(reject)
    })
  },
  async check(context) {
    assert.deepEqual(await drain(context, 'held'), ['running 2'])
  },
}

const limits = {
  concurrency: 7,
  keyConcurrency: 1,
  rateLimit: { max: 100, intervalMs: 1000 },
} as const

export const queueLimits: Feature = {
  name: 'paused queue with limits',
  level: 6,
  isBackedUp: true,
  async write(context) {
    const { client } = context
    await fillTopic(context, 'limited', ['completed'])
    await client.admin.queues.setLimits('limited', limits)
    await drain(context, 'limited')
    await client.admin.queues.pause('limited')
    await client.producer().send('limited', { value: 'waiting' })
  },
  async check(context) {
    const { queues } = context.client.admin
    assert.partialDeepStrictEqual(await queues.limits('limited'), { ...limits, isPaused: true })
    await queues.resume('limited')
    assert.deepEqual(await drain(context, 'limited'), ['waiting 1'])
  },
}

const group = 'tracked'
const jobs = [
  { state: 'cancelled', attempts: 0 },
  { state: 'completed', attempts: 1, progress: 50, result: { total: 42 } },
  { state: 'dead', attempts: 1, lastError: 'dead' },
  { state: 'retrying', attempts: 1, lastError: 'retrying' },
]

export const jobStatuses: Feature = {
  name: 'job statuses and results',
  level: 6,
  isBackedUp: true,
  async write(context) {
    const { client, ids } = context
    const { queues } = client.admin
    await fillTopic(context, group, [])
    await fillTopic(context, 'tracked.dead', [])
    for (const { state } of jobs)
      ids[state] = (await client.producer().send(group, { value: state })).id
    await queues.cancelJob(group, ids['cancelled'] ?? '', { group, allowNewGroup: true })
    await using worker = client.queue(group, { group })
    const running = worker.run(
      ({ value }, { reportProgress }) => {
        if (textOf(value) !== 'completed') throw new Error(textOf(value))
        reportProgress(50)
        return { total: 42 }
      },
      { results: true, retry: retryUnlessDead(dayMs), deadLetter: 'tracked.dead' },
    )
    for (const { state } of jobs)
      await Promise.race([
        running,
        waitUntil(
          `a job is ${state}`,
          async () => (await queues.getJob(group, ids[state] ?? '', { group }))?.state === state,
        ),
      ])
  },
  async check({ client, ids }) {
    for (const job of jobs)
      assert.partialDeepStrictEqual(
        await client.admin.queues.getJob(group, ids[job.state] ?? '', { group }),
        job,
      )
  },
}
