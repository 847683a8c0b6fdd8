/** A producer that a newer instance has fenced stays fenced, also when its ID expires. Every other interruption is recoverable. */
import { describe, expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { present } from '../../../../src/base/assert.ts'
import { epoch } from '../../../../src/base/id.ts'
import {
  producerEpochMax,
  transactionalProducerIdMin,
} from '../../../../src/protocol/core/api/producer-ids.ts'
import { transactionCodec } from '../../../../src/log/coordinators/core/transaction/transaction-codec.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { type SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'
import { valuesOf } from '../values-of.ts'
import { sample } from '../../../sample.ts'

const input = topic('in', { key: serde.string, value: serde.string })
const output = topic('out', { key: serde.string, value: serde.string })
/** The same timeout as Streams uses. */
const transactionTimeoutMs = 10_000
const expirationMs = 30_000
const options = { transactionalId: 'copier', transactionTimeoutMs }

/** Copies `input` to `output` until `signal`, and retries after every error. Reports the errors that are not retriable. */
type Copier = (
  client: Client,
  requestOptions: {
    cluster: TestCluster
    signal: AbortSignal
    failed: (error: SluiceError) => void
  },
) => Promise<void>

const copiers: Record<string, Copier> = {
  'producer.transaction': async (client, { cluster, signal, failed }) => {
    const producer = client.producer(options)
    await using consumer = client.consumer({ group: 'copiers', from: 'earliest' })
    for await (const batch of consumer.batches(input, { signal })) {
      const copying = producer.transaction(async (tx) => {
        tx.commitOffsets(consumer)
        for (const { key, value } of batch) await tx.send(output, { key, value })
      })
      await copying.catch(async (error: unknown) => {
        if (!(error as SluiceError).isRetriable) failed(error as SluiceError)
        await cluster.advance(500)
      })
    }
  },
  'consumer.run': async (client, { cluster, signal, failed }) => {
    const requestOptions = { transaction: client.producer(options), signal, retry: { attempts: 2 } }
    await using consumer = client.consumer({ group: 'copiers', from: 'earliest' })
    while (!signal.aborted) {
      await consumer
        .run(
          input,
          async ({ key, value }, { tx }) => tx.send(output, { key, value }),
          requestOptions,
        )
        .catch(failed)
      await cluster.advance(500)
    }
  },
  Streams: async (client, { cluster, signal, failed }) => {
    const builder = new StreamsBuilder()
    builder.stream(input).to(output)
    const requestOptions = { applicationId: 'copiers', guarantee: 'exactly-once' } as const
    const app = new StreamsApp(client, builder.build(), requestOptions)
    app.finished.catch(failed)
    await app.start()
    while (!signal.aborted) await cluster.advance(500)
    await app.close().catch(() => undefined)
  },
}

type Step =
  | 'newer instance'
  | 'timeout'
  | 'operator abort'
  | 'expiry'
  | 'failover'
  | 'lost responses'

/** `at` is the copier's request before which the steps happen. `idle` means between two transactions. */
const cases: readonly { at: 'idle' | 'produce' | 'end-transaction'; steps: readonly Step[] }[] = [
  { at: 'idle', steps: ['newer instance'] },
  { at: 'produce', steps: ['newer instance'] },
  { at: 'end-transaction', steps: ['newer instance'] },
  { at: 'end-transaction', steps: ['timeout'] },
  { at: 'end-transaction', steps: ['timeout', 'newer instance'] },
  { at: 'produce', steps: ['operator abort'] },
  { at: 'end-transaction', steps: ['operator abort'] },
  { at: 'end-transaction', steps: ['operator abort', 'newer instance'] },
  { at: 'idle', steps: ['expiry'] },
  { at: 'idle', steps: ['expiry', 'newer instance'] },
  { at: 'idle', steps: ['newer instance', 'expiry'] },
  { at: 'end-transaction', steps: ['lost responses'] },
  { at: 'end-transaction', steps: ['operator abort', 'lost responses'] },
  { at: 'end-transaction', steps: ['newer instance', 'lost responses'] },
  { at: 'end-transaction', steps: ['operator abort', 'failover'] },
  { at: 'end-transaction', steps: ['newer instance', 'failover'] },
]

async function startWithTopics(brokers: number): Promise<TestCluster> {
  const settings = {
    'transaction.state.log.num.partitions': 1,
    'transactional.id.expiration.ms': expirationMs,
  }
  const cluster = await startCluster(brokers, { settings })
  await using client = cluster.client()
  for (const { name } of [input, output]) await client.admin.createTopic(name, { partitions: 1 })
  return cluster
}

describe.each(Object.entries(copiers))('%s', (name, copy) => {
  // A Streams thread has a unique ID, so it takes an expired one back.
  const isStreams = name === 'Streams'
  const applicable = cases.filter(
    ({ steps }) => !isStreams || steps.join() !== 'newer instance,expiry',
  )

  test.each(sample(applicable, 10))('$steps, at $at', async ({ at, steps }) => {
    await using cluster = await startWithTopics(steps.includes('failover') ? 3 : 1)
    await using client = cluster.client()
    const { transactions } = client.admin
    let transactionalId = ''
    let successor: ReturnType<Client['producer']> | undefined
    let loseUntilMs = 0
    let isCutOff = false
    const writeAsSuccessor = async (): Promise<unknown> => {
      successor ??= client.producer({ transactionalId })
      return successor.transaction(async (tx) => tx.send(output, { key: 'k', value: 'successor' }))
    }
    const actions: Record<Step, () => unknown> = {
      'newer instance': writeAsSuccessor,
      timeout: async () => cluster.advance(transactionTimeoutMs + 3000),
      'operator abort': async () => {
        // Before its first write, a transaction is open only if another partition has been added to it.
        const { producerId, producerEpoch } = await transactions.describe(transactionalId)
        const topics = [{ topic: 'in', partitions: [0 as never] }]
        const add = { transactionalId, producerId, producerEpoch, topics }
        const coordinator = await cluster.leaderOf('__transaction_state', 0)
        await client.connection().request(coordinator as never, 'add-partitions-to-transaction', add, { timeoutMs: 1000 }) // prettier-ignore
        expect(await transactions.abort(transactionalId)).toBe(true)
      },
      // An open producer that reaches its coordinator renews its ID.
      expiry: async () => {
        await successor?.close()
        successor = undefined
        isCutOff = true
        await cluster.advance(expirationMs + 2000)
        expect(await transactions.list()).toEqual([])
        isCutOff = false
      },
      failover: async () => cluster.kill(await cluster.leaderOf('__transaction_state', 0)),
      'lost responses': () => (loseUntilMs = cluster.nowMs() + 2.5 * transactionTimeoutMs),
    }
    let phase: 'before' | 'armed' | 'interrupting' | 'after' = 'before'
    const interrupt = async (): Promise<void> => {
      phase = 'interrupting'
      for (const step of steps) await actions[step]()
      phase = 'after'
    }
    await using zombie = interceptedClient(cluster, async (api, forward, request) => {
      const isCoordinatorRequest = api === 'init-producer-id' || api === 'end-transaction'
      if (isCoordinatorRequest) transactionalId ||= (request as typeof options).transactionalId
      if (api === at && phase === 'armed') await interrupt()
      if (isCoordinatorRequest && isCutOff)
        throw new TransportFault('timeout', 'the request is lost')
      const outcome = await forward()
      if (isCoordinatorRequest && cluster.nowMs() < loseUntilMs)
        throw new TransportFault('timeout', 'the response is lost')
      return outcome
    })
    const stop = new AbortController()
    const errors: SluiceError[] = []
    const failed = (error: SluiceError): unknown => errors.push(error)
    const copying = copy(zombie, { cluster, signal: stop.signal, failed }).catch(
      (error: unknown) => {
        expect(error).toMatchObject({ code: 'CANCELLED' })
      },
    )
    const seen: string[] = []
    const reader = client.consumer({ from: 'earliest' })
    const reading = (async () => {
      for await (const { value } of reader.subscribe(output)) seen.push(value)
    })()
    const send = async (value: string) => client.producer().send(input, { key: 'k', value })
    await send('first')
    await cluster.waitUntil(() => seen.includes('first'))
    if (at === 'idle') await interrupt()
    else phase = 'armed'
    await send('second')
    await cluster.waitUntil(() => phase === 'after' && cluster.nowMs() >= loseUntilMs)
    await send('third')
    const isFenced = steps.includes('newer instance') || (steps.includes('expiry') && !isStreams)
    await cluster.waitUntil(() => errors.length > 0 || seen.includes('third'))
    if (isFenced) {
      await cluster.advance(3000) // the zombie retries
      await writeAsSuccessor()
    }
    stop.abort()
    await Promise.all([copying, reader.close(), reading])
    expect(await valuesOf(client, output.name)).toEqual(
      isFenced
        ? ['first', ...(steps.includes('newer instance') ? ['successor'] : []), 'successor']
        : ['first', 'second', 'third'],
    )
    expect([...new Set(errors.map(({ code }) => code))]).toEqual(
      isFenced ? ['PRODUCER_FENCED'] : [],
    )
  })
})

test.each([
  { expiryMs: 604_800_000, idleMs: 15 * 86_400_000 },
  { expiryMs: 3_600_000, idleMs: 86_400_000 },
  { expiryMs: 5000, idleMs: 60_000 },
])(
  'with an expiry of $expiryMs ms, an idle producer keeps its ID, and the one that it replaced stays fenced',
  async ({ expiryMs, idleMs }) => {
    const settings = { 'transactional.id.expiration.ms': expiryMs }
    await using cluster = await startCluster(1, { settings })
    const client = cluster.client()
    await client.admin.createTopic(output.name, { partitions: 1, config: { 'retention.ms': '-1' } })
    const [old, successor] = [client.producer(options), client.producer(options)]
    const write = async (producer: typeof old, value: string) =>
      producer.transaction(async (tx) => tx.send(output, { key: 'k', value }))
    await write(old, 'old')
    await write(successor, 'new')
    await cluster.advance(idleMs)
    for (const _ of [1, 2])
      await expect(write(old, 'zombie')).rejects.toMatchObject({
        code: 'PRODUCER_FENCED',
        isRetriable: false,
      })
    await write(successor, 'newer')
    expect(await valuesOf(client, output.name)).toEqual(['old', 'new', 'newer'])
  },
)

test('a producer keeps its ID through a series of empty transactions, which send no request', async () => {
  await using cluster = await startWithTopics(1)
  const producer = cluster.client().producer(options)
  for (let count = 0; count < 20; count++)
    await producer.transaction(async () => cluster.advance(expirationMs / 10))
  await producer.transaction(async (tx) => tx.send(output, { key: 'k', value: 'one' }))
  expect(await valuesOf(cluster.client(), output.name)).toEqual(['one'])
})

test('an operator’s abort does not count as a failed attempt of the record', async () => {
  await using cluster = await startWithTopics(1)
  await using client = cluster.client()
  await client.producer().send(input, { key: 'k', value: 'v' })
  const stop = new AbortController()
  const attempts: number[] = []
  await client.consumer({ group: 'copiers', from: 'earliest' }).run(
    input,
    async (_, { tx, attempt }) => {
      await tx.send(output, { key: 'k', value: 'one' })
      if (attempts.push(attempt) === 1) await client.admin.transactions.abort('copier')
      else stop.abort()
      await cluster.advance(100)
      await tx.send(output, { key: 'k', value: 'two' })
    },
    { transaction: client.producer(options), signal: stop.signal },
  )
  expect(attempts).toEqual([1, 1])
  expect(await valuesOf(client, output.name)).toEqual(['one', 'two'])
})

test('a delayed duplicate of a producer’s first request does not fence that producer', async () => {
  await using cluster = await startWithTopics(1)
  let repeat: (() => Promise<unknown>) | undefined
  await using client = interceptedClient(cluster, async (api, forward) => {
    if (api === 'init-producer-id') repeat ??= forward
    return forward()
  })
  const producer = client.producer(options)
  await producer.transaction(async (tx) => {
    await tx.send(output, { key: 'k', value: 'one' })
    await repeat?.()
  })
  expect(await valuesOf(client, output.name)).toEqual(['one'])
})

/** Stores the transactional ID with this epoch, as if it had run that many transactions. */
async function skipToEpoch(cluster: TestCluster, producerEpoch: number): Promise<void> {
  await using producer = cluster.client().producer(options)
  await producer.transaction(async (tx) => tx.send(input, { key: 'k', value: 'first' }))
  await cluster.advance(1000)
  const { nodes, clock } = cluster.parts().cluster
  const hosted = [...(nodes[0]?.node?.internals().hosted() ?? [])]
  const { log } = present(
    hosted.find(({ topicName }) => topicName === '__transaction_state'),
    'the log of the coordinator',
  )
  const identity = { producerId: 2 * transactionalProducerIdMin, producerEpoch }
  const timestampMs = Math.floor(clock.wallMs())
  const record = transactionCodec.encode({
    transactionalId: options.transactionalId,
    value: {
      ...identity,
      previousProducerId: -1,
      nextProducerId: -1,
      timeoutMs: transactionTimeoutMs,
      state: 'empty',
      topics: [],
      startedAtMs: -1,
      updatedAtMs: timestampMs,
      raisesEpoch: false,
      hasNewEpoch: false,
      resumableFrom: identity,
    },
  })
  const records = [{ ...record, timestampMs }]
  await Promise.all([
    log.append(encodeBatch({ records, baseOffset: log.endOffset(), leaderEpoch: epoch(0) })),
    cluster.advance(100),
  ])
  await cluster.kill(1)
  await cluster.start(1)
}

test.each(
  sample(
    [3, 4, 9].flatMap((leftCount) =>
      [false, true].flatMap((expires) =>
        [0, 1].map((lostCount) => ({ leftCount, expires, lostCount })),
      ),
    ),
    2,
  ),
)(
  'a producer in its last epochs is fenced only if its ID has expired: %j',
  async ({ leftCount, expires, lostCount }) => {
    await using cluster = await startWithTopics(1)
    await skipToEpoch(cluster, producerEpochMax - leftCount)
    let isCutOff = false
    let requestCount = 0
    await using client = interceptedClient(cluster, async (api, forward) => {
      if (api !== 'init-producer-id') return forward()
      const outcome = isCutOff ? undefined : await forward()
      if (outcome === undefined || requestCount++ % 2 < lostCount)
        throw new TransportFault('timeout', 'no response')
      return outcome
    })
    const old = client.producer(options)
    const write = async (producer: typeof old) =>
      producer.transaction(async (tx) => tx.send(output, { key: 'k', value: 'v' }))
    await write(old)
    if (expires) {
      isCutOff = true
      await using successor = cluster.client().producer(options)
      await write(successor)
    }
    await cluster.advance(3 * expirationMs)
    isCutOff = false
    if (expires)
      await expect(write(old)).rejects.toMatchObject({
        code: 'PRODUCER_FENCED',
        isRetriable: false,
      })
    else {
      await write(old)
      expect((await client.admin.transactions.describe('copier')).producerEpoch).toBeLessThan(100)
    }
  },
)
