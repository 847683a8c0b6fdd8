import { once } from 'node:events'
import { expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/app/testkit/index.ts'
import { textOf } from '../../../../../src/base/bytes.ts'
import { refuse } from '../../../../../src/core/api/error-code.ts'
import { SluiceError } from '../../../../../src/engine/client/errors.ts'
import { serde } from '../../../../../src/engine/client/serde.ts'
import { clientBehind, startCluster, warningsTo } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }
const group = { group: 'g' }
const quickly = { initialMs: 10, maxMs: 10 }

function numbers(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

/** Makes `jobs` with these values in it, and `dead`. */
async function fill(client: Client, values: readonly string[], partitions = 1): Promise<void> {
  await client.admin.createTopic('jobs', { partitions })
  await client.admin.createTopic('dead', { partitions: 1 })
  await using producer = client.producer()
  await producer.sendMany(
    jobs,
    values.map((value) => ({ key: value, value })),
  )
}

async function countsOf(client: Client): Promise<Record<string, number>> {
  const sums = { lag: 0, inFlight: 0, retrying: 0, dead: 0 }
  for (const { lag, shared } of (await client.admin.groups.describe('g')).partitions) {
    sums.lag += lag
    for (const name of ['inFlight', 'retrying', 'dead'] as const) sums[name] += shared?.[name] ?? 0
  }
  return sums
}

async function firstLetter(client: Client): Promise<Record<string, string>> {
  await using consumer = client.consumer({ from: 'earliest' })
  for await (const { value, headers } of consumer.subscribe('dead')) {
    const named = headers.map((one) => [one.name, textOf(one.value ?? new Uint8Array())] as const)
    return { value: textOf(value ?? new Uint8Array()), ...Object.fromEntries(named) }
  }
  return {}
}

/** A client whose requests go nowhere once `die` is called. */
function mortal(cluster: TestCluster): { readonly client: Client; readonly die: () => void } {
  let isDead = false
  const client = clientBehind(
    cluster,
    async (_api, ask) => {
      const answer = isDead ? undefined : await ask()
      return answer === undefined || isDead ? refuse('BROKER_NOT_AVAILABLE', 'gone') : answer
    },
    { logger: warningsTo(() => undefined) },
  )
  return { client, die: () => (isDead = true) }
}

test('more workers than partitions share the records, each record once', async () => {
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

test('a record that fails waits while thousands pass it, keeps its id, and ends as a dead letter', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['bad', ...numbers(3000)])
  const tries: { id: string; attempt: number; atMs: number; doneCount: number }[] = []
  let doneCount = 0
  const queue = client.queue(jobs, group)
  const running = queue.run(
    ({ id, value }, { attempt }) => {
      if (value !== 'bad') return (doneCount += 1)
      tries.push({ id, attempt, atMs: cluster.nowMs(), doneCount })
      throw new Error('no good')
    },
    { retry: { attempts: 3, backoff: { initialMs: 4000, maxMs: 8000 } }, deadLetter: 'dead' },
  )
  await cluster.waitUntil(() => doneCount === 3000)
  await cluster.advance(100)
  expect(await countsOf(client)).toEqual({ lag: 1, inFlight: 0, retrying: 1, dead: 0 })
  expect(await firstLetter(client)).toEqual({
    value: 'bad',
    'dead-letter-reason': 'no good',
    'dead-letter-topic': 'jobs',
    'dead-letter-partition': '0',
    'dead-letter-offset': '0',
    'dead-letter-attempts': '3',
    'dead-letter-group': 'g',
  })
  await queue.close()
  await running
  expect(tries.map(({ attempt, doneCount: count }) => [attempt, count])).toEqual([
    [1, 0],
    [2, 3000],
    [3, 3000],
  ])
  expect(new Set(tries.map(({ id }) => id)).size).toBe(1)
  expect((tries[2]?.atMs ?? 0) - (tries[1]?.atMs ?? 0)).toBeGreaterThanOrEqual(4000)
  expect(await countsOf(client)).toEqual({ lag: 0, inFlight: 0, retrying: 0, dead: 1 })
})

test('a wait of more than a minute keeps no place, and the record comes back as itself', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['good', 'bad'])
  const tries: { record: unknown; attempt: number; atMs: number }[] = []
  const queue = client.queue(jobs, group)
  const running = queue.run(
    (record, { attempt }) => {
      if (record.value === 'good') return
      tries.push({ record, attempt, atMs: cluster.nowMs() })
      throw new Error('no good')
    },
    { retry: { attempts: 2, backoff: { initialMs: 130_000, maxMs: 130_000 } }, deadLetter: 'dead' },
  )
  await cluster.advance(5000)
  expect(tries).toHaveLength(1)
  expect(await countsOf(client)).toEqual({ lag: 0, inFlight: 0, retrying: 0, dead: 0 })
  await cluster.advance(130_000)
  const letter = await firstLetter(client)
  await queue.close()
  await running
  expect(letter).toMatchObject({
    'dead-letter-topic': 'jobs',
    'dead-letter-offset': '1',
    'dead-letter-attempts': '2',
  })
  expect(letter).not.toHaveProperty('sluice-retry')
  expect(tries.map(({ attempt }) => attempt)).toEqual([1, 2])
  expect(tries[1]?.record).toEqual(tries[0]?.record)
  expect((tries[1]?.atMs ?? 0) - (tries[0]?.atMs ?? 0)).toBeGreaterThan(60_000)
})

