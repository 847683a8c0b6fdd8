/** Tests of `ByteReader`, `ByteWriter` and the byte array functions. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  ByteReader,
  ByteWriter,
  compareBytes,
  concatBytes,
  MalformedBytesError,
  textOf,
  utf8,
  varintBytes,
  writeUtf8,
} from '../../../src/base/bytes.ts'

test('values round-trip through ByteWriter and ByteReader', async () => {
  await fc.assert(
    fc.property(
      fc.record({
        small: fc.integer({ min: -128, max: 127 }),
        int32: fc.integer(),
        int64: fc.maxSafeInteger(),
        varint: fc.maxSafeInteger(),
        text: fc.string({ unit: 'grapheme' }),
        bytes: fc.uint8Array(),
      }),
      (value) => {
        const writer = new ByteWriter(1)
        writer.int8(value.small).int32(value.int32).int64(value.int64).varint(value.varint)
        writer.text(value.text).varint(value.bytes.length).bytes(value.bytes)
        const reader = new ByteReader(writer.finish())
        expect(reader.int8()).toBe(value.small)
        expect(reader.int32()).toBe(value.int32)
        expect(reader.int64()).toBe(value.int64)
        expect(reader.varint()).toBe(value.varint)
        expect(reader.text()).toBe(value.text)
        expect(reader.bytes(reader.count(1))).toEqual(value.bytes)
        expect(reader.remaining).toBe(0)
      },
    ),
  )
})

test('strings round-trip through UTF-8, whether short or long, ASCII or not', async () => {
  const text = fc.oneof(fc.string({ maxLength: 60 }), fc.string({ unit: 'grapheme' }))
  await fc.assert(
    fc.property(text, (value) => {
      expect(textOf(utf8(value))).toBe(value)
    }),
  )
})

test('varintBytes matches the encoded size of a varint', async () => {
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      expect(new ByteWriter().varint(value).length).toBe(varintBytes(value))
    }),
  )
})

test('a varint has the bytes of its 64-bit zigzag form', async () => {
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      const bytes = new ByteWriter().varint(value).finish()
      const zigzag = bytes.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 127), 0n)
      expect(zigzag).toBe((BigInt(value) << 1n) ^ (BigInt(value) >> 63n))
    }),
  )
})

test('truncated or invalid input throws MalformedBytesError', () => {
  expect(() => new ByteReader(Uint8Array.of(1, 2)).int32()).toThrow(MalformedBytesError)
  expect(() => new ByteReader(Uint8Array.of(200, 1, 7)).text()).toThrow(MalformedBytesError)
  expect(() => new ByteReader(Uint8Array.of(2, 255)).text()).toThrow(MalformedBytesError)
})

test('arbitrary input throws only MalformedBytesError', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      const reader = new ByteReader(bytes)
      try {
        for (;;) reader.text()
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedBytesError)
      }
    }),
  )
})

test('byte strings compare as unsigned bytes, and a prefix sorts first', () => {
  expect(compareBytes(Uint8Array.of(1), Uint8Array.of(255))).toBeLessThan(0)
  expect(compareBytes(Uint8Array.of(1, 0), Uint8Array.of(1))).toBeGreaterThan(0)
  expect(compareBytes(Uint8Array.of(7), Uint8Array.of(7))).toBe(0)
})

test('slices are concatenated in order', () => {
  expect(concatBytes([Uint8Array.of(1), new Uint8Array(0), Uint8Array.of(2, 3)])).toEqual(
    Uint8Array.of(1, 2, 3),
  )
})

test.each(['', 'short', 'aé€😀', 'x'.repeat(63), 'x'.repeat(64), `${'x'.repeat(60)}é`])(
  'a string is encoded alike in place and by a writer: %s',
  (text) => {
    const expected = new TextEncoder().encode(text)
    const bytes = new Uint8Array(200)
    expect(bytes.subarray(3, writeUtf8(bytes, 3, text))).toEqual(expected)
    expect(new ByteWriter(1).text(text).finish()).toEqual(
      new ByteWriter().varint(expected.length).bytes(expected).finish(),
    )
  },
)
