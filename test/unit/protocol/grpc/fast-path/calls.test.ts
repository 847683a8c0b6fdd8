/** Calls on the fast path, over real sockets, against plain grpc-js. These tests fail if a new grpc-js version breaks it. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Duplex, Readable } from 'node:stream'
import { Client, credentials, Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EncodedMessage } from '../../../../../src/protocol/grpc/codec/wire-message.ts'
import {
  fastPathOptions,
  openCall,
} from '../../../../../src/protocol/grpc/fast-path/client-call.ts'
import { useFastPath } from '../../../../../src/protocol/grpc/fast-path/server-call.ts'
import {
  clientWindowOptions,
  http2StreamOf,
} from '../../../../../src/protocol/grpc/http2-internals.ts'
import { allowReadsIntoMessages } from '../../../../../src/host/system/sockets/direct-reads.ts'
import { asIs } from '../../../../bench/floor/bare-grpc.ts'
import { deferred, waitTimeoutMs } from '../fixture.ts'
import { bytesPath, serveBytes } from './byte-server.ts'

type ServerCall = ServerDuplexStream<Buffer, Buffer>

const kib = 1024
const messageBytesMax = 1024 * kib
const fastCall = (client: Client, decode = asIs) =>
  openCall(client, bytesPath, new Metadata(), decode).call
const plainCall = (client: Client) => client.makeBidiStreamRequest(bytesPath, asIs, asIs)
const echo = (call: ServerCall) => call.pipe(call)

function fastEcho(call: ServerCall) {
  useFastPath(call, asIs, messageBytesMax)
  echo(call)
}

async function clientOf(handler: (call: ServerCall) => unknown, options = {}) {
  onTestFinished(allowReadsIntoMessages())
  const { port, server } = await serveBytes(handler)
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    ...fastPathOptions,
    ...options,
  })
  onTestFinished(() => {
    client.close()
    server.forceShutdown()
  })
  return client
}

/** Sends the messages at once and ends the call. Returns the responses. */
async function exchange(call: Duplex, messages: readonly unknown[]) {
  const responses: Buffer[] = []
  call.on('data', (bytes: Buffer) => responses.push(bytes))
  for (const message of messages) call.write(message)
  call.end()
  await once(call, 'end')
  return responses
}

test.each([
  ['a fast client and a plain server', fastCall, echo, {}],
  ['a plain client and a fast server', plainCall, fastEcho, {}],
  ['a fast client and a fast server', fastCall, fastEcho, {}],
  ['a gzip client and a fast server', plainCall, fastEcho, { 'grpc.default_compression_algorithm': 2 }], // prettier-ignore
])('%s exchange messages intact and in order', async (_, open, handler, options) => {
  const client = await clientOf(handler, options)
  const streams = [1, 2, 3].map(async (stream) => {
    const messages = Array.from({ length: 60 }, (__, index) =>
      Buffer.alloc((index ** 3 * 7 * stream) % (200 * kib), index * stream),
    )
    const responses = await exchange(open(client), messages)
    const areEqual = responses.map((bytes, index) => bytes.equals(messages[index]))
    expect(areEqual).toEqual(messages.map(() => true))
  })
  await Promise.all(streams)
})

test('a sender keeps the order of messages from before and after the stream opens', async () => {
  const { call, send } = openCall(await clientOf(echo), bytesPath, new Metadata(), asIs)
  const messages = Array.from({ length: 40 }, (_, index) => Buffer.alloc(kib, index))
  let sentCount = 0
  const sendNext = () => {
    const index = sentCount++
    if (index < messages.length) send(messages[index], sendNext)
    if (index === messages.length) call.end()
  }
  // The first completion finds the other two messages still in the call's queue.
  for (let count = 0; count < 3; count++) sendNext()
  const fills: number[] = []
  await once(
    call.on('data', ([fill]: Buffer) => fills.push(fill)),
    'end',
  )
  expect(fills).toEqual(messages.map(([fill]) => fill))
})

test.each([
  { messages: 'small messages reach the stream together', bytes: 100, queuedCount: 5 },
  { messages: 'large messages are serialized one ahead', bytes: 100 * kib, queuedCount: 2 },
])('$messages', async ({ bytes, queuedCount }) => {
  const serialized = deferred<number>()
  const client = await clientOf((call) => {
    const send = useFastPath(call, asIs, messageBytesMax)
    let copyCount = 0
    const message = { length: bytes, byteLength: bytes, copy: () => (copyCount += 1) }
    for (let count = 0; count < 5; count++) send(message, () => undefined)
    serialized.resolve(copyCount)
    call.end()
  })
  expect(await exchange(fastCall(client), [])).toHaveLength(5)
  expect(await serialized.promise).toBe(queuedCount)
})

