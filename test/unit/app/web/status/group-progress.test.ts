/** Tests the lag that a status poll derives for a group. */
import { expect, test } from 'vitest'
import { type PolledGroup } from '../../../../../src/app/web/status/cluster-status.ts'
import { positionsOf, totalLag } from '../../../../../src/app/web/status/group-progress.ts'
import { topicId } from '../../../../../src/base/id.ts'
import { progress } from '../../../../../src/console/format.ts'
import { type DescribedGroup } from '../../../../../src/protocol/core/api/consumer-groups.ts'

const id = topicId('B'.repeat(21) + 'A')
const described = { groupId: 'billing', type: 'consumer', members: [] } as unknown as DescribedGroup

/** A group at offset 10. */
function poll(
  start: number | undefined,
  end: number | undefined,
  before?: PolledGroup,
): PolledGroup {
  const partitions = [{ start, end, stable: end, seenAtMs: 0, bytes: undefined }]
  const topics = new Map([[id, { name: 'orders', partitions, rate: undefined }]])
  const offsets = [{ topicId: id, partition: 0, committed: 10 }]
  const positions = positionsOf({ described, offsets }, topics, { atMs: 0, before })
  return { described, positions, seen: { atMs: 0, coordinatorEpoch: 0 } }
}

const unknown = undefined

test.each([
  ['both ends are known', poll(900, 1000), 'lag 100'],
  ['the group is at the end', poll(0, 10), 'up to date'],
  ['the log start offset is unknown', poll(unknown, 1000), 'lag unknown'],
  ['the end offset is unknown', poll(900, unknown), 'lag unknown'],
  ['the group was at the end', poll(unknown, unknown, poll(0, 10)), 'lag unknown'],
  [
    'the lag was known two polls ago',
    poll(unknown, 1000, poll(unknown, unknown, poll(900, 1000))),
    'lag unknown (about 100)',
  ],
  ['the coordinator is unavailable', { ...poll(0, 10), isStale: true as const }, 'lag unknown'],
])('the lag when %s', (_, group, shown) => {
  expect(progress(totalLag(group, group.positions))).toBe(shown)
})
