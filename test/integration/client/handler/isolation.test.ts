/**
 * Tests handler isolation. A handler cannot change the record that retries and dead letters see, its failure affects no
 * other record, and a record is dead-lettered only if it caused the failure.
 */
import { setMaxListeners } from 'node:events'
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import {
  type RunOptions,
  type TransactionalHandler,
} from '../../../../src/client/group/run-options.ts'
import { type HandledRecord } from '../../../../src/client/handler/options.ts'
import { serde } from '../../../../src/client/serde.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { startCluster, warningsTo } from '../start-cluster.ts'
import { sample } from '../../../sample.ts'

const backoff = { initialMs: 5, maxMs: 10 }

/** The modes in which `run` processes records. */
const modes = ['by partition', 'by key', 'in transactions', 'as a queue'] as const

/** Runs `handler` in the given mode, in the group that the options name (default `g`). */
async function run<K, V>(
  { client, mode }: { readonly client: Client; readonly mode: (typeof modes)[number] },
  topic: TopicHandle<K, V> | string,
  handler: (...args: Parameters<TransactionalHandler<K, V>>) => unknown,
  options: RunOptions<K, V> & { readonly group?: string } = {},
): Promise<void> {
  const { group = 'g', ...others } = options
  if (mode === 'as a queue')
    return client.queue(topic, { group }).run(handler as never, others as never)
  const consumer = client.consumer({ group, from: 'earliest' })
  const transaction = client.producer({ transactionalId: group })
  try {
    if (mode === 'in transactions')
      await consumer.run<K, V>(topic, handler, { ...others, transaction })
    else
      await consumer.run<K, V>(topic, handler as never, {
        ...others,
        concurrency: { by: mode === 'by key' ? 'key' : 'partition' },
      })
  } finally {
    await consumer.close()
    await transaction.close()
  }
}

/** Waits for the first dead letter and returns it. */
async function firstDeadLetter(client: Client): Promise<{
  readonly key: string
  readonly value: string
  readonly headers: Readonly<Record<string, string>>
}> {
  const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes)
  for await (const deadLetter of client.consumer({ from: 'earliest' }).subscribe('dead')) {
    const headers = Object.fromEntries(
      deadLetter.headers.map(({ name, value }) => [name, text(value)]),
    )
    return { key: text(deadLetter.key), value: text(deadLetter.value), headers }
  }
  return expect.fail('the consumer was closed')
}

/** Mutates everything that a handler can reach. */
function mutate(record: Partial<HandledRecord<unknown, unknown>>): void {
  const { value, key, headers = [] } = record
  for (const given of [value, key, ...headers.map((header) => header.value)])
    if (given instanceof Uint8Array) given.fill(0)
    else if (typeof given === 'object' && given !== null)
      Object.assign(given, { total: 0, list: [] })
  ;(headers as unknown[]).push({ name: 'spoilt', value: utf8('x') })
  Object.assign(record, { offset: 99 })
}

/** Overwrites the bytes that it has read, like a serde that decrypts in place. */
const mutatingSerde: typeof serde.string = {
  serialize: serde.string.serialize,
  deserialize: (bytes) => {
    const text = serde.string.deserialize(bytes)
    bytes?.fill(0)
    return text
  },
}

test.each(modes)(
  '%s, every attempt, onFailure and the dead letter see the record as it was sent',
  async (mode) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const object = client.topic('objects', { value: serde.json<unknown>() })
    for (const [topic, value] of [
      [object, { total: 100, list: [1, 2] }],
      [client.topic('bytes'), utf8('as it was')],
      [client.topic('careless', { value: mutatingSerde }), 'as it was'],
    ] as const) {
      await client.admin.createTopic(topic.name, { partitions: 1 })
      await client.admin.createTopic('dead', { partitions: 1, ifNotExists: true })
      const record = { key: utf8('ann'), value, headers: { a: 'b' } }
      await client.producer().send(topic as TopicHandle<Uint8Array, unknown>, record)
      const seen: string[] = []
      const inspect = (given: Partial<HandledRecord<unknown, unknown>>): void => {
        seen.push(JSON.stringify([given.offset, given.key, given.value, given.headers]))
        mutate(given)
      }
      const stop = new AbortController()
      const running = run<Uint8Array, unknown>(
        { client, mode },
        topic as TopicHandle<Uint8Array, unknown>,
        (given) => {
          inspect(given)
          throw new Error('again')
        },
        {
          group: topic.name,
          signal: stop.signal,
          retry: { attempts: 3, backoff },
          deadLetter: 'dead',
          onFailure: (_, given) => {
            inspect(given)
            return 'dead-letter'
          },
        },
      )
      const deadLetter = await firstDeadLetter(client)
      expect(seen).toHaveLength(4)
      expect(new Set(seen).size).toBe(1)
      expect(deadLetter.key).toBe('ann')
      expect(deadLetter.value).toMatch(/as it was|100/)
      expect(deadLetter.headers).toMatchObject({ a: 'b', 'dead-letter-offset': '0' })
      expect(Object.keys(deadLetter.headers)).not.toContain('spoilt')
      stop.abort()
      await running
      await client.admin.deleteTopic('dead')
    }
  },
)

