/** Tests the lag that a status poll derives for a group. */
import { expect, test } from 'vitest'
import { positionsOf } from '../../../../../src/app/web/status/group-progress.ts'
import { topicId } from '../../../../../src/base/id.ts'
import { type DescribedGroup } from '../../../../../src/core/api/consumer-groups.ts'

const id = topicId('B'.repeat(21) + 'A')
const described = { groupId: 'billing', type: 'consumer', members: [] } as unknown as DescribedGroup

test.each([
  { start: 900, end: 1000, lag: 100 },
  { start: undefined, end: 1000, lag: undefined },
  { start: 900, end: undefined, lag: undefined },
])('a group at offset 10 of a log from $start to $end has the lag $lag', ({ start, end, lag }) => {
  const partitions = [{ start, end, stable: end, seenAtMs: 0, bytes: undefined }]
  const topics = new Map([[id, { name: 'orders', partitions, rate: undefined }]])
  const offsets = [{ topicId: id, partition: 0, committed: 10 }]
  const positions = positionsOf({ described, offsets }, topics, { atMs: 0, before: undefined })
  expect(positions.map((position) => position.lag)).toEqual([lag])
})
