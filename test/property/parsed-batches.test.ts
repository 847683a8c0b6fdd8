/** A parsed header agrees with the accessors of single fields, and with 64-bit arithmetic. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { int64At, viewInt64At } from '../../src/base/big-endian.ts'
import { epoch, offset } from '../../src/base/id.ts'
import * as fields from '../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { parseBatches, stampBatches } from '../../src/protocol/core/record/parsed-batches.ts'

test('both readers of 64-bit integers are exact, also around the limits of 32 bits', async () => {
  const base = fc.constantFrom(0, 2 ** 31, -(2 ** 31), 2 ** 32, -(2 ** 32))
  const near = fc.tuple(base, fc.integer({ min: -2, max: 2 })).map(([at, by]) => at + by)
  const property = fc.property(fc.oneof(near, fc.maxSafeInteger()), (value) => {
    const view = new DataView(new ArrayBuffer(8))
    view.setBigInt64(0, BigInt(value))
    expect([viewInt64At(view, 0), int64At(new Uint8Array(view.buffer), 0)]).toEqual([value, value])
  })
  await fc.assert(property, { numRuns: 500 })
})

test('parsing yields the fields of each complete batch, and stops at a partial one', async () => {
  const batch = fc.uint8Array({ minLength: 61, maxLength: 70 }).map((noise) => {
    const bytes = Buffer.from(noise).fill(0, 0, 2).fill(0, 12, 13).fill(0, 23, 24)
    bytes.writeInt32BE(bytes.length - 12, 8)
    return bytes
  })
  const property = fc.property(fc.array(batch), batch, (batches, partial) => {
    const bytes = Buffer.concat([...batches, partial.subarray(0, -1)])
    const { headers, end } = parseBatches(bytes)
    expect([headers.length, end]).toEqual([batches.length, Buffer.concat(batches).length])
    for (const { at, length, magic, crc, compression, hasDeleteHorizon, ...named } of headers) {
      expect([length, magic, crc, compression, hasDeleteHorizon]).toEqual([
        fields.batchBytes(bytes, at),
        bytes[at + 16],
        bytes.readInt32BE(at + 17),
        fields.declaredCompression(bytes, at),
        fields.deleteHorizonMs(bytes, at) !== undefined,
      ])
      for (const [name, value] of Object.entries(named))
        expect(value, name).toBe(fields[name as keyof typeof named](bytes, at))
    }
  })
  await fc.assert(property)
})

test('stamping all batches equals stamping each one, and returns their new headers', async () => {
  const counts = fc.array(fc.integer({ min: 1, max: 5 }))
  const property = fc.property(counts, fc.nat(2 ** 40), fc.nat(), (recordCounts, first, number) => {
    const batchOf = (length: number, baseOffset = offset(0), leaderEpoch = epoch(0)): Uint8Array =>
      encodeBatch({
        records: Array.from({ length }, () => ({ timestampMs: 1 })),
        baseOffset,
        leaderEpoch,
      })
    let next = first
    const expected = recordCounts.map((count) =>
      batchOf(count, offset((next += count) - count), epoch(number)),
    )
    const bytes = Buffer.concat(recordCounts.map((count) => batchOf(count)))
    expect(stampBatches(bytes, offset(first), epoch(number))).toEqual(
      parseBatches(Buffer.concat(expected)),
    )
  })
  await fc.assert(property)
})
