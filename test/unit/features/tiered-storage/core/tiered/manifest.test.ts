import { expect, test } from 'vitest'
import { offset } from '../../../../../../src/base/id.ts'
import { planRetention } from '../../../../../../src/log/partitions/core/retention-plan.ts'
import {
  type Manifest,
  retainedParts,
  withStart,
} from '../../../../../../src/features/tiered-storage/core/tiered/manifest.ts'

const range = (base: number, next: number) => ({
  base: offset(base),
  next: offset(next),
  bytes: 100 * (next - base),
  maxTimestampMs: 1,
})

test('repeated retention passes keep retention.bytes while the local segment still has the deleted records', () => {
  const objects = [range(0, 10), range(10, 20), range(20, 30), range(30, 40)]
  let manifest = { start: 0, objects, pages: [], epochs: [] } as unknown as Manifest
  const limits = {
    retentionMs: -1,
    retentionBytes: 3000,
    highWatermark: offset(41),
    ageOf: () => 0,
  }
  for (let pass = 0; pass < 4; pass++) {
    const start = planRetention(retainedParts(manifest, [range(0, 41)]), limits)
    manifest = withStart(manifest, start ?? manifest.start)
    expect(manifest.start).toBe(10)
  }
})
