/** The reader delivers the ordinary messages of a stream, and passes everything from the first other one to grpc-js. */
import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { MessageReader } from '../../../../../src/protocol/grpc/fast-path/message-reader.ts'

const messageBytesMax = 18
const undecodableLength = 7

function frameOf({ flag, body }: { flag: number; body: Uint8Array }) {
  return Buffer.from([flag, 0, 0, 0, body.length, ...body])
}

function decode(bytes: Buffer) {
  if (bytes.length === undecodableLength) throw new Error('undecodable')
  return bytes
}

test('no byte is lost, repeated or reordered, however the stream is split into chunks', async () => {
  const message = fc.record({
    flag: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 1),
    body: fc.uint8Array({ maxLength: 20, size: 'max' }),
  })
  const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 })
  const property = fc.property(
    fc.array(message),
    sizes,
    fc.boolean(),
    fc.boolean(),
    (messages, chunkSizes, trustsLength, readsDirectly) => {
      const delivered: Buffer[] = []
      const passedOn: Buffer[] = []
      const reader = new MessageReader({
        messageBytesMax,
        trustsLength,
        decode,
        deliver: (bytes) => delivered.push(bytes),
        fallBack: (chunk) => passedOn.push(chunk),
      })
      const data = Buffer.concat(messages.map(frameOf))
      for (let at = 0, index = 0; at < data.length; index++) {
        const space = readsDirectly ? reader.freeSpace() : undefined
        const size = Math.min(chunkSizes[index % chunkSizes.length], space?.length ?? Infinity)
        const chunk = data.subarray(at, (at += size))
        if (space === undefined) reader.push(chunk)
        else reader.fill(chunk.copy(space))
        chunk.fill(0xff) // The caller reuses its buffer.
      }
      const unusual = messages.findIndex(
        ({ flag, body }) =>
          flag !== 0 || body.length > messageBytesMax || body.length === undecodableLength,
      )
      const count = unusual < 0 ? messages.length : unusual
      expect(delivered).toEqual(messages.slice(0, count).map(({ body }) => Buffer.from(body)))
      expect(Buffer.concat(passedOn)).toEqual(Buffer.concat(messages.slice(count).map(frameOf)))
    },
  )
  await fc.assert(property, { numRuns: 500 })
})

test('only a chunk that is exactly the next message is recognized as one', () => {
  const ignore = () => undefined
  const options = {
    messageBytesMax,
    trustsLength: false,
    decode,
    deliver: ignore,
    fallBack: ignore,
  }
  const frame = frameOf({ flag: 0, body: Uint8Array.of(1, 2, 3) })
  const chunks = [frame, frame.subarray(0, 4), frame.subarray(0, 7), Buffer.concat([frame, frame])]
  const reader = new MessageReader(options)
  expect(chunks.map((chunk) => reader.isNextMessage(chunk))).toEqual([true, false, false, false])
  const insidePrefix = Buffer.of(0)
  const insideBody = Buffer.of(0, 0, 0, 0, frame.length)
  const compressed = frameOf({ flag: 1, body: Uint8Array.of(1) })
  for (const before of [insidePrefix, insideBody, compressed]) {
    const other = new MessageReader(options)
    other.push(before)
    expect(other.isNextMessage(frame)).toBe(false)
  }
})

test('an untrusted length is allocated in proportion to the bytes that have arrived', () => {
  const body = randomBytes(4 * 1024 * 1024)
  const data = Buffer.concat([Buffer.of(0, 0, 0x40, 0, 0), body])
  const delivered: Buffer[] = []
  const reader = new MessageReader({
    messageBytesMax: body.length,
    trustsLength: false,
    decode,
    deliver: (bytes) => delivered.push(bytes),
    fallBack: () => expect.unreachable(),
  })
  using allocate = vi.spyOn(Buffer, 'allocUnsafe')
  for (let at = 0, end = 5; at < data.length; at = end, end = 2 * end - 4) {
    reader.push(data.subarray(at, end))
    expect(allocate.mock.lastCall?.[0]).toBeLessThanOrEqual(64 * end)
  }
  expect(delivered.map((bytes) => bytes.equals(body))).toEqual([true])
  expect(allocate.mock.calls.length).toBeLessThanOrEqual(5)
})