/** Returns a client that decompresses batches into a `Buffer`, as the native codecs do. */
function clientWithBuffers(cluster: TestCluster): Client {
  const parts = cluster.parts()
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const { compressor, ...ports } = parts.clientPorts()
  const decompress: typeof compressor.decompress = async (...given) =>
    Buffer.from(await compressor.decompress(...given))
  const logger = warningsTo(() => undefined)
  return new Client({ bootstrap, logger }, { ...ports, compressor: { ...compressor, decompress } })
}

test.each(
  modes.flatMap((mode) => (['key', 'value'] as const).map((part) => [mode, part] as const)),
)(
  '%s, the dead letter has the original record when its %s serde mutates the bytes and throws',
  async (mode, part) => {
    await using cluster = await startCluster(1)
    await using client = clientWithBuffers(cluster)
    for (const name of ['t', 'dead']) await client.admin.createTopic(name, { partitions: 1 })
    const good = { key: 'good', value: 'good' }
    const bad = { key: 'ann', value: `as it was${'.'.repeat(200)}`, headers: { a: 'b' } }
    await client.producer().send('t', good)
    await client
      .producer({ compression: part === 'key' ? 'gzip' : 'none' })
      .sendMany('t', [good, bad])
    const deserialize: typeof mutatingSerde.deserialize = (bytes) =>
      mutatingSerde.deserialize(bytes) === 'good' ? 'good' : expect.fail('not readable')
    const serdes = {
      key: mutatingSerde,
      value: mutatingSerde,
      [part]: { ...mutatingSerde, deserialize },
    }
    const stop = new AbortController()
    const options = { signal: stop.signal, deadLetter: 'dead' }
    const running = run({ client, mode }, client.topic('t', serdes), () => undefined, options)
    expect(await firstDeadLetter(client)).toMatchObject(bad)
    stop.abort()
    await running
  },
)

test('a Buffer may be modified right after send, even during the topic lookup', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('dead', { partitions: 1 })
  await using sender = cluster.client()
  const bytes = Buffer.from('as it was')
  const sent = sender.producer().send('dead', { key: bytes, value: bytes, headers: { a: bytes } })
  bytes.fill(0)
  await sent
  const text = 'as it was'
  expect(await firstDeadLetter(client)).toEqual({ key: text, value: text, headers: { a: text } })
})

test('in Streams, the dead letter has the original record even if onError mutates it', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['t', 'dead']) await client.admin.createTopic(name, { partitions: 1 })
  await client.producer().send('t', { key: 'ann', value: 'as it was', headers: { a: 'b' } })
  const builder = new StreamsBuilder()
  builder.stream(client.topic('t')).foreach(() => expect.fail('declined'))
  const app = new StreamsApp(client, builder.build(), {
    applicationId: 'app',
    onError: ({ record }) => {
      mutate(record ?? {})
      return { deadLetter: 'dead' }
    },
  })
  await app.start()
  const headers = { a: 'b', 'dead-letter-offset': '0' }
  const deadLetter = await Promise.race([firstDeadLetter(client), app.finished])
  expect(deadLetter).toMatchObject({ key: 'ann', value: 'as it was', headers })
  await app.close()
})

