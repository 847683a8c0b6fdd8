/** Tests wide and deep flows, the limits of flows, and the options that they reject. */
import { expect, test } from 'vitest'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { type FlowJob, type JobQueue } from '../../../../../src/app/sdk/index.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { flowSettings, useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster(1, { 'share.coordinator.job.status.max.bytes': 1_048_576 })
const slow = { timeoutMs: 600_000 }

function* numbered<R>(queue: JobQueue<number, R>, count: number): Generator<FlowJob> {
  for (let number = 0; number < count; number++) yield queue.job(number)
}

test('a parent of more children than fit in a round receives all results, although they exceed the memory for statuses', async () => {
  const [parents, children] = [await on.open(), await on.open<number>({ partitions: 2 })]
  await using _children = children.work(({ value }) => String(value).padEnd(500), {
    concurrency: 100,
  })
  await using _parents = parents.work(async (job) => {
    let count = 0
    for await (const result of job.children.results(children)) expect(Number(result)).toBe(count++)
    return String(count)
  })
  const parent = await parents.add('sum', { children: numbered(children, 4000) })
  expect(await parent.result(slow)).toBe('4000')
  expect((await parents.flow(parent.id))?.[0]).toMatchObject({
    childCount: 4000,
    omittedCount: 3980,
  })
})

test('a wide flow that is cancelled while it starts leaves no job in its queue', async () => {
  const queue = await on.open<number>()
  const parent = await queue.add(-1, { children: numbered(queue, 4000) })
  expect(await parent.cancel(slow)).toMatchObject({ isCancelled: true })
  let runCount = 0
  await using _worker = queue.work(() => String(runCount++))
  await on.cluster.advance(5000)
  expect([runCount, await queue.counts()]).toMatchObject([0, { waiting: 0, scheduled: 0 }])
})

test('a flow whose generator fails after several parts adds no job', async () => {
  const queue = await on.open<number>()
  function* broken(): Generator<FlowJob> {
    yield* numbered(queue, 2100)
    throw new Error('the database is gone')
  }
  const children = broken()
  await expect(queue.add(-1, { children })).rejects.toThrow('the database is gone')
  await expect(queue.add(-1, { children })).rejects.toThrow('has been used')
  await on.cluster.advance(700_000)
  expect(Object.values(await queue.counts()).filter((count) => count !== 0)).toEqual([])
})

test('a flow whose responses are lost is added, suspended and completed once', async () => {
  let requestCount = 0
  await using client = interceptedClient(on.cluster, async (api, forward) => {
    const response = await forward()
    if (api === 'change-flows' && requestCount++ % 2 === 0)
      throw new TransportFault('disconnected', 'lost')
    return response
  })
  const queue = await client.jobs<number, number>('lossy', { results: true })
  const runs: number[] = []
  await using _worker = queue.work(async ({ value, step, waitFor, children }) => {
    runs.push(value)
    if (value === -1 && step === 1) return waitFor([queue.job(7)])
    return value + (await Array.fromAsync(children.results(queue))).length
  })
  expect(await (await queue.add(-1, { children: numbered(queue, 2) })).result()).toBe(0)
  expect(runs).toEqual([0, 1, -1, 7, -1])
})

test('a chain can have 100 jobs, also when a handler extends it', async () => {
  const queue = await on.open<number>()
  const chainOf = (count: number) => ({ chain: [...numbered(queue, count)] })
  await expect(queue.add(-1, chainOf(100))).rejects.toMatchObject({
    code: 'INVALID_RECORD',
    message: expect.stringContaining('at most 100 levels') as string,
  })
  await using _worker = queue.work(({ value, waitFor }) =>
    value === 0 ? waitFor([queue.job(1)]) : 'done',
  )
  await expect((await queue.add(-1, chainOf(99))).result()).rejects.toThrow('at most 100 levels')
  expect(await queue.counts()).toMatchObject({ dead: 100 })
})

test('a job can wait 100 times', async () => {
  const queue = await on.open()
  await using _worker = queue.work(({ waitFor }) => waitFor([]))
  await expect((await queue.add('forever')).result(slow)).rejects.toThrow('at most 100 times')
})

test('a child whose result cannot be stored is dead, and runs again with its parent', async () => {
  const queue = await on.open({ results: { bytesMax: 10 } })
  let result = 'far too long for that'
  await using _worker = queue.work(() => result)
  const parent = await queue.add('parent', { children: [queue.job('child')] })
  await expect(parent.result()).rejects.toThrow(
    /is dead: its handler returned, but .*at most 10 are stored/,
  )
  result = 'short'
  await parent.retry()
  expect(await parent.result()).toBe('short')
})

test('what a flow cannot do is rejected with the alternative, and adds nothing', async () => {
  const validate = (value: unknown) =>
    value === 'invalid' ? { issues: [{ message: 'not so' }] } : { value }
  const queue = await on.open({ schema: { '~standard': { validate } } })
  const children = [queue.job('a')]
  for (const name of ['uniqueId', 'deduplicationId', 'transaction']) {
    await expect(queue.add('p', { children, [name]: 'x' })).rejects.toThrow(
      /cannot have a \w+: add a plain job/,
    )
    expect(() => queue.job('c', { [name]: 'x' })).toThrow('let its handler call waitFor')
  }
  const add = async (...jobs: readonly unknown[]) =>
    queue.add('p', { children: [...children, ...(jobs as FlowJob[])] })
  await expect(queue.addMany(['p'], { children })).rejects.toThrow('addMany adds no flows')
  await expect(add('b')).rejects.toThrow('must be the result of queue.job')
  await expect(add(queue.job('invalid'))).rejects.toThrow('not so')
  await expect(add(queue.job('b', { priority: 'high' }))).rejects.toThrow('has no priority high')
  await expect(add(queue.job('b', { delayMs: 1e12 }))).rejects.toThrow('scheduled.delay.max.ms')
  await expect(add(queue.job('b'.repeat(1_100_000)))).rejects.toMatchObject({
    code: 'MESSAGE_TOO_LARGE',
  })
  await on.cluster.advance(1000)
  expect(Object.values(await queue.counts()).filter((count) => count !== 0)).toEqual([])
})

test('a flow needs metadata.version 10, also when a handler starts it', async () => {
  await using cluster = await startCluster(1, { settings: flowSettings })
  const client = cluster.client({ logger: warningsTo(() => undefined) })
  await client.admin.updateFeatures({ 'metadata.version': 9 }, { mayLower: true })
  const queue = await client.jobs<string, string>('old', { results: true, retry: { attempts: 1 } })
  await expect(queue.add('p', { children: [queue.job('c')] })).rejects.toMatchObject({
    code: 'UNSUPPORTED_VERSION',
    message: expect.stringContaining('sluice features upgrade') as string,
  })
  const worker = queue.work(({ waitFor }) => waitFor([queue.job('c')]))
  const job = await queue.add('p')
  await expect(Promise.race([worker.done, job.result()])).rejects.toThrow(
    'A flow needs metadata.version 10',
  )
})
