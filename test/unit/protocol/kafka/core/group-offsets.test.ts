/** Tests OffsetCommit and OffsetFetch through the coordinator's state machine and the encoding of its records. */
import { expect, test } from 'vitest'
import {
  type CommitOffsetsRequest,
  type FetchOffsetsRequest,
} from '../../../../../src/protocol/core/api/group-offsets.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { decideDeleteGroups } from '../../../../../src/log/coordinators/core/group/group-admin.ts'
import {
  decideCommitOffsets,
  decideFetchOffsets,
} from '../../../../../src/log/coordinators/core/group/offsets.ts'
import { decideExpireOffsets } from '../../../../../src/log/coordinators/core/group/offset-expiry.ts'
import {
  offsetCommit,
  offsetFetch,
} from '../../../../../src/protocol/kafka/core/apis/group-offsets.ts'
import {
  CoordinatorFixture,
  topicIdOf,
  codec,
} from '../../../log/coordinators/core/coordinator-fixture.ts'
import { completeAll, runPlan } from './run-plan.ts'

const topics = {
  idOf: (name: string) => (name === 'a' ? topicIdOf('a') : undefined),
  nameOf: () => 'a',
  partitionCountOf: () => 1,
}
const unusedOutcome = reject('NOT_READY', '')

/** Returns the coordinator after a commit whose records were encoded, decoded and replayed. */
function committed(committedOffset: number, retentionTimeMs: number): CoordinatorFixture {
  const partitions = [
    { partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: 'note' },
  ]
  const request = {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs,
    topics: [{ name: 'a', topicId: 'A'.repeat(22), partitions }],
  }
  const [operation] = runPlan(offsetCommit, request, unusedOutcome, { topics })
  const fixture = new CoordinatorFixture()
  fixture.setTopic('a', 1)
  const decision = decideCommitOffsets(fixture.view(), operation as CommitOffsetsRequest)
  for (const record of decision.ok ? decision.records : []) {
    const read = codec.decode(codec.encode(record))
    if (read !== undefined) fixture.groups.replay(read)
  }
  return fixture
}

test.each([
  [7, 7],
  [0, 0],
  [-1, -1], // KafkaJS: reset to latest.
  [-2, -2], // KafkaJS: reset to earliest.
  [-5, -5],
])('committing offset %i reads back as %i', (offset, read) => {
  const fixture = committed(offset, -1)
  const request = {
    groupId: 'g',
    groups: [],
    requireStable: false,
    topics: [{ name: 'a', partitionIndexes: [0] }],
  }
  const [operation] = runPlan(offsetFetch, request, unusedOutcome, { topics })
  const found = fixture.execute((view) =>
    decideFetchOffsets(view, operation as FetchOffsetsRequest),
  )
  expect(runPlan(offsetFetch, request, found, { topics })[1]).toMatchObject({
    response: {
      topics: [{ partitions: [{ committedOffset: read, metadata: 'note', errorCode: 0 }] }],
    },
  })
})

test('a negative offset is no position, and is deleted with its group or when it expires', () => {
  const [deleted, expired] = [committed(-1, -1), committed(-1, -1)]
  expect([...deleted.groups.offsets('g')]).toEqual([])
  expect(deleted.groups.has('g')).toBe(true)
  deleted.execute((view) => decideDeleteGroups(view, { groupIds: ['g'] }))
  expired.execute((view) => decideExpireOffsets(view, 'g', () => Infinity))
  expect([deleted, expired].map(({ groups }) => groups.has('g'))).toEqual([false, false])
})

test('the retention time in an old OffsetCommit version sets the offset’s expiry', () => {
  const stored = (retentionMs: number) => [...committed(7, retentionMs).groups.offsets('g')][0]
  const { timeMs } = new CoordinatorFixture()
  expect(stored(5000)).toMatchObject({ offset: 7, expiresAtMs: timeMs + 5000 })
  expect(stored(-1)).not.toHaveProperty('expiresAtMs')
})

test('OffsetFetch reads a limited number of groups concurrently, and responds in request order', () => {
  const groups = Array.from({ length: 150 }, (_, index) => ({
    groupId: `group-${index}`,
    memberId: null,
    topics: null,
  }))
  let step = offsetFetch.plan({ groups } as never, { version: 9, topics } as never)
  const counts = []
  for (; 'operations' in step; step = step.next()) {
    counts.push(step.operations.length)
    completeAll(step, unusedOutcome)
  }
  expect(counts).toEqual([64, 64, 22])
  expect(step).toMatchObject({ response: { groups: groups.map(({ groupId }) => ({ groupId })) } })
})
