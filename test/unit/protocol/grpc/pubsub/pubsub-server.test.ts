/**
 * The Publish/Subscribe API, called by a stock grpc-js client and backed by a handler that keeps partitions in memory.
 */
import { Client, credentials, Metadata, status } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import {
  epoch,
  nodeId,
  offset,
  partitionEpoch,
  partitionIndex,
  type NodeId,
} from '../../../../../src/base/id.ts'
import {
  batchBytes,
  nextOffset,
  stampBatch,
} from '../../../../../src/protocol/core/record/batch-header.ts'
import { partitionOfKey } from '../../../../../src/client/core/murmur2.ts'
import { type Endpoint } from '../../../../../src/protocol/core/api/endpoint.ts'
import { SocketListeners } from '../../../../../src/protocol/listener/listeners.ts'
import { messageCodec } from '../../../../../src/protocol/grpc/mapping/shape-codec.ts'
import type * as wire from '../../../../../src/protocol/grpc/messages.ts'
import type { Written } from '../../../../../src/protocol/grpc/messages.ts'
import { type Authenticator } from '../../../../../src/ports/security/authenticator.ts'
import { type Listener, type ListenOptions } from '../../../../../src/ports/transport.ts'
import { type Handlers, cluster, handlerOf, pubSubOptions, hostDeps, topic } from '../fixture.ts'

test('a subscriber receives the key, value, headers and timestamp of a published record', async () => {
  await using fixture = await open({ leaders: [1] })
  const record = {
    keyText: 'k',
    valueText: 'wert ß',
    headers: [{ name: 'h', valueText: '1' }, { name: 'none' }],
    timestampMs: 1234,
  }
  const published = await fixture.publish({
    topic: 'flights',
    records: [record, { valueBytes: Buffer.from([255, 0]) }],
  })
  expect(published.response?.records).toEqual([
    { partition: 0, offset: 0 },
    { partition: 0, offset: 1 },
  ])
  const items = await fixture.subscribe({
    topic: 'flights',
    from: 'OFFSET_POSITION_EARLIEST',
    untilEnd: true,
    asText: true,
  })
  expect(items.map(({ record: each }) => each?.offset)).toEqual([0, 1])
  expect(items[0]?.record?.record).toMatchObject({
    keyText: 'k',
    valueText: 'wert ß',
    headers: [{ name: 'h', valueText: '1' }, { name: 'none' }],
    timestampMs: 1234,
  })
  expect(items[1]?.record?.record?.valueBytes).toEqual(Buffer.from([255, 0]))
  expect(items[1]?.record?.record).not.toHaveProperty('key')
})

test('keys are partitioned as in Kafka, and records reach the leader on any broker', async () => {
  await using fixture = await open({ leaders: [1, 2, 1] })
  const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
  const records = keys.map((keyText) => ({ keyText, valueText: keyText }))
  const { response } = await fixture.publish({ topic: 'flights', records })
  expect(response?.records.map(({ partition }) => partition)).toEqual(
    keys.map((key) => partitionOfKey(Buffer.from(key), 3)),
  )
  const items = await fixture.subscribe({
    topic: 'flights',
    from: 'OFFSET_POSITION_EARLIEST',
    untilEnd: true,
    asText: true,
  })
  expect(items.map(({ record }) => record?.record?.valueText).sort()).toEqual(keys)
})

test('a subscription starts at an offset or at the log end, and stops after the requested count', async () => {
  await using fixture = await open({ leaders: [1] })
  const publish = async (texts: readonly string[]): Promise<unknown> =>
    fixture.publish({
      topic: 'flights',
      partition: 0,
      records: texts.map((valueText) => ({ valueText })),
    })
  await publish(['0', '1', '2', '3', '4'])
  const fromThree = await fixture.subscribe({ topic: 'flights', fromOffset: 3, recordCountMax: 1 })
  expect(fromThree.map(({ record }) => record?.offset)).toEqual([3])
  const fromEnd = fixture.subscribe({ topic: 'flights', recordCountMax: 1 })
  await fixture.nextFetch()
  await publish(['5'])
  expect((await fromEnd).map(({ record }) => record?.offset)).toEqual([5])
})

