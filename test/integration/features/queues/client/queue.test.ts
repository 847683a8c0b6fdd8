/**
 * Tests `queue.run` on a share group (KIP-932): work sharing, retries, dead letters, acquisition locks and worker
 * failures.
 */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { textOf } from '../../../../../src/base/bytes.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { SluiceError } from '../../../../../src/client/errors.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'

const shortBackoff = { initialMs: 10, maxMs: 10 }

async function countsOf(client: Client): Promise<Record<string, number>> {
  const sums = { lag: 0, inFlight: 0, retrying: 0, dead: 0 }
  for (const { lag, shared } of (await client.admin.groups.describe('g')).partitions) {
    sums.lag += lag
    for (const name of ['inFlight', 'retrying', 'dead'] as const) sums[name] += shared?.[name] ?? 0
  }
  return sums
}

async function firstDeadLetter(client: Client): Promise<Record<string, string>> {
  await using consumer = client.consumer({ from: 'earliest' })
  for await (const { value, headers } of consumer.subscribe('dead')) {
    const named = headers.map((one) => [one.name, textOf(one.value ?? new Uint8Array())] as const)
    return { value: textOf(value ?? new Uint8Array()), ...Object.fromEntries(named) }
  }
  return {}
}

/** Returns a client whose requests all fail once `die` is called. */
function killableClient(cluster: TestCluster): {
  readonly client: Client
  readonly die: () => void
} {
  let isDead = false
  const client = interceptedClient(
    cluster,
    async (_api, forward) => {
      const response = isDead ? undefined : await forward()
      return response === undefined || isDead ? reject('BROKER_NOT_AVAILABLE', 'gone') : response
    },
    { logger: warningsTo(() => undefined) },
  )
  return { client, die: () => (isDead = true) }
}

test('more workers than partitions share the records, and each record is processed once', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await fill(client, numbers(90), 2)
  const seen: string[][] = [[], [], []]
  const stop = new AbortController()
  let [working, workingMax] = [0, 0]
  const runs = seen.map(async (own) =>
    client.queue(jobs, group).run(
      async ({ value }) => {
        workingMax = Math.max(workingMax, ++working)
        await cluster.advance(200)
        own.push(value)
        working -= 1
      },
      { concurrency: 4, signal: stop.signal },
    ),
  )
  await cluster.waitUntil(() => seen.flat().length >= 90)
  expect((await client.admin.groups.describe('g')).members).toHaveLength(3)
  stop.abort()
  await Promise.all(runs)
  expect(seen.flat().sort()).toEqual([...numbers(90)].sort())
  expect(Math.min(...seen.map((own) => own.length))).toBeGreaterThan(15)
  expect(workingMax).toBe(12)
  expect(await countsOf(client)).toEqual({ lag: 0, inFlight: 0, retrying: 0, dead: 0 })
  expect(await client.admin.groups.list()).toMatchObject([{ type: 'share', state: 'Empty' }])
})

test('a failing record is overtaken by thousands, keeps its ID, and is finally dead-lettered', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['bad', ...numbers(3000)])
  const attempts: { id: string; attempt: number; atMs: number; doneCount: number }[] = []
  let doneCount = 0
  const queue = client.queue(jobs, group)
  const running = queue.run(
    ({ id, value }, { attempt }) => {
      if (value !== 'bad') return (doneCount += 1)
      attempts.push({ id, attempt, atMs: cluster.nowMs(), doneCount })
      throw new Error('no good')
    },
    { retry: { attempts: 3, backoff: { initialMs: 4000, maxMs: 8000 } }, deadLetter: 'dead' },
  )
  await cluster.waitUntil(() => doneCount === 3000)
  await cluster.advance(100)
  expect(await countsOf(client)).toEqual({ lag: 1, inFlight: 0, retrying: 1, dead: 0 })
  expect(await firstDeadLetter(client)).toEqual({
    value: 'bad',
    'dead-letter-reason': 'no good',
    'dead-letter-topic': 'jobs',
    'dead-letter-partition': '0',
    'dead-letter-offset': '0',
    'dead-letter-attempts': '3',
    'dead-letter-job-id': expect.stringMatching(/:0:0$/) as unknown,
    'dead-letter-stack': expect.stringMatching(/^Error: no good\n +at /) as unknown,
    'dead-letter-group': 'g',
  })
  await queue.close()
  await running
  expect(attempts.map(({ attempt, doneCount: count }) => [attempt, count])).toEqual([
    [1, 0],
    [2, 3000],
    [3, 3000],
  ])
  expect(new Set(attempts.map(({ id }) => id)).size).toBe(1)
  expect((attempts[2]?.atMs ?? 0) - (attempts[1]?.atMs ?? 0)).toBeGreaterThanOrEqual(4000)
  expect(await countsOf(client)).toEqual({ lag: 0, inFlight: 0, retrying: 0, dead: 1 })
})

