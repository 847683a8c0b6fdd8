/** The memory pool of a node's connections: a connection over its limit is paused without affecting the others. */
import {
  connect as connectHttp2,
  createServer,
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type ServerHttp2Stream,
} from 'node:http2'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type AddressInfo } from 'node:net'
import { Client, credentials, status } from '@grpc/grpc-js'
import { expect, test, vi } from 'vitest'
import {
  brokerEpoch,
  clusterId,
  nodeId,
  offset,
  partitionIndex,
} from '../../../../../src/base/id.ts'
import { type Apis } from '../../../../../src/protocol/core/api/apis.ts'
import { type MetadataResponse } from '../../../../../src/protocol/core/api/metadata.ts'
import { type Outcome } from '../../../../../src/protocol/core/api/error-code.ts'
import { helloFrame, requestFrame } from '../../../../../src/protocol/grpc/codec/frame.ts'
import type * as wire from '../../../../../src/protocol/grpc/messages.ts'
import type { Written } from '../../../../../src/protocol/grpc/messages.ts'
import { messageCodec } from '../../../../../src/protocol/grpc/mapping/shape-codec.ts'
import { guardFrames } from '../../../../../src/protocol/grpc/server/frame-guard.ts'
import { MemoryPool } from '../../../../../src/protocol/listener/memory-pool.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import {
  clientHello,
  connect,
  waitTimeoutMs,
  producedAt,
  produceOf,
  serve,
  hostDeps,
  topic,
} from '../fixture.ts'

const kib = 1024
const mib = 1024 * kib
const soon = { timeoutMs: 20_000 }

