/** Several processes of one application: task failover, queries across processes, and the fencing of zombies. */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type Interceptor, interceptedClient, startCluster } from '../../client/start-cluster.ts'
import { counts, trackCounts, createTopics, wordCount, writeLines } from './word-count.ts'

/** Without transactions, only the process itself keeps its writes from following those of a new owner. */
const atLeastOnce = { applicationId: 'shop', guarantee: 'at-least-once' } as const

test('with standby replicas, the tasks of a killed process fail over in about a second', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const words = Array.from({ length: 20 }, (_, index) => `w${index}`)
  const newest = trackCounts(client)
  const moves: string[] = []
  const options = {
    applicationId: 'words',
    standbyReplicas: 1,
    commitIntervalMs: 100,
    onEvent: ({ reason }: { readonly reason: string }) => moves.push(reason),
  }
  const victim = cluster.client({ clientId: 'doomed' })
  const first = new StreamsApp(victim, wordCount(), options)
  first.finished.catch(() => undefined) // this process is killed
  const second = new StreamsApp(cluster.client({ clientId: 'heir' }), wordCount(), options)
  await Promise.all([first.start(), second.start()])
  await cluster.waitUntil(() => first.taskIds().length === 4 && second.taskIds().length === 4)
  await writeLines(client, words)
  await cluster.waitUntil(() => words.every((word) => newest.get(word) === 1))
  // The tasks of the second subtopology have stores.
  const statefulTasks = first.taskIds().filter((id) => id.startsWith('1_'))
  const caughtUp = () =>
    second.metrics().filter(({ state, lag }) => state === 'standby' && lag === 0)
  await cluster.waitUntil(
    () => statefulTasks.length > 0 && caughtUp().length === statefulTasks.length,
  )
  await writeLines(client, words)
  const killedAtMs = cluster.nowMs()
  await victim.close({ timeoutMs: 0 }).catch(() => undefined)
  await cluster.waitUntil(() => words.every((word) => (newest.get(word) ?? 0) >= 2))
  expect(cluster.nowMs() - killedAtMs).toBeLessThan(1500)
  expect(moves.at(-1)).toMatch(/^doomed at .* left$/)
  await second.close()
})

const sales = topic('sales', { key: serde.string, value: serde.int64 })
const rates = topic('rates', { key: serde.string, value: serde.int64 })

test('any process can query a store by key, by range and by window', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('sales', { partitions: 4 })
  await client.admin.createTopic('rates', { partitions: 2 })
  const cities = ['bergen', 'lima', 'oslo', 'paris', 'quito', 'rome', 'turin']
  const producer = client.producer()
  for (const [value, key] of cities.entries()) {
    await producer.send(sales, { key, value, timestampMs: 5000 })
  }
  for (const key of cities) await producer.send(sales, { key, value: 10, timestampMs: 61_000 })
  await producer.send(rates, { key: 'euro', value: 7 })
  const builder = new StreamsBuilder()
  const grouped = builder.stream(sales).groupByKey()
  const add = (sum: number, value: number): number => sum + value
  const total = grouped.reduce(add, { store: 'total' })
  const byMinute = grouped
    .windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 0 }))
    .reduce(add, { store: 'by-minute', retentionMs: 3_600_000 })
  const rate = builder.globalTable(rates)
  const apps = [client, cluster.client()].map(
    (one) => new StreamsApp(one, builder.build(), { applicationId: 'shop' }),
  )
  for (const app of apps) await app.start()
  await cluster.waitUntil(() => apps.every((app) => app.taskIds().length === 2))
  for (const app of apps) {
    await cluster.waitUntil(() =>
      apps.every((each) => each.metrics().every(({ watermarkMs }) => watermarkMs === 61_000)),
    )
    const sums = await Promise.all(cities.map(async (city) => app.store(total).get(city)))
    expect(sums).toEqual(cities.map((_, index) => index + 10))
    expect(await app.store(total).get('nowhere')).toBeUndefined()
    expect(await app.store(byMinute).get('oslo', 60_000)).toBe(10)
    const both = await app.store(byMinute).windows('rome', 0, 100_000)
    expect(both.map(({ value }) => value)).toEqual([5, 10])
    const some = await app.store(total).range('m', 'rome')
    expect(some.map(({ key }) => key)).toEqual(['oslo', 'paris', 'quito', 'rome'])
    expect(await app.store(byMinute).all()).toHaveLength(2 * cities.length)
    expect(await app.store(rate).get('euro')).toBe(7)
  }
  for (const app of apps) await app.close()
})

