/** A port that is in use, or a peer that sends malformed data, affects neither the process nor other connections. */
import { once } from 'node:events'
import {
  type ClientHttp2Session,
  connect as connectHttp2,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2'
import { connect as connectSocket, type Socket } from 'node:net'
import { gzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import { type Clock } from '../../../../../src/ports/clock.ts'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { helloFrame, requestFrame } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { type WireMessage } from '../../../../../src/protocol/grpc/codec/wire-message.ts'
import { handshakeMsMax } from '../../../../../src/protocol/listener/limits.ts'
import { SocketListeners } from '../../../../../src/protocol/listener/listeners.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import {
  clientHello,
  cluster,
  connect,
  handlerOf,
  waitTimeoutMs,
  producedAt,
  produceOf,
  serve,
  hostDeps,
} from '../fixture.ts'

const soon = { timeoutMs: 10_000 }
const handlers = { produce: async () => Promise.resolve(producedAt(1)) }

test('binding a port that is in use fails with a message that names the port', async () => {
  const first = await serve(handlers)
  const { port } = first.endpoint
  const second = serve(handlers, { port })
  await expect(second).rejects.toBeInstanceOf(TransportFault)
  await expect(second).rejects.toMatchObject({
    code: 'refused',
    message: `The listener CLIENT cannot open 127.0.0.1:${port}: another program uses the port. Stop it, or give the listener another port.`,
  })
  const channel = connect(port)
  expect(await channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
  await channel.close()
  await first.close({ graceMs: 0 })
  const third = await serve(handlers, { port })
  await third.close({ graceMs: 0 })
})

const garbage: readonly (readonly [string, Buffer])[] = [
  ['text of another protocol', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
  ['a Kafka request', Buffer.from('00000014001200030000000100046b636174', 'hex')],
  ['zeros', Buffer.alloc(100_000)],
  ['a TLS ClientHello', Buffer.from('16030100c8010000c40303', 'hex')],
  [
    'an HTTP/2 preface and noise',
    Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), Buffer.alloc(50_000, 0xa5)]),
  ],
  [
    'an HTTP/2 frame that claims 16 MiB',
    Buffer.concat([
      Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
      Buffer.from('ffffff000000000001', 'hex'),
    ]),
  ],
]

