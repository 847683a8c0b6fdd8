/** Finds jobs by what their sender chose: the ID from an outbox, and a `uniqueId`. */
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { type JobQueueOptions } from '../../../../../src/app/sdk/index.ts'
import { type OutboxJobOptions } from '../../../../../src/features/queues/host/index.ts'
import { outboxOf } from './outbox.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'

const dayMs = 86_400_000
const options = { priorities: { high: 2, normal: 1 }, results: true, retry: { attempts: 1 } }

async function open(on: QueueFixture, more: JobQueueOptions<string> = {}) {
  const queue = await on.client.jobs<string, string>('notes', { ...options, ...more })
  const write = await outboxOf(on.client, queue, { ...options, ...more })
  const producer = on.client.producer({ transactionalId: 'source' })
  const add = async (value: string, own?: OutboxJobOptions): Promise<string> => {
    const { id } = await producer.transaction(async (tx) => write(tx, value, own))
    await on.cluster.waitUntil(async () => (await queue.get(id)) !== undefined)
    return id
  }
  return { queue, add, write, producer }
}

test('the ID from an outbox finds, cancels and awaits its job, and is the one that the handler gets', async () => {
  await using on = await startQueue({ brokers: 3 })
  const { queue, add } = await open(on, { partitions: 3 })
  const ids = {
    plain: await add('plain'),
    high: await add('high', { priority: 'high' }),
    delayed: await add('delayed', { delayMs: 5000, priority: 'high' }),
    unique: await add('unique', { uniqueId: 'u' }),
  }
  const duplicate = await add('duplicate', { uniqueId: 'u', priority: 'high' })
  const cancelled = [await add('cancelled'), await add('cancelled', { delayMs: 5000 })]
  expect(await queue.get(ids.delayed)).toMatchObject({ id: ids.delayed, state: 'scheduled' })
  for (const id of cancelled) expect((await queue.cancel(id)).isCancelled).toBe(true)
  await on.cluster.kill(1)
  const seen: Record<string, string> = {}
  queue.work(({ id, value }) => {
    seen[value] = id
    return value.toUpperCase()
  })
  for (const [value, id] of Object.entries(ids))
    expect(await queue.result(id, { timeoutMs: 120_000 })).toBe(value.toUpperCase())
  expect(await queue.result(duplicate)).toBe('UNIQUE')
  expect(seen).toEqual(ids)
  for (const id of cancelled) expect((await queue.get(id))?.state).toBe('cancelled')
  expect((await queue.list('completed')).map(({ id }) => id).toSorted()).toEqual(
    Object.values(ids).toSorted(),
  )
  expect(on.warnings.filter((one) => one.includes('deduplicationId'))).toEqual([])
  expect(await queue.counts()).toMatchObject({ completed: 4, scheduled: 0, waiting: 0 })
})

test('before its delivery a job is not found, and result waits for it', async () => {
  await using on = await startQueue()
  const { queue, write, producer } = await open(on)
  queue.work(({ value }) => value)
  const unknown = randomUUID()
  expect(await queue.get(unknown)).toBeUndefined()
  expect(await queue.cancel(unknown)).toEqual({ isCancelled: false, state: undefined })
  await expect(queue.result(unknown, { timeoutMs: 2000 })).rejects.toThrow('still in its outbox')
  const results: Promise<string>[] = []
  const deliver = async (value: string) =>
    producer.transaction(async (tx) => {
      const { id } = await write(tx, value)
      results.push(queue.result(id, { timeoutMs: 20_000 }).catch(() => 'none'))
      await on.sleep(2000)
      expect(await queue.get(id)).toBeUndefined()
      if (value === 'aborted') throw new Error('abort')
    })
  await expect(deliver('aborted')).rejects.toThrow('abort')
  await deliver('committed')
  expect(await Promise.all(results)).toEqual(['none', 'committed'])
})

test.each([{}, { uniqueId: 'u' }])(
  'a dead job from an outbox is retried under its ID, with %o',
  async (own) => {
    await using on = await startQueue()
    const { queue, add } = await open(on)
    const seen: string[] = []
    queue.work(({ id }) => {
      if (seen.push(id) < 3) throw new Error('broken')
      return 'fixed'
    })
    const id = await add('job', own)
    for (let count = 0; count < 2; count++) {
      await expect(queue.result(id)).rejects.toThrow('broken')
      expect(await queue.retry(id)).toEqual({ isRetried: true, state: 'dead' })
    }
    expect(await queue.result(id)).toBe('fixed')
    expect(seen).toEqual([id, id, id])
  },
)

test('the ID from an outbox lasts as long as its job is unfinished, and then expires', async () => {
  await using on = await startQueue()
  const { queue, add } = await open(on)
  const ids = [await add('waiting'), await add('delayed', { delayMs: 27.5 * dayMs })]
  await on.cluster.advance(20 * dayMs)
  const statesOf = async () => Promise.all(ids.map(async (id) => (await queue.get(id))?.state))
  expect(await statesOf()).toEqual(['waiting', 'scheduled'])
  await on.cluster.advance(8 * dayMs)
  await using worker = queue.work(({ value }) => value)
  for (const id of ids) await queue.result(id)
  await worker.close()
  for (let count = 0; count < 4; count++) await on.cluster.advance(15 * dayMs)
  expect(await statesOf()).toEqual([undefined, undefined])
})

test('a uniqueId finds, cancels and awaits the job that has it, in any level and state', async () => {
  await using on = await startQueue({ brokers: 3 })
  const { queue } = await open(on)
  const ann = { uniqueId: 'ann' }
  expect(await queue.get(ann)).toBeUndefined()
  await expect(queue.result(ann)).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  for (const [own, state] of [
    [{ delayMs: 60_000 }, 'scheduled'],
    [{ delayMs: 60_000, priority: 'high' }, 'scheduled'],
    [{ priority: 'high' }, 'waiting'],
    [{}, 'waiting'],
  ] as const) {
    const { id, isDuplicate } = await queue.add(state, { ...ann, ...own })
    expect(isDuplicate).toBe(false)
    expect(await queue.get(ann)).toMatchObject({ id, state, value: state })
    expect(await queue.cancel({ uniqueId: 'bob' })).toMatchObject({ isCancelled: false })
    expect(await queue.cancel(ann)).toEqual({ isCancelled: true, state })
    expect((await queue.get(id))?.state).toBe('cancelled')
  }
  queue.work(({ value }) => value)
  await queue.add('runs', { ...ann, delayMs: dayMs })
  expect(await queue.retry(ann)).toEqual({ isRetried: true, state: 'scheduled' })
  expect(await queue.result(ann)).toBe('runs')
  expect(await queue.cancel(ann)).toEqual({ isCancelled: false, state: 'completed' })
  await expect(queue.get({ uniqueId: '' })).rejects.toThrow('uniqueId must have 1 to 255 bytes')
  await expect(queue.cancel({ ...ann, key: 'a' } as typeof ann)).rejects.toThrow('no option key')
})