test('a paused application keeps its tasks and processes nothing until it resumes', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const newest = trackCounts(client)
  const app = new StreamsApp(client, wordCount(), { applicationId: 'words' })
  app.pause()
  await app.start()
  await writeLines(client, ['a'])
  await cluster.advance(8000)
  expect(newest.size).toBe(0)
  expect(app.taskIds()).toHaveLength(8)
  app.resume()
  await cluster.waitUntil(() => newest.get('a') === 1)
  await app.close()
})

// Regression test for seed 5257178506 of the streams scenario.
test('a process that is fenced while writing changelog records writes no more of them', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('sales', { partitions: 1 })
  const { topology, byMinute } = countedByMinute()
  let phase: 'before' | 'writing' | 'given up' | 'without tasks' | 'back' = 'before'
  const changed = new Notifier()
  const enter = (next: typeof phase): void => {
    phase = next
    changed.notify()
  }
  let lateCount = 0
  const faultyClient = interceptedClient(cluster, async (api, send) => {
    if (api === 'produce' && phase === 'before') {
      enter('writing')
      await changed.until(() => phase !== 'writing')
      throw new TransportFault('disconnected', 'the connection was lost')
    }
    const hasNoTask = (): boolean => phase === 'given up' || phase === 'without tasks'
    if (api === 'produce' && hasNoTask()) lateCount += 1
    // The process has rejoined, so its producer may write. Its task cannot start until it has fetched its offsets.
    if (api === 'fetch-offsets' && hasNoTask()) {
      enter('without tasks')
      await changed.until(() => phase === 'back')
    }
    if (api !== 'streams-group-heartbeat' || phase === 'back' || hasNoTask()) return send()
    const response = await Promise.race([send(), changed.until(() => phase === 'writing')])
    if (response !== true && response !== false) return response
    enter('given up')
    return reject('UNKNOWN_MEMBER_ID', 'the session has ended')
  })
  const app = new StreamsApp(faultyClient, topology, atLeastOnce)
  await app.start()
  await client.producer().send(sales, { key: 'oslo', value: 1, timestampMs: 61_000 })
  await cluster.waitUntil(() => phase === 'without tasks')
  await cluster.advance(1000)
  enter('back')
  await cluster.waitUntil(() => app.taskIds().length === 1)
  await cluster.waitUntil(() => app.metrics().every(({ recordCount }) => recordCount === 1))
  expect(await app.store(byMinute).get('oslo', 60_000)).toBe(1)
  expect(lateCount).toBe(0)
  await app.close()
  await faultyClient.close()
})

// Regression test for seed 5257178506 of the streams scenario.
test('a partitioned process retries no write until the coordinator confirms its membership', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('sales', { partitions: 1 })
  let phase: 'before' | 'cut off' | 'back' = 'before'
  const changed = new Notifier()
  const sent = { before: 0, 'cut off': 0, back: 0 }
  const faultyClient = interceptedClient(cluster, async (api, send) => {
    if (api === 'produce') {
      sent[phase] += 1
      if (phase === 'before') phase = 'cut off'
      if (phase === 'cut off') throw new TransportFault('disconnected', 'the connection was lost')
    }
    if (api === 'streams-group-heartbeat') await changed.until(() => phase !== 'cut off')
    return send()
  })
  const app = new StreamsApp(faultyClient, countedByMinute().topology, atLeastOnce)
  await app.start()
  await client.producer().send(sales, { key: 'oslo', value: 1, timestampMs: 61_000 })
  await cluster.waitUntil(() => phase === 'cut off')
  await cluster.advance(5000)
  expect(sent).toEqual({ before: 1, 'cut off': 0, back: 0 })
  phase = 'back'
  changed.notify()
  await cluster.waitUntil(() => sent.back > 0)
  await app.close()
  await faultyClient.close()
})

// Regression test for seed 179825914707007 of the streams scenario.
test.each(['breaks', 'is silent for a session'] as const)(
  'records buffered while the coordinator connection %s are not sent until the coordinator responds',
  async (how) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('sales', { partitions: 1 })
    let phase: 'before' | 'cut off' | 'half back' | 'back' = 'before'
    let isBroken = false
    const changed = new Notifier()
    const sentIn = new Set<string>()
    const faultyClient = interceptedClient(cluster, async (api, send) => {
      if (api === 'produce') sentIn.add(phase)
      if (api === 'init-producer-id' && phase === 'before') {
        phase = 'cut off'
        await changed.until(() => phase !== 'cut off')
      }
      if (api !== 'streams-group-heartbeat' || phase === 'before') return send()
      if (how === 'breaks' && !isBroken) {
        isBroken = true
        throw new TransportFault('disconnected', 'the connection was lost')
      }
      await changed.until(() => phase === 'back')
      return send()
    })
    const app = new StreamsApp(faultyClient, countedByMinute().topology, atLeastOnce)
    await app.start()
    await client.producer().send(sales, { key: 'oslo', value: 1, timestampMs: 61_000 })
    await cluster.waitUntil(() => phase === 'cut off')
    await cluster.advance(how === 'breaks' ? 10_000 : 50_000)
    phase = 'half back'
    changed.notify()
    await cluster.advance(1000)
    phase = 'back'
    changed.notify()
    await cluster.waitUntil(() => sentIn.size > 0)
    expect([...sentIn]).toEqual(['back'])
    await app.close()
    await faultyClient.close()
  },
)

