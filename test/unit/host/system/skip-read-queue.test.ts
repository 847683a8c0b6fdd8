/** Tests `skipReadQueue` on a real socket. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { skipReadQueue } from '../../../../src/host/system/sockets/skip-read-queue.ts'

test('a socket that is paused now and then delivers every byte in order, and none while paused', async () => {
  const sent = randomBytes(8 * 1024 * 1024)
  await using server = createServer((peer) => peer.end(sent)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const socket: Socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  let queuedCount = 0
  let queuedBytesMax = 0
  skipReadQueue(socket, () => {
    queuedCount += 1
    queuedBytesMax = Math.max(queuedBytesMax, socket.readableLength)
  })
  const chunks: Buffer[] = []
  let whilePausedCount = 0
  socket.on('data', (chunk: Buffer) => {
    if (socket.isPaused()) whilePausedCount += 1
    if (chunks.push(chunk) % 16 !== 0) return
    socket.pause()
    setTimeout(() => socket.resume(), 2)
  })
  await once(socket, 'close')
  expect(Buffer.concat(chunks).equals(sent)).toBe(true)
  expect(whilePausedCount).toBe(0)
  expect(queuedBytesMax).toBeLessThanOrEqual(socket.readableHighWaterMark + 64 * 1024)
  expect(queuedCount).toBeLessThan(chunks.length)
})
