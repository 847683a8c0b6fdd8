/** Checks that each misuse of the testkit fails with a message that says how to fix it. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { serde, SluiceError, topic } from '../../../src/app/sdk/index.ts'
import { recordOf, TestCluster } from '../../../src/testkit/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start({ brokers: 2 })
})

afterAll(async () => {
  await cluster.close()
})

async function errorOf(call: () => unknown): Promise<string> {
  try {
    await call()
  } catch (cause) {
    if (cause instanceof SluiceError) return `${cause.code}: ${cause.message}`
    throw cause
  }
  return 'no error was thrown'
}

test('kill and start reject a broker that is unknown, already running or not running', async () => {
  expect(await errorOf(async () => cluster.kill(7))).toBe(
    'INVALID_ARGUMENT: there is no broker 7: this cluster has 1, 2',
  )
  expect(await errorOf(async () => cluster.start(2))).toBe(
    'INVALID_ARGUMENT: broker 2 is already running: call kill(2) first',
  )
  await cluster.kill(2)
  expect(await errorOf(async () => cluster.kill(2))).toBe(
    'INVALID_ARGUMENT: broker 2 is not running: call start(2) first',
  )
  await cluster.start(2)
})

test('pause rejects a paused broker, and resume rejects a running one', async () => {
  const pause = (): void => {
    cluster.pause(2)
  }
  const resume = (): void => {
    cluster.resume(2)
  }
  expect(await errorOf(resume)).toBe('INVALID_ARGUMENT: broker 2 is not paused')
  pause()
  expect(await errorOf(pause)).toContain('already paused: call resume(2) first')
  resume()
})

test('a network partition requires at least two disjoint groups', async () => {
  const hint = 'partition requires disjoint groups of brokers, such as partition([1], [2, 3])'
  const bad: unknown = 2 // plain JavaScript can pass anything
  for (const groups of [[[1], [1, 2]], [[1]], [], [[1], bad as number[]]]) {
    const partition = (): void => {
      cluster.partition(...groups)
    }
    expect(await errorOf(partition)).toBe(`INVALID_ARGUMENT: ${hint}`)
  }
})

test('advance, seed and fullSpeed require the virtual clock', async () => {
  expect(await errorOf(async () => cluster.advance(1000))).toContain(
    "start the cluster with { clock: 'virtual' }",
  )
  expect(await errorOf(async () => TestCluster.start({ clock: 'real', seed: 1 }))).toContain(
    "a seed needs clock: 'virtual'",
  )
  expect(await errorOf(async () => TestCluster.start({ fullSpeed: true }))).toContain(
    "fullSpeed needs clock: 'virtual'",
  )
})

test('ports require the real clock, and must be requested at startup', async () => {
  expect(await errorOf(() => cluster.bootstrap)).toContain(
    "start it with { ports: 'auto' }, or use cluster.client()",
  )
  expect(await errorOf(async () => TestCluster.start({ ports: 'auto', seed: 1 }))).toContain(
    "ports need clock: 'real'",
  )
})

test('invalid options are rejected by name before anything starts', async () => {
  expect(await errorOf(async () => TestCluster.start({ brokers: 0 }))).toContain('brokers is 0')
  expect(await errorOf(async () => TestCluster.start({ controllers: -1 }))).toContain(
    'controllers is -1',
  )
  const misspelt = { settings: { 'log.retention.mss': 1 } }
  expect(await errorOf(async () => TestCluster.start(misspelt))).toContain(
    'did you mean log.retention.ms?',
  )
  const reserved = { settings: { 'node.id': 1 } }
  expect(await errorOf(async () => TestCluster.start(reserved))).toContain('the testkit sets it')
})

test('a timeout of waitForIsr says what is missing', async () => {
  const hint = 'there is no topic orders: create it with client.admin.createTopic'
  const none = async (): Promise<void> => cluster.waitForIsr('orders', 1, { timeoutMs: 10 })
  expect(await errorOf(none)).toBe(`TIMED_OUT: after 10 ms ${hint}`)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  const more = async (): Promise<void> => cluster.waitForIsr('orders', 3, { timeoutMs: 10 })
  expect(await errorOf(more)).toContain(
    'orders-0 has 2 of 3 replicas in sync (it has no other replicas)',
  )
})

test('a timeout of waitUntil or leaderOf says what is missing', async () => {
  const never = async (): Promise<void> => cluster.waitUntil(() => false, { timeoutMs: 10 })
  expect(await errorOf(never)).toBe(
    'TIMED_OUT: after 10 ms the condition is still false: () => false',
  )
  const options = { timeoutMs: 10 }
  expect(await errorOf(async () => cluster.leaderOf('tea', 0, options))).toContain('no topic tea')
  expect(await errorOf(async () => cluster.leaderOf('orders', 7, options))).toContain(
    'orders has no partition 7',
  )
})

test('calls on a closed cluster fail with CLOSED', async () => {
  const closed = await TestCluster.start({ brokers: 1, seed: 1 })
  await closed.close()
  await closed.close()
  for (const call of [
    () => closed.client(),
    async () => closed.kill(1),
    async () => closed.advance(1),
  ])
    expect(await errorOf(call)).toContain('CLOSED: the test cluster was closed')
})

test('recordOf round-trips a record through its serdes, and rejects one that cannot be sent', async () => {
  const orders = topic('orders', { key: serde.string, value: serde.json<{ item?: string }>() })
  const record = recordOf(orders, { key: 'ann', value: { item: 'tea' }, offset: 7 })
  expect(record.toJSON()).toMatchObject({
    topic: 'orders',
    offset: 7,
    key: 'ann',
    value: { item: 'tea' },
  })
  expect(await record.commit()).toBe(true)
  const circular: { item?: string; self?: unknown } = {}
  circular.self = circular
  expect(await errorOf(() => recordOf(orders, { value: circular }))).toContain(
    'SERIALIZATION_FAILED',
  )
  expect(await errorOf(() => recordOf(orders, { value: {}, offset: -1 }))).toContain(
    'must be non-negative integers',
  )
})
