/** Tests that only an unavailable cluster repeats a handler without using an attempt. */
import { expect, test } from 'vitest'
import { errorCodes } from '../../../../src/protocol/core/api/error-code.ts'
import { clientCodes, SluiceError, type SluiceErrorCode } from '../../../../src/client/errors.ts'
import { startQueue } from '../../features/queues/client/queue-fixture.ts'

const twice = { retry: { attempts: 2, backoff: { initialMs: 10, maxMs: 10 } } }

test('a retriable code uses an attempt unless it names an unavailable part of the cluster', async () => {
  await using on = await startQueue()
  const codes = [...errorCodes, ...Object.keys(clientCodes)] as SluiceErrorCode[]
  const isUnavailable =
    /^NOT_|_NOT_AVAILABLE$|UNREACHABLE|_LEADER_EPOCH|STORAGE|LOAD_IN|UNKNOWN_OUTCOME/
  const retriable = codes.filter(
    (code) => new SluiceError(code, '').isRetriable && code !== 'UNKNOWN_TOPIC_OR_PARTITION',
  )
  const queue = await on.client.jobs<SluiceErrorCode>('codes', twice)
  const attempts = new Map(retriable.map((code) => [code, [] as number[]]))
  queue.work(({ value }, { attempt }) => {
    if (attempts.get(value)?.push(attempt) === 1) throw new SluiceError(value, 'why')
  })
  await queue.addMany(retriable)
  await on.cluster.waitUntil(() => [...attempts.values()].every(({ length }) => length === 2))
  expect([...attempts]).toEqual(
    retriable.map((code) => [code, [1, isUnavailable.test(code) ? 1 : 2]]),
  )
})

test('calls that time out on a healthy cluster end their job after its attempts', async () => {
  await using on = await startQueue()
  const children = await on.client.jobs('children', { results: true })
  const slow = on.client.producer({ transactionalId: 'slow', transactionTimeoutMs: 1000 })
  const calls: Record<string, () => Promise<unknown>> = {
    result: async () => (await children.add(1)).result(),
    short: async () => on.admin.listTopics({ timeoutMs: 0 }),
    transaction: async () =>
      slow.transaction(async (tx) => {
        await tx.send('jobs', { value: 'a' })
        await on.sleep(20_000)
      }),
  }
  const queue = await on.client.jobs<string>('parents', twice)
  // A new coordinator is briefly unavailable, which excuses timeouts for ten seconds.
  await slow.transaction(async (tx) => tx.send('jobs', { value: 'a' }))
  await on.cluster.advance(11_000)
  const runs: string[] = []
  queue.work(async ({ value }) => (runs.push(value), calls[value]?.()), { concurrency: 3 })
  await queue.addMany(Object.keys(calls))
  await on.cluster.advance(100_000)
  expect(runs.toSorted()).toEqual(Object.keys(calls).flatMap((name) => [name, name]))
  expect(await queue.counts()).toMatchObject({ dead: 3, running: 0 })
})

test('a parent that passes its signal waits for a slow child, until handlerTimeoutMs', async () => {
  await using on = await startQueue()
  const children = await on.client.jobs('children', { results: true })
  const parents = await on.client.jobs<number>('parents', { results: true, retry: { attempts: 1 } })
  children.work(() => 'done')
  let runCount = 0
  parents.work(
    async ({ value }, { signal }) => {
      runCount += 1
      return (await children.add(1, { delayMs: value })).result({ signal })
    },
    { concurrency: 2, handlerTimeoutMs: 50_000 },
  )
  const [slow, slower] = await parents.addMany([40_000, 3_600_000])
  await on.cluster.advance(70_000)
  expect(await slow?.result()).toBe('done')
  await expect(slower?.result()).rejects.toThrow('handlerTimeoutMs')
  expect(runCount).toBe(2)
})