test('an onEvent callback that mutates its event affects neither the client nor the log', async () => {
  await using cluster = await startCluster(1)
  const lines: unknown[] = []
  const logger = { ...warningsTo(() => undefined), info: (fields: unknown) => lines.push(fields) }
  await using client = cluster.client({ logger })
  await client.admin.createTopic('t', { partitions: 1 })
  await client.producer().send('t', { value: 'x' })
  const eventTypes = new Set<string>()
  const onEvent = (event: { readonly type: string }): void => {
    eventTypes.add(event.type)
    for (const list of Object.values<unknown>(event).filter(Array.isArray)) {
      for (const item of list)
        if (typeof item === 'object') Object.assign(item, { topic: 'spoilt' })
      list.fill('spoilt').push('spoilt')
    }
  }
  const consumer = client.consumer({ group: 'g', from: 'earliest', onEvent })
  const builder = new StreamsBuilder()
  builder.stream(client.topic('t')).foreach(() => undefined)
  const app = new StreamsApp(client, builder.build(), { applicationId: 'app', onEvent })
  await app.start()
  await cluster.waitUntil(() => app.metrics()[0]?.recordCount === 1)
  expect(app.metrics()).toMatchObject([{ task: '0_0' }])
  await app.close()
  for await (const _ of consumer.subscribe('t')) break
  expect(consumer.assignment()).toEqual([{ topic: 't', partition: 0 }])
  await consumer.close()
  expect([...eventTypes]).toEqual(['tasks-moved', 'assigned', 'revoked'])
  for (const logged of ['"0_0"', '"topic":"t"']) expect(JSON.stringify(lines)).toContain(logged)
  expect(JSON.stringify(lines)).not.toContain('spoilt')
})

const limitBytes = 20_000

/** Records that can never be processed: what their handler throws, and their value. */
const badRecords: Readonly<Record<string, { readonly thrown?: unknown; readonly value?: string }>> =
  {
    'an error': { thrown: new Error('declined') },
    'an error with two million characters': { thrown: new Error('x'.repeat(2_000_000)) },
    'a thing without text': { thrown: Object.create(null) },
    'nothing at all': { thrown: undefined },
    'an error for a record as large as its topic takes': {
      thrown: new Error('declined'),
      value: JSON.stringify('y'.repeat(limitBytes - 100)),
    },
    'a value that is not JSON': { value: 'not JSON' },
  }

test.each(sample(modes))('%s, one bad record among 20 affects no other', async (mode) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const topic = client.topic('t', { key: serde.string, value: serde.json<string>() })
  for (const [name, { thrown, value = '"bad"' }] of Object.entries(badRecords)) {
    const config = { 'max.message.bytes': String(limitBytes) }
    await client.admin.createTopic('t', { partitions: 1, config })
    const withHeaders = { 'max.message.bytes': String(limitBytes + 1500) }
    await client.admin.createTopic('dead', { partitions: 1, config: withHeaders })
    const producer = client.producer()
    for (let index = 0; index < 20; index++)
      await producer.send(
        't',
        index === 7 ? { key: 'bad', value } : { key: `${index}`, value: '1' },
      )
    const good = new Set<string | undefined>()
    const stop = new AbortController()
    const running = run(
      { client, mode },
      topic,
      ({ key }) => {
        if (key === 'bad') throw thrown
        good.add(key)
      },
      { group: name, signal: stop.signal, retry: { attempts: 2, backoff }, deadLetter: 'dead' },
    )
    const { headers } = await firstDeadLetter(client)
    expect(headers).toMatchObject({ 'dead-letter-topic': 't', 'dead-letter-offset': '7' })
    expect(headers['dead-letter-reason']?.length).toBeLessThan(1100)
    await cluster.waitUntil(() => good.size === 19)
    stop.abort()
    await running
    const { partitions } = await client.admin.groups.describe(name)
    expect([name, partitions[0]?.lag]).toEqual([name, 0])
    for (const each of ['t', 'dead']) await client.admin.deleteTopic(each)
  }
})

/** One error code of each class. `handler/error-classification.test.ts` checks the class of every code. */
const outcomes = {
  TOPIC_AUTHORIZATION_FAILED: 'run ends',
  NOT_LEADER_OR_FOLLOWER: 'retried until it succeeds',
  MESSAGE_TOO_LARGE: 'dead letter',
  // These two have a different class than their `isRetriable` suggests.
  UNKNOWN_TOPIC_OR_PARTITION: 'run ends',
  CORRUPT_MESSAGE: 'dead letter',
  // A transactional run has its own rules for these two when its transaction fails with them.
  UNKNOWN_MEMBER_ID: 'dead letter',
  PRODUCER_FENCED: 'run ends',
} as const

