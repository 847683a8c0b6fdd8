/**
 * Runs `StreamsApp` against a test cluster: restarts, rebalances, exactly-once processing, joins and error handling.
 */
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { counts, trackCounts, createTopics, wordCount, writeLines } from './word-count.ts'

const options = { applicationId: 'words' }

test('words are counted across partitions, and the counts survive a restart', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  await writeLines(client, ['a b a', 'b c', 'a'])
  const newest = trackCounts(client)
  const app = new StreamsApp(client, wordCount(), options)
  await app.start()
  await cluster.waitUntil(
    () => newest.get('a') === 3 && newest.get('b') === 2 && newest.get('c') === 1,
  )
  await app.close()
  await app.finished
  await writeLines(client, ['a c'])
  const again = new StreamsApp(client, wordCount(), options)
  await again.start()
  await cluster.waitUntil(() => newest.get('a') === 4 && newest.get('c') === 2)
  await cluster.advance(31_000)
  const starts = await client.admin.listOffsets('words-words-repartition', { type: 'earliest' })
  expect(starts.reduce((sum, { offset }) => sum + (offset ?? 0), 0)).toBeGreaterThan(0) // processed records were purged
  expect(newest.get('b')).toBe(2)
  expect(await again.store('words').get('a')).toBe(4)
  await again.close()
})

test('records are processed after the host clock steps back by hours', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const { clientPorts, cluster: brokers } = cluster.parts()
  const bootstrap = brokers.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const ports = clientPorts()
  let backMs = 0
  const clock = { ...ports.clock, wallMs: () => ports.clock.wallMs() - backMs }
  await using moved = new Client({ bootstrap }, { ...ports, clock })
  const newest = trackCounts(client)
  const app = new StreamsApp(moved, wordCount(), options)
  await app.start()
  await writeLines(client, ['a b'])
  await cluster.waitUntil(() => newest.get('a') === 1 && newest.get('b') === 1)
  backMs = 10_000_000
  await writeLines(client, ['a b'])
  await cluster.waitUntil(() => newest.get('a') === 2 && newest.get('b') === 2)
  await app.close()
})

test('two processes share the tasks, and state moves when one of them leaves', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const words = Array.from({ length: 30 }, (_, index) => `w${index}`)
  await writeLines(client, words)
  const newest = trackCounts(client)
  const areAll = (count: number) => (): boolean => words.every((word) => newest.get(word) === count)
  const first = new StreamsApp(client, wordCount(), options)
  await first.start()
  await cluster.waitUntil(areAll(1))
  const second = new StreamsApp(cluster.client(), wordCount(), options)
  await second.start()
  await cluster.waitUntil(() => second.taskIds().length === 4 && first.taskIds().length === 4)
  await writeLines(client, words)
  await cluster.waitUntil(areAll(2))
  await first.close()
  await writeLines(client, words)
  await cluster.waitUntil(areAll(3))
  expect(second.taskIds()).toHaveLength(8)
  await second.close()
})

test('persistent stores resume from their checkpoints and restore the missed changelog records', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  await writeLines(client, ['a b a', 'b c'])
  const newest = trackCounts(client)
  const owner = cluster.client() // its disk holds the state directory
  const persistent = { ...options, stateDir: '/state' }
  const first = new StreamsApp(owner, wordCount(), persistent)
  await first.start()
  await cluster.waitUntil(() => newest.get('a') === 2 && newest.get('c') === 1)
  await first.close()
  const elsewhere = new StreamsApp(client, wordCount(), options)
  await elsewhere.start()
  await writeLines(client, ['a'])
  await cluster.waitUntil(() => newest.get('a') === 3)
  await elsewhere.close()
  const again = new StreamsApp(owner, wordCount(), persistent)
  await again.start()
  await writeLines(client, ['a b'])
  await cluster.waitUntil(() => newest.get('a') === 4 && newest.get('b') === 3)
  await cluster.advance(1100) // a scan sees the last commit
  const rows = await again.store('words').all()
  expect(rows.map(({ key, value }) => [key, value]).sort()).toEqual([
    ['a', 4],
    ['b', 3],
    ['c', 1],
  ])
  await again.close()
})

