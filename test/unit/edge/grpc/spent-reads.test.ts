/** Socket read buffers are freed once they are no longer needed, and never earlier. */
import { once } from 'node:events'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Readable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Client, credentials } from '@grpc/grpc-js'
import { expect, test } from 'vitest'
import { returnReads, returnReadsOfCallers } from '../../../../src/edge/grpc/spent-reads.ts'
import { asIs } from '../../../bench/floor/bare-grpc.ts'
import { bytesPath, serveBytes } from './byte-server.ts'

const kib = 1024
const headBytes = 9

/** A stream tracked by `returnReads`. `deliver` emits a chunk of a 64 KiB read, as Node does. */
function watched(): { readonly give: (read: Buffer, from: number, to: number) => void } {
  const stream = new Readable({ read: () => undefined })
  returnReads(stream)
  return {
    give: (read, from, to) => {
      stream.emit('data', read.subarray(from, to))
    },
  }
}

/** A read buffer of zeros, except for the prefix of a gRPC message of this length at `at`. */
function readWith(messageBytes: number, at = headBytes): Buffer {
  const read = Buffer.from(new ArrayBuffer(64 * kib))
  read.writeUInt32BE(messageBytes, at + 1)
  return read
}

function isGivenBack(read: Buffer): boolean {
  return read.length === 0
}

test('read buffers are freed after the event loop turn in which their message completes', async () => {
  const { give } = watched()
  const [first, second, third] = [readWith(150_000), readWith(0), readWith(0)]
  give(first, headBytes, 16_393)
  give(first, 16_402, first.length)
  give(second, 0, second.length)
  give(third, 0, 8000)
  await nextTurn()
  expect([first, second, third].map(isGivenBack)).toEqual([false, false, false])
  const arrivedBytes = 16_393 - headBytes + (first.length - 16_402) + second.length + 8000
  give(third, 8000 + headBytes, 8000 + headBytes + 150_005 - arrivedBytes)
  expect([first, second, third].map(isGivenBack)).toEqual([false, false, false])
  await nextTurn()
  expect([first, second, third].map(isGivenBack)).toEqual([true, true, false])
})

test('a read buffer in which a message starts is kept until that message completes', async () => {
  const { give } = watched()
  const bodyBytes = 64 * kib - headBytes - 5 - 1
  const read = readWith(bodyBytes)
  give(read, headBytes, read.length) // Its last byte starts the next message.
  await nextTurn()
  expect(isGivenBack(read)).toBe(false)
  give(Buffer.from([0, 0, 0, 1, 7]), 0, 5)
  await nextTurn()
  expect(isGivenBack(read)).toBe(true)
})

test("a read buffer with other data before, between or after the stream's chunks is not freed", async () => {
  const whole = 64 * kib
  for (const pieces of [
    [[headBytes, 30_000], [30_010, whole]], // prettier-ignore
    [[headBytes + 1, whole]],
    [[headBytes, whole - 1]],
  ] as const) {
    const { give } = watched()
    const read = readWith(1000, pieces[0][0])
    for (const [from, to] of pieces) give(read, from, to)
    give(readWith(1), headBytes, whole)
    await nextTurn()
    expect(isGivenBack(read)).toBe(false)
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
  returnReadsOfCallers()
  const reads = new Set<ArrayBufferLike>()
  const look = (message: unknown): void => {
    const { stream } = message as { readonly stream: Readable }
    stream.on('data', (piece: Buffer) => reads.add(piece.buffer))
  }
  subscribe('http2.client.stream.created', look)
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
    const backCount = [...reads].filter(({ byteLength }) => byteLength === 0).length
    expect(backCount).toBeGreaterThan(0)
  } finally {
    unsubscribe('http2.client.stream.created', look)
    client.close()
    server.forceShutdown()
  }
})
