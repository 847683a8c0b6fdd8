/** Tests that the ranges of evicted backoffs are limited without forgetting a job. */
import { expect, test } from 'vitest'
import { offset, partitionIndex, topicId } from '../../../../../../src/base/id.ts'
import { withoutStatuses } from '../../../../../../src/features/queues/core/coordinator/evicted-backoffs.ts'
import { type JobWindow } from '../../../../../../src/features/queues/core/coordinator/job-records.ts'
import { JobTable } from '../../../../../../src/features/queues/core/coordinator/job-table.ts'

test('a group at its limit keeps every job, leaves space for others, and gets its space back', () => {
  const id = { topicId: topicId('AAAAAAAAAAAAAAAAAAAAAw'), partition: partitionIndex(0) }
  const table = new JobTable()
  const store = (window: JobWindow): JobWindow => {
    table.replay({ type: 'job-window', groupId: 'busy', ...id, window })
    return window
  }
  const offsets = Array.from({ length: 100_010 }, (_, index) => 2 * index)
  const empty = { generation: 'a', knownFrom: 0, purgedEnd: 0 }
  const full = store(
    withoutStatuses(
      empty,
      offsets.map((at) => ({ offset: at, dueAtMs: 1 })),
    ),
  )
  const outcomeAt = (at: number) => table.statusOf('busy', { ...id, offset: offset(at) })?.outcome
  expect([0, 1, 200_018].map(outcomeAt)).toEqual(['unfinished', undefined, 'unfinished'])
  expect([table.hasBackoffRanges('busy'), table.hasBackoffRanges('other')]).toEqual([false, true])
  store(
    withoutStatuses(
      full,
      offsets.slice(0, 20).map((at) => ({ offset: at, dueAtMs: undefined })),
    ),
  )
  expect(table.hasBackoffRanges('busy')).toBe(true)
})
