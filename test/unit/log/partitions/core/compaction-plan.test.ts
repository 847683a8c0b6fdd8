/** Tests when compaction is due and which segments it covers. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import {
  groupSegments,
  planCompaction,
  type CompactionPlan,
  type CompactionRules,
  type PlannedSegment,
} from '../../../../../src/log/partitions/core/compaction-plan.ts'

/**
 * Segments of the given sizes, with ten offsets each and first timestamps 0, 100, 200 and so on. The last is active.
 */
function segments(...sizes: readonly number[]): readonly PlannedSegment[] {
  return sizes.map((bytes, index) => ({
    base: offset(index * 10),
    next: offset(index * 10 + 10),
    bytes,
    firstTimestampMs: index * 100,
    maxTimestampMs: index * 100 + 99,
    isActive: index === sizes.length - 1,
  }))
}

/** Computes ages from a clock that never jumps. */
const ageAt = (nowMs: number) => (_key: string, storedAtMs: number) => nowMs - storedAtMs

function plan(
  list: readonly PlannedSegment[],
  rules: Partial<CompactionRules> = {},
): CompactionPlan | undefined {
  return planCompaction(list, {
    cleanedTo: offset(0),
    highWatermark: offset(1000),
    ageOf: ageAt(10_000),
    minLagMs: 0,
    maxLagMs: Infinity,
    minDirtyRatio: 0.5,
    ...rules,
  })
}

test('everything but the active segment is compacted', () => {
  expect(plan(segments(5, 5, 5))).toEqual({ from: 0, upTo: 20, dirtyRatio: 1 })
  expect(plan(segments(5))).toBeUndefined()
})

test('records at or above the high watermark are not compacted', () => {
  expect(plan(segments(5, 5, 5), { highWatermark: offset(19) })?.upTo).toBe(10)
  expect(plan(segments(5, 5, 5), { highWatermark: offset(9) })).toBeUndefined()
})

test('a log is not compacted below the minimum dirty ratio', () => {
  expect(plan(segments(60, 40, 1), { cleanedTo: offset(10) })).toBeUndefined()
  expect(plan(segments(60, 60, 1), { cleanedTo: offset(10) })).toMatchObject({
    from: 10,
    upTo: 20,
    dirtyRatio: 0.5,
  })
})

test('max.compaction.lag.ms overrides the minimum dirty ratio', () => {
  const list = segments(60, 1, 1)
  expect(plan(list, { cleanedTo: offset(10), maxLagMs: 9901 })).toBeUndefined()
  expect(plan(list, { cleanedTo: offset(10), maxLagMs: 9900 })?.upTo).toBe(20)
})

test('compaction stops at the first segment that is younger than min.compaction.lag.ms', () => {
  expect(plan(segments(5, 5, 5, 5), { minLagMs: 9802 })?.upTo).toBe(10)
  expect(plan(segments(5, 5, 5), { minLagMs: 9902 })).toBeUndefined()
})

test('without a minimum lag, future timestamps do not block compaction', () => {
  expect(plan(segments(5, 5, 5), { minLagMs: 0, ageOf: ageAt(1) })?.upTo).toBe(20)
})

test('compaction resumes inside a segment after the offset map filled up', () => {
  expect(plan(segments(5, 5, 5), { cleanedTo: offset(14) })).toEqual({
    from: 14,
    upTo: 20,
    dirtyRatio: 0.5,
  })
})

test('small adjacent segments are merged up to the segment size', () => {
  const list = segments(3, 3, 3, 9, 1, 1)
  const groups = groupSegments(list, { upTo: offset(50), segmentBytes: 7 })
  expect(groups.map((group) => group.map(({ base }) => base))).toEqual([[0, 10], [20], [30], [40]])
})

test('segments without timestamps are merged only if they never expire', () => {
  const segments = [5, -1, -1].map((maxTimestampMs, at) => ({
    next: offset(at + 1),
    bytes: 1,
    maxTimestampMs,
  }))
  const limits = { upTo: offset(3), segmentBytes: 100 }
  expect(groupSegments(segments, limits)).toHaveLength(1)
  expect(groupSegments(segments, { ...limits, retentionMs: 1000 })).toHaveLength(3)
})
