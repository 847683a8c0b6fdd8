/** Tests that flipped bits in one batch header of a run cost no other batch, and that another log's batches are rejected. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes } from '../../src/base/bytes.ts'
import {
  correctHeader,
  salvageAroundHeader,
} from '../../src/log/partitions/core/repair/corrupt-headers.ts'
import { matchesRun, runOf, type RunSummary } from '../../src/log/storage/log/run.ts'
import { offset } from '../../src/base/id.ts'
import { createBatch } from '../sim/scenarios/storage/storage-fixture.ts'

const runs = fc.array(fc.record({ gap: fc.nat(2), count: fc.integer({ min: 1, max: 3 }) }), {
  minLength: 1,
  maxLength: 6,
})
const bits = fc.oneof(fc.nat(61 * 8 - 1), fc.integer({ min: 56, max: 63 }))

function finish<T>(steps: Generator<undefined, T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

function corrected(bytes: Uint8Array, run: RunSummary): Uint8Array | undefined {
  return finish(correctHeader(bytes, run, (each) => matchesRun(each, run, false)))
}

function batchesOf(specs: readonly { gap: number; count: number }[], tag = ''): Uint8Array[] {
  let next = 0
  return specs.map(({ gap, count }) => {
    const base = next + gap
    next = base + count
    return createBatch({ base, count, tag: `${tag}${base}`, bytes: 10 })
  })
}

test('a flipped bit in any header is corrected, also in a compacted log', async () => {
  await fc.assert(
    fc.property(runs, fc.nat(), bits, (specs, index, bit) => {
      const batches = batchesOf(specs)
      const bytes = concatBytes(batches)
      const at = concatBytes(batches.slice(0, index % batches.length)).length + (bit >> 3)
      bytes[at] ^= 1 << (bit & 7)
      expect(corrected(bytes, runOf(batches, offset(0)))).toEqual(concatBytes(batches))
    }),
    { numRuns: 1000 },
  )
})

test('valid batches of another log at the same offsets are not salvaged', () => {
  const [own, other] = ['own', 'other'].map((tag) => createBatch({ base: 0, tag }))
  expect(corrected(other, runOf([own]))).toBeUndefined()
})

test('several flipped bits in one header cost at most its batch', async () => {
  const several = fc.uniqueArray(fc.nat(61 * 8 - 1), { minLength: 2, maxLength: 4 })
  await fc.assert(
    fc.property(runs, fc.nat(), several, (specs, seed, flips) => {
      const index = seed % specs.length
      // With a gap on both sides, nothing tells a corrupt base offset.
      const batches = batchesOf(specs.with(index, { ...specs[index], gap: 0 }))
      const bytes = concatBytes(batches).slice()
      const start = concatBytes(batches.slice(0, index)).length
      for (const bit of flips) bytes[start + (bit >> 3)] ^= 1 << (bit & 7)
      const parts = finish(salvageAroundHeader(bytes, runOf(batches, offset(0)))) ?? []
      const found = parts.flatMap((part) => part.batches ?? [])
      expect([batches, batches.toSpliced(index, 1)]).toContainEqual(found)
      expect([parts[0].first, parts.at(-1)?.next]).toEqual([0, runOf(batches, offset(0)).next])
    }),
    { numRuns: 300 },
  )
})

test('no batch is salvaged from the part of a run that a write of another log has replaced', async () => {
  await fc.assert(
    fc.property(runs, fc.nat(), (specs, seed) => {
      const [own, other] = [batchesOf(specs, 'a'), batchesOf(specs, 'b')]
      const bytes = concatBytes(own).slice()
      const from = seed % bytes.length
      bytes.set(concatBytes(other).subarray(from), from)
      const parts = finish(salvageAroundHeader(bytes, runOf(own, offset(0)))) ?? []
      for (const batch of parts.flatMap((part) => part.batches ?? []))
        expect(own).toContainEqual(batch)
    }),
    { numRuns: 100 },
  )
})
