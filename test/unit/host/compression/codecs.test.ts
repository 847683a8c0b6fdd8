/** Round trips, size limits and corrupt input for every compression codec. */
import { gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { compressionNames } from '../../../../src/protocol/core/record/compression.ts'
import { nativeCompressor } from '../../../../src/host/compression/codecs.ts'
import { compress as compressRawSnappy } from 'snappy'

const compressor = nativeCompressor()
const codecs = compressionNames.filter((codec) => codec !== 'none')

test.each(codecs)('%s: text shrinks and survives a round trip', async (codec) => {
  const uncompressed = new Uint8Array(Buffer.from('the same words again, '.repeat(5000)))
  const compressed = await compressor.compress(codec, uncompressed)
  expect(compressed.length).toBeLessThan(uncompressed.length / 5)
  const decompressed = await compressor.decompress(codec, compressed, uncompressed.length)
  expect(Buffer.from(decompressed).equals(uncompressed)).toBe(true)
})

test.each(codecs)('%s: arbitrary bytes survive a round trip', async (codec) => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100_000 }), async (uncompressed) => {
      const compressed = await compressor.compress(codec, uncompressed)
      const decompressed = await compressor.decompress(codec, compressed, 100_000)
      expect(Buffer.from(decompressed).equals(uncompressed)).toBe(true)
    }),
    { numRuns: 30 },
  )
})

test.each(codecs)('%s: a decompression bomb is rejected with too-large', async (codec) => {
  const compressed = await compressor.compress(codec, new Uint8Array(10_000_000))
  expect(compressed.length).toBeLessThan(600_000)
  await expect(compressor.decompress(codec, compressed, 9_999_999)).rejects.toMatchObject({
    code: 'too-large',
  })
})

test.each(codecs)('%s: truncated or corrupt input never causes a crash', async (codec) => {
  const compressed = await compressor.compress(
    codec,
    new Uint8Array(Buffer.from('abcdef'.repeat(500))),
  )
  await fc.assert(
    fc.property(fc.nat(), fc.nat({ max: 255 }), fc.boolean(), async (at, byte, isTruncated) => {
      const corrupted = isTruncated
        ? compressed.slice(0, at % compressed.length)
        : new Uint8Array(compressed)
      if (!isTruncated) corrupted[at % compressed.length] = byte
      const outcome = await compressor
        .decompress(codec, corrupted, 10_000)
        .catch((cause: unknown) => cause)
      if (outcome instanceof Error)
        expect(outcome).toMatchObject({
          code: expect.stringMatching(/^(corrupt|too-large)$/) as unknown,
        })
      else expect(outcome).toBeInstanceOf(Uint8Array)
    }),
    { numRuns: 200 },
  )
})

test.each(codecs)(
  '%s: the size bound is never below the uncompressed size, and is reasonably tight',
  async (codec) => {
    const bytes = fc.uint8Array({ maxLength: 300 })
    const texts = fc.tuple(bytes, fc.nat({ max: 3000 })).map(([part, count]) => {
      return new Uint8Array(Buffer.concat(Array.from({ length: count }, () => part)))
    })
    await fc.assert(
      fc.property(texts, async (uncompressed) => {
        const compressed = await compressor.compress(codec, uncompressed)
        expect(compressor.boundOf(codec, compressed)).toBeGreaterThanOrEqual(uncompressed.length)
      }),
      { numRuns: 50 },
    )
    const words = Buffer.from(Array.from({ length: 100_000 }, (_, index) => `word ${index}`).join())
    const compressed = await compressor.compress(codec, words)
    expect(compressor.boundOf(codec, compressed)).toBeLessThan(codec === 'gzip' ? 4e8 : 5e6)
  },
)

test('raw snappy without xerial framing is accepted', async () => {
  const compressed = await compressRawSnappy(Buffer.from('raw raw raw raw'))
  const decompressed = await compressor.decompress('snappy', compressed, 100)
  expect(Buffer.from(decompressed).toString()).toBe('raw raw raw raw')
})

test('the limit applies to the exact uncompressed size', async () => {
  const compressed = gzipSync(new Uint8Array(100))
  expect((await compressor.decompress('gzip', compressed, 100)).length).toBe(100)
  await expect(compressor.decompress('gzip', compressed, 99)).rejects.toMatchObject({
    code: 'too-large',
  })
})
