/** Tests that salvaging a corrupt run returns only original batches, and accounts for every offset. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { concatBytes, equalBytes } from '../../src/base/bytes.ts'
import { epoch, offset } from '../../src/base/id.ts'
import { baseOffset, nextOffset } from '../../src/core/record/batch-header.ts'
import { salvageEnds } from '../../src/core/replica/repair/range-parts.ts'
import { createBatch } from '../../src/sim/storage/storage-fixture.ts'

const runs = fc.array(fc.record({ gap: fc.nat(2), count: fc.integer({ min: 1, max: 3 }) }), {
  minLength: 1,
  maxLength: 6,
})

test.each([false, true])(
  'a flipped bit in any header changes no salvaged batch (compacted: %s)',
  async (isCompacted) => {
    await fc.assert(
      fc.property(
        runs,
        fc.nat(),
        fc.oneof(fc.nat(61 * 8 - 1), fc.integer({ min: 56, max: 63 })),
        (specs, index, bit) => {
          let next = 0
          const batches = specs.map(({ gap, count }) => {
            const base = next + (isCompacted ? gap : 0)
            next = base + count
            return createBatch({ base, count, tag: `${base}`, bytes: 10 })
          })
          const bytes = concatBytes(batches)
          const at = concatBytes(batches.slice(0, index % batches.length)).length + (bit >> 3)
          bytes[at] ^= 1 << (bit & 7)
          const run = { first: offset(0), next: offset(next), epoch: epoch(1) }
          const parts = salvageEnds(bytes, run, isCompacted)
          expect([0, ...parts.map((part) => part.next)]).toEqual([
            ...parts.map((part) => part.first),
            next,
          ])
          for (const { first, next: end, batches: salvaged } of parts) {
            const original = batches.filter(
              (one) => nextOffset(one, 0) > first && baseOffset(one, 0) < end,
            )
            if (salvaged !== undefined)
              expect(equalBytes(concatBytes(salvaged), concatBytes(original))).toBe(true)
            else if (!isCompacted) expect(original).toHaveLength(1)
          }
        },
      ),
      { numRuns: 3000 },
    )
  },
)