test("a backoff of over a minute frees the record's in-flight slot, and the record returns unchanged", async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['good', 'bad'])
  const attempts: { record: unknown; attempt: number; atMs: number }[] = []
  const queue = client.queue(jobs, group)
  const running = queue.run(
    (record, { attempt }) => {
      if (record.value === 'good') return
      attempts.push({ record, attempt, atMs: cluster.nowMs() })
      throw new Error('no good')
    },
    { retry: { attempts: 2, backoff: { initialMs: 130_000, maxMs: 130_000 } }, deadLetter: 'dead' },
  )
  await cluster.advance(5000)
  expect(attempts).toHaveLength(1)
  expect(await countsOf(client)).toEqual({ lag: 0, inFlight: 0, retrying: 0, dead: 0 })
  await cluster.advance(130_000)
  const deadLetter = await firstDeadLetter(client)
  await queue.close()
  await running
  expect(deadLetter).toMatchObject({
    'dead-letter-topic': 'jobs',
    'dead-letter-offset': '1',
    'dead-letter-attempts': '2',
  })
  expect(deadLetter).not.toHaveProperty('sluice-retry')
  expect(attempts.map(({ attempt }) => attempt)).toEqual([1, 2])
  expect(attempts[1]?.record).toEqual(attempts[0]?.record)
  expect((attempts[1]?.atMs ?? 0) - (attempts[0]?.atMs ?? 0)).toBeGreaterThan(60_000)
})

test('without options, a record goes to the default dead-letter topic after five attempts', async () => {
  await using cluster = await startCluster(1)
  const warnings: string[] = []
  const logger = warningsTo((...line) => warnings.push(JSON.stringify(line)))
  await using client = cluster.client({ logger })
  await fill(client, ['bad'])
  let attemptCount = 0
  const running = client.queue(jobs, group).run(
    () => {
      throw new Error(`try ${++attemptCount}`)
    },
    { retry: { backoff: shortBackoff } },
  )
  await cluster.waitUntil(() => warnings.length > 0)
  await client.close()
  await running
  expect(warnings).toEqual([
    expect.stringContaining('jobs-0 at offset 0 to dead-letter topic jobs.'),
  ])
})

test('a long-running handler keeps its record, even across a leader failover', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['long'])
  let [startedCount, isDone] = [0, false]
  const stop = new AbortController()
  const work = async (_: unknown, { signal }: { signal: AbortSignal }): Promise<void> => {
    startedCount += 1
    await cluster.advance(25_000)
    isDone = !signal.aborted
  }
  const options = { ...group, lockMs: 6000 }
  const runs = [0, 1].map(async () =>
    client.queue(jobs, options).run(work, { signal: stop.signal }),
  )
  await cluster.waitUntil(() => startedCount > 0)
  await cluster.advance(8000)
  await cluster.kill(await cluster.leaderOf('jobs'))
  await cluster.waitUntil(() => isDone)
  stop.abort()
  await Promise.all(runs)
  expect(startedCount).toBe(1)
  expect(await countsOf(client)).toMatchObject({ lag: 0 })
})

test('records that a worker releases unstarted use no attempt, however often it is redeployed', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, numbers(200))
  const attempts: number[] = []
  for (let round = 1; round <= 10; round++) {
    const queue = client.queue(jobs, group)
    await queue.run(async (_, { attempt }) => {
      if (attempts.push(attempt) === round * 20) await queue.close()
    })
    expect(attempts).toHaveLength(round * 20)
  }
  expect(new Set(attempts)).toEqual(new Set([1]))
})

