/** Responses go directly to a socket's descriptor while it takes them, and through the socket's queue otherwise. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { trackBuffer } from '../../../../src/base/buffer-refcount.ts'
import { encodeResponse } from '../../../../src/protocol/kafka/request-codec.ts'
import { ResponseQueue, ResponseWriter } from '../../../../src/protocol/kafka/response-writer.ts'
import { type ServedApi, ServedApis } from '../../../../src/protocol/kafka/served-apis.ts'

async function open() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return async () => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    const [socket] = (await once(server, 'connection')) as [Socket]
    onTestFinished(() => {
      client.destroy()
      socket.destroy()
    })
    const memory = { bytes: 0, add: (bytes: number) => void (memory.bytes += bytes) }
    return { client, socket, memory, writer: new ResponseWriter(socket, memory, () => undefined) }
  }
}

test('a response that the kernel takes at once holds no memory', async () => {
  const { client, socket, memory, writer } = await (await open())()
  writer.write([Buffer.of(1), Buffer.of(2, 3)], false)
  expect(memory.bytes).toBe(0)
  socket.end()
  expect([...(await buffer(client))]).toEqual([1, 2, 3])
})

test.each([1001, 3_000_001])(
  'parts of %i bytes beyond the send buffer arrive in order, and are counted until they are freed',
  async (partBytes) => {
    const { client, socket, memory, writer } = await (await open())()
    const sent = randomBytes(2 * partBytes * Math.ceil(16_000_000 / partBytes))
    const parts: Uint8Array[] = []
    for (let at = 0; at < sent.length; at += partBytes) {
      const part = new Uint8Array(sent.subarray(at, at + partBytes))
      trackBuffer(part.buffer, [part])
      if (parts.push(part) % 2 === 0) writer.write(parts.slice(-2), false)
    }
    expect(socket.writableLength).toBeGreaterThan(0)
    expect(memory.bytes).toBeGreaterThanOrEqual(socket.writableLength)
    socket.end()
    expect((await buffer(client)).equals(sent)).toBe(true)
    expect([memory.bytes, parts.some(({ length }) => length > 0)]).toEqual([0, false])
  },
)

test('a response does not overtake one that waits for the end of the turn', async () => {
  const { client, socket, writer } = await (await open())()
  writer.write([Buffer.of(1)], true)
  writer.write([Buffer.of(2)], false)
  socket.end()
  expect([...(await buffer(client))]).toEqual([1, 2])
})

test('responses that share the end of a turn do not enter the queue of the socket', async () => {
  const { client, socket, writer } = await (await open())()
  for (const fill of [1, 2, 3]) writer.write([Buffer.of(fill)], true)
  expect(socket.writableLength).toBe(0)
  const [chunk] = (await once(client, 'data')) as [Buffer]
  expect([...chunk]).toEqual([1, 2, 3])
})

test('a large response counts against the memory at once, even if more may follow', async () => {
  const { memory, writer } = await (await open())()
  writer.write([Buffer.of(1)], true)
  writer.write([Buffer.alloc(64_000_000)], true)
  expect(memory.bytes).toBe(64_000_000)
})

test('a response for a closed connection does not reach the next owner of its descriptor', async () => {
  const connectClient = await open()
  const closed = await connectClient()
  closed.socket.destroy()
  const { client, socket } = await connectClient()
  closed.writer.write([Buffer.of(1)], false)
  const received = await Promise.all([buffer(client.end()), buffer(socket.end())])
  expect(received.map(({ length }) => length)).toEqual([0, 0])
})

function shortResponse(): readonly Uint8Array[] {
  const header = { apiKey: 18, version: 0, correlationId: 1, clientId: undefined }
  const api = new ServedApis([], {} as never).find(header) as ServedApi
  return encodeResponse(api, 1, { errorCode: 0, apiKeys: [] })
}

test('a short response that waits for a slow client shares no buffer with others', async () => {
  const { socket, writer } = await (await open())()
  writer.write([Buffer.alloc(64_000_000)], false)
  const queued: Uint8Array[] = []
  socket.write = (part: Uint8Array) => queued.push(part) > 0
  writer.write(shortResponse(), false)
  expect(queued.map(({ buffer }) => buffer.byteLength)).toEqual([14])
})

test('a short response that waits for an earlier one shares no buffer with others', () => {
  const sent: Uint8Array[] = []
  const queue = new ResponseQueue((parts) => sent.push(...parts), { add: () => undefined } as never)
  const [first, second] = [queue.reserve(), queue.reserve()]
  second(shortResponse())
  first([])
  expect(sent.map(({ buffer }) => buffer.byteLength)).toEqual([14])
})
