/** Tests that a job is kept, and that its ID works, until the job is completed, dead or cancelled. */
import { expect, test } from 'vitest'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { storeSettings } from '../../tiered-storage/tiered/tiered-fixture.ts'
import { group, jobs, numbers } from './jobs.ts'
import { once, startQueue } from './queue-fixture.ts'
import { sample } from '../../../../sample.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const topic = { type: 'topic', name: 'jobs' } as const

function failsOnceFor(ms: number) {
  return ({ value }: { value: string }, { attempt }: { attempt: number }): string => {
    if (attempt === 1 && value.startsWith('fails')) throw new RetryAfterError(ms)
    return 'x'.repeat(2000)
  }
}

test.each(sample([{}, { keyConcurrency: 1 }]))(
  'jobs and their IDs outlast retention.ms and a restart, and then expire: %j',
  async (limits) => {
    await using on = await startQueue({ partitions: 2 })
    await on.queues.setLimits('g', limits)
    const send = async (value: string, more = {}) =>
      on.producer.send(jobs, { key: value, value, ...more })
    const stop = on.work(failsOnceFor(hourMs))
    const [retrying, cancelled] = [await send('fails'), await send('fails too')]
    await on.cluster.advance(5000)
    await on.queues.cancelJob(jobs, cancelled.id, group)
    await stop()
    const debounced = { delayMs: 1000, deduplicationId: 'doc', ifPending: 'replace' }
    const all = [
      retrying,
      await send('plain'),
      await send('delayed', { delayMs: 1 }),
      await send('old', debounced),
      await send('new', debounced),
    ]
    await on.cluster.advance(dayMs / 2)
    await on.cluster.kill(1)
    await on.cluster.start(1)
    await on.cluster.advance(9 * dayMs)
    expect(await Promise.all(all.map(on.stateOf))).toEqual([
      'retrying',
      'waiting',
      'waiting',
      'waiting',
      'waiting',
    ])
    on.work()
    await on.cluster.advance(5000)
    expect(on.seen.slice(2).toSorted()).toEqual(['delayed', 'fails', 'new', 'plain'])
    await on.cluster.advance(3 * dayMs)
    expect(await Promise.all(all.slice(1).map(on.stateOf))).toEqual([
      undefined,
      undefined,
      undefined,
      undefined,
    ])
  },
)

test.each([{}, { 'remote.storage.enable': 'true', 'local.retention.ms': '100' }])(
  'a group can let its jobs expire: %j',
  async (config) => {
    await using on = await startQueue({
      settings: { ...storeSettings, 'log.retention.check.interval.ms': 1000 },
    })
    await on.admin.alterConfig(topic, { 'retention.ms': '2000', ...config })
    await on.queues.pause('g')
    on.work()
    await on.cluster.advance(3000)
    const job = await on.producer.send(jobs, { value: 'x' })
    await on.cluster.advance(15_000)
    expect(await on.stateOf(job)).toBe('waiting')
    await on.admin.alterConfig(
      { type: 'group', name: 'g' },
      { 'sluice.share.retain.unfinished': 'false' },
    )
    await on.cluster.advance(15_000)
    expect(await on.stateOf(job)).toBeUndefined()
  },
)

test.each(['cancel', 'purge', 'purge without workers'])(
  '%s frees the deduplication IDs of the discarded jobs only',
  async (how) => {
    await using on = await startQueue({ partitions: 2 })
    const send = async (value: string) =>
      on.producer.send(jobs, { key: 'a', value, ...once(value) })
    const stop = on.work(failsOnceFor(hourMs))
    const sent = [await send('fails'), await send('done')]
    await on.cluster.advance(5000)
    await on.queues.pause('g')
    sent.push(await send('waits'))
    if (how === 'purge without workers') await stop()
    if (how === 'cancel') for (const { id } of sent) await on.queues.cancelJob(jobs, id, group)
    else await on.queues.purge(jobs, group)
    const again = await Promise.all(['fails', 'done', 'waits'].map(send))
    expect(again.map(({ isDuplicate }) => isDuplicate)).toEqual([false, true, false])
    // The first group would otherwise run the job twice.
    for (const releaseDeduplicationId of [undefined, true]) {
      await on.queues.cancelJob(jobs, again[2]?.id ?? '', {
        group: 'other',
        allowNewGroup: true,
        releaseDeduplicationId,
      })
      expect((await send('waits')).isDuplicate).toBe(releaseDeduplicationId !== true)
    }
  },
)

test('the ID of a debounced job follows its replacements', async () => {
  await using on = await startQueue()
  on.work(({ value }) => value, { results: true })
  await on.cluster.advance(2000)
  const firstOf = async (deduplicationId: string) => {
    const sent = numbers(40).map(async (value) =>
      on.producer.send(jobs, { value, deduplicationId, ifPending: 'replace', delayMs: 3000 }),
    )
    return (await Promise.all(sent))[0]?.id ?? ''
  }
  await on.queues.cancelJob(jobs, await firstOf('cancelled'), group)
  expect(await on.queues.waitForResult(jobs, await firstOf('kept'), group)).toBe('39')
  expect(on.seen).toEqual(['39'])
})

