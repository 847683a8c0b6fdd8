/** Socket read buffers are freed once they are no longer needed, and never earlier. */
import { once } from 'node:events'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Client, credentials } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import {
  freeReadBuffers,
  freeClientReadBuffers,
} from '../../../../../src/edge/grpc/buffers/read-buffers.ts'
import { asIs } from '../../../../bench/floor/bare-grpc.ts'
import { bytesPath, serveBytes } from './byte-server.ts'

const kib = 1024
const headerBytes = 9

/** A stream tracked by `freeReadBuffers`. `deliver` emits a chunk of a 64 KiB read, as Node does. */
function watched(): { readonly deliver: (read: Buffer, from: number, to: number) => void } {
  const stream = new Readable({ read: () => undefined })
  freeReadBuffers(stream)
  return {
    deliver: (read, from, to) => {
      stream.emit('data', read.subarray(from, to))
    },
  }
}

/** A read buffer of zeros, except for the prefix of a gRPC message of this length at `at`. */
function readWith(messageBytes: number, at = headerBytes): Buffer {
  const read = Buffer.from(new ArrayBuffer(64 * kib))
  read.writeUInt32BE(messageBytes, at + 1)
  return read
}

function isFreed(read: Buffer): boolean {
  return read.length === 0
}

test('read buffers are freed after the event loop turn in which their message completes', async () => {
  const { deliver } = watched()
  const [first, second, third] = [readWith(150_000), readWith(0), readWith(0)]
  deliver(first, headerBytes, 16_393)
  deliver(first, 16_402, first.length)
  deliver(second, 0, second.length)
  deliver(third, 0, 8000)
  await nextTurn()
  expect([first, second, third].map(isFreed)).toEqual([false, false, false])
  const arrivedBytes = 16_393 - headerBytes + (first.length - 16_402) + second.length + 8000
  deliver(third, 8000 + headerBytes, 8000 + headerBytes + 150_005 - arrivedBytes)
  expect([first, second, third].map(isFreed)).toEqual([false, false, false])
  await nextTurn()
  expect([first, second, third].map(isFreed)).toEqual([true, true, false])
})

test('a read buffer in which a message starts is kept until that message completes', async () => {
  const { deliver } = watched()
  const bodyBytes = 64 * kib - headerBytes - 5 - 1
  const read = readWith(bodyBytes)
  deliver(read, headerBytes, read.length) // Its last byte starts the next message.
  await nextTurn()
  expect(isFreed(read)).toBe(false)
  deliver(Buffer.from([0, 0, 0, 1, 7]), 0, 5)
  await nextTurn()
  expect(isFreed(read)).toBe(true)
})

test("a read buffer with other data before, between or after the stream's chunks is not freed", async () => {
  const readBytes = 64 * kib
  for (const pieces of [
    [[headerBytes, 30_000], [30_010, readBytes]], // prettier-ignore
    [[headerBytes + 1, readBytes]],
    [[headerBytes, readBytes - 1]],
  ] as const) {
    const { deliver } = watched()
    const read = readWith(1000, pieces[0][0])
    for (const [from, to] of pieces) deliver(read, from, to)
    deliver(readWith(1), headerBytes, readBytes)
    await nextTurn()
    expect(isFreed(read)).toBe(false)
  }
})

test('messages on several streams of one connection arrive intact, and read buffers are freed', async () => {
  const { port, server } = await serveBytes((call) => {
    call.on('data', ([fill = 0]: Buffer) => {
      for (let index = 0; index < 40; index++) {
        call.write(Buffer.alloc((index * 7919 * fill) % (300 * kib), fill))
      }
      call.end()
    })
  })
  freeClientReadBuffers()
  const reads = new Set<ArrayBufferLike>()
  const onStream = (message: unknown): void => {
    const { stream } = message as { readonly stream: Readable }
    stream.on('data', (chunk: Buffer) => reads.add(chunk.buffer))
  }
  subscribe('http2.client.stream.created', onStream)
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.primary_user_agent': 'sluice',
  })
  try {
    const sums = [1, 2, 3].map(async (fill) => {
      const call = client.makeBidiStreamRequest(bytesPath, asIs, asIs)
      const lengths: number[] = []
      call.on('data', (bytes: Buffer) => {
        lengths.push(bytes.every((byte) => byte === fill) ? bytes.length : -1)
      })
      call.write(Buffer.from([fill]))
      await once(call, 'end')
      const sent = Array.from({ length: 40 }, (_, index) => (index * 7919 * fill) % (300 * kib))
      expect(lengths).toEqual(sent)
    })
    await Promise.all(sums)
    await nextTurn()
    const freedCount = [...reads].filter(({ byteLength }) => byteLength === 0).length
    expect(freedCount).toBeGreaterThan(0)
  } finally {
    unsubscribe('http2.client.stream.created', onStream)
    client.close()
    server.forceShutdown()
  }
})