test('with exactly-once, no word is counted twice when a process and a broker are killed', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await createTopics(client)
  const seen = new Map<string, number[]>()
  const read = async (): Promise<void> => {
    const consumer = client.consumer({ from: 'earliest' })
    for await (const { key = '', value } of consumer.subscribe(counts)) {
      seen.set(key, [...(seen.get(key) ?? []), value])
    }
  }
  read().catch(() => undefined)
  const exactlyOnce = { ...options, commitIntervalMs: 3000, guarantee: 'exactly-once' } as const
  const victim = cluster.client()
  const first = new StreamsApp(victim, wordCount(), exactlyOnce)
  first.finished.catch(() => undefined) // this process is killed
  await first.start()
  const second = new StreamsApp(cluster.client(), wordCount(), exactlyOnce)
  await second.start()
  await cluster.waitUntil(() => first.taskIds().length === 4 && second.taskIds().length === 4)
  const words = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
  const rounds = 40
  for (let round = 0; round < rounds; round++) {
    await writeLines(client, [words.join(' ')])
    await cluster.advance(150)
    if (round === 12) await victim.close({ timeoutMs: 0 })
    if (round === 25) await cluster.kill(2)
    if (round === 30) await cluster.start(2)
  }
  await cluster.waitUntil(() => words.every((word) => seen.get(word)?.at(-1) === rounds))
  const each = Array.from({ length: rounds }, (_, at) => at + 1)
  for (const word of words) expect(seen.get(word)).toEqual(each)
  await second.close()
})

const orders = topic('orders', { key: serde.string, value: serde.json<{ total: number }>() })
const customers = topic('customers', { key: serde.string, value: serde.string })
const rates = topic('rates', { key: serde.string, value: serde.int64 })
const bills = topic('bills', { key: serde.string, value: serde.string })

test('a stream joins with the existing rows of a table and a global table', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const { name } of [orders, customers, bills]) {
    await client.admin.createTopic(name, { partitions: 3 })
  }
  await client.admin.createTopic('rates', { partitions: 2 })
  const producer = client.producer()
  for (const key of ['ann', 'bob', 'eve']) {
    await producer.send(orders, { key, value: { total: 2 }, timestampMs: 2000 })
    await producer.send(customers, { key, value: key.toUpperCase(), timestampMs: 1000 })
  }
  await producer.send(rates, { key: 'all', value: 7 })
  const builder = new StreamsBuilder()
  const rate = builder.globalTable(rates, { store: 'rates' })
  builder
    .stream(orders)
    .join(builder.table(customers), ({ total }, name) => ({ total, name }))
    .join(rate, ({ total, name }, times) => `${name} ${total * times}`, { key: () => 'all' })
    .to(bills)
  const app = new StreamsApp(client, builder.build(), { applicationId: 'billing' })
  await app.start()
  const seen: string[] = []
  const consumer = client.consumer({ from: 'earliest' })
  for await (const { value } of consumer.subscribe(bills)) if (seen.push(value) === 3) break
  expect(seen.sort()).toEqual(['ANN 14', 'BOB 14', 'EVE 14'])
  await cluster.waitUntil(() => app.taskIds().length === 3)
  await app.close()
})

test('a record that fails to deserialize stops the application or is dead-lettered unchanged', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['orders', 'bills', 'dead']) {
    await client.admin.createTopic(name, { partitions: 1 })
  }
  const producer = client.producer()
  await producer.send('orders', { key: 'ann', value: 'no JSON' })
  await producer.send(orders, { key: 'bob', value: { total: 2 } })
  const builder = new StreamsBuilder()
  builder
    .stream(orders)
    .mapValues(({ total }) => `owes ${total}`)
    .to(bills)
  const topology = builder.build()
  const strict = new StreamsApp(client, topology, { applicationId: 'billing' })
  const ending = expect(strict.finished).rejects.toMatchObject({
    phase: 'read',
    operator: 'stream-1',
  })
  await strict.start().catch(() => undefined)
  await ending
  const lenient = new StreamsApp(client, topology, {
    applicationId: 'billing',
    onError: ({ phase }) => (phase === 'read' ? { deadLetter: 'dead' } : 'fail'),
  })
  await lenient.start()
  const first = async (name: string): Promise<string> => {
    const consumer = client.consumer({ from: 'earliest' })
    const texts = topic(name, { key: serde.string, value: serde.string })
    for await (const { key, value } of consumer.subscribe(texts)) return `${key} ${value}`
    return ''
  }
  expect([await first('dead'), await first('bills')]).toEqual(['ann no JSON', 'bob owes 2'])
  for await (const { headers } of client.consumer({ from: 'earliest' }).subscribe('dead')) {
    const deadLetterHeaders = Object.fromEntries(
      headers.map(({ name, value }) => [name, value && textOf(value)]),
    )
    expect(deadLetterHeaders).toMatchObject({
      'dead-letter-topic': 'orders',
      'dead-letter-offset': '0',
      'dead-letter-operator': 'stream-1',
      'dead-letter-group': 'billing',
    })
    expect(deadLetterHeaders['dead-letter-reason']).toContain('JSON')
    break
  }
  await lenient.close()
})