test('a process that is stopping after an error sends nothing once it is fenced', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['sales', 'copies']) await client.admin.createTopic(name, { partitions: 1 })
  let phase: 'before' | 'waiting' | 'failed' | 'given up' | 'back' = 'before'
  const changed = new Notifier()
  let sentCount = 0
  const faultyClient = interceptedClient(cluster, async (api, send) => {
    if (api === 'produce') sentCount += 1
    if (api === 'init-producer-id') {
      if (phase === 'before') phase = 'waiting'
      await changed.until(() => phase === 'back')
    }
    if (api !== 'streams-group-heartbeat' || phase !== 'failed') return send()
    phase = 'given up'
    return reject('UNKNOWN_MEMBER_ID', 'the session has ended')
  })
  const builder = new StreamsBuilder()
  const failAtTwo = (value: number): void => {
    if (value !== 2) return
    phase = 'failed'
    throw new Error('two')
  }
  builder.stream(sales).peek(failAtTwo).to(client.topic('copies', sales))
  const app = new StreamsApp(faultyClient, builder.build(), {
    ...atLeastOnce,
    commitIntervalMs: 60_000,
  })
  await app.start()
  const ending = app.finished.catch((cause: unknown) => String(cause))
  await client.producer().send(sales, { key: 'oslo', value: 1 })
  await cluster.waitUntil(() => phase === 'waiting')
  await client.producer().send(sales, { key: 'oslo', value: 2 })
  await cluster.advance(6000)
  expect(phase, 'heartbeats continue while records are buffered').toBe('given up')
  phase = 'back'
  changed.notify()
  expect(await ending).toContain('two')
  expect(sentCount).toBe(0)
  await faultyClient.close()
})

test.each(['at-least-once', 'exactly-once'] as const)(
  'an idle, fenced process does not checkpoint the changelog records of the new owner: %s',
  async (guarantee) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('sales', { partitions: 1 })
    let phase: 'before' | 'standing still' | 'half back' | 'back' = 'before'
    const changed = new Notifier()
    const faultyClient = interceptedClient(cluster, async (api, send) => {
      if (api === 'streams-group-heartbeat')
        await changed.until(() => phase === 'before' || phase === 'back')
      if (api === 'list-offsets') await changed.until(() => phase !== 'standing still')
      return send()
    })
    const { topology, byMinute } = countedByMinute()
    const options = { applicationId: 'shop', guarantee }
    const app = new StreamsApp(faultyClient, topology, { ...options, stateDir: '/state' })
    await app.start()
    await cluster.advance(2000)
    phase = 'standing still'
    const other = new StreamsApp(client, topology, options)
    await other.start()
    await cluster.advance(55_000)
    await client.producer().send(sales, { key: 'oslo', value: 1, timestampMs: 61_000 })
    await cluster.waitUntil(() => other.metrics().some(({ recordCount }) => recordCount === 1))
    await other.close()
    for (phase of ['half back', 'back'] as const) {
      changed.notify()
      await cluster.advance(2000)
    }
    expect(await app.store(byMinute).get('oslo', 60_000)).toBe(1)
    await app.close()
    await faultyClient.close()
  },
)

