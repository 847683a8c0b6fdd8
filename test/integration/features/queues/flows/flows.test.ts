/** Tests the life of a flow: fan-out, fan-in, steps, failure, retry and cancellation. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { RetryAfterError } from '../../../../../src/app/sdk/index.ts'
import { statesOf, useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster()
const none = {
  scheduled: 0,
  waiting: 0,
  running: 0,
  retrying: 0,
  completed: 0,
  dead: 0,
  cancelled: 0,
}

test('a parent waits without a worker, and receives the results of each queue in order', async () => {
  const [books, pages, sizes] = [await on.open(), await on.open(), await on.open<string, number>()]
  const children = [
    pages.job('a'),
    sizes.job('xyz'),
    pages.job('b'),
    pages.job('c', { delayMs: 500 }),
  ]
  const book = await books.add('title', { children })
  await using _books = books.work(async ({ id, value, step, children: own }) => {
    expect([id, step, own.count]).toEqual([book.id, 1, 4])
    const [size = 0] = await Array.fromAsync(own.results(sizes))
    return `${value} ${(await Array.fromAsync(own.results(pages))).join('')} ${size + 1}`
  })
  await on.cluster.advance(1000)
  expect(await books.counts()).toEqual({ ...none, waitingChildren: 1 })
  expect(await books.list('waiting-children')).toMatchObject([{ id: book.id, value: 'title' }])
  expect(await books.get(book.id)).toMatchObject({ state: 'waiting-children', value: 'title' })
  await using _pages = pages.work(({ value }) => value.toUpperCase())
  await using _sizes = sizes.work(({ value }) => value.length)
  expect(await book.result()).toBe('title ABC 4')
  await on.cluster.advance(500)
  expect([await books.counts(), await pages.counts()]).toEqual([
    { ...none, completed: 1 },
    { ...none, completed: 3 },
  ])
  expect(await statesOf(books, book.id)).toEqual(['completed', ...children.map(() => ' completed')])
  expect(on.warnings).toEqual([])
})

test('each job of a chain receives the result of the one before it, with one handler for all', async () => {
  const steps = await on.open()
  await using _worker = steps.work(
    async ({ value, children }) =>
      `${value}(${(await Array.fromAsync(children.results(steps))).join()})`,
  )
  const chain = [steps.job('a'), steps.job('b', { children: [steps.job('x')] }), steps.job('c')]
  expect(await (await steps.add('d', { chain })).result()).toBe('d(c(b(a(),x())))')
})

test.each([{}, { delayMs: 100 }, { uniqueId: 'one' }])(
  'a plain job with %o continues after its children, under its ID',
  async (options) => {
    const queue = await on.open()
    const seen: unknown[] = []
    await using _worker = queue.work(
      async ({ id, value, step, waitFor, children, childrenOf }, { attempt }) => {
        if (value !== 'root') return value.toUpperCase()
        seen.push([id, step, attempt])
        if (step === 0) return waitFor([queue.job('a'), queue.job('b')])
        if (step === 1) return waitFor([])
        if (step === 2) return waitFor([queue.job('c')])
        const all = [childrenOf(1), childrenOf(2), children].map(async (one) =>
          Array.fromAsync(one.results(queue)),
        )
        return (await Promise.all(all)).join('|')
      },
    )
    const root = await queue.add('root', options)
    expect(await root.result()).toBe('A,B||C')
    expect(seen).toEqual([0, 1, 2, 3].map((step) => [root.id, step, 1]))
    await on.cluster.advance(500)
    expect(await queue.counts()).toEqual({ ...none, completed: 4 })
    expect((await queue.list('completed')).filter(({ id }) => id === root.id)).toHaveLength(1)
    expect(on.warnings).toEqual([])
  },
)

test('a plain job keeps its uniqueId while it waits, and its schedule skips occurrences', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  let startCount = 0
  await using _parents = parents.work(({ step, waitFor }) => {
    startCount += Number(step === 0)
    return step === 0 ? waitFor([children.job('x')]) : 'done'
  })
  const first = await parents.add('a', { uniqueId: 'u' })
  await parents.schedule('often', { everyMs: 1000, value: 'b', skipIfUnfinished: true })
  await on.until(parents, first.id, 'waiting-children')
  await on.cluster.advance(10_000)
  expect(await parents.add('a', { uniqueId: 'u' })).toMatchObject({
    id: first.id,
    isDuplicate: true,
  })
  expect(startCount).toBe(2)
  await parents.unschedule('often')
  await using _children = children.work(() => 'ok')
  await first.result()
  expect((await parents.add('a', { uniqueId: 'u' })).isDuplicate).toBe(false)
})

test('a dead child fails its ancestors, and a retry of the root reruns only what failed', async () => {
  const queue = await on.open()
  const runs: string[] = []
  let isBroken = true
  await using _worker = queue.work(({ value }) => {
    runs.push(value)
    if (isBroken && value.startsWith('bad')) throw new Error(`no ${value}`)
    return value
  })
  const middle = queue.job('middle', { children: [queue.job('good'), queue.job('bad')] })
  const root = await queue.add('root', { children: [middle, queue.job('other')] })
  await expect(root.result()).rejects.toMatchObject({
    code: 'JOB_FAILED',
    message: expect.stringMatching(
      /a child has failed: job f\S+ of q\d+ is dead: .*no bad/,
    ) as string,
  })
  await on.cluster.advance(1000)
  expect(await statesOf(queue, root.id)).toEqual([
    'dead',
    ' dead',
    '  completed',
    '  dead',
    ' completed',
  ])
  expect(await queue.counts()).toEqual({ ...none, completed: 2, dead: 3 })
  expect((await queue.list('dead')).map(({ value }) => value).sort()).toEqual([
    'bad',
    'middle',
    'root',
  ])
  expect(runs.splice(0).sort()).toEqual(['bad', 'good', 'other'])
  expect(await root.retry()).toEqual({ isRetried: true, state: 'dead' })
  await expect(root.result()).rejects.toThrow('no bad')
  isBroken = false
  await root.retry()
  expect(await root.result()).toBe('root')
  expect(runs).toEqual(['bad', 'bad', 'middle', 'root'])
  await on.cluster.advance(500)
  expect(await queue.counts()).toEqual({ ...none, completed: 5 })
})

test('a parent waits again once its last failed child is retried', async () => {
  const queue = await on.open()
  let isBroken = true
  await using _worker = queue.work(({ value }) => {
    if (isBroken) throw new Error('no good')
    return value
  })
  const root = await queue.add('root', { children: [queue.job('a'), queue.job('b')] })
  await on.cluster.waitUntil(async () => (await queue.counts()).dead === 3)
  isBroken = false
  const [, a, b] = (await queue.flow(root.id)) ?? []
  await queue.retry(a?.id ?? '')
  await on.until(queue, a?.id ?? '', 'completed')
  expect(await root.state()).toBe('dead')
  await queue.retry(b?.id ?? '')
  expect(await root.result()).toBe('root')
})

test('a parent runs without an optional child, which then cannot be retried', async () => {
  const queue = await on.open()
  let seen: unknown
  await using _worker = queue.work(async ({ value, children }) => {
    if (value === 'bad') throw new Error('no good')
    if (value === 'root') seen = await Array.fromAsync(children.of(queue))
    return children.count === 0 ? value : (await Array.fromAsync(children.results(queue))).join()
  })
  const root = await queue.add('root', {
    children: [queue.job('bad', { optional: true }), queue.job('good')],
  })
  expect(await root.result()).toBe('good')
  expect(seen).toMatchObject([
    { index: 0, state: 'dead', lastError: expect.stringContaining('no good') as string },
    { index: 1, state: 'completed', result: 'good' },
  ])
  const [dead] = await queue.list('dead')
  expect(await queue.retry(dead?.id ?? '')).toEqual({ isRetried: false, state: 'dead' })
})

test('cancelling a parent cancels its descendants in every state, and none starts afterwards', async () => {
  const [queue, idle] = [await on.open(), await on.open()]
  const [runs, reasons]: [string[], unknown[]] = [[], []]
  await using _worker = queue.work(
    async ({ value, waitFor }, { signal }) => {
      runs.push(value)
      if (value === 'running') await once(signal, 'abort')
      if (signal.aborted) reasons.push(signal.reason)
      if (value === 'retrying') throw new RetryAfterError(50_000)
      if (value === 'retrying later') throw new RetryAfterError(600_000)
      return value === 'suspended' ? waitFor([idle.job('grandchild')]) : value
    },
    { concurrency: 10 },
  )
  const children = ['completed', 'running', 'retrying', 'retrying later', 'suspended'].map(
    (value) => queue.job(value),
  )
  const root = await queue.add('root', {
    children: [...children, queue.job('scheduled', { delayMs: 100_000 }), idle.job('waiting')],
  })
  await on.cluster.advance(3000)
  expect(await statesOf(queue, root.id)).toEqual([
    'waiting-children',
    ' completed',
    ' running',
    ' retrying',
    ' retrying',
    ' waiting-children',
    '  waiting',
    ' scheduled',
    ' waiting',
  ])
  expect(await root.cancel()).toEqual({ isCancelled: true, state: 'waiting-children' })
  runs.length = 0
  await using _idle = idle.work(({ value }) => String(runs.push(value)))
  await on.cluster.advance(700_000)
  expect([runs, reasons]).toMatchObject([[], [{ code: 'JOB_CANCELLED' }]])
  expect((await statesOf(queue, root.id)).filter((state) => !state.endsWith('cancelled'))).toEqual([
    ' completed',
  ])
  expect([await queue.counts(), await idle.counts()]).toEqual([
    { ...none, completed: 1, cancelled: 6 },
    { ...none, cancelled: 2 },
  ])
  expect((await queue.list('cancelled')).map(({ value }) => value)).toEqual([
    'scheduled',
    'suspended',
    'retrying later',
    'retrying',
    'running',
    'root',
  ])
  await expect(root.result()).rejects.toMatchObject({ code: 'JOB_CANCELLED' })
})

test('a cancelled child fails its parent, whose retry runs it after all', async () => {
  const queue = await on.open()
  const root = await queue.add('root', { children: [queue.job('child')] })
  await on.cluster.advance(500)
  const [child] = await queue.list('waiting')
  expect(await queue.cancel(child?.id ?? '')).toEqual({ isCancelled: true, state: 'waiting' })
  await expect(root.result()).rejects.toThrow(`job ${child?.id} of ${queue.name} was cancelled`)
  await root.retry()
  const runs: string[] = []
  await using _worker = queue.work(({ value }) => String(runs.push(value)))
  await root.result()
  expect(runs).toEqual(['child', 'root'])
  await on.cluster.advance(500)
  expect([await queue.counts(), await queue.list('cancelled')]).toEqual([
    { ...none, completed: 2 },
    [],
  ])
})

test('a dead flow stays for months, and a finished one expires with its results', async () => {
  const queue = await on.open({ results: { retentionMs: 3_600_000 } })
  let isBroken = true
  const worker = () =>
    queue.work(async ({ value, children }) => {
      if (value === 'root' && isBroken) throw new Error('no good')
      return children.count === 0 ? value : (await Array.fromAsync(children.results(queue))).join()
    })
  const root = await queue.add('root', { children: [queue.job('kept')] })
  {
    await using _worker = worker()
    await on.until(queue, root.id, 'dead')
  }
  await on.cluster.advance(90 * 86_400_000)
  isBroken = false
  await root.retry()
  {
    await using _worker = worker()
    expect(await root.result()).toBe('kept')
  }
  await on.cluster.advance(3_700_000)
  expect([await queue.get(root.id), await queue.flow(root.id)]).toEqual([undefined, undefined])
})

test('the jobs of a cancelled flow are counted until it expires', async () => {
  const queue = await on.open()
  const root = await queue.add('root', { children: [queue.job('child')] })
  await on.cluster.advance(500)
  await root.cancel()
  expect(await queue.counts()).toEqual({ ...none, cancelled: 2 })
  await on.cluster.advance(86_500_000)
  expect([await queue.counts(), await queue.list('cancelled')]).toEqual([none, []])
})