test.each(garbage)('%s closes only its own connection', async (_, bytes) => {
  const listener = await serve(handlers)
  const channel = connect(listener.endpoint.port)
  expect(await channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
  const socket = connectSocket(listener.endpoint.port, '127.0.0.1')
  socket.on('error', () => undefined)
  const ended = closeOf(socket)
  socket.write(bytes)
  await ended
  expect(await channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
  await channel.close()
  await listener.close({ graceMs: 0 })
})

const frames: readonly (readonly [string, readonly Buffer[], string])[] = [
  ['a frame that claims 4 GiB', [Buffer.from('00ffffffff', 'hex')], '8'],
  ['a frame that claims 2 MiB', [Buffer.from('0000200000', 'hex')], '8'],
  ['a frame of noise', [framed(Buffer.alloc(1000, 0xff))], '13'],
  ['a decompression bomb', [bomb(8 * 1024 * 1024)], '8'],
]

test.each(frames)(
  '%s ends its stream with a status and leaves the connection open',
  async (_, buffers, grpcStatus) => {
    const listener = await serve(handlers)
    const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
    session.on('error', () => undefined)
    const { trailers } = await call(session, buffers)
    expect(trailers['grpc-status']).toBe(grpcStatus)
    const good = await call(session, [
      framed(bytesOf(helloFrame('log', clientHello))),
      framed(
        bytesOf(
          requestFrame(mappings.produce, {
            correlationId: 1,
            timeoutMs: 1000,
            request: produceOf(1),
          }),
        ),
      ),
    ])
    expect(good.bytes).toBeGreaterThan(20)
    session.destroy()
    await listener.close({ graceMs: 0 })
  },
)

test('a stream without a Hello, or with a duplicate correlation ID, gets an error and ends', async () => {
  const listener = await serve({ produce: async () => new Promise<never>(() => undefined) })
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  const request = framed(
    bytesOf(
      requestFrame(mappings.produce, { correlationId: 1, timeoutMs: 1, request: produceOf(1) }),
    ),
  )
  const early = await call(session, [request])
  expect(early.text).toContain('The first frame of a stream must be a Hello.')
  const twice = await call(session, [
    framed(bytesOf(helloFrame('log', clientHello))),
    request,
    request,
  ])
  expect(twice.text).toContain('Correlation ID 1 is already in use.')
  session.destroy()
  await listener.close({ graceMs: 0 })
})

test('a malformed request is rejected under its correlation ID, and the stream continues', async () => {
  const listener = await serve(handlers)
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  // correlation_id 1, request { partitions { topic_id: "x" } }
  const wrong = framed(Buffer.from('0801220512030a0178', 'hex'))
  const { text } = await call(session, [
    framed(bytesOf(helloFrame('log', clientHello))),
    wrong,
    framed(
      bytesOf(
        requestFrame(mappings.produce, {
          correlationId: 2,
          timeoutMs: 1000,
          request: produceOf(1),
        }),
      ),
    ),
  ])
  expect(text).toContain('Not a request: not a topic ID (22 characters of base64url).')
  expect(text).toContain('BBBBBBBBBBBBBBBBBBBBBB')
  session.destroy()
  await listener.close({ graceMs: 0 })
})

test('the handshake timeout closes a silent connection but not an active one', async () => {
  const handshakeEnds = new Set<() => void>()
  const clock: Clock = {
    ...hostDeps.clock,
    after: (delayMs, work) => {
      if (delayMs !== handshakeMsMax) return hostDeps.clock.after(delayMs, work)
      handshakeEnds.add(work)
      return { cancel: () => handshakeEnds.delete(work) }
    },
  }
  const listeners = new SocketListeners({
    ...hostDeps,
    clock,
    messageBytesMax: 1,
    heldBytesMax: 1024 * 1024,
  })
  const listener = await listeners.listen({
    endpoint: { listener: 'CLIENT', host: '127.0.0.1', port: 0 },
    clusterId: cluster,
    nodeId: nodeId(1),
    apis: ['produce'],
    handler: handlerOf(handlers),
  })
  const channel = connect(listener.endpoint.port)
  await channel.request('produce', produceOf(1), soon)
  const peer = channel.peer()
  const socket = connectSocket(listener.endpoint.port, '127.0.0.1')
  await vi.waitUntil(() => handshakeEnds.size > 0, waitTimeoutMs)
  for (const end of handshakeEnds) end()
  await closeOf(socket)
  expect(await channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
  expect(channel.peer()).toBe(peer)
  await channel.close()
  await listener.close({ graceMs: 0 })
})

test('a stream whose requests hang is paused, so further requests queue at the client', async () => {
  const mib = 1024 * 1024
  let bytes = 0
  const listener = await serve({
    produce: async ({ partitions }) => {
      for (const { records } of partitions) bytes += records.length
      return new Promise<never>(() => undefined)
    },
  })
  const channel = connect(listener.endpoint.port)
  const requests = Array.from({ length: 60 }, async () =>
    channel
      .request('produce', produceOf(mib), { timeoutMs: 60_000 })
      .catch((cause: unknown) => cause),
  )
  await vi.waitFor(() => {
    expect(bytes).toBeGreaterThan(4 * mib)
  }, waitTimeoutMs)
  // The stream counts as paused once it reads nothing during two hundred requests on another connection.
  const other = connect(listener.endpoint.port)
  for (let seenBytes = 0; seenBytes !== bytes;) {
    seenBytes = bytes
    for (let trip = 0; trip < 200; trip++) await other.request('metadata', { topics: 'all' }, soon)
  }
  expect(bytes).toBeLessThanOrEqual(8 * mib)
  await other.close()
  await channel.close()
  const faults = await Promise.all(requests)
  const rejected = faults.filter(
    (fault) => fault instanceof TransportFault && fault.code === 'overloaded',
  )
  // The handler holds 8 requests, the client buffers 32, and a few are in transit.
  expect(rejected.length).toBeGreaterThan(60 - 8 - 32 - 8)
  await listener.close({ graceMs: 0 })
})

/** Writes the frames, half-closes the stream, and collects the response. */
async function call(
  session: ClientHttp2Session,
  buffers: readonly Buffer[],
): Promise<{
  readonly trailers: IncomingHttpHeaders
  readonly bytes: number
  readonly text: string
}> {
  const stream = session.request({
    [constants.HTTP2_HEADER_METHOD]: 'POST',
    [constants.HTTP2_HEADER_PATH]: '/sluice.v1.Log/Produce',
    'content-type': 'application/grpc+proto',
    'grpc-encoding': 'gzip',
    te: 'trailers',
  })
  stream.on('error', () => undefined)
  let trailers: IncomingHttpHeaders = {}
  stream.on('response', (headers: IncomingHttpHeaders) => {
    if ('grpc-status' in headers) trailers = headers
  })
  stream.on('trailers', (headers: IncomingHttpHeaders) => {
    trailers = headers
  })
  const chunks: Buffer[] = []
  stream.on('data', (chunk: Buffer) => chunks.push(chunk))
  for (const buffer of buffers) stream.write(buffer)
  stream.end()
  await once(stream, 'close')
  const bytes = Buffer.concat(chunks)
  return { trailers, bytes: bytes.length, text: bytes.toString('latin1') }
}

function framed(message: Buffer): Buffer {
  const head = Buffer.alloc(5)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

/** A frame of zeros that expands a thousandfold, with the compression flag set. */
function bomb(bytes: number): Buffer {
  const frame = framed(gzipSync(Buffer.alloc(bytes)))
  frame[0] = 1
  return frame
}

function bytesOf(message: WireMessage): Buffer {
  const bytes = Buffer.alloc(message.length)
  message.copy(bytes, 0)
  return bytes
}

async function closeOf(socket: Socket): Promise<void> {
  socket.resume()
  await once(socket, 'close')
}