test('an evicted result is reported as evicted, and counts are marked, until it would have expired', async () => {
  await using on = await startQueue({
    settings: { 'share.coordinator.job.status.max.bytes': 65_536 },
  })
  on.work(() => 'x'.repeat(1000), { results: { retentionMs: 60_000 } })
  const { id } = await on.producer.send(jobs, { value: 'first' })
  await on.cluster.advance(2000)
  expect(await on.queues.countJobs(jobs, group)).not.toHaveProperty('approximate')
  for (const _ of numbers(100)) await on.producer.send(jobs, { value: 'later' })
  await on.cluster.advance(5000)
  const evicted = {
    code: 'JOB_STATUS_EVICTED',
    message: expect.stringMatching(/has finished.*job\.status\.max\.bytes/) as unknown,
  }
  await expect(on.queues.waitForResult(jobs, id, group)).rejects.toMatchObject(evicted)
  await expect(on.queues.getJob(jobs, id, group)).rejects.toMatchObject(evicted)
  expect(await on.queues.countJobs(jobs, group)).toMatchObject({
    approximate: ['completed', 'dead', 'cancelled'],
    hasEvicted: true,
  })
  await on.cluster.advance(60_000)
  expect(await on.queues.getJob(jobs, id, group)).toBeUndefined()
  expect(await on.queues.countJobs(jobs, group)).not.toHaveProperty('approximate')
})

test('results are evicted before unfinished jobs, which stay known even if they fill the memory themselves', async () => {
  await using on = await startQueue({
    settings: { 'share.coordinator.job.status.max.bytes': 65_536 },
  })
  on.work(failsOnceFor(hourMs), { results: true, concurrency: 20 })
  const job = await on.producer.send(jobs, { value: 'fails' })
  const flood = async (value: string) => {
    await on.cluster.advance(2000)
    await on.producer.sendMany(
      jobs,
      numbers(250).map(() => ({ value })),
    )
    await on.cluster.advance(5000)
    return on.queues.getJob(jobs, job.id, group)
  }
  expect(await flood('result')).toMatchObject({
    state: 'retrying',
    lastError: expect.any(String) as unknown,
  })
  const metrics = await on.cluster.parts().cluster.nodes[0]?.node?.metrics()
  expect(
    metrics?.find(({ name }) => name.endsWith('statuses_evicted_total'))?.samples[0]?.value,
  ).toBeGreaterThan(100)
  const evicted = await flood('fails too')
  expect([evicted?.state, evicted?.lastError]).toEqual(['retrying', undefined])
  expect((await on.queues.cancelJob(jobs, job.id, group)).isCancelled).toBe(true)
  await on.cluster.advance(2 * hourMs)
  expect(on.seen.filter((value) => value === 'fails')).toHaveLength(1)
})

test.each([
  { state: 'scheduled', record: { value: 'x', delayMs: hourMs } },
  { state: 'retrying', backoffMs: 50_000 },
  { state: 'retrying' },
  { state: 'retrying', limits: { keyConcurrency: 1 } },
  { state: 'dead', run: { retry: { attempts: 1 } } },
  { state: 'dead', run: { retry: { attempts: 1 }, deadLetter: 'jobs.dead' } },
  { state: 'dead', run: { retry: { attempts: 1 }, deadLetter: 'jobs.dead' }, isDeleted: true },
])(
  'a job is retried once by its ID: %j',
  async ({ state, record, backoffMs = hourMs, limits = {}, run, isDeleted = false }) => {
    await using on = await startQueue()
    await on.queues.setLimits('g', limits)
    const ids = new Set<string>()
    on.work(
      ({ id, value }) => {
        ids.add(id)
        if (on.seen.length === 1 && value === 'fails') throw new RetryAfterError(backoffMs)
        return 'result'
      },
      { results: true, ...run },
    )
    const { id } = await on.producer.send(jobs, { key: 'a', value: 'fails', ...record })
    if (isDeleted) await on.admin.alterConfig(topic, { 'retention.ms': '60000' })
    await on.cluster.advance(isDeleted ? hourMs : 5000)
    const [retried] = await Promise.all([1, 2].map(async () => on.queues.retryJob(jobs, id, group)))
    expect(retried).toEqual({ isRetried: true, state })
    expect(await on.queues.waitForResult(jobs, id, { ...group, timeoutMs: 5000 })).toBe('result')
    expect(await on.queues.retryJob(jobs, id, group)).toEqual({
      isRetried: false,
      state: 'completed',
    })
    expect([
      on.seen.length,
      ids.size,
      (await on.admin.deadLetters.list('jobs.dead')).count,
    ]).toEqual([record ? 1 : 2, 1, 0])
    expect(await on.queues.listJobs(jobs, { ...group, state: 'dead' })).toEqual([])
  },
)

