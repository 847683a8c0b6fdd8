/** The limits on concurrent decompressions and on the blocks of a snappy stream. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { nativeCompressor } from '../../../../src/host/compression/codecs.ts'
import { limitedCompressor } from '../../../../src/host/compression/limited-compressor.ts'
import {
  joinXerial,
  splitXerial,
  xerialBlockCountMax,
} from '../../../../src/host/compression/xerial.ts'
import { deferred } from '../../protocol/grpc/fixture.ts'

const mib = 1024 * 1024
const native = nativeCompressor()

/** A limited compressor whose decompressions with a limit above `heldAboveBytes` wait for `release`. */
function held(heldAboveBytes: number) {
  const { promise, resolve } = deferred<undefined>()
  const counts = { held: 0, done: 0 }
  const compressor = limitedCompressor({
    ...native,
    decompress: async (codec, compressed, bytesMax) => {
      if (bytesMax > heldAboveBytes) {
        counts.held += 1
        await promise
      }
      return native.decompress(codec, compressed, bytesMax).finally(() => (counts.done += 1))
    },
  })
  const release = (): void => {
    resolve(undefined)
  }
  return { compressor, counts, release }
}

test('eight ordinary batches are decompressed at a time', async () => {
  const { compressor, counts, release } = held(0)
  const compressed = await native.compress('zstd', new Uint8Array(100))
  const all = Array.from({ length: 20 }, async () => compressor.decompress('zstd', compressed, mib))
  await nextTurn()
  expect(counts.held).toBe(8)
  release()
  expect(await Promise.all(all)).toHaveLength(20)
})

test('one large batch is decompressed at a time, and ordinary batches do not wait for it', async () => {
  const { compressor, counts, release } = held(8 * mib)
  const large = await native.compress('zstd', new Uint8Array(9 * mib))
  const small = await native.compress('zstd', new Uint8Array(100))
  const all = [1, 2, 3].map(async () => compressor.decompress('zstd', large, 128 * mib))
  await expect.poll(() => counts.done, { timeout: 20_000 }).toBe(3)
  expect(await compressor.decompress('zstd', small, 128 * mib)).toHaveLength(100)
  expect(counts.held).toBe(1)
  release()
  for (const plain of await Promise.all(all)) expect(plain.length).toBe(9 * mib)
  await expect(compressor.decompress('zstd', large, 9 * mib - 1)).rejects.toMatchObject({
    code: 'too-large',
  })
})

test('a snappy stream with too many blocks is rejected', () => {
  const empty = Uint8Array.of(0)
  const streamOf = (length: number) => joinXerial(Array.from({ length }, () => empty))
  expect(splitXerial(streamOf(xerialBlockCountMax))?.length).toBe(xerialBlockCountMax)
  expect(splitXerial(streamOf(xerialBlockCountMax + 1))).toBeUndefined()
})