test('a client reuses one slab for its large messages, and reads without chunks', async () => {
  const [slabs, reads] = [new Set(), new Set<ArrayBufferLike | undefined>()]
  const client = await clientOf(echo, clientWindowOptions)
  const watchReads = (message: unknown) => {
    const { stream } = message as { stream: Readable }
    const push = stream.push.bind(stream)
    stream.push = (chunk: Buffer | null) => {
      reads.add(chunk?.buffer)
      return push(chunk)
    }
  }
  subscribe('http2.client.stream.finish', watchReads)
  onTestFinished(() => void unsubscribe('http2.client.stream.finish', watchReads))
  const large = { length: 500 * kib, copy: (out: Buffer) => slabs.add(out.buffer) }
  expect(await exchange(fastCall(client), [Buffer.of(1), large, large, large, large])).toHaveLength(
    5,
  )
  expect(slabs.size).toBe(1)
  expect([...reads], 'only the end of the stream').toEqual([undefined])
})

test('a server decodes messages itself, until the first one over its limit', async () => {
  const lengths: number[] = []
  const client = await clientOf((call) => {
    const decode = (bytes: Buffer) => {
      lengths.push(bytes.length)
      return bytes
    }
    useFastPath(call, decode, messageBytesMax)
    echo(call)
  })
  const messages = [1, messageBytesMax, messageBytesMax + 1, 2].map((length) =>
    Buffer.alloc(length),
  )
  expect(await exchange(plainCall(client), messages)).toHaveLength(4)
  expect(lengths).toEqual([1, messageBytesMax])
})

test('a server reads most of a large message directly into its buffer', async () => {
  const reads: ArrayBufferLike[] = []
  const client = await clientOf((call) => {
    fastEcho(call)
    http2StreamOf(call).on('data', (chunk: Buffer) => reads.push(chunk.buffer))
  })
  await exchange(plainCall(client), [Buffer.alloc(messageBytesMax)])
  const direct = reads.filter((read) => read.byteLength === messageBytesMax)
  expect(direct.length).toBeGreaterThan(reads.length / 2)
})

test('a paused server call stops reading its stream, and loses nothing when it resumes', async () => {
  const accepted = deferred<ServerCall>()
  const client = await clientOf((call) => {
    useFastPath(call, asIs, messageBytesMax)
    call.once('data', () => {
      accepted.resolve(call.pause())
    })
  })
  const messages = Array.from({ length: 250 }, (_, index) => Buffer.alloc(4 * kib, index))
  const responses = exchange(fastCall(client), messages)
  const call = await accepted.promise
  await vi.waitFor(() => {
    expect(http2StreamOf(call).isPaused()).toBe(true)
  }, waitTimeoutMs)
  expect(call.readableLength).toBeLessThan(50)
  echo(call)
  expect((await responses).map(([fill]) => fill)).toEqual(messages.slice(1).map(([fill]) => fill))
})

test('an undecodable response ends the call with INTERNAL', async () => {
  const call = fastCall(await clientOf(echo), () => {
    throw new Error('undecodable')
  })
  await expect(exchange(call, [Buffer.of(1)])).rejects.toMatchObject({ code: status.INTERNAL })
})

test('a message that has to wait in the queue no longer refers to its slab', async () => {
  const slab = new Uint8Array(16 * kib).fill(1)
  const parts = { slab, from: 10, to: 13, attachments: [], attachedBytes: 0, referableBytes: 0 }
  const client = await clientOf((call) => {
    const send = useFastPath(call, asIs, messageBytesMax)
    for (const message of [Buffer.alloc(100 * kib), Buffer.of(2), new EncodedMessage(parts)])
      send(message, () => undefined)
    slab.fill(0)
    call.end()
  })
  expect((await exchange(fastCall(client), [])).at(-1)).toEqual(Buffer.of(1, 1, 1))
})

const unserializable = {
  length: 1,
  byteLength: 1,
  copy: () => expect.unreachable('unserializable'),
}

test('a request that cannot be serialized ends the call with INTERNAL', async () => {
  const responses = exchange(fastCall(await clientOf(echo)), [Buffer.of(1), unserializable])
  await expect(responses).rejects.toMatchObject({ code: status.INTERNAL })
})

test('a response that cannot be serialized ends the call with INTERNAL', async () => {
  const client = await clientOf((call) => {
    const send = useFastPath(call, asIs, messageBytesMax)
    for (const message of [Buffer.of(1), unserializable, Buffer.of(2)])
      send(message, () => undefined)
  })
  const call = fastCall(client)
  const fills: number[] = []
  call.on('data', ([fill]: Buffer) => fills.push(fill))
  await expect(exchange(call, [])).rejects.toMatchObject({ code: status.INTERNAL })
  expect(fills).not.toContain(2)
})
