/** Properties of the metadata record codec: every record survives a round trip, and malformed bytes are rejected. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeRecord, encodeRecord } from '../../src/cluster/metadata/core/record-codec.ts'
import { anyRecord } from './metadata-arbitrary.ts'

test('every record survives encoding and decoding', async () => {
  await fc.assert(
    fc.property(anyRecord, (record) => {
      expect(decodeRecord(encodeRecord(record))).toEqual({ ok: true, record })
    }),
    { numRuns: 2000 },
  )
})

test('a truncated or padded record is rejected, never partly decoded', async () => {
  await fc.assert(
    fc.property(anyRecord, fc.nat(), (record, cut) => {
      const bytes = encodeRecord(record)
      expect(decodeRecord(bytes.subarray(0, cut % bytes.length)).ok).toBe(false)
      expect(decodeRecord(Uint8Array.of(...bytes, 0)).ok).toBe(false)
    }),
    { numRuns: 1000 },
  )
})

test('arbitrary bytes either decode or are rejected with a message, and never throw', async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(0, 2, 3, 4, 5, 9, 11, 12, 17, 18, 19, 20, 22),
      fc.uint8Array(),
      (type, body) => {
        const decoded = decodeRecord(Uint8Array.of(1, 0, type, 1, ...body))
        if (!decoded.ok) expect(decoded.message).toMatch(/\.$/)
      },
    ),
    { numRuns: 5000 },
  )
})