test('the records of a disconnected worker are released within seconds, and that uses an attempt', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  const { client: doomed, die } = killableClient(cluster)
  const stop = new AbortController()
  let diedAtMs = 0
  const dying = doomed.queue(jobs, { ...group, lockMs: 60_000, stopTimeoutMs: 0 }).run(
    async (_, { signal }) => {
      die()
      await doomed.connection().close()
      diedAtMs = cluster.nowMs()
      await once(signal, 'abort')
    },
    { signal: stop.signal },
  )
  const ended = dying.catch(() => undefined)
  await cluster.waitUntil(() => diedAtMs > 0)
  const queue = client.queue(jobs, group)
  let found: unknown
  await queue.run(async (_, { attempt }) => {
    found = { attempt, isSoon: cluster.nowMs() - diedAtMs < 5000 }
    await queue.close()
  })
  expect(found).toEqual({ attempt: 2, isSoon: true })
  stop.abort()
  await ended
})

test('a poison record that kills its workers is dead-lettered, and its neighbours are processed', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['a', 'poison', 'b'])
  const done = new Set<string>()
  const stop = new AbortController()
  const runs: Promise<unknown>[] = []
  const start = (): void => {
    const { client: own, die } = killableClient(cluster)
    const death = new AbortController()
    const run = own.queue(jobs, { ...group, lockMs: 1000, stopTimeoutMs: 0 }).run(
      async ({ value }) => {
        await cluster.advance(value === 'poison' ? 10 : 100)
        if (value !== 'poison' && !death.signal.aborted) done.add(value)
        if (value !== 'poison') return
        die()
        death.abort()
        start()
      },
      {
        concurrency: 3,
        retry: { attempts: 3 },
        deadLetter: 'dead',
        signal: AbortSignal.any([stop.signal, death.signal]),
      },
    )
    runs.push(run.finally(async () => own.close()))
  }
  start()
  expect(await firstDeadLetter(client)).toMatchObject({
    value: 'poison',
    'dead-letter-attempts': '3',
  })
  await cluster.waitUntil(() => done.size === 2)
  stop.abort()
  await Promise.all(runs)
  expect(runs).toHaveLength(4)
  expect(await countsOf(client)).toMatchObject({ lag: 0, dead: 1 })
})

test('records prefetched by a busy worker go to an idle one', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, [...numbers(50), 'slow', ...numbers(20)])
  const stop = new AbortController()
  const seen: string[] = []
  const work = async ({ value }: { value: string }): Promise<void> => {
    seen.push(value)
    if (value === 'slow') await once(stop.signal, 'abort')
  }
  const first = client.queue(jobs, group).run(work, { signal: stop.signal })
  await cluster.waitUntil(() => seen.includes('slow'))
  const sinceMs = cluster.nowMs()
  const second = client.queue(jobs, group).run(work, { signal: stop.signal })
  await cluster.waitUntil(() => seen.length === 71)
  expect(cluster.nowMs() - sinceMs).toBeLessThan(3000)
  stop.abort()
  await Promise.all([first, second])
})

test('a fast handler on a high-latency connection gets more records per response', async () => {
  await using cluster = await startCluster(1)
  await using near = cluster.client()
  await fill(near, numbers(500))
  let fetchCount = 0
  await using far = interceptedClient(cluster, async (api, forward) => {
    const response = await forward()
    if (api !== 'share-fetch') return response
    fetchCount += 1
    await cluster.advance(300)
    return response
  })
  let count = 0
  const queue = far.queue(jobs, group)
  await queue.run(async () => (++count === 500 ? queue.close() : undefined))
  expect(fetchCount).toBeLessThan(30)
})

test('a handler keeps its lock during shutdown, and one that is aborted uses no attempt', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['slow', 'endless'])
  const seen: string[] = []
  const leaving = client.queue(jobs, { ...group, lockMs: 1000, stopTimeoutMs: 8000 })
  const first = leaving.run(
    async ({ value }, { signal }) => {
      seen.push(value)
      await (value === 'slow' ? cluster.advance(5000) : once(signal, 'abort'))
      signal.throwIfAborted()
    },
    { concurrency: 2 },
  )
  await cluster.waitUntil(() => seen.length === 2)
  const next = client.queue(jobs, group)
  const second = next.run(async ({ value }, { attempt }) => {
    seen.push(`${value}/${attempt}`)
    await next.close()
  })
  await Promise.all([leaving.close(), first, second])
  expect(seen).toEqual(['slow', 'endless', 'endless/1'])
})