test('a process that is fenced while releasing its last task never commits the output of that task', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('sales', { partitions: 1 })
  await client.admin.createTopic('counts', { partitions: 1 })
  let phase: 'before' | 'told to go' | 'handing over' | 'given up' | 'back' = 'before'
  const changed = new Notifier()
  const endRequests: unknown[] = []
  const faultyClient = interceptedClient(cluster, async (api, send, request) => {
    if (api === 'end-transaction') endRequests.push(request)
    if (api === 'list-offsets' && phase === 'told to go') {
      phase = 'handing over'
      await changed.until(() => phase === 'back')
    }
    if (api !== 'streams-group-heartbeat') return send()
    if (phase === 'handing over') {
      phase = 'given up'
      return reject('UNKNOWN_MEMBER_ID', 'the session has ended')
    }
    if (phase === 'given up') phase = 'back'
    changed.notify()
    const response = await send()
    if (phase !== 'told to go' || !response.ok) return response
    const assignment = { active: [], standby: [], warmup: [] }
    return { ok: true, value: { ...(response.value as object), assignment } }
  })
  const builder = new StreamsBuilder()
  builder.stream(sales).groupByKey().count({ store: 'rows' }).toStream().to(counts)
  const options = { guarantee: 'exactly-once', commitIntervalMs: 20_000 } as const
  const app = new StreamsApp(faultyClient, builder.build(), { applicationId: 'shop', ...options })
  await app.start()
  await client.producer().send(sales, { key: 'oslo', value: 1 })
  await cluster.waitUntil(() => app.metrics().some(({ recordCount }) => recordCount === 1))
  phase = 'told to go'
  await cluster.waitUntil(() => phase === 'back')
  // An open transaction would block the restoration of the task until the next commit interval.
  await cluster.advance(1000)
  expect(endRequests).toMatchObject([{ isCommit: false }])
  await cluster.advance(24_000)
  await app.close()
  await faultyClient.close()
  await client.producer().send(counts, { key: 'end', value: 0 })
  const results: unknown[] = []
  for await (const { key, value } of client.consumer({ from: 'earliest' }).subscribe(counts)) {
    if (key === 'end') break
    results.push(value)
  }
  expect(results).toEqual([1])
})

test('a fenced process commits nothing that its wall-clock punctuations wrote', async () => {
  await using cluster = await startCluster(1, {
    settings: { 'group.consumer.session.timeout.ms': 6000 },
  })
  await using client = cluster.client()
  for (const name of ['sales', 'counts']) await client.admin.createTopic(name, { partitions: 1 })
  const ticking = (key: string) => {
    const builder = new StreamsBuilder()
    const ticks = builder.stream(sales).process<string, number>((context) => {
      context.schedule({ everyMs: 500, time: 'wall-clock' }, (value) => {
        context.forward({ key, value })
      })
      return () => undefined
    })
    ticks.to(counts)
    return builder.build()
  }
  let isPartitioned = false
  const changed = new Notifier()
  const faultyClient = interceptedClient(cluster, async (api, send) => {
    if (api === 'streams-group-heartbeat') await changed.until(() => !isPartitioned)
    return send()
  })
  const newest = trackCounts(client)
  const options = { applicationId: 'shop', guarantee: 'exactly-once' } as const
  const app = new StreamsApp(faultyClient, ticking('old'), options)
  await app.start()
  await cluster.advance(3000)
  expect(newest.has('old')).toBe(true)
  isPartitioned = true
  const other = new StreamsApp(client, ticking('new'), options)
  await other.start()
  await cluster.waitUntil(() => newest.has('new'))
  newest.clear()
  await cluster.advance(3000)
  expect([...newest.keys()]).toEqual(['new'])
  isPartitioned = false
  changed.notify()
  for (const each of [app, other, faultyClient]) await each.close()
})

function countedByMinute() {
  const builder = new StreamsBuilder()
  const minute = windows.tumbling({ sizeMs: 60_000, graceMs: 0 })
  const grouped = builder.stream(sales).groupByKey().windowedBy(minute)
  const byMinute = grouped.count({ store: 'by-minute' })
  return { topology: builder.build(), byMinute }
}

test('a delayed heartbeat that reaches a new coordinator first does not release any task', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['sales', 'counts']) await client.admin.createTopic(name, { partitions: 4 })
  const heartbeats: Parameters<Interceptor>[1][] = []
  let isHeld = false
  const changed = new Notifier()
  await using faultyClient = interceptedClient(cluster, async (api, send) => {
    if (api !== 'streams-group-heartbeat') return send()
    heartbeats.push(send)
    await changed.until(() => !isHeld)
    return send()
  })
  const builder = new StreamsBuilder()
  builder.stream(sales).to(counts) // stateless tasks move without a warm-up
  const first = new StreamsApp(faultyClient, builder.build(), { applicationId: 'copy' })
  await first.start()
  await cluster.waitUntil(() => first.taskIds().length === 4)
  isHeld = true
  await cluster.kill(1)
  await cluster.start(1)
  const second = new StreamsApp(client, builder.build(), { applicationId: 'copy' })
  const started = second.start()
  const members = async () => (await client.admin.groups.describe('copy')).members
  await cluster.waitUntil(async () => (await members()).length === 2)
  expect(await heartbeats[0]?.()).toMatchObject({ ok: true }) // replays the join, which owns no tasks
  await cluster.advance(5000)
  expect([first.taskIds().length, second.taskIds().length]).toEqual([4, 0])
  isHeld = false
  changed.notify()
  await started
  await cluster.waitUntil(() => first.taskIds().length === 2 && second.taskIds().length === 2)
  for (const app of [first, second]) await app.close()
})