test('the stall timer of a frame restarts when the frame gets its memory', async () => {
  let nowMs = 0
  const due: (() => void)[] = []
  const after = (_: number, wake: () => void): { cancel: () => void } => {
    due.push(wake)
    return { cancel: () => undefined }
  }
  const clock = { ...hostDeps.clock, nowMs: () => nowMs, after }
  const limits = { bytesMax: 1.5 * mib, connectionBytesMax: 32 * mib, stallMsMax: 1000 }
  const memoryPool = new MemoryPool({ clock, ...limits })
  const [full, mine, third] = [memoryPool.open(), memoryPool.open(), memoryPool.open()]
  full.tryReserve(mib)
  const server = createServer()
  let closedCount = 0
  server.on('stream', (stream) => {
    stream.on('error', () => undefined)
    const bounds = { frameBytesMax: mib, callerBytesMax: mib }
    guardFrames(stream, { memory: mine, countUnread: () => true, ...bounds, clock })
    stream.on('close', () => {
      closedCount += 1
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const session = connectHttp2(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const stream = session.request({ ':method': 'POST' })
  stream.on('error', () => undefined)
  stream.write(Buffer.from([0, 0, 12, 0, 0, 1])) // One byte of a 768 KiB frame.
  await vi.waitFor(() => {
    expect(due).toHaveLength(1)
  }, waitTimeoutMs)
  nowMs = 5000
  full.close()
  expect(memoryPool.bytes).toBe(768 * kib - 1)
  third.wait(() => false)
  due.shift()?.()
  await new Promise((resolve) => session.ping(resolve))
  expect(closedCount).toBe(0)
  nowMs = 7000
  due.shift()?.()
  await vi.waitFor(() => {
    expect(closedCount).toBe(1)
  }, waitTimeoutMs)
  session.destroy()
  server.close()
})

/** Opens a stream and sends a Hello. */
function open(
  session: ClientHttp2Session,
  api: 'produce' | 'fetch' | 'replica-fetch',
): ClientHttp2Stream {
  const { service, method, file } = mappings[api]
  const stream = session.request({
    ':method': 'POST',
    ':path': `/${service}/${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  stream.on('error', () => undefined)
  stream.write(framed(helloFrame(file, clientHello)))
  return stream
}

/** Opens a produce stream, and writes the first `sent` bytes of a frame that declares `bytes`. */
function begin(session: ClientHttp2Session, bytes: number, sent: number): ClientHttp2Stream {
  const stream = open(session, 'produce')
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(bytes, 1)
  stream.write(Buffer.concat([prefix, Buffer.alloc(sent)]))
  return stream
}

/** Publishes one record of this size, and resolves with the gRPC status. */
async function publish(client: Client, bytes: number): Promise<status> {
  const codec = messageCodec<Written<wire.PublishRequest>, unknown>('log', 'PublishRequest')
  const request = { topic: 'flights', records: [{ valueBytes: Buffer.alloc(bytes) }] }
  return new Promise((resolve) => {
    const path = '/sluice.v1.Log/Publish'
    const read = (response: Buffer): Buffer => response
    client.makeUnaryRequest(path, codec.serialize, read, request, (error) => {
      resolve(error?.code ?? status.OK)
    })
  })
}

function framed(message: {
  readonly length: number
  copy: (out: Buffer, at: number) => void
}): Buffer {
  const bytes = Buffer.alloc(5 + message.length)
  bytes.writeUInt32BE(message.length, 1)
  message.copy(bytes, 5)
  return bytes
}

/** Resolves with `count()` once it stays unchanged during a hundred requests on another connection. */
async function stableCount(count: () => number, port: number): Promise<number> {
  const channel = connect(port)
  let seen = Number.NaN
  while (seen !== count()) {
    seen = count()
    for (let trip = 0; trip < 100; trip++) await channel.request('produce', produceOf(kib), soon)
  }
  await channel.close()
  return seen
}

/** Counts the unread bytes on all HTTP/2 server streams that this process creates from now on. */
function unreadOfServers(): (() => number) & Disposable {
  const streams: ServerHttp2Stream[] = []
  const created = 'http2.server.stream.created'
  const notice = (message: unknown): void => {
    streams.push((message as { readonly stream: ServerHttp2Stream }).stream)
  }
  subscribe(created, notice)
  const count = (): number =>
    streams.reduce((sum, stream) => sum + (stream.destroyed ? 0 : stream.readableLength), 0)
  return Object.assign(count, {
    [Symbol.dispose]: () => {
      unsubscribe(created, notice)
    },
  })
}

test('incomplete frames on a hundred streams use little memory and block no other client', async () => {
  using unreadBytes = unreadOfServers()
  const listener = await serve(
    { produce: async () => Promise.resolve(producedAt(1)) },
    { heldBytesMax: 12 * mib },
  )
  // By default Node ends a session's streams once 10 MB are queued in it, and this test queues far more.
  const url = `http://127.0.0.1:${listener.endpoint.port}`
  const session = connectHttp2(url, { maxSessionMemory: 1000 })
  session.on('error', () => undefined)
  const stream = open(session, 'produce')
  const request = produceOf(100 * kib)
  stream.write(
    framed(requestFrame(mappings.produce, { correlationId: 1, timeoutMs: 30_000, request })),
  )
  await vi.waitFor(() => {
    // The large window of a busy produce stream.
    expect(session.remoteSettings.initialWindowSize).toBe(2 * mib)
  }, waitTimeoutMs)
  for (let count = 0; count < 100; count++) begin(session, mib, mib - 1)
  const { port } = listener.endpoint
  expect(await stableCount(() => session.socket.bytesWritten, port)).toBeGreaterThan(mib)
  expect(unreadBytes()).toBeGreaterThan(mib)
  // A fifth of the limit, plus one socket read.
  expect(unreadBytes()).toBeLessThanOrEqual(2.5 * mib)
  const channel = connect(port)
  expect(await channel.request('produce', produceOf(100 * kib), soon)).toEqual(producedAt(1))
  await channel.close()
  session.destroy()
  await listener.close({ graceMs: 0 })
})

test('a declared frame length is allocated only after its memory is reserved', async () => {
  const listener = await serve(
    { produce: async () => Promise.resolve(producedAt(1)) },
    { heldBytesMax: 12 * mib },
  )
  const { port } = listener.endpoint
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  session.on('error', () => undefined)
  const declaredBytes = mib - 7
  using allocate = vi.spyOn(Buffer, 'allocUnsafe')
  for (let count = 0; count < 50; count++) begin(session, declaredBytes, 40 * kib)
  const allocatedCount = await stableCount(
    () => allocate.mock.calls.filter(([bytes]) => bytes === declaredBytes).length,
    port,
  )
  expect(allocatedCount).toBeGreaterThan(0)
  expect(allocatedCount).toBeLessThanOrEqual(12)
  session.destroy()
  await listener.close({ graceMs: 0 })
})

/** The metadata that a broker returns to a client that is not authorized for this topic. */
function metadataWithout(name: string): MetadataResponse {
  const error = { code: 'TOPIC_AUTHORIZATION_FAILED', message: 'not for you' } as const
  return {
    clusterId: clusterId('c'),
    metadataOffset: offset(1),
    brokers: [],
    topics: [{ name, error, partitions: [] }],
  }
}

test('a hundred concurrent large Publish calls get backpressure, not rejections', async () => {
  let release = (): void => undefined
  const held = new Promise<void>((resolve) => {
    release = resolve
  })
  using unreadBytes = unreadOfServers()
  const listener = await serve(
    {
      metadata: async () => {
        await held
        return { ok: true, value: metadataWithout('flights') }
      },
      produce: async () => Promise.resolve(producedAt(1)),
    },
    { heldBytesMax: 45 * mib, hasPubSub: true },
  )
  const { port } = listener.endpoint
  const pubSubClient = new Client(`127.0.0.1:${port}`, credentials.createInsecure())
  const published = Promise.all(
    Array.from({ length: 100 }, async () => publish(pubSubClient, 900 * kib)),
  )
  expect(await stableCount(unreadBytes, port)).toBeGreaterThan(mib)
  release()
  expect(new Set(await published)).toEqual(new Set([status.OK]))
  pubSubClient.close()
  await listener.close({ graceMs: 0 })
})

test('a frame that waited for memory is received in full once memory is available', async () => {
  let release = (): void => undefined
  const held = new Promise<void>((resolve) => {
    release = resolve
  })
  const sizes: number[] = []
  const listener = await serve(
    {
      produce: async ({ partitions: [entry] }) => {
        sizes.push(entry?.records.length ?? 0)
        if (sizes.length === 1) await held
        return producedAt(sizes.length)
      },
    },
    { heldBytesMax: 2 * mib },
  )
  const [first, second] = [connect(listener.endpoint.port), connect(listener.endpoint.port)]
  const one = first.request('produce', produceOf(900 * kib), soon)
  await vi.waitFor(() => {
    expect(sizes).toHaveLength(1)
  }, waitTimeoutMs)
  const two = second.request('produce', produceOf(950 * kib), soon)
  const small = await first.request('produce', produceOf(1000), soon)
  expect([small, sizes]).toEqual([producedAt(2), [900 * kib, 1000]])
  release()
  expect([await one, await two]).toEqual([producedAt(2), producedAt(3)])
  await first.close()
  await second.close()
  await listener.close({ graceMs: 0 })
})

test('a Publish request counts against the pool until it completes', async () => {
  let release = (): void => undefined
  const held = new Promise<void>((resolve) => {
    release = resolve
  })
  const sizes: number[] = []
  let requestCount = 0
  const listener = await serve(
    {
      metadata: async () => {
        requestCount += 1
        await held
        return { ok: true, value: metadataWithout('flights') }
      },
      produce: async ({ partitions: [entry] }) => {
        sizes.push(entry?.records.length ?? 0)
        return Promise.resolve(producedAt(sizes.length))
      },
    },
    { heldBytesMax: 2 * mib, hasPubSub: true },
  )
  const { port } = listener.endpoint
  const pubSubClient = new Client(`127.0.0.1:${port}`, credentials.createInsecure())
  const published = publish(pubSubClient, 900 * kib)
  await vi.waitFor(() => {
    expect(requestCount).toBe(1)
  }, waitTimeoutMs)
  const [first, second] = [connect(port), connect(port)]
  const large = first.request('produce', produceOf(950 * kib), soon)
  for (let size = 1000; size < 1010; size++) await second.request('produce', produceOf(size), soon)
  expect(sizes).toHaveLength(10)
  release()
  await published
  expect((await large).ok).toBe(true)
  pubSubClient.close()
  await first.close()
  await second.close()
  await listener.close({ graceMs: 0 })
})

test("a client that reads no responses is paused at its connection's memory limit", async () => {
  const partition = {
    topicId: topic,
    partition: partitionIndex(0),
    records: [new Uint8Array(mib)],
    highWatermark: offset(1),
    lastStableOffset: offset(1),
    logStartOffset: offset(0),
  }
  const response = { ok: true as const, value: { partitions: [partition] } }
  const consumerRequest = {
    waitMsMax: 0,
    bytesMin: 1,
    bytesMax: mib,
    isolation: 'uncommitted' as const,
    partitions: [],
  }
  const followerRequest = {
    replicaId: nodeId(2),
    brokerEpoch: brokerEpoch(1),
    sessionId: 1,
    sessionEpoch: 1,
    sequence: 0,
    waitMsMax: 0,
    bytesMax: mib,
    copyAfterMs: 0,
    positions: [],
    forgotten: [],
  }
  await expectBackpressure('fetch', consumerRequest, response)
  await expectBackpressure('replica-fetch', followerRequest, response)
})

/** Twenty streams of one connection each send fifty requests and read none of the 1 MiB responses. */
async function expectBackpressure<A extends 'fetch' | 'replica-fetch'>(
  api: A,
  request: Apis[A]['request'],
  response: Outcome<Apis[A]['response']>,
): Promise<void> {
  let requestCount = 0
  const listener = await serve({
    [api]: async () => {
      requestCount += 1
      return Promise.resolve(response)
    },
  })
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  session.on('error', () => undefined)
  for (const stream of Array.from({ length: 20 }, () => open(session, api))) {
    stream.pause()
    for (let id = 1; id <= 50; id++) {
      const frame = requestFrame<A>(mappings[api], {
        correlationId: id,
        timeoutMs: 30_000,
        request,
      })
      stream.write(framed(frame))
    }
  }
  const heldCount = await stableCount(() => requestCount, listener.endpoint.port)
  expect(heldCount).toBeGreaterThanOrEqual(20)
  // The connection's 32 MiB, plus what fits in its windows, plus one request of read-ahead per stream.
  expect(heldCount).toBeLessThanOrEqual(32 + 20 + 2)
  const channel = connect(listener.endpoint.port)
  expect((await channel.request(api, request, soon)).ok).toBe(true)
  await channel.close()
  session.destroy()
  await listener.close({ graceMs: 0 })
}
