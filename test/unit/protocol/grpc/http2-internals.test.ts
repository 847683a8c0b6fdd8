/**
 * HTTP/2 receive windows as the peer sees them. These tests fail if a new grpc-js version breaks `http2-internals.ts`.
 */
import { once } from 'node:events'
import {
  type ClientHttp2Session,
  connect as connectHttp2,
  createServer,
  type ServerHttp2Session,
  type Settings,
} from 'node:http2'
import { PassThrough, type Readable } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { helloFrame, requestFrame } from '../../../../src/protocol/grpc/codec/frame.ts'
import { mappings } from '../../../../src/protocol/grpc/mapping/table.ts'
import { limitReadAhead, windowAnnouncer } from '../../../../src/protocol/grpc/http2-internals.ts'
import { clientHello, connect, waitTimeoutMs, produceOf, serve } from './fixture.ts'

const mib = 1024 * 1024

test('the stream window is 64 KiB, and grows to 4 MiB once the connection sends large produce requests', async () => {
  const listener = await serve({})
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  await once(session, 'remoteSettings')
  expect(session.remoteSettings.initialWindowSize).toBe(65_535)
  expect(session.remoteSettings.maxConcurrentStreams).toBe(128)
  await vi.waitFor(() => {
    expect(session.state.remoteWindowSize).toBe(4 * mib)
  }, waitTimeoutMs)
  produceLarge(session)
  await once(session, 'remoteSettings')
  expect(session.remoteSettings.initialWindowSize).toBe(4 * mib)
  session.destroy()
  await listener.close({ graceMs: 0 })
})

test('all windows shrink as producers are added, and grow again when producers leave', async () => {
  const listener = await serve({}, { heldBytesMax: 80 * mib })
  const sessions: ClientHttp2Session[] = []
  const windows = (): (number | undefined)[] => [
    ...new Set(sessions.map((session) => session.remoteSettings.initialWindowSize)),
  ]
  for (let count = 0; count < 32; count++) {
    const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
    sessions.push(session)
    produceLarge(session)
  }
  await vi.waitFor(() => {
    expect(windows()).toEqual([mib / 2])
  }, waitTimeoutMs)
  for (const session of sessions.splice(8)) session.destroy()
  await vi.waitFor(() => {
    expect(windows()).toEqual([2 * mib])
  }, waitTimeoutMs)
  for (const session of sessions) session.destroy()
  await listener.close({ graceMs: 0 })
})

test('only one SETTINGS frame is unacknowledged at a time, and the latest window follows it', () => {
  const sent: number[] = []
  const acknowledge: (() => void)[] = []
  const settings = ({ initialWindowSize }: Settings, done: () => void): void => {
    sent.push(initialWindowSize ?? 0)
    acknowledge.push(done)
  }
  const session = { settings, destroyed: false, closed: false }
  const announce = windowAnnouncer(session as unknown as ServerHttp2Session)
  const acknowledged: number[] = []
  for (const windowBytes of [4, 2, 1]) announce(windowBytes, () => acknowledged.push(windowBytes))
  expect([sent, acknowledged]).toEqual([[4], []])
  acknowledge.shift()?.()
  expect([sent, acknowledged]).toEqual([[4, 1], [4]])
  acknowledge.shift()?.()
  expect([sent, acknowledged]).toEqual([
    [4, 1],
    [4, 1],
  ])
})

test('a client channel has 4 MiB stream and connection windows', async () => {
  const server = createServer()
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const channel = connect(port, {})
  const request = channel
    .request('produce', produceOf(1), { timeoutMs: 10_000 })
    .catch(() => undefined)
  const [session] = (await once(server, 'session')) as [ServerHttp2Session]
  await once(session, 'remoteSettings')
  expect(session.remoteSettings.initialWindowSize).toBe(4 * mib)
  await vi.waitFor(() => {
    expect(session.state.remoteWindowSize).toBe(4 * mib)
  }, waitTimeoutMs)
  await channel.close()
  await request
  session.destroy()
  server.close()
})

/** Opens a produce stream, and sends a Hello and a 100 KiB request. */
function produceLarge(session: ClientHttp2Session): void {
  const stream = session.request({
    ':method': 'POST',
    ':path': '/sluice.v1.Log/Produce',
    'content-type': 'application/grpc+proto',
    te: 'trailers',
  })
  stream.on('error', () => undefined)
  const request = produceOf(100 * 1024)
  const call = { correlationId: 1, timeoutMs: 10_000, request }
  for (const frame of [helloFrame('log', clientHello), requestFrame(mappings.produce, call)]) {
    const bytes = Buffer.alloc(frame.length + 5)
    bytes.writeUInt32BE(frame.length, 1)
    frame.copy(bytes, 5)
    stream.write(bytes)
  }
}

test('the read-ahead limit applies to a stream of Node, and leaves a stream without the private state unchanged', () => {
  const stream = new PassThrough({ objectMode: true })
  limitReadAhead(stream)
  expect(stream.readableHighWaterMark).toBe(1)
  const foreign = { readableHighWaterMark: 16 }
  limitReadAhead(foreign as Readable)
  expect(foreign).toEqual({ readableHighWaterMark: 16 })
})
