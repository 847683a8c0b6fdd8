/** A guarded stream delivers all of its data in order, wherever its reader pauses it. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { guardFrames } from '../../../../../src/protocol/grpc/server/frame-guard.ts'
import { MemoryPool } from '../../../../../src/protocol/listener/memory-pool.ts'
import { deferred, hostDeps } from '../fixture.ts'

const mib = 1024 * 1024

function frameOf(length: number) {
  const frame = randomBytes(5 + length).fill(0, 0, 1)
  frame.writeUInt32BE(length, 1)
  return frame
}

/** Opens a stream with HTTP/2's default window, which a large frame exhausts many times. */
async function openGuarded() {
  const { clock } = hostDeps
  const limits = { bytesMax: 8 * mib, connectionBytesMax: 8 * mib, stallMsMax: 60_000 }
  const pool = new MemoryPool({ clock, ...limits })
  const accepted = deferred<ServerHttp2Stream>()
  const server = createServer().on('stream', (stream) => {
    const sizes = { frameBytesMax: mib, callerBytesMax: mib }
    guardFrames(stream, { memory: pool.open(), countUnread: () => true, ...sizes, clock })
    accepted.resolve(stream)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => {
    session.destroy()
    server.close()
  })
  const sender = session.request({ ':method': 'POST' })
  const receiver = await accepted.promise
  const chunks: Buffer[] = []
  receiver.on('data', (chunk: Buffer) => chunks.push(chunk))
  const received = once(receiver, 'end').then(() => Buffer.concat(chunks))
  const roundTrip = async () => new Promise((resolve) => session.ping(resolve))
  return { pool, sender, receiver, received, roundTrip }
}

test('a stream that is paused and resumed while it waits for the rest of a frame receives that rest', async () => {
  const { sender, receiver, received, roundTrip } = await openGuarded()
  const frame = frameOf(mib)
  sender.write(frame.subarray(0, 100))
  await once(receiver, 'data')
  await roundTrip()
  receiver.pause().resume()
  sender.end(frame.subarray(100))
  expect((await received).equals(frame)).toBe(true)
})

test.each([2, 3, 5, 11])('a stream that pauses every %i chunks loses nothing', async (interval) => {
  const { pool, sender, receiver, received } = await openGuarded()
  let count = 0
  receiver.on('data', () => {
    if (++count % interval !== 0) return
    receiver.pause()
    setImmediate(() => receiver.resume())
  })
  const data = Buffer.concat([mib, 0, 70_000, 3, 300_000, 16_379, mib].map(frameOf))
  sender.end(data)
  expect((await received).equals(data)).toBe(true)
  expect(pool.bytes).toBe(0)
})