test('without a topic for dead letters a record is given up with a word, after five tries', async () => {
  await using cluster = await startCluster(1)
  const warnings: string[] = []
  const logger = warningsTo((...line) => warnings.push(JSON.stringify(line)))
  await using client = cluster.client({ logger })
  await fill(client, ['bad'])
  let triedCount = 0
  const running = client.queue(jobs, group).run(
    () => {
      throw new Error(`try ${++triedCount}`)
    },
    { retry: { backoff: quickly } },
  )
  await cluster.waitUntil(() => warnings.length > 0)
  await client.close()
  await running
  expect(warnings).toEqual([expect.stringContaining('gave up jobs-0 at offset 0: try 5')])
})

test('a long handler keeps its record, also when the leader dies', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['long'])
  let [begunCount, isDone] = [0, false]
  const stop = new AbortController()
  const work = async (_: unknown, { signal }: { signal: AbortSignal }): Promise<void> => {
    begunCount += 1
    await cluster.advance(25_000)
    isDone = !signal.aborted
  }
  const options = { ...group, lockMs: 6000 }
  const runs = [0, 1].map(async () =>
    client.queue(jobs, options).run(work, { signal: stop.signal }),
  )
  await cluster.waitUntil(() => begunCount > 0)
  await cluster.advance(8000)
  await cluster.kill(await cluster.leaderOf('jobs'))
  await cluster.waitUntil(() => isDone)
  stop.abort()
  await Promise.all(runs)
  expect(begunCount).toBe(1)
  expect(await countsOf(client)).toMatchObject({ lag: 0 })
})

