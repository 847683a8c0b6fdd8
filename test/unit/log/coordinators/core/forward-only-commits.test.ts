/** Tests that a commit with `onlyForward` never lowers a committed offset. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { decideCommitOffsets } from '../../../../../src/log/coordinators/core/group/offsets.ts'
import { CoordinatorFixture, topicIdOf } from './coordinator-fixture.ts'

test('a late forward-only commit succeeds without effect, while a plain commit may rewind', () => {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 1)
  const partition = partitionIndex(0)
  const commit = (at: number, options: { readonly onlyForward?: true }): number | undefined => {
    const partitions = [{ topicId: topicIdOf('a'), partition, offset: offset(at), metadata: '' }]
    const request = { groupId: 'g', partitions, ...options }
    expect(fixture.errorOf((view) => decideCommitOffsets(view, request))).toBeUndefined()
    return fixture.groups.offset('g', 'a', partition)?.offset
  }
  expect([7, 3, 9].map((at) => commit(at, { onlyForward: true }))).toEqual([7, 7, 9])
  expect(commit(3, {})).toBe(3)
})
