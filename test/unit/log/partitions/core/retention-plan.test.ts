/** Tests which segments time-based and size-based retention delete. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { offset } from '../../../../../src/base/id.ts'
import {
  planRetention,
  type RetainedSegment,
} from '../../../../../src/log/partitions/core/retention-plan.ts'

const segments: readonly RetainedSegment[] = [
  { base: offset(0), next: offset(10), bytes: 100, maxTimestampMs: 1000 },
  { base: offset(10), next: offset(20), bytes: 100, maxTimestampMs: 3000 },
  { base: offset(20), next: offset(30), bytes: 100, maxTimestampMs: 2000 },
]
const ageAt = (nowMs: number) => (_key: string, storedAtMs: number) => nowMs - storedAtMs
const unlimited = {
  retentionMs: -1,
  retentionBytes: -1,
  highWatermark: offset(30),
  ageOf: ageAt(9000),
}

test('a log without retention limits keeps everything', () => {
  expect(planRetention(segments, unlimited)).toBeUndefined()
})

test('expired segments are deleted in order, up to the first unexpired one', () => {
  expect(planRetention(segments, { ...unlimited, retentionMs: 7000 })).toBe(10)
  expect(planRetention(segments, { ...unlimited, retentionMs: 8000 })).toBeUndefined()
  expect(planRetention(segments, { ...unlimited, retentionMs: 5999 })).toBe(30)
})

test('retention waits for a producer’s timestamp, but not for that of a broker whose clock was set back', () => {
  const first = present(segments[0], 'a segment')
  const ahead = [{ ...first, appendedAtMs: 1000, maxTimestampMs: 1_500_000 }]
  const plan = (timestampType: 'CreateTime' | 'LogAppendTime', retentionMs: number) =>
    planRetention(ahead, { ...unlimited, retentionMs, timestampType })
  expect(plan('CreateTime', 7000)).toBeUndefined()
  expect(plan('LogAppendTime', 7000)).toBe(10)
  expect(plan('LogAppendTime', 8000)).toBeUndefined()
})

test('a segment that compaction emptied expires with the next one', () => {
  const [first, ...others] = segments
  const emptied = [{ ...present(first, 'a segment'), maxTimestampMs: -1 }, ...others]
  expect(planRetention(emptied, { ...unlimited, retentionMs: 5999 })).toBe(30)
  expect(planRetention(emptied, { ...unlimited, retentionMs: 7000 })).toBeUndefined()
  const timeless = segments.map((segment) => ({ ...segment, maxTimestampMs: -1 }))
  expect(planRetention(timeless, { ...unlimited, retentionMs: 0 })).toBeUndefined()
})

test('size-based retention deletes whole segments and keeps at least retention.bytes', () => {
  expect(planRetention(segments, { ...unlimited, retentionBytes: 200 })).toBe(10)
  expect(planRetention(segments, { ...unlimited, retentionBytes: 201 })).toBeUndefined()
  expect(planRetention(segments, { ...unlimited, retentionBytes: 0 })).toBe(30)
})

test('only segments entirely below the high watermark are deleted', () => {
  const rules = { ...unlimited, retentionBytes: 0, highWatermark: offset(19) }
  expect(planRetention(segments, rules)).toBe(10)
})

test('for any log, the new start offset is a committed segment boundary and enough data is kept', async () => {
  const aLog = fc.array(
    fc.record({
      count: fc.integer({ min: 1, max: 9 }),
      bytes: fc.nat(99),
      atMs: fc.integer({ min: -1, max: 99 }),
    }),
  )
  await fc.assert(
    fc.property(aLog, fc.nat(400), fc.nat(120), fc.nat(60), (drawn, bytesMin, ageMs, mark) => {
      let next = 0
      const log = drawn.map(({ count, bytes, atMs }): RetainedSegment => {
        const base = next
        next += count
        return { base: offset(base), next: offset(next), bytes, maxTimestampMs: atMs }
      })
      const start = planRetention(log, {
        retentionMs: ageMs,
        retentionBytes: bytesMin,
        highWatermark: offset(mark),
        ageOf: ageAt(120),
      })
      if (start === undefined) return
      const deleted = log.filter((segment) => segment.next <= start)
      expect(deleted.at(-1)?.next).toBe(start)
      expect(start).toBeLessThanOrEqual(mark)
      const unexpiredDeleted = deleted.filter((segment) => 120 - segment.maxTimestampMs <= ageMs)
      const kept = log.slice(deleted.length).reduce((sum, { bytes }) => sum + bytes, 0)
      if (unexpiredDeleted.length === deleted.length) expect(kept).toBeGreaterThanOrEqual(bytesMin)
    }),
  )
})
