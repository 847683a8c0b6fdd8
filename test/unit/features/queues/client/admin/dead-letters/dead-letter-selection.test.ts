import { expect, test } from 'vitest'
import { ListSnapshot } from '../../../../../../../src/features/queues/client/admin/dead-letters/dead-letter-selection.ts'

function snapshotOf(ids: readonly string[]): string {
  const snapshot = new ListSnapshot()
  for (const id of ids) snapshot.add({ id, reason: '', atMs: 0 }, 'topic')
  return snapshot.toString()
}

test('a snapshot does not depend on the order in which partitions respond', () => {
  expect(snapshotOf(['1@4', '0@7', '2@0'])).toBe(snapshotOf(['0@7', '2@0', '1@4']))
})