test('what a worker hands back unbegun was no try, however often it is deployed', async () => {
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

test('the records of a worker whose connection is gone come free within seconds, and that was a try', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  const { client: doomed, die } = mortal(cluster)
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

test('a record that kills its workers is found out: it becomes a dead letter, and those beside it are done', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client({ logger: warningsTo(() => undefined) })
  await fill(client, ['a', 'poison', 'b'])
  const done = new Set<string>()
  const stop = new AbortController()
  const runs: Promise<unknown>[] = []
  const start = (): void => {
    const { client: own, die } = mortal(cluster)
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
  expect(await firstLetter(client)).toMatchObject({ value: 'poison', 'dead-letter-attempts': '4' })
  await cluster.waitUntil(() => done.size === 2)
  stop.abort()
  await Promise.all(runs)
  expect(runs).toHaveLength(5)
  expect(await countsOf(client)).toMatchObject({ lag: 0, dead: 1 })
})

test('records that a busy worker has taken ahead go to an idle one', async () => {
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

test('errors of the cluster are no tries, and one of the program stops the run without blaming the record', async () => {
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

test('workers get no record of an aborted transaction, nor of a marker, and are done behind both', async () => {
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

test('the offsets of a share group are set and forgotten only while it is empty, and count at once', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, numbers(3))
  const { groups } = client.admin
  const readAll = async (meanwhile?: () => Promise<void>): Promise<readonly string[]> => {
    const seen: string[] = []
    const queue = client.queue(jobs, group)
    await queue.run(async ({ value }, { attempt }) => {
      seen.push(`${value}/${attempt}`)
      if (value !== '2') return
      await meanwhile?.()
      await queue.close()
    })
    return seen
  }
  await readAll(async () => {
    await expect(groups.resetOffsets('g', 'earliest')).rejects.toMatchObject({
      code: 'NON_EMPTY_GROUP',
    })
    await expect(groups.delete('g')).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })
  })
  expect(await groups.resetOffsets('g', { shift: -2 })).toMatchObject([{ from: 3, to: 1 }])
  expect(await readAll()).toEqual(['1/1', '2/1'])
  await groups.deleteOffsets('g', 'jobs')
  expect(await readAll()).toHaveLength(3)
  await groups.delete('g')
  expect(await groups.list()).toEqual([])
  expect(await readAll()).toHaveLength(3)
  const events = await client.admin.explain({ type: 'group', name: 'g' })
  expect(events.map(({ what }) => what)).toContain('offsets were set by sluice')
})

test('a group that began at the end reads a partition that is added later from its start', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['old'])
  const seen: string[] = []
  const queue = client.queue(jobs, { ...group, from: 'latest' })
  const running = queue.run(({ value }) => seen.push(value))
  await cluster.advance(2000)
  await queue.close()
  await running
  await client.admin.createPartitions('jobs', 2)
  await client.producer().send(jobs, { value: 'new', partition: 1 })
  const again = client.queue(jobs, { ...group, from: 'latest' })
  await again.run(async ({ value }) => {
    seen.push(value)
    await again.close()
  })
  expect(seen).toEqual(['new'])
})

test('a name is a share group’s or a consumer group’s, and the other kind hears so', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  await client.admin.groups.resetOffsets('readers', 'earliest', { topic: 'jobs' })
  await expect(client.queue(jobs, { group: 'readers' }).run(() => 0)).rejects.toThrow(
    'not a share group',
  )
  const queue = client.queue(jobs, group)
  await queue.run(async () => queue.close())
  await expect(client.consumer(group).run(jobs, () => 0)).rejects.toThrow('is a share group')
})

test('share groups and their settings wait for metadata.version 4, which stays once they are used', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  const setLevel = async (level: number): Promise<unknown> =>
    client.admin.updateFeatures({ 'metadata.version': level }, { mayLower: true })
  await setLevel(3)
  await cluster.advance(100)
  const queue = client.queue(jobs, group)
  const tooEarly = { code: 'UNSUPPORTED_VERSION' }
  await expect(queue.run(() => 0)).rejects.toMatchObject(tooEarly)
  const change = { 'share.delivery.count.limit': '3' }
  await expect(
    client.admin.alterConfig({ type: 'group', name: 'g' }, change),
  ).rejects.toMatchObject(tooEarly)
  await setLevel(4)
  await cluster.advance(100)
  await queue.run(async () => queue.close())
  await expect(setLevel(3)).rejects.toThrow('Share groups')
})

test.each([
  [{ concurrency: { by: 'key' } }, 'concurrency is {"by":"key"}, it must be a whole number'],
  [{ concurrency: 0 }, 'concurrency is 0'],
  [{ attempts: 3 }, 'here it is retry: { attempts }'],
  [{ retry: { attemps: 3 } }, 'did you mean attempts?'],
  [{ retry: { backoff: { type: 'fixed', delay: 5 } } }, 'retry.backoff is { initialMs, maxMs }'],
  [{ deadLetter: 'jobs' }, 'three topics'],
])('run refuses %j before it reads', async (options, message) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await expect(client.queue(jobs, group).run(() => 0, options as object)).rejects.toThrow(message)
})