test('a worker that was silent past its lock is notified, and a record that it still finishes counts as done', async () => {
  await using cluster = await startCluster(1)
  const warnings: string[] = []
  let isDisconnected = false
  await using client = interceptedClient(
    cluster,
    async (api, forward) =>
      isDisconnected && api === 'share-fetch'
        ? reject('BROKER_NOT_AVAILABLE', 'cut off')
        : forward(),
    { logger: warningsTo((...line) => warnings.push(JSON.stringify(line))) },
  )
  await fill(client, ['one'])
  const queue = client.queue(jobs, { ...group, lockMs: 1000 })
  await queue.run(async (_, { signal }) => {
    isDisconnected = true
    await cluster.advance(1500)
    isDisconnected = false
    await once(signal, 'abort')
    await queue.close()
  })
  expect(warnings.join()).toContain('more than lockMs (1000)')
  expect(await countsOf(client)).toMatchObject({ lag: 0 })
})

test('a run ends within seconds while its cluster is down, and warns that records will be redelivered', async () => {
  await using cluster = await startCluster(1)
  const warnings: string[] = []
  await using client = cluster.client({
    logger: warningsTo((...line) => warnings.push(JSON.stringify(line))),
  })
  await fill(client, ['one'])
  const queue = client.queue(jobs, group)
  let sinceMs = 0
  await queue.run(async () => {
    await cluster.kill(1)
    sinceMs = cluster.nowMs()
    await queue.close()
  })
  expect(cluster.nowMs() - sinceMs).toBeLessThan(16_000)
  expect(warnings.join()).toContain('will be redelivered')
})

test('a worker continues with a recreated topic, whose records have new IDs', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['old'])
  const ids = new Set<string>()
  const running = client.queue(jobs, group).run(({ id }) => ids.add(id))
  await cluster.waitUntil(() => ids.size === 1)
  await client.admin.deleteTopic('jobs')
  await cluster.advance(7000)
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.producer().send(jobs, { value: 'new' })
  await cluster.waitUntil(() => ids.size === 2)
  expect((await client.admin.groups.describe('g')).partitions).toHaveLength(1)
  await client.close()
  await running
})

test('transient errors use no attempts, and a fatal error stops the run without counting against the record', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['one'])
  const attempts: number[] = []
  const options = { retry: { attempts: 1 }, deadLetter: 'dead' }
  const failing = client.queue(jobs, group).run((_, { attempt }) => {
    const isEarly = attempts.push(attempt) < 3
    throw new SluiceError(isEarly ? 'NOT_ENOUGH_REPLICAS' : 'TOPIC_AUTHORIZATION_FAILED', 'no')
  }, options)
  await expect(failing).rejects.toMatchObject({ code: 'HANDLER_FAILED' })
  await client.queue(jobs, group).run(async (_, { attempt }) => {
    attempts.push(attempt)
    await client.close()
  }, options)
  expect(attempts).toEqual([1, 1, 1, 1])
})

test('workers skip aborted records and transaction markers, and leave no lag', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, [])
  const producer = client.producer({ transactionalId: 't', compression: 'gzip' })
  const aborted = producer.transaction(async (tx) => {
    await tx.send(jobs, { value: 'aborted' })
    throw new Error('no')
  })
  await expect(aborted).rejects.toThrow()
  await producer.transaction(async (tx) => tx.send(jobs, { value: 'kept'.repeat(100) }))
  const seen: string[] = []
  const queue = client.queue(jobs, group)
  const running = queue.run(({ value }) => seen.push(value.slice(0, 4)))
  await cluster.waitUntil(() => seen.length > 0)
  await cluster.advance(1500)
  await queue.close()
  await running
  expect(seen).toEqual(['kept'])
  expect(await countsOf(client)).toMatchObject({ lag: 0 })
})

test.each([
  [{ concurrency: { by: 'key' } }, 'concurrency is {"by":"key"}, it must be a positive integer'],
  [{ concurrency: 0 }, 'concurrency is 0'],
  [{ attempts: 3 }, 'use retry: { attempts }'],
  [{ retry: { attemps: 3 } }, 'did you mean attempts?'],
  [
    { retry: { backoff: { type: 'fixed', delay: 5 } } },
    'retry.backoff must be { initialMs, maxMs }',
  ],
  [{ onFailure: 'skip' }, 'onFailure is "skip", it must be a function'],
  [{ retry: { when: true } }, 'retry.when is true, it must be a function'],
  [{ deadLetter: 'jobs' }, 'three different topics'],
])('run rejects %j before it reads', async (options, message) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await expect(client.queue(jobs, group).run(() => 0, options as object)).rejects.toThrow(message)
})
