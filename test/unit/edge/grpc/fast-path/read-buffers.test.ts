/** Socket read buffers are freed once they are no longer needed, and never earlier. */
import { expect, test } from 'vitest'
import { ReadBuffers } from '../../../../../src/edge/grpc/fast-path/read-buffers.ts'

const readBytes = 64 * 1024
const headerBytes = 9

/** Releases the chunks of one read, each given by its start and end. */
function released(chunks: readonly (readonly number[])[]) {
  const buffers = new ReadBuffers()
  const read = new ArrayBuffer(readBytes)
  for (const [from = 0, to = 0] of chunks) buffers.release(Buffer.from(read, from, to - from))
  return read
}

test('a read buffer with the chunks of one stream is freed when a later read has arrived', () => {
  const read = released([
    [headerBytes, 16_393],
    [16_402, readBytes],
  ])
  expect(read.detached).toBe(false)
  released([[headerBytes, readBytes]])
  expect(read.detached).toBe(true)
})

test("a read buffer with other data before, between or after the stream's chunks is not freed", () => {
  const reads = [
    [[headerBytes, 30_000], [30_010, readBytes]], // prettier-ignore
    [[headerBytes + 1, readBytes]],
    [[headerBytes, readBytes - 1]],
  ].map(released)
  released([[headerBytes, readBytes]])
  expect(reads.map(({ detached }) => detached)).toEqual([false, false, false])
})
