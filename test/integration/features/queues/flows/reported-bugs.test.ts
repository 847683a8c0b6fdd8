/** Runs scenarios from public bug reports on BullMQ's flows. Each title names its report. */
import { expect, test } from 'vitest'
import { statesOf, useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster()

function failIfBad({ value }: { readonly value: string }): string {
  if (value === 'bad') throw new Error('no good')
  return value
}

test.each([false, true])(
  'bullmq 3122: a parent does not wait forever for failed children of its handler, optional %s',
  async (optional) => {
    const queue = await on.open()
    await using _worker = queue.work((job) =>
      job.value === 'parent' && job.step === 0
        ? job.waitFor([1, 2].map(() => queue.job('bad', { optional })))
        : failIfBad(job),
    )
    const parent = await queue.add('parent')
    await on.until(queue, parent.id, optional ? 'completed' : 'dead')
  },
)

test('bullmq 3235: a parent continues after optional children that their own children have failed', async () => {
  const queue = await on.open()
  await using _worker = queue.work((job) =>
    job.value === 'parent' && job.step === 1 ? job.waitFor([]) : failIfBad(job),
  )
  const child = () =>
    queue.job('child', {
      optional: true,
      children: [queue.job('bad'), queue.job('slow', { delayMs: 60_000 })],
    })
  const parent = await queue.add('parent', { children: [child(), child()] })
  expect(await parent.result()).toBe('parent')
  const branch = [' dead', '  dead', '  cancelled']
  expect(await statesOf(queue, parent.id)).toEqual(['completed', ...branch, ...branch])
})

test('bullmq 3319: a parent has the attempts and the backoff of its queue, and its results in each', async () => {
  const queue = await on.open({
    retry: { attempts: 3, backoff: { initialMs: 100_000, maxMs: 100_000 } },
  })
  const seen: unknown[] = []
  await using _worker = queue.work(async ({ value, children }, { attempt }) => {
    seen.push([value, attempt, ...(await Array.fromAsync(children.results(queue)))])
    if (value === 'parent' && attempt < 3) throw new Error('no good')
    return value
  })
  const parent = await queue.add('parent', { children: [queue.job('child')] })
  await on.cluster.advance(40_000)
  expect(await queue.get(parent.id)).toMatchObject({ state: 'retrying', attempts: 1 })
  await on.cluster.advance(310_000)
  expect(await parent.result()).toBe('parent')
  expect(seen).toEqual([['child', 1], ...[1, 2, 3].map((attempt) => ['parent', attempt, 'child'])])
})

test('bullmq 2229: a sibling that finishes after its parent has failed keeps its result for the retry', async () => {
  const queue = await on.open()
  const gate = Promise.withResolvers<string>()
  const runs: string[] = []
  await using _worker = queue.work(
    async ({ value, children }) => {
      runs.push(value)
      if (value === 'a' && !runs.includes('fixed')) throw new Error('no good')
      if (value === 'b') return gate.promise
      return value + (await Array.fromAsync(children.results(queue))).join('')
    },
    { concurrency: 2 },
  )
  const parent = await queue.add('p', { children: [queue.job('a'), queue.job('b')] })
  await on.until(queue, parent.id, 'dead')
  gate.resolve('B')
  await on.cluster.advance(1000)
  expect(await statesOf(queue, parent.id)).toEqual(['dead', ' dead', ' completed'])
  runs.push('fixed')
  await parent.retry()
  expect([await parent.result(), runs]).toEqual(['paB', ['a', 'b', 'fixed', 'a', 'p']])
})

test('bullmq 2909: a child has its own delay, and that of its parent begins after it', async () => {
  const queue = await on.open()
  const startsMs = [on.cluster.nowMs()]
  await using _worker = queue.work(() => String(startsMs.push(on.cluster.nowMs())))
  await (
    await queue.add('p', { delayMs: 5000, children: [queue.job('c', { delayMs: 10_000 })] })
  ).result()
  const [addedMs = 0, childMs = 0, parentMs = 0] = startsMs
  expect([childMs - addedMs, parentMs - childMs].map((ms) => Math.floor(ms / 1000))).toEqual([
    10, 5,
  ])
})

test('bullmq 2644: all children of many flows run in a rate-limited queue, and then each parent', async () => {
  const [parents, children] = [
    await on.open(),
    await on.open({ rateLimit: { max: 20, intervalMs: 1000 } }),
  ]
  await using _children = children.work(({ value }) => value, { concurrency: 5 })
  await using _parents = parents.work(async (job) =>
    String((await Array.fromAsync(job.children.results(children))).length),
  )
  const add = async () =>
    parents.add('p', { children: Array.from({ length: 15 }, () => children.job('c')) })
  const flows = await Promise.all(Array.from({ length: 10 }, add))
  expect(new Set(await Promise.all(flows.map(async (one) => one.result())))).toEqual(
    new Set(['15']),
  )
})
