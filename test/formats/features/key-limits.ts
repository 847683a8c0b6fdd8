/** The recent starts of a key, and the delay of a job that waits without using an attempt. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Context, dayMs, type Feature, waitUntil } from '../feature.ts'

const openLimited = async ({ client }: Context) =>
  client.jobs<string>('limited-per-key', {
    keyBy: (value) => value.slice(0, 3),
    keyRateLimit: { max: 1, intervalMs: dayMs },
    partitions: 1,
  })

export const keyStarts: Feature = {
  name: 'starts of a key within its rate limit',
  level: 10,
  // A restored queue starts with its full allowance.
  isBackedUp: false,
  async write(context) {
    const jobs = await openLimited(context)
    const first = await jobs.add('ann first')
    await using _worker = jobs.work(() => undefined)
    await waitUntil('the job has run', async () => (await first.state()) === 'completed')
  },
  async check(context) {
    const jobs = await openLimited(context)
    await jobs.addMany(['ann second', 'bob first'])
    const seen: string[] = []
    await using _worker = jobs.work(({ value }) => seen.push(value))
    await waitUntil('another key has run', () => seen.length > 0)
    await sleep(500)
    assert.deepEqual(seen, ['bob first'])
  },
}

const openWaiting = async ({ client }: Context) =>
  client.jobs<string>('waits', {
    orderBy: () => 'key',
    keyRateLimit: { max: 9, intervalMs: 1000 },
    retry: { attempts: 1 },
  })

export const uncountedWait: Feature = {
  name: 'limits per key, and a job that waits without having used an attempt',
  level: 10,
  isBackedUp: true,
  async write(context) {
    const jobs = await openWaiting(context)
    const job = await jobs.add('later')
    context.ids['waits'] = job.id
    await using _worker = jobs.work(() => {
      throw new context.sdk.RetryAfterError(dayMs, { usesAttempt: false })
    })
    await waitUntil('the job waits', async () => (await job.state()) === 'retrying')
  },
  async check(context) {
    const [jobs, id] = [await openWaiting(context), context.ids['waits'] ?? '']
    const { keyRateLimit } = await context.client.admin.queues.limits('waits')
    assert.deepEqual(keyRateLimit, { max: 9, intervalMs: 1000 })
    assert.partialDeepStrictEqual(await jobs.get(id), { state: 'retrying', attempts: 0 })
    const attempts: number[] = []
    await using _worker = jobs.work((_job, { attempt }) => attempts.push(attempt))
    await jobs.retry(id)
    await waitUntil('the job has run', () => attempts.length > 0)
    assert.deepEqual(attempts, [1])
  },
}
