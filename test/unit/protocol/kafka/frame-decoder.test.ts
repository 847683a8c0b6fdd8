/** Tests how the bytes of a Kafka connection become frames, also when a real socket reads directly into them. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import {
  FrameDecoder,
  type FrameDecoderOptions,
  readInto,
} from '../../../../src/protocol/kafka/frame-decoder.ts'
import { allowReadsIntoMessages } from '../../../../src/host/system/sockets/direct-reads.ts'
import { deferred } from '../grpc/fixture.ts'

const mib = 1024 * 1024

function decoderOf(options: Partial<FrameDecoderOptions>): FrameDecoder {
  const defaults = { bytesMax: () => 100 * mib, reserve: () => true, receive: () => undefined }
  return new FrameDecoder({ ...defaults, ...options })
}

function prefixOf(length: number): Buffer {
  const prefix = Buffer.alloc(4)
  prefix.writeInt32BE(length)
  return prefix
}

function framed(bodies: readonly Buffer[]): Buffer {
  return Buffer.concat(bodies.flatMap((body) => [prefixOf(body.length), body]))
}

/** Connects a client, whose bytes the server's socket passes to `frames`. */
async function connectTo(frames: FrameDecoder) {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [socket] = (await once(server, 'connection')) as [Socket]
  onTestFinished(() => {
    client.destroy()
    socket.destroy()
    server.close()
  })
  onTestFinished(allowReadsIntoMessages())
  const counts = { directBytes: 0 }
  readInto(socket, {
    onChunk: frames.push.bind(frames),
    freeSpace: frames.freeSpace.bind(frames),
    onFilled: (count) => {
      counts.directBytes += count
      frames.fill(count)
    },
  })
  return { client, socket, counts }
}

test('frames are decoded identically for any chunk size', () => {
  const bodies = [Buffer.alloc(10, 'first'), Buffer.alloc(1, 2), Buffer.alloc(300, 'third')]
  const bytes = framed(bodies)
  for (let size = 1; size <= bytes.length; size++) {
    const received: Uint8Array[] = []
    const frames = decoderOf({ receive: (frame) => received.push(frame) })
    for (let at = 0; at < bytes.length; at += size) frames.push(bytes.subarray(at, at + size))
    expect(received).toEqual(bodies)
    expect(frames.isInFrame).toBe(false)
  }
})

test.each([
  ['00000000', 'invalid length of 0 bytes'],
  ['ffffffff', 'invalid length of -1 bytes'],
  ['00000065', '101 bytes exceeds the limit of 100'],
])('the length prefix %s is rejected with its reason', (prefix, reason) => {
  expect(() => {
    decoderOf({ bytesMax: () => 100 }).push(Buffer.from(prefix, 'hex'))
  }).toThrow(reason)
})

test.each([
  [true, 6300],
  [false, undefined],
])('a declared length allocates little (memory reserved: %s)', (isReserved, freeBytes) => {
  const frames = decoderOf({ reserve: () => isReserved })
  frames.push(Buffer.concat([prefixOf(100 * mib), Buffer.alloc(100)]))
  expect(frames.freeSpace()?.length).toBe(freeBytes)
})

test('a socket reads most of a large frame directly into it', async () => {
  const { promise, resolve } = deferred<Uint8Array>()
  const { client, counts } = await connectTo(decoderOf({ receive: resolve }))
  const body = Buffer.alloc(8 * mib, 'a large frame')
  client.write(framed([body]))
  expect(body.equals(await promise)).toBe(true)
  expect(counts.directBytes).toBeGreaterThan(7 * mib)
})

test('frames arrive intact and in order, and none while the socket is paused', async () => {
  const bodies = Array.from({ length: 300 }, (_, index) =>
    Buffer.alloc(1 + ((index * 7919) % (index % 3 === 0 ? 400_000 : 500)), `frame ${index}`),
  )
  const received: Uint8Array[] = []
  let isPaused = false
  let earlyCount = 0
  const receive = (frame: Uint8Array): void => {
    received.push(frame)
    if (isPaused) earlyCount += 1
  }
  const { client, socket } = await connectTo(decoderOf({ receive }))
  client.write(framed(bodies))
  for (let turn = 0; received.length < bodies.length; turn++) {
    isPaused = turn % 5 < 3
    if (isPaused) socket.pause()
    else socket.resume()
    await new Promise(setImmediate)
  }
  expect(received.findIndex((frame, index) => !bodies[index].equals(frame))).toBe(-1)
  expect(earlyCount).toBe(0)
})

test('a socket that is paused after each small frame queues a limited amount, in separate buffers', async () => {
  const smallCount = 30
  let receivedCount = 0
  const frames = decoderOf({
    receive: () => {
      receivedCount += 1
      socket.pause()
    },
  })
  const { client, socket } = await connectTo(frames)
  client.setNoDelay(true)
  socket.pause()
  const small = framed([Buffer.of(1)])
  for (let count = 1; count <= smallCount; count++) {
    client.write(small)
    while (socket.readableLength < count * small.length) await new Promise(setImmediate)
  }
  const bufferSizes = new Set<number>()
  socket.on('data', ({ buffer }: Buffer) => bufferSizes.add(buffer.byteLength))
  client.write(framed([Buffer.alloc(8 * mib)]))
  for (let count = 1; count < smallCount; count++) {
    socket.resume()
    for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)
  }
  expect(receivedCount).toBe(smallCount - 1)
  expect.soft(socket.readableLength).toBeLessThan(256 * 1024)
  expect.soft([...bufferSizes]).toEqual([small.length])
})

test('a paused socket notices that its client has disconnected', async () => {
  const { client, socket } = await connectTo(decoderOf({}))
  await once(socket, 'resume')
  socket.pause()
  client.end()
  await expect(once(socket, 'close')).resolves.toEqual([false])
})

test('a borrowed frame is not received, and the frames keep their order for any chunk size', () => {
  const bodies = [1, 2, 1, 1, 2].map((fill, index) => Buffer.alloc(1 + 7 * index, fill))
  const bytes = framed(bodies)
  for (let size = 1; size <= bytes.length; size++) {
    const taken: Uint8Array[] = []
    const frames = decoderOf({
      receive: (frame) => taken.push(frame),
      borrow: (frame) => frame[0] === 1 && taken.push(Buffer.from(frame)) > 0,
    })
    for (let at = 0; at < bytes.length; at += size) frames.push(bytes.subarray(at, at + size))
    expect([taken, frames.isInFrame]).toEqual([bodies, false])
  }
})
