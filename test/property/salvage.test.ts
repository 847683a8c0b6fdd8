/** Tests that a flipped bit in the batch headers of a run is corrected, and that another log's batches are rejected. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes } from '../../src/base/bytes.ts'
import { correctHeader } from '../../src/core/replica/repair/range-parts.ts'
import { matchesRun, runOf, type RunSummary } from '../../src/engine/storage/log/run.ts'
import { offset } from '../../src/base/id.ts'
import { createBatch } from '../../src/sim/storage/storage-fixture.ts'

const runs = fc.array(fc.record({ gap: fc.nat(2), count: fc.integer({ min: 1, max: 3 }) }), {
  minLength: 1,
  maxLength: 6,
})
const bits = fc.oneof(fc.nat(61 * 8 - 1), fc.integer({ min: 56, max: 63 }))

function corrected(bytes: Uint8Array, run: RunSummary): Uint8Array | undefined {
  const steps = correctHeader(bytes, run, (each) => matchesRun(each, run, false))
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

test('a flipped bit in any header is corrected, also in a compacted log', async () => {
  await fc.assert(
    fc.property(runs, fc.nat(), bits, (specs, index, bit) => {
      let next = 0
      const batches = specs.map(({ gap, count }) => {
        const base = next + gap
        next = base + count
        return createBatch({ base, count, tag: `${base}`, bytes: 10 })
      })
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
