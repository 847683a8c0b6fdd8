/** Slab reuse for large outgoing frames. This test fails if a new grpc-js version breaks `frame-pool.ts`. */
import { once } from 'node:events'
import { Client, credentials } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { asBuffer, type WireMessage } from '../../../../../src/edge/grpc/codec/protobuf.ts'
import {
  unbufferedWriteOptions,
  FramePool,
} from '../../../../../src/edge/grpc/buffers/frame-pool.ts'
import { asIs } from '../../../../bench/floor/bare-grpc.ts'
import { bytesPath, serveBytes } from './byte-server.ts'

const kib = 1024

/** Responds to each message with its length and whether all its bytes are equal. */
async function echoServer(): ReturnType<typeof serveBytes> {
  return serveBytes((call) => {
    call.on('data', (bytes: Buffer) => {
      const isUniform = bytes.every((byte) => byte === bytes[0])
      call.write(Buffer.from(`${bytes.length} of ${isUniform ? (bytes[0] ?? '?') : 'several'}`))
    })
    call.on('end', () => {
      call.end()
    })
  })
}

test('large frames arrive intact and reuse a few slabs, and small frames use none', async () => {
  const { port, server } = await echoServer()
  const client = new Client(
    `127.0.0.1:${port}`,
    credentials.createInsecure(),
    unbufferedWriteOptions,
  )
  const frames = new FramePool()
  frames.install(client)
  const memory = new Set<ArrayBufferLike>()
  const messageOf = (byte: number, length: number): WireMessage => ({
    length,
    byteLength: length,
    copy: (out, at) => {
      if (length > 64 * kib) memory.add(out.buffer)
      out.fill(byte, at, at + length)
    },
  })
  const call = client.makeBidiStreamRequest(bytesPath, asBuffer, asIs)
  const responses: string[] = []
  const expected: string[] = []
  call.on('data', (bytes: Buffer) => responses.push(bytes.toString()))
  const ended = once(call, 'end')
  for (let index = 0; index < 40; index++) {
    const length = index % 4 === 3 ? 100 : (1024 - index) * kib
    expected.push(`${length} of ${index}`)
    const message = messageOf(index, length)
    const written = new Promise<void>((resolve) => {
      call.write(message, () => {
        frames.release(message)
        resolve()
      })
    })
    if (index % 4 === 3) await written
  }
  call.end()
  await ended
  expect(responses).toEqual(expected)
  expect(memory.size).toBeLessThanOrEqual(4)
  client.close()
  server.forceShutdown()
})
