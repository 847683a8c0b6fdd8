/** Tests queue workers whose handlers are slow or never finish, or whose failure callbacks throw. */
import { getEventListeners } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type ShareFetchRequest } from '../../../../../src/features/queues/core/api/share-groups.ts'
import { SluiceError } from '../../../../../src/client/errors.ts'
import { Notifier } from '../../../../../src/runtime/notifier.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'

const quiet = { logger: warningsTo(() => undefined) }

test('a slow worker serves all partitions in turn, whichever leader responds first', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await fill(client, numbers(200), 6)
  await using worker = interceptedClient(cluster, async (api, forward, request) => {
    const [first] = api === 'share-fetch' ? (request as ShareFetchRequest).partitions : []
    await cluster.advance(10 * ((first?.partition ?? 0) % 3))
    return forward()
  })
  const partitions: number[] = []
  const queue = worker.queue(jobs, group)
  await queue.run(async ({ partition }) => {
    await (partitions.push(partition) === 6 ? queue.close() : cluster.advance(2000))
  })
  expect(partitions.sort()).toEqual([0, 1, 2, 3, 4, 5])
})

test('a hanging handler causes one warning, and another when it blocks shutdown', async () => {
  await using cluster = await startCluster(1)
  const warnings: unknown[] = []
  await using client = cluster.client({ logger: warningsTo((...line) => warnings.push(line)) })
  await fill(client, ['quick', 'endless'])
  const end = new Notifier()
  const queue = client.queue(jobs, { ...group, stuckAfterMs: 2000, stopTimeoutMs: 100 })
  const running = queue.run(async ({ value }) => (value === 'quick' ? undefined : end.wait()))
  await cluster.advance(5000)
  const closing = queue.close()
  await cluster.advance(3000)
  end.notify()
  await Promise.all([running, closing])
  expect(warnings.map((line) => JSON.stringify(line))).toEqual([
    expect.stringMatching(/jobs-0 at offset 1\. .*stuckAfterMs \(2000\)/),
    expect.stringMatching(/jobs-0 at offset 1\. .*stopTimeoutMs \(100\)/),
  ])
})

test('a record with more deliveries than a lowered attempt limit is reported as such', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client(quiet)
  await fill(client, ['bad'])
  const before = client.queue(jobs, group)
  await before.run(
    async (_, { attempt }) => {
      if (attempt === 6) await before.close()
      throw new Error('no good')
    },
    { retry: { attempts: 10, backoff: { initialMs: 0, maxMs: 0 } } },
  )
  const onFailure = (): 'stop' => 'stop'
  const after = client.queue(jobs, group).run(() => 0, { retry: { attempts: 2 }, onFailure })
  await expect(after).rejects.toThrow(/6 deliveries exceed .* attempts was lowered/)
})

test('many handlers that wait out an outage add few listeners to any signal, and end with their run', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client(quiet)
  await fill(client, numbers(32))
  const added = vi.spyOn(AbortSignal.prototype, 'addEventListener')
  onTestFinished(() => {
    added.mockRestore()
  })
  const queue = client.queue(jobs, group)
  const fail = (): never => {
    throw new SluiceError('NOT_ENOUGH_REPLICAS', 'no')
  }
  const running = queue.run(fail, { concurrency: 32 })
  await cluster.advance(4000)
  const signals = new Set(added.mock.contexts as AbortSignal[])
  const counts = Array.from(signals, (signal) => getEventListeners(signal, 'abort').length)
  const sinceMs = cluster.nowMs()
  await Promise.all([queue.close(), running])
  expect(Math.max(...counts)).toBeLessThan(32)
  expect(cluster.nowMs() - sinceMs).toBeLessThan(500)
})

test('when onFailure stops the run, the record loses no attempt', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  const queue = client.queue(jobs, group)
  const failing = queue.run(
    () => {
      throw new Error('no good')
    },
    { retry: { attempts: 1 }, onFailure: () => 'stop' },
  )
  await expect(failing).rejects.toThrow('no good')
  const attempts: number[] = []
  await queue.run(async (_record, { attempt }) => {
    attempts.push(attempt)
    await queue.close()
  })
  expect(attempts).toEqual([1])
})

test('idle workers retry a failed record after its backoff, and write exactly one dead letter', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client(quiet)
  await fill(client, ['bad'])
  const times: number[] = []
  const fail = (): never => {
    times.push(cluster.nowMs())
    throw new Error('no good')
  }
  const retry = { attempts: 4, backoff: { initialMs: 200, maxMs: 200 } }
  const queue = client.queue(jobs, group)
  const runs = numbers(3).map(async () => queue.run(fail, { retry, deadLetter: 'dead' }))
  await cluster.advance(3000)
  await Promise.all([queue.close(), ...runs])
  expect(times).toHaveLength(4)
  expect((times[3] ?? 0) - (times[0] ?? 0)).toBeLessThan(3 * 300)
  expect(await client.admin.deadLetters.list('dead')).toMatchObject({ count: 1 })
})
