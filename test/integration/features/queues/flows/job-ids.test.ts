/** Tests that a job which has called `waitFor` holds and frees its `uniqueId` or `deduplicationId` when it should. */
import { describe, expect, test } from 'vitest'
import { type JobQueue } from '../../../../../src/app/sdk/index.ts'
import { type OutboxJobOptions } from '../../../../../src/features/queues/host/index.ts'
import { outboxOf } from '../client/outbox.ts'
import { useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster()
const dayMs = 86_400_000
const windowed = { deduplicationWindowMs: 5 * dayMs }

type Queue = JobQueue<string, string>

/** Runs step 0 of the jobs in a queue, each of which then waits for one child. */
async function suspend(queue: Queue, children: Queue): Promise<void> {
  await using _worker = queue.work(({ waitFor }) => waitFor([children.job('c')]))
  await on.cluster.advance(1000)
}

async function runChildren(children: Queue, handler = (): string => 'done'): Promise<void> {
  await using _worker = children.work(handler)
  await on.cluster.advance(500)
}

function fail(): never {
  throw new Error('no good')
}

async function addFromOutbox(queue: Queue, options: OutboxJobOptions): Promise<{ id: string }> {
  const add = await outboxOf(on.client, queue, windowed)
  await using producer = on.client.producer({ transactionalId: queue.name })
  return await producer.transaction(async (transaction) => add(transaction, 'first', options))
}

describe.each([
  ['add', async (queue: Queue, options: OutboxJobOptions) => queue.add('first', options)],
  ['an outbox', addFromOutbox],
])('a job from %s', (_, add) => {
  const waiting = async (options: OutboxJobOptions) => {
    const [queue, children] = [await on.open(windowed), await on.open()]
    const { id } = await add(queue, options)
    await suspend(queue, children)
    expect(await queue.get(id)).toMatchObject({ state: 'waiting-children' })
    const isTaken = async () => (await queue.add('second', options)).isDuplicate
    return { queue, children, id, isTaken }
  }

  describe.each([{ deduplicationId: 'k' }, { uniqueId: 'k' }])('with %o', (options) => {
    test('frees it when it is cancelled', async () => {
      const { queue, id, isTaken } = await waiting(options)
      expect(await isTaken()).toBe(true)
      await queue.cancel(id)
      expect([await isTaken(), await isTaken()]).toEqual([false, true])
    })

    test.each([0, 1])('frees it with a purge after step %i', async (step) => {
      const { queue, children, isTaken } = await waiting(options)
      if (step === 1) await runChildren(children)
      await queue.purge()
      expect(await isTaken()).toBe(false)
    })
  })

  test('keeps its deduplicationId when it is dead, or if its cancellation says so', async () => {
    const { queue, children, id, isTaken } = await waiting({ deduplicationId: 'k' })
    await runChildren(children, fail)
    expect(await isTaken()).toBe(true)
    const options = { group: queue.name, releaseDeduplicationId: false }
    await on.client.admin.queues.cancelJob(queue.name, id, options)
    expect(await isTaken()).toBe(true)
  })

  test('stays dead once another job has taken its uniqueId, also if its child is retried', async () => {
    const { queue, children, id, isTaken } = await waiting({ uniqueId: 'k' })
    const { queues } = on.client.admin
    const dryRun = { group: queue.name, validateOnly: true }
    await runChildren(children, fail)
    expect(await queues.cancelJob(queue.name, id, dryRun)).toEqual({
      isCancelled: true,
      state: 'dead',
    })
    expect(await queues.retryJob(queue.name, id, dryRun)).toEqual({
      isRetried: true,
      state: 'dead',
    })
    expect(await queue.retry(id)).toEqual({ isRetried: true, state: 'dead' })
    expect(await isTaken()).toBe(true)
    await runChildren(children, fail)
    expect(await isTaken()).toBe(false)
    const [child] = await children.list('dead')
    expect(await queues.retryJob(queue.name, id, dryRun)).toEqual({
      isRetried: false,
      state: 'dead',
    })
    expect(await queue.retry(id)).toEqual({ isRetried: false, state: 'dead' })
    expect(await children.retry(child?.id ?? '')).toEqual({ isRetried: false, state: 'dead' })
    expect(await queue.counts()).toMatchObject({ waiting: 1, dead: 1 })
  })

  test('never runs beside a job with its uniqueId that is added during its retry', async () => {
    for (const headStartMs of [0, 2, 5]) {
      const { queue, children, id, isTaken } = await waiting({ uniqueId: 'k' })
      await runChildren(children, fail)
      const added = isTaken()
      await on.cluster.advance(headStartMs)
      expect((await queue.retry(id)).isRetried).toBe(await added)
    }
  })
})

test('after weeks, a waiting job from an outbox has its uniqueId, and a cancelled one has not regained its ID', async () => {
  const [queue, children] = [await on.open(windowed), await on.open()]
  const { id } = await addFromOutbox(queue, { uniqueId: 'waits' })
  await addFromOutbox(queue, { uniqueId: 'ends' })
  const cancelled = await queue.add('first', { deduplicationId: 'k' })
  await suspend(queue, children)
  await queue.cancel(cancelled.id)
  await queue.cancel({ uniqueId: 'ends' })
  await on.cluster.advance(3 * dayMs)
  expect(await queue.add('second', { deduplicationId: 'k' })).toMatchObject({ isDuplicate: false })
  await on.cluster.advance(13 * dayMs)
  expect(await queue.add('second', { uniqueId: 'waits' })).toMatchObject({ isDuplicate: true })
  expect(await queue.cancel({ uniqueId: 'waits' })).toMatchObject({ isCancelled: true })
  expect(await queue.get(id)).toMatchObject({ state: 'cancelled' })
  expect(await queue.get({ uniqueId: 'ends' })).toBeUndefined()
})
