/** The Kafka protocol over real sockets, on a listener that also serves gRPC. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { offset } from '../../../../src/base/id.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type ProduceResponse } from '../../../../src/protocol/core/api/produce.ts'
import { apiVersionsApi, metadataApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { fetchApi, produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { pipelineLimits } from '../../../../src/protocol/listener/limits.ts'
import { RejectionLog } from '../../../../src/protocol/listener/rejection-log.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { PendingResponse } from '../../../../src/ports/pending-response.ts'
import {
  type Handlers,
  connect,
  deferred,
  producedAt,
  produceOf,
  serve,
  topic,
} from '../grpc/fixture.ts'
import { TestKafkaClient } from './test-kafka-client.ts'

const topics = {
  idOf: (name: string) => (name === 'orders' ? topic : undefined),
  nameOf: (id: string) => (id === topic ? 'orders' : undefined),
}

function requestOf(acks: number, name = 'orders', bytes = 100) {
  const partitionData = [{ index: 0, records: new Uint8Array(bytes) }]
  return { acks, timeoutMs: 1000, topicData: [{ name, topicId: 'A'.repeat(22), partitionData }] }
}

async function open(handlers: Handlers) {
  const listener = await serve(handlers, { topics })
  const peer = await TestKafkaClient.connect(listener.endpoint.port)
  return { listener, peer }
}

test('responses are sent in request order, whichever is ready first', async () => {
  const first = deferred<undefined>()
  let count = 0
  const { listener, peer } = await open({
    produce: async () => {
      count += 1
      const at = count
      if (at === 1) await first.promise
      else first.resolve(undefined)
      return producedAt(at)
    },
  })
  peer.send(produceApi, 9, 7, requestOf(-1))
  peer.send(produceApi, 9, 8, requestOf(-1))
  expect((await peer.next()).correlationId).toBe(7)
  const response = await peer.read(produceApi, 9)
  expect(response.responses[0]?.partitionResponses[0]).toMatchObject({
    errorCode: 0,
    baseOffset: 2,
  })
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test.each([
  [5000, 5000],
  [0, 30_000],
  [-1, 30_000],
])('a produce with a timeout of %d may wait for %d ms', async (timeoutMs, expectedMs) => {
  let leftMs = 0
  const clock = systemClock()
  const produce: Handlers['produce'] = async (_, { deadlineAtMs }) => {
    leftMs = deadlineAtMs - clock.nowMs()
    return Promise.resolve(producedAt(0))
  }
  const listener = await serve({ produce }, { topics, clock })
  const peer = await TestKafkaClient.connect(listener.endpoint.port)
  peer.send(produceApi, 9, 1, { ...requestOf(1), timeoutMs })
  await peer.read(produceApi, 9)
  expect(leftMs).toBeGreaterThan(expectedMs / 2)
  expect(leftMs).toBeLessThanOrEqual(expectedMs)
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('a produce with acks=0 gets no response, and closes the connection if it fails', async () => {
  const { listener, peer } = await open({
    produce: async () => Promise.resolve(producedAt(0)),
  })
  peer.send(produceApi, 7, 1, requestOf(0))
  peer.send(apiVersionsApi, 0, 2, {} as never)
  expect((await peer.next()).correlationId).toBe(2)
  peer.send(produceApi, 7, 3, requestOf(0, 'nowhere'))
  await once(peer.socket, 'close')
  await listener.close({ graceMs: 0 })
})

test('a failed produce with acks=0 closes the connection only after the earlier responses', async () => {
  const responses: PendingResponse<ProduceResponse>[] = []
  const { listener, peer } = await open({
    produce: () => {
      const response = new PendingResponse<ProduceResponse>()
      // The third request is still in flight when the first two complete in one turn.
      if (responses.push(response) === 3)
        setImmediate(() => {
          responses[0].respond(producedAt(0))
          responses[1].respond(reject('NOT_LEADER_OR_FOLLOWER', 'the leader has changed'))
        })
      return response
    },
  })
  for (const [index, acks] of [-1, 0, -1].entries())
    peer.send(produceApi, 7, index, requestOf(acks))
  expect((await peer.next()).correlationId).toBe(0)
  await once(peer.socket, 'close')
  await listener.close({ graceMs: 0 })
})

test('ApiVersions lists the served APIs, and responds with version 0 to a version that is too new', async () => {
  const { listener, peer } = await open({})
  peer.send(apiVersionsApi, 3, 1, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  const { apiKeys } = await peer.read(apiVersionsApi, 3)
  expect(apiKeys).toContainEqual({ apiKey: 0, minVersion: 0, maxVersion: 13 })
  peer.send(apiVersionsApi, 9, 2, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  expect(await peer.read(apiVersionsApi, 0)).toMatchObject({
    errorCode: 35,
    apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }],
  })
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test("ApiVersions reports feature levels with Kafka's names and numbers", async () => {
  const features = [
    { name: 'metadata.version', level: 3, min: 1, max: 5 },
    { name: 'transaction.version', level: 2, min: 1, max: 2 },
  ]
  const value = { metadataOffset: offset(9), features }
  const { listener, peer } = await open({
    'describe-features': async () => Promise.resolve({ ok: true, value }),
  })
  peer.send(apiVersionsApi, 4, 1, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  expect(await peer.read(apiVersionsApi, 4)).toMatchObject({
    supportedFeatures: [
      { name: 'metadata.version', minVersion: 27, maxVersion: 30 },
      { name: 'transaction.version', minVersion: 1, maxVersion: 2 },
      { name: 'kraft.version', minVersion: 1, maxVersion: 1 },
      { name: 'group.version', minVersion: 1, maxVersion: 1 },
      { name: 'eligible.leader.replicas.version' },
      { name: 'streams.version' },
      { name: 'share.version' },
    ],
    finalizedFeaturesEpoch: 9,
    finalizedFeatures: [
      { name: 'metadata.version', maxVersionLevel: 29 },
      { name: 'transaction.version', maxVersionLevel: 2 },
      { name: 'kraft.version', maxVersionLevel: 1 },
      { name: 'group.version', maxVersionLevel: 1 },
      { name: 'eligible.leader.replicas.version', maxVersionLevel: 1 },
      { name: 'streams.version', maxVersionLevel: 1 },
      { name: 'share.version', maxVersionLevel: 1 },
    ],
  })
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('a throttled client gets a throttle time and is unmuted afterwards, even if timers fire early', async () => {
  let count = 0
  const host = systemClock()
  const early = { ...host, after: (ms: number, work: () => void) => host.after(ms / 2, work) }
  const handlers: Handlers = {
    produce: async () => {
      count += 1
      return Promise.resolve(count === 1 ? reject('THROTTLED', 'full') : producedAt(1))
    },
  }
  const listener = await serve(handlers, { topics, clock: early })
  const peer = await TestKafkaClient.connect(listener.endpoint.port)
  peer.send(produceApi, 9, 1, requestOf(-1))
  expect((await peer.read(produceApi, 9)).throttleTimeMs).toBeGreaterThan(0)
  peer.send(produceApi, 9, 2, requestOf(-1))
  expect((await peer.read(produceApi, 9)).throttleTimeMs).toBe(0)
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test.each([
  ['an oversized length', '7fffffff00000000'],
  ['a negative length', 'ffffffff00000000'],
  ['an unknown API', '0000000a03e7000000000001ffff'],
  ['an unsupported version', '0000000a0003006300000001ffff'],
  ['a list longer than its frame', '0000000e0003000100000001ffff7fffffff'],
])('%s closes only its own connection', async (_, hex) => {
  const { listener, peer } = await open({
    produce: async () => Promise.resolve(producedAt(4)),
  })
  const other = await TestKafkaClient.connect(listener.endpoint.port)
  peer.socket.write(Buffer.from(hex, 'hex'))
  await once(peer.socket, 'close')
  other.send(produceApi, 9, 1, requestOf(1))
  expect((await other.next()).correlationId).toBe(1)
  const channel = connect(listener.endpoint.port)
  expect(await channel.request('produce', produceOf(1), { timeoutMs: 5000 })).toEqual(producedAt(4))
  await channel.close()
  await other[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('repeated rejections of one address are logged once, and later with their count', () => {
  const lines: unknown[] = []
  let nowMs = 0
  const clock = { ...systemClock(), nowMs: () => nowMs }
  const telemetry = { log: (...line: unknown[]) => lines.push(line.slice(1)) }
  const rejections = new RejectionLog({ clock, telemetry })
  for (let port = 1; port <= 5; port++) rejections.add(`::1:${port}`, 'noise')
  rejections.add('10.0.0.1:1', 'noise')
  nowMs = 600_000
  rejections.add('::1:6', 'noise')
  expect(lines).toEqual([
    ['connection-rejected', { peer: '::1:1', why: 'noise' }],
    ['connection-rejected', { peer: '10.0.0.1:1', why: 'noise' }],
    ['connection-rejected', { peer: '::1:6', why: 'noise', refusedSinceLastLine: 4 }],
  ])
})

test('large requests that arrive in chunks wait for memory, and all get a response', async () => {
  const sizes: number[] = []
  const handlers: Handlers = {
    produce: async ({ partitions }) => {
      for (const { records } of partitions) sizes.push(records.length)
      return Promise.resolve(producedAt(0))
    },
  }
  const listener = await serve(handlers, { topics, heldBytesMax: 2 * 1024 * 1024 })
  const peers = await Promise.all(
    Array.from({ length: 8 }, async () => TestKafkaClient.connect(listener.endpoint.port)),
  )
  for (const peer of peers) peer.send(produceApi, 9, 1, requestOf(1, 'orders', 900_000))
  for (const peer of peers) expect((await peer.next()).correlationId).toBe(1)
  expect(sizes).toEqual(peers.map(() => 900_000))
  for (const peer of peers) await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('with a backlog on the node, a connection waits for its own requests, and delays no other', async () => {
  const pending: (() => void)[] = []
  let pendingCountMax = 0
  const handlers: Handlers = {
    produce: async ({ partitions }) => {
      if (partitions[0]?.records.length === 100) return producedAt(0)
      await new Promise<void>((resolve) => {
        pendingCountMax = Math.max(pendingCountMax, pending.push(resolve))
      })
      return producedAt(0)
    },
  }
  const { listener, peer } = await open(handlers)
  const backlogCount = pipelineLimits.nodeBytes / (1024 * 1024)
  const sentCount = 2 * backlogCount
  for (let id = 0; id < sentCount; id++)
    peer.send(produceApi, 9, id, requestOf(-1, 'orders', 1024 * 1024))
  await expect.poll(() => pending.length, { timeout: 30_000 }).toBeGreaterThanOrEqual(backlogCount)
  await using other = await TestKafkaClient.connect(listener.endpoint.port)
  for (let id = 0; id < 20; id++) {
    other.send(produceApi, 9, id, requestOf(-1))
    expect((await other.next()).correlationId).toBe(id)
  }
  for (let id = 0; id < sentCount; id++) {
    await expect.poll(() => pending.length, { timeout: 30_000 }).toBeGreaterThan(0)
    pending.shift()?.()
    expect((await peer.next()).correlationId).toBe(id)
  }
  expect(pendingCountMax).toBe(backlogCount)
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('a request may be 100 MiB, as in Kafka, and a larger one closes the connection', async () => {
  const mib = 1024 * 1024
  const { listener, peer } = await open({ produce: async () => Promise.resolve(producedAt(4)) })
  peer.send(produceApi, 9, 1, requestOf(1, 'orders', 100 * mib - 200))
  expect((await peer.next()).correlationId).toBe(1)
  const closed = once(peer.socket, 'close')
  peer.socket.write(Buffer.from('0640000100000009', 'hex'))
  await closed
  await listener.close({ graceMs: 0 })
})

test('a fetch may return several MiB, but only 1 MiB while the node has many connections', async () => {
  const requested: number[] = []
  const handlers: Handlers = {
    fetch: async ({ bytesMax }) => {
      requested.push(bytesMax / 1024 ** 2)
      return Promise.resolve(reject('INVALID_REQUEST', 'a test'))
    },
  }
  const listener = await serve(handlers, { topics, heldBytesMax: 48 * 1024 ** 2 })
  const peers: TestKafkaClient[] = []
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1024 ** 2 }]
  const fetchWith = async (maxBytes: number): Promise<void> => {
    const peer = await TestKafkaClient.connect(listener.endpoint.port)
    peers.push(peer)
    const fetchTopics = [{ topic: 'orders', topicId: 'A'.repeat(22), partitions }]
    peer.send(fetchApi, 12, 1, {
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes,
      topics: fetchTopics,
      forgottenTopicsData: [],
    })
    await peer.next()
  }
  await fetchWith(50 * 1024 ** 2)
  await fetchWith(2 * 1024 ** 2)
  for (let count = 0; count < 18; count++) await fetchWith(50 * 1024 ** 2)
  expect([requested[0], requested[1], requested.at(-1)]).toEqual([8, 2, 1])
  for (const peer of peers) await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('an empty topic list means all topics in Metadata v0, and none in v1', async () => {
  const requested: unknown[] = []
  const { listener, peer } = await open({
    metadata: async ({ topics: named }) => {
      requested.push(named)
      return Promise.resolve(reject('NOT_READY', 'starting'))
    },
  })
  peer.send(metadataApi, 0, 1, { topics: [], includeTopicAuthorizedOperations: false })
  await once(peer.socket, 'close')
  const newer = await TestKafkaClient.connect(listener.endpoint.port)
  newer.send(metadataApi, 1, 1, { topics: [], includeTopicAuthorizedOperations: false })
  await once(newer.socket, 'close')
  expect(requested).toEqual(['all', 'none'])
  await listener.close({ graceMs: 0 })
})

test('the bytes that follow an invalid length cause no uncaught exception', async () => {
  const { listener, peer } = await open({})
  peer.socket.write(Buffer.alloc(1000, 0xff))
  await expect(once(peer.socket, 'close')).resolves.toBeDefined()
  await listener.close({ graceMs: 0 })
})

test('a produce request keeps its records while later requests reuse the buffer of the socket', async () => {
  const fetched = deferred<undefined>()
  let records: Uint8Array | undefined
  const { listener, peer } = await open({
    produce: async ({ partitions }) => {
      records = partitions[0]?.records
      peer.send(metadataApi, 1, 2, { topics: [{ name: 'x'.repeat(200) }] } as never)
      await fetched.promise
      return producedAt(0)
    },
    metadata: async () => {
      fetched.resolve(undefined)
      return Promise.resolve(reject('NOT_READY', 'not needed'))
    },
  })
  peer.send(produceApi, 9, 1, requestOf(-1))
  await fetched.promise
  expect(records).toEqual(new Uint8Array(100))
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('the watermarks of an empty fetch are looked up only after the broker has finished completing it', async () => {
  const events: string[] = []
  const nothing = { ok: true, value: { partitions: [] } } as const
  const { listener, peer } = await open({
    fetch: () => {
      const response = new PendingResponse<typeof nothing.value>()
      setImmediate(() => {
        response.respond(nothing)
        events.push('completed')
      })
      return response
    },
    'list-offsets': async () => {
      events.push('list-offsets')
      return Promise.resolve(nothing)
    },
  })
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }]
  peer.send(fetchApi, 11, 1, {
    maxWaitMs: 100,
    minBytes: 1,
    topics: [{ topic: 'orders', partitions }],
  } as never)
  await peer.next()
  expect(events).toEqual(['completed', 'list-offsets'])
  await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})
