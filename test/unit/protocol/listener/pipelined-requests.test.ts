/** On every protocol, a connection's limits apply before each request, however many requests arrive in one read. */
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { apiVersionsApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { fetchApi, produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { cancelFrame, helloFrame, requestFrame } from '../../../../src/protocol/grpc/codec/frame.ts'
import { type WireMessage } from '../../../../src/protocol/grpc/codec/wire-message.ts'
import { mappings } from '../../../../src/protocol/grpc/mapping/table.ts'
import { openHttpListener } from '../../../../src/protocol/http/http-listener.ts'
import {
  clientHello,
  deferred,
  type Handlers,
  producedAt,
  serve,
  topic,
  waitTimeoutMs,
} from '../grpc/fixture.ts'
import { TestKafkaClient } from '../kafka/test-kafka-client.ts'

const mib = 1024 * 1024
const sentCount = 100
const nothing = { ok: true, value: { partitions: [] } } as const

/** Counts the requests that have started, and completes none before `open`. */
class Gate {
  startedCount = 0
  readonly #opened = deferred<undefined>()

  async pass<T>(result: T): Promise<T> {
    this.startedCount += 1
    await this.#opened.promise
    return result
  }

  async until(count: number): Promise<void> {
    await vi.waitUntil(() => this.startedCount >= count, waitTimeoutMs)
  }

  open(): void {
    this.#opened.resolve(undefined)
  }
}

async function listen(handlers: Handlers): Promise<number> {
  const listener = await serve(handlers, { topics: { idOf: () => topic, nameOf: () => 'orders' } })
  onTestFinished(async () => listener.close({ graceMs: 0 }))
  return listener.endpoint.port
}

type Send = (client: TestKafkaClient, id: number) => void

function produce(acks: number): Send {
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: new Uint8Array(70) }] }]
  return (client, id) => {
    client.send(produceApi, 9, id, { acks, timeoutMs: 60_000, topicData } as never)
  }
}

function fetchOf(maxBytes: number, lastFetchedEpoch = -1): Send {
  const partitions = [
    { partition: 0, fetchOffset: 0, partitionMaxBytes: maxBytes, lastFetchedEpoch },
  ]
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes, topics: [{ topic: 'orders', partitions }] }
  return (client, id) => {
    client.send(fetchApi, 12, id, request as never)
  }
}

async function sendInOneWrite(port: number, send: Send): Promise<TestKafkaClient> {
  const client = await TestKafkaClient.connect(port)
  client.socket.cork()
  for (let id = 0; id < sentCount; id++) send(client, id)
  client.socket.uncork()
  return client
}

/** Once another connection has been served, the server has read what was sent before. */
async function roundTrip(port: number): Promise<void> {
  await using other = await TestKafkaClient.connect(port)
  other.send(apiVersionsApi, 0, 1, {} as never)
  await other.next()
}

test.each([
  ['produce requests', 64, produce(-1)],
  ['fetches', 4, fetchOf(mib)],
  ['fetches of one byte, which return a whole batch', 4, fetchOf(1)],
  ['fetches that first check for divergence', 4, fetchOf(mib, 0)],
])(
  'Kafka: of pipelined %s, %i start at once, and all get their responses in order',
  async (_, count, send) => {
    const gate = new Gate()
    const port = await listen({
      produce: async () => gate.pass(producedAt(0)),
      fetch: async () => gate.pass(nothing),
      'offset-for-leader-epoch': async () => gate.pass(nothing),
    })
    await using client = await sendInOneWrite(port, send)
    await gate.until(count)
    await roundTrip(port)
    expect(gate.startedCount).toBe(count)
    gate.open()
    for (let id = 0; id < sentCount; id++) expect((await client.next()).correlationId).toBe(id)
  },
)