test.each(modes)(
  '%s, an error counts against a record only if it would not also affect the next record',
  async (mode) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('dead', { partitions: 1 })
    await client.admin.createTopic('t', { partitions: 1 })
    await client.producer().send('t', { value: 'x' })
    const codes = Object.keys(outcomes) as (keyof typeof outcomes)[]
    // Each code has a separate group, so that all of them share one two-second wait.
    const stop = new AbortController()
    setMaxListeners(0, stop.signal)
    const runs = codes.map((code) => {
      const state = { code, attemptCount: 0, failure: '' }
      const running = run(
        { client, mode },
        't',
        () => {
          if (++state.attemptCount < 6)
            throw new Error('wrapped', { cause: new SluiceError(code, 'why') })
        },
        { group: code, signal: stop.signal, retry: { attempts: 3, backoff }, deadLetter: 'dead' },
      )
      return { state, ended: running.catch((cause: unknown) => (state.failure = String(cause))) }
    })
    const states = runs.map(({ state }) => state)
    await cluster.waitUntil(() =>
      states.every(({ code, attemptCount, failure }) => {
        return (
          failure !== '' || attemptCount >= (outcomes[code] === 'retried until it succeeds' ? 6 : 3)
        )
      }),
    )
    await cluster.advance(2000)
    stop.abort()
    await Promise.all(runs.map(async ({ ended }) => ended))
    const deadLetters = client.consumer({ from: 'earliest' }).subscribe('dead', { until: 'end' })
    const groups: string[] = []
    for await (const { headers } of deadLetters) {
      const group = headers.find(({ name }) => name === 'dead-letter-group')
      groups.push(new TextDecoder().decode(group?.value))
    }
    for (const { code, attemptCount, failure } of states) {
      if (failure !== '') expect(failure).toContain('wrapped')
      const otherwise = attemptCount === 6 ? 'retried until it succeeds' : 'dead letter'
      const end = failure === '' ? otherwise : 'run ends'
      expect([code, end, groups.includes(code)]).toEqual([
        code,
        outcomes[code],
        end === 'dead letter',
      ])
    }
  },
)

/** Ways in which one record makes its transaction fail. */
const failingHandlers: Readonly<Record<string, TransactionalHandler<string, string>>> = {
  'it throws': () => {
    throw new Error('declined')
  },
  'it exceeds the transaction timeout': async (_, { tx }) => {
    await slowly()
    await tx.send('dead', { value: 'never' })
  },
  'a send that it does not await is rejected': (_, { tx }) => {
    tx.send('dead', { value: 'x'.repeat(2_000_000) }).catch(() => undefined)
  },
}
let slowly: () => Promise<void> = async () => Promise.resolve()

test.each(sample(Object.entries(failingHandlers)))(
  'in transactions, the bad record is identified while others keep arriving: %s',
  async (_, failingHandler) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    slowly = async () => cluster.advance(2500)
    await client.admin.createTopic('t', { partitions: 2 })
    await client.admin.createTopic('dead', { partitions: 1 })
    const t = client.topic('t', { key: serde.string, value: serde.string })
    const producer = client.producer()
    for (const value of ['before', 'bad', 'after']) await producer.send(t, { partition: 0, value })
    const calls: Record<string, number> = {}
    const transaction = client.producer({ transactionalId: 'x', transactionTimeoutMs: 1500 })
    const stop = new AbortController()
    const running = client.consumer({ group: 'g', from: 'earliest' }).run(
      t,
      async (record, context) => {
        const { value } = record
        calls[value] = (calls[value] ?? 0) + 1
        if (value === 'bad') await failingHandler(record, context)
      },
      { transaction, signal: stop.signal, retry: { attempts: 3, backoff }, deadLetter: 'dead' },
    )
    const ends: string[] = []
    const found = firstDeadLetter(client).then(({ value }) => ends.push(value))
    while (ends.length === 0) {
      await producer.send(t, { partition: 1, value: 'other' })
      await cluster.advance(20)
    }
    await found
    expect(ends).toEqual(['bad'])
    await cluster.waitUntil(() => calls['after'] !== undefined)
    expect(calls['bad']).toBeLessThanOrEqual(4)
    expect(calls['before']).toBeLessThanOrEqual(3)
    stop.abort()
    await running
  },
)
