/** What `client.jobs` stores: definitions, unique IDs, purged ranges, and the successors of jobs. */
import assert from 'node:assert/strict'
import { type Context, dayMs, type Feature, waitUntil } from '../feature.ts'

const options = {
  orderBy: (value: string): string => value.slice(0, 3),
  priorities: { high: 100, normal: 1 },
  retry: { attempts: 2, backoff: { initialMs: 50_000, maxMs: 50_000, jitter: false } },
}

export const orderedJobs: Feature = {
  name: 'queue definition, and a retrying job that keeps its place and its unique ID',
  level: 9,
  isBackedUp: true,
  async write({ client, ids }) {
    const jobs = await client.jobs<string>('ordered', { ...options, version: 2 })
    const { id } = await jobs.add('ann first', { uniqueId: 'first' })
    ids['unique'] = id
    await using worker = jobs.work(() => {
      throw new Error('retrying')
    })
    await waitUntil('the job is retrying', async () => (await jobs.get(id))?.state === 'retrying')
    await worker.close()
    await jobs.add('ann second')
  },
  async check({ client, ids }) {
    await assert.rejects(client.jobs('ordered', { version: 2 }), { code: 'INVALID_CONFIG' })
    const jobs = await client.jobs<string>('ordered', { ...options, version: 2 })
    assert.equal((await jobs.add('ann again', { uniqueId: 'first' })).isDuplicate, true)
    assert.equal((await jobs.get(ids['unique'] ?? ''))?.lastError, 'retrying')
    const seen: string[] = []
    await using _worker = jobs.work(({ value }, { attempt }) => {
      seen.push(`${value} ${attempt}`)
    })
    await waitUntil('both jobs have run', () => seen.length > 1)
    assert.deepEqual(seen, ['ann first 2', 'ann second 1'])
  },
}

const openFollowed = async ({ client }: Context) =>
  client.jobs<string>('followed', { retry: { attempts: 1 } })

export const followedJobs: Feature = {
  name: 'purged, retried and replaced jobs',
  level: 9,
  isBackedUp: true,
  async write(context) {
    const { ids } = context
    const jobs = await openFollowed(context)
    const { id } = await jobs.add('retried')
    await using worker = jobs.work(() => {
      throw new Error('dead')
    })
    await waitUntil('the job is dead', async () => (await jobs.get(id))?.state === 'dead')
    await worker.close()
    ids['purged'] = (await jobs.add('purged')).id
    await jobs.purge()
    await jobs.retry(id)
    ids['retried'] = id
    const debounced = { deduplicationId: 'cart', ifPending: 'replace', delayMs: dayMs } as const
    ids['replaced'] = (await jobs.add('old', debounced)).id
    await jobs.add('new', debounced)
  },
  async check(context) {
    const jobs = await openFollowed(context)
    const jobOf = async (name: string) => jobs.get(context.ids[name] ?? '')
    assert.partialDeepStrictEqual(await jobOf('purged'), { state: 'cancelled' })
    assert.partialDeepStrictEqual(await jobOf('retried'), { state: 'waiting', value: 'retried' })
    assert.partialDeepStrictEqual(await jobOf('replaced'), { state: 'scheduled', value: 'new' })
  },
}

const outboxIds = ['0', '1'].map((digit) => `00000000-0000-4000-8000-00000000000${digit}`)

export const outboxJobs: Feature = {
  name: 'aliases of the jobs from an outbox',
  level: 10,
  isBackedUp: true,
  async write({ client }) {
    const jobs = await client.jobs('from-outbox', { version: 1 })
    const writer = await jobs.outboxWriter({})
    await using producer = client.producer({ transactionalId: 'outbox' })
    await producer.transaction(async (transaction) => {
      for (const [at, id] of outboxIds.entries()) {
        const times = { addedAtMs: Date.now(), readAtMs: Date.now() }
        const options = at === 0 ? {} : { delayMs: dayMs }
        await writer.prepare({ id, json: String(at), options, ...times })(transaction)
      }
    })
    await waitUntil('the aliases are resolved', async () =>
      (await Promise.all(outboxIds.map(async (id) => jobs.get(id)))).every(Boolean),
    )
  },
  async check({ client }) {
    const jobs = await client.jobs('from-outbox')
    assert.partialDeepStrictEqual(await Promise.all(outboxIds.map(async (id) => jobs.get(id))), [
      { state: 'waiting', value: 0 },
      { state: 'scheduled', value: 1 },
    ])
  },
}

export const declaredSchedules: Feature = {
  name: 'declared schedules',
  level: 10,
  isBackedUp: true,
  async write({ client }) {
    await client.jobs('declaring', { schedules: { weekly: { everyMs: 7 * dayMs, value: 1 } } })
  },
  async check({ client }) {
    assert.equal((await (await client.jobs('declaring')).schedules()).length, 1)
    const jobs = await client.jobs('declaring', { version: 2 })
    await waitUntil('the schedule is retired', async () => (await jobs.schedules()).length === 0)
  },
}