test.each(['wait behind a slow request', 'are not read'])(
  'Kafka: responses that %s count against the limit',
  async (how) => {
    const gate = new Gate()
    const ends = {
      highWatermark: offset(1),
      lastStableOffset: offset(1),
      logStartOffset: offset(0),
    }
    const partitions = [
      { topicId: topic, partition: partitionIndex(0), records: [new Uint8Array(mib)], ...ends },
    ]
    let fetchCount = 0
    const port = await listen({
      fetch: async () => {
        if (fetchCount++ === 0 && how !== 'are not read') await gate.pass(undefined)
        return { ok: true, value: { partitions } }
      },
    })
    await using client = await sendInOneWrite(port, fetchOf(mib))
    client.socket.pause()
    await vi.waitUntil(() => fetchCount > 4, waitTimeoutMs)
    await roundTrip(port)
    expect(fetchCount).toBeLessThanOrEqual(32)
    gate.open()
    client.socket.resume()
    for (let id = 0; id < sentCount; id++) expect((await client.next()).correlationId).toBe(id)
  },
)

test('Kafka: waiting records with acks=0 are appended although their producer has disconnected', async () => {
  const gate = new Gate()
  const port = await listen({ produce: async () => gate.pass(producedAt(0)) })
  await using client = await sendInOneWrite(port, produce(0))
  await once(client.socket.end(), 'close')
  gate.open()
  await gate.until(sentCount)
  expect(gate.startedCount).toBe(sentCount)
})

function framed(message: WireMessage): Buffer {
  const bytes = Buffer.alloc(5 + message.length)
  bytes.writeUInt32BE(message.length, 1)
  message.copy(bytes, 5)
  return bytes
}

test.each([
  { fetches: 'on one stream' },
  { fetches: 'on a stream each', streamCount: sentCount },
  { fetches: 'of one byte', bytesMax: 1 },
  { fetches: 'that are cancelled while the broker reads', cancels: true },
])(
  'gRPC: of fetches $fetches, 32 start at once, and the others later',
  async ({ streamCount = 1, bytesMax = mib, cancels = false }) => {
    const gate = new Gate()
    const port = await listen({ fetch: async () => gate.pass(nothing) })
    const session = connectHttp2(`http://127.0.0.1:${port}`)
    const headers = {
      ':method': 'POST',
      ':path': '/sluice.v1.Log/Fetch',
      'content-type': 'application/grpc',
      te: 'trailers',
    }
    const request = {
      waitMsMax: 0,
      bytesMin: 1,
      bytesMax,
      isolation: 'uncommitted',
      partitions: [],
    } as const
    const frames = [helloFrame(mappings.fetch.file, clientHello)]
    for (let id = 1; id <= sentCount / streamCount; id++) {
      frames.push(requestFrame(mappings.fetch, { correlationId: id, timeoutMs: 0, request }))
      if (cancels) frames.push(cancelFrame(id))
    }
    const streams = Array.from({ length: streamCount }, () =>
      session.request(headers).end(Buffer.concat(frames.map(framed))),
    )
    const closed = streams.map(async (stream) => once(stream, 'close'))
    await Promise.all(streams.map(async (stream) => once(stream, 'data')))
    await gate.until(32)
    await roundTrip(port)
    const startedCount = gate.startedCount
    gate.open()
    await Promise.all(closed)
    session.destroy()
    expect([startedCount, gate.startedCount]).toEqual([32, sentCount])
  },
)

test('HTTP: pipelined requests start one after another, and those beyond 128 that wait get 429', async () => {
  const gate = new Gate()
  const { port, close } = await openHttpListener({
    host: '127.0.0.1',
    port: 0,
    whyNotReady: () => undefined,
    metrics: async () => Promise.resolve([]),
    handler: async (request, response) => {
      response.end(await gate.pass(String(await request.toArray())))
    },
  })
  onTestFinished(close)
  const socket = connect(port, '127.0.0.1')
  socket.write('POST /records HTTP/1.1\r\nhost: a\r\ncontent-length: 4\r\n\r\nbody'.repeat(200))
  socket.write('GET /livez HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
  await gate.until(1)
  await (await fetch(`http://127.0.0.1:${port}/livez`)).text()
  expect(gate.startedCount).toBe(1)
  gate.open()
  const responses = (await socket.toArray()).join('')
  expect(responses.match(/\r\nbody/g)).toHaveLength(129)
  expect(responses.match(/HTTP\/1.1 429/g)).toHaveLength(71)
})
