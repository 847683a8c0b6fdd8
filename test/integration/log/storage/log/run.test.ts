/** Checks that `describeRun` and the body checksums together detect any single bit flip in a run of batches. */
import { expect, test } from 'vitest'
import { bodiesAreValid, describeRun } from '../../../../../src/log/storage/log/run.ts'
import { createBatch } from '../../../../sim/scenarios/storage/storage-fixture.ts'

test('any flipped bit in a run fails the header or body check, and never throws', () => {
  const bytes = new Uint8Array([
    ...createBatch({ base: 7, tag: 'one ', bytes: 40, epoch: 3 }),
    ...createBatch({ base: 8, tag: 'two ', bytes: 40, epoch: 3 }),
  ])
  const original = describeRun([bytes])
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const corrupted = bytes.slice()
    const at = bit >> 3
    corrupted[at] = (corrupted[at] ?? 0) ^ (1 << (bit & 7))
    const isSame =
      describeRun([corrupted])?.headersCrc === original?.headersCrc && bodiesAreValid(corrupted)
    expect(isSame, `bit ${bit}`).toBe(false)
  }
})