test('a record that is too large for its topic reaches onError with the operator name', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.admin.createTopic('bills', { partitions: 1 })
  const producer = client.producer()
  for (const total of [2_000_000, 2]) {
    await producer.send(orders, { key: 'ann', value: { total } })
  }
  const builder = new StreamsBuilder()
  const long = builder.stream(orders).mapValues(({ total }) => 'x'.repeat(total))
  long.to(bills, { name: 'print' })
  const failures: string[] = []
  const app = new StreamsApp(client, builder.build(), {
    applicationId: 'billing',
    onError: ({ phase, operator, error }) => {
      failures.push(`${phase} ${operator}: ${String(error)}`)
      return 'skip'
    },
  })
  await app.start()
  for await (const { value } of client.consumer({ from: 'earliest' }).subscribe(bills)) {
    expect(value).toBe('xx')
    break
  }
  expect(failures).toEqual([
    expect.stringMatching(/^write print: .* bills accepts at most .* \(max\.message\.bytes\)/),
  ])
  await app.close()
})

test.each(['at-least-once', 'exactly-once'] as const)(
  'the record that makes a row too large for its changelog reaches onError (%s)',
  async (guarantee) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const texts = topic('texts', { key: serde.string, value: serde.string })
    const lengths = topic('lengths', { key: serde.string, value: serde.int64 })
    for (const name of ['texts', 'lengths', 'dead'])
      await client.admin.createTopic(name, { partitions: 1 })
    const producer = client.producer()
    for (const length of [400_000, 500_000, 300_000, 7])
      await producer.send(texts, { key: 'ann', value: 'x'.repeat(length) })
    const builder = new StreamsBuilder()
    builder
      .stream(texts)
      .groupByKey()
      .reduce((all, text) => all + text, { store: 'joined', name: 'join' })
      .toStream()
      .mapValues((text = '') => text.length, { value: serde.int64 })
      .to(lengths)
    const failures: string[] = []
    const app = new StreamsApp(client, builder.build(), {
      applicationId: 'letters',
      guarantee,
      commitIntervalMs: 100,
      onError: ({ phase, operator, error, record }) => {
        failures.push(`${phase} ${operator}, offset ${record?.offset}: ${String(error)}`)
        return { deadLetter: 'dead' }
      },
    })
    await app.start()
    for await (const { value } of client.consumer({ from: 'earliest' }).subscribe(lengths))
      if (value === 900_007) break
    for await (const { valueBytes } of client.consumer({ from: 'earliest' }).subscribe('dead')) {
      expect(valueBytes).toBe(300_000)
      break
    }
    expect(failures).toEqual([
      expect.stringMatching(
        /^write join, offset 2: .*the row of "ann" in the store joined has 1200101 bytes, but letters-joined-changelog accepts at most 1048588 \(max\.message\.bytes\)$/,
      ),
    ])
    await app.close()
  },
)

test('an invalid onError value or a missing dead-letter topic is rejected immediately', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const createApp = (onError: unknown): StreamsApp =>
    new StreamsApp(client, wordCount(), { ...options, onError: onError as 'skip' })
  expect(() => createApp('ignore')).toThrow(
    "onError returned \"ignore\": expected 'fail', 'skip' or",
  )
  const app = createApp({ deadLetter: 'dead' })
  await expect(app.start()).rejects.toThrow('the topic dead, which does not exist: create it first')
  await app.close()
})

test('an application fails to start if one of its topics does not exist', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('lines', { partitions: 1 })
  const app = new StreamsApp(client, wordCount(), options)
  await expect(app.start()).rejects.toThrow('the topic counts, which does not exist')
  await app.close()
})