test('an ordered job that expires during its backoff frees its key', async () => {
  await using on = await startQueue()
  await on.queues.setLimits('g', { keyConcurrency: 1 })
  on.work(failsOnceFor(hourMs))
  const job = await on.producer.send(jobs, { key: 'a', value: 'fails', ttlMs: 5000 })
  await on.producer.send(jobs, { key: 'a', value: 'next' })
  await on.cluster.advance(8000)
  expect([on.seen, await on.stateOf(job)]).toEqual([['fails', 'next'], 'dead'])
})

test(
  'jobs whose statuses are evicted in a backoff stay counted, listed and unique until they end',
  { tags: 'release' },
  async () => {
    await using on = await startQueue({
      settings: { 'share.coordinator.job.status.max.bytes': 65_536 },
    })
    const queue = await on.client.jobs<string>('mails', { partitions: 2 })
    const values = numbers(450).map((one) => (Number(one) % 3 === 2 ? one : `fails ${one}`))
    const failing = values.filter((value) => value.startsWith('fails'))
    const add = async (some: readonly string[]) => queue.addMany(some, (uniqueId) => ({ uniqueId }))
    const work = async () => {
      await using _worker = queue.work(failsOnceFor(hourMs), { concurrency: 20 })
      await on.cluster.advance(8000)
    }
    const [first] = await add(values)
    await work()
    await on.cluster.kill(1)
    await on.cluster.start(1)
    for (const ms of [0, 15 * dayMs]) {
      await on.cluster.advance(ms)
      expect((await queue.counts()).retrying).toBe(300)
      const listed = await queue.list('retrying', { countMax: 1000 })
      expect(listed).toHaveLength(300)
      expect((await add(failing)).filter(({ isDuplicate }) => !isDuplicate)).toEqual([])
    }
    expect(await first?.cancel()).toEqual({ isCancelled: true, state: 'retrying' })
    expect(await queue.counts()).toMatchObject({ retrying: 299, cancelled: 1 })
    await work()
    expect((await queue.counts()).retrying).toBe(0)
    expect((await add(failing)).filter(({ isDuplicate }) => isDuplicate)).toEqual([])
  },
)

test.each(['client.jobs', 'admin.queues'])(
  'jobs that %s has purged are cancelled in lookups, lists and counts, through a restart and a second purge',
  async (api) => {
    await using on = await startQueue()
    const queue = await on.client.jobs<string>('mails', { partitions: 1 })
    const worker = queue.work(
      ({ value }) => {
        if (value !== 'done') throw new RetryAfterError(value === 'long' ? hourMs : 50_000)
      },
      { concurrency: 5 },
    )
    const purge = async () =>
      api === 'client.jobs' ? queue.purge() : on.queues.purge('mails', { group: 'mails' })
    const first = await queue.addMany(['short', 'done', 'long'])
    await on.cluster.advance(5000)
    await worker.close()
    const purged = [...first.toSpliced(1, 1), ...(await queue.addMany(numbers(3)))]
    await purge()
    await on.cluster.kill(1)
    await on.cluster.start(1)
    purged.push(await queue.add('later'))
    await purge()
    await queue.add('kept')
    for (const { id } of purged)
      await expect(on.queues.waitForResult('mails', id, { group: 'mails' })).rejects.toMatchObject({
        code: 'JOB_CANCELLED',
      })
    expect((await queue.list('cancelled')).map(({ id }) => id).sort()).toEqual(
      purged.map(({ id }) => id).sort(),
    )
    expect(await queue.counts()).toMatchObject({ cancelled: 6, waiting: 1, retrying: 0 })
  },
)

test.each(['new', 'declared again after its group was deleted'])(
  'retention.ms spares the jobs of a queue that has had no worker and is %s',
  async (how) => {
    await using on = await startQueue()
    const declare = async () =>
      on.client.jobs('mails', { priorities: { high: 2, normal: 1 }, partitions: 2 })
    if (how !== 'new') await on.admin.groups.delete((await declare()).name)
    const queue = await declare()
    await queue.addMany(['high', 'normal'], (priority) => ({ priority: String(priority) }))
    await on.cluster.kill(1)
    await on.cluster.start(1)
    await on.cluster.advance(9 * dayMs)
    expect(await queue.list('waiting')).toHaveLength(2)
  },
)

test('in a steady stream of single jobs, completions share the writes of later locks', async () => {
  await using on = await startQueue()
  const queue = await on.client.jobs('mails', { partitions: 1 })
  queue.work(() => undefined, { concurrency: 10 })
  await on.cluster.advance(2000)
  for (const value of numbers(50)) await Promise.all([queue.add(value), on.sleep(10)])
  await on.cluster.waitUntil(async () => (await queue.counts()).completed === 50)
  const [end] = await on.admin.listOffsets('__share_group_state', { type: 'latest' })
  expect(end?.offset).toBeLessThan(70)
})