test('an unknown topic, an unknown partition and an empty request are rejected', async () => {
  await using fixture = await open({ leaders: [1] })
  const records = [{ valueText: 'x' }]
  expect((await fixture.publish({ topic: 'nothing', records })).refusal).toMatchObject({
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
    outcome: 'OUTCOME_REFUSED',
    message: 'There is no topic nothing.',
  })
  expect(
    (await fixture.publish({ topic: 'flights', partition: 9, records })).refusal?.message,
  ).toBe('The topic flights has partitions 0 to 0, not 9.')
  expect((await fixture.publish({ topic: 'flights', records: [] })).refusal?.code).toBe(
    'INVALID_REQUEST',
  )
  const [item] = await fixture.subscribe({ topic: 'nothing' })
  expect(item?.refusal?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION')
})

test('Publish waits for a leader until its deadline', async () => {
  await using fixture = await open({ leaders: [undefined] })
  const pending = fixture.publish({ topic: 'flights', records: [{ valueText: 'x' }] })
  fixture.setLeader(0, 1)
  expect((await pending).response?.records).toEqual([{ partition: 0, offset: 0 }])
  fixture.setLeader(0, undefined)
  const late = await fixture
    .publish({ topic: 'flights', records: [{ valueText: 'x' }] }, 200)
    .catch((cause: unknown) => cause)
  const result = late instanceof Error && 'code' in late ? late.code : late
  if (result !== status.DEADLINE_EXCEEDED) {
    expect(result).toMatchObject({ refusal: { code: 'LEADER_NOT_AVAILABLE' } })
  }
})

test('a subscription ends when the client cancels it or the listener closes', async () => {
  await using fixture = await open({ leaders: [1] })
  const cancelled = fixture.subscription({ topic: 'flights' })
  await fixture.nextFetch()
  cancelled.call.cancel()
  await cancelled.done.catch(() => undefined)
  const held = fixture.subscription({ topic: 'flights' })
  await fixture.nextFetch()
  await fixture.listeners[0]?.close({ graceMs: 10_000 })
  expect(await held.done).toEqual([])
})

test.each([
  [[0], 'OUTCOME_UNKNOWN'],
  [[0, 1], 'OUTCOME_REFUSED'],
])('if partitions %j of two reject a Publish, the outcome is %s', async (rejecting, outcome) => {
  await using fixture = await open({ leaders: [1, 1], rejecting })
  const records = ['a', 'b', 'c', 'd', 'e', 'f'].map((keyText) => ({ keyText }))
  const { refusal: rejection } = await fixture.publish({ topic: 'flights', records })
  expect(rejection).toMatchObject({ code: 'INVALID_RECORD', outcome })
})

test.each([
  ['its token expires', { validMs: 20, mechanismMs: 0 }],
  ['the OAUTHBEARER session lifetime ends', { validMs: 3_600_000, mechanismMs: 20 }],
])('a Bearer subscription ends when %s', async (_when, { validMs, mechanismMs }) => {
  const value = { bytes: new Uint8Array(0), principal: 'User:ann', validMs }
  const authenticator: Authenticator = {
    mechanisms: ['OAUTHBEARER'],
    begin: () => ({ evaluate: async () => Promise.resolve({ ok: true, value }) }),
  }
  const sessionLifetimeMsMax = (mechanism: string): number =>
    mechanism === 'OAUTHBEARER' ? mechanismMs : 0
  await using fixture = await open({ leaders: [1], sasl: { authenticator, sessionLifetimeMsMax } })
  const items = await fixture.subscribe({ topic: 'flights' })
  expect(items.map(({ refusal: rejection }) => rejection?.code)).toEqual([
    'SASL_AUTHENTICATION_FAILED',
  ])
  expect(items[0]?.refusal?.message).toContain('has expired: subscribe again')
})

interface PubSubFixture extends AsyncDisposable {
  readonly listeners: readonly Listener[]
  readonly publish: (
    request: Written<wire.PublishRequest>,
    timeoutMs?: number,
  ) => Promise<wire.PublishAnswer>
  readonly subscribe: (
    request: Written<wire.SubscribeRequest>,
  ) => Promise<readonly wire.SubscribeAnswer[]>
  readonly subscription: (request: Written<wire.SubscribeRequest>) => {
    readonly call: { cancel: () => void }
    readonly done: Promise<readonly wire.SubscribeAnswer[]>
  }
  readonly setLeader: (partition: number, node: number | undefined) => void
  /** Resolves when the next fetch arrives. */
  readonly nextFetch: () => Promise<void>
}

/** Starts two nodes and connects to node 1. `leaders` has the leader of each partition of the topic `flights`. */
async function open(options: {
  readonly leaders: (number | undefined)[]
  /** Partitions that reject every batch. */
  readonly rejecting?: readonly number[]
  /** If set, subscriptions send a Bearer token. */
  readonly sasl?: Pick<ListenOptions, 'authenticator' | 'sessionLifetimeMsMax'>
}): Promise<PubSubFixture> {
  const leaders = [...options.leaders]
  const logs = leaders.map(() => ({ batches: [] as Uint8Array[], end: 0 }))
  const endpoints: Endpoint[] = []
  const waiters: (() => void)[] = []
  const listenOf = async (node: NodeId): Promise<Listener> =>
    new SocketListeners({
      ...hostDeps,
      messageBytesMax: 1024 * 1024,
      heldBytesMax: 128 * 1024 * 1024,
      pubSub: pubSubOptions(),
    }).listen({
      endpoint: { listener: 'CLIENT', host: '127.0.0.1', port: 0 },
      clusterId: cluster,
      nodeId: node,
      apis: ['produce', 'fetch', 'list-offsets', 'metadata'],
      handler: handlerOf(handlersOf(node)),
      ...options.sasl,
    })
  const handlersOf = (node: NodeId): Handlers => ({
    metadata: async ({ topics }) => {
      const isKnown = topics.includes('flights')
      const partitions = leaders.map((leader, index) => ({
        partition: partitionIndex(index),
        ...(leader !== undefined && { leader: nodeId(leader) }),
        leaderEpoch: epoch(1),
        partitionEpoch: partitionEpoch(1),
        replicas: [],
        isr: [],
        elr: [],
      }))
      const known = { name: 'flights', id: topic, partitions }
      const unknown = {
        name: 'nothing',
        error: reject('UNKNOWN_TOPIC_OR_PARTITION', 'There is no topic nothing.'),
        partitions: [],
      }
      const brokers = endpoints.map((endpoint, index) => ({
        id: nodeId(index + 1),
        epoch: 1 as never,
        endpoints: [endpoint],
        isFenced: false,
        inControlledShutdown: false,
      }))
      return Promise.resolve({
        ok: true,
        value: {
          clusterId: cluster,
          metadataOffset: offset(1),
          brokers,
          topics: [isKnown ? known : unknown],
        },
      })
    },
    produce: async ({ partitions }) =>
      Promise.resolve({
        ok: true,
        value: {
          partitions: partitions.map(({ topicId, partition, records }) => {
            const log = logs[partition]
            const isRejected = options.rejecting?.includes(partition) === true
            if (log === undefined || leaders[partition] !== node || isRejected) {
              return {
                topicId,
                partition,
                error: reject(isRejected ? 'INVALID_RECORD' : 'NOT_LEADER_OR_FOLLOWER', ''),
                baseOffset: offset(0),
                logStartOffset: offset(0),
              }
            }
            const baseOffset = offset(log.end)
            stampBatch(records, 0, { baseOffset, leaderEpoch: epoch(1) })
            expect(batchBytes(records, 0)).toBe(records.length)
            log.batches.push(Uint8Array.from(records))
            log.end = nextOffset(records, 0)
            return { topicId, partition, baseOffset, logStartOffset: offset(0) }
          }),
        },
      }),
    fetch: async ({ partitions }, context) => {
      for (const wake of waiters.splice(0)) wake()
      const [entry] = partitions
      if (entry === undefined) return reject('INVALID_REQUEST', '')
      const { topicId, partition, fetchOffset } = entry
      const log = logs[partition]
      for (let turn = 0; turn < 50 && log !== undefined && fetchOffset >= log.end; turn++) {
        if (context.signal?.aborted === true) break
        await new Promise((resolve) => setTimeout(resolve, 2))
      }
      const records = (log?.batches ?? []).filter((batch) => nextOffset(batch, 0) > fetchOffset)
      const end = offset(log?.end ?? 0)
      return {
        ok: true,
        value: {
          partitions: [
            {
              topicId,
              partition,
              highWatermark: end,
              lastStableOffset: end,
              logStartOffset: offset(0),
              records,
            },
          ],
        },
      }
    },
    'list-offsets': async ({ partitions }) =>
      Promise.resolve({
        ok: true,
        value: {
          partitions: partitions.map(({ topicId, partition, question }) => {
            const end = offset(logs[partition]?.end ?? 0)
            return {
              topicId,
              partition,
              offset: question.type === 'earliest' ? offset(0) : end,
              leaderEpoch: epoch(1),
              highWatermark: end,
            }
          }),
        },
      }),
  })
  const listeners = [await listenOf(nodeId(1)), await listenOf(nodeId(2))]
  endpoints.push(...listeners.map(({ endpoint }) => endpoint))
  const client = new Client(`127.0.0.1:${endpoints[0]?.port ?? 0}`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  })
  const subscription: PubSubFixture['subscription'] = (request) => {
    const metadata = new Metadata()
    if (options.sasl !== undefined) metadata.set('authorization', 'Bearer token')
    const call = client.makeServerStreamRequest(
      '/sluice.v1.Log/Subscribe',
      (value: Written<wire.SubscribeRequest>) =>
        messageCodec<Written<wire.SubscribeRequest>, unknown>('log', 'SubscribeRequest').serialize(
          value,
        ),
      (bytes: Buffer) =>
        messageCodec<object, wire.SubscribeAnswer>('log', 'SubscribeAnswer').deserialize(bytes),
      request,
      metadata,
    )
    const items: wire.SubscribeAnswer[] = []
    call.on('data', (item: wire.SubscribeAnswer) => items.push(item))
    const done = new Promise<readonly wire.SubscribeAnswer[]>((resolve, reject) => {
      call.on('end', () => {
        resolve(items)
      })
      call.on('error', reject)
    })
    return { call, done }
  }
  return {
    listeners,
    subscription,
    subscribe: async (request) => subscription(request).done,
    publish: async (request, timeoutMs = 10_000) =>
      new Promise((resolve, reject) => {
        client.makeUnaryRequest(
          '/sluice.v1.Log/Publish',
          (value: Written<wire.PublishRequest>) =>
            messageCodec<Written<wire.PublishRequest>, unknown>('log', 'PublishRequest').serialize(
              value,
            ),
          (bytes: Buffer) =>
            messageCodec<object, wire.PublishAnswer>('log', 'PublishAnswer').deserialize(bytes),
          request,
          new Metadata(),
          { deadline: Date.now() + timeoutMs },
          (error, result) => {
            if (result === undefined) reject(error ?? new Error('no response'))
            else resolve(result)
          },
        )
      }),
    setLeader: (partition, node) => {
      leaders[partition] = node
    },
    nextFetch: async () =>
      new Promise((resolve) => {
        waiters.push(resolve)
      }),
    [Symbol.asyncDispose]: async () => {
      client.close()
      await Promise.all(listeners.map(async (listener) => listener.close({ graceMs: 0 })))
    },
  }
}
