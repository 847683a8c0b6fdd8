/**
 * Tests that the coordinator of a streams group reports why a topology cannot run, and rejects incompatible members.
 */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../../../src/base/id.ts'
import { type Outcome } from '../../../../../../src/protocol/core/api/error-code.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
} from '../../../../../../src/features/streams/core/api/streams-groups.ts'
import { type SubtopologySpec } from '../../../../../../src/protocol/core/api/streams-tasks.ts'
import { decideConsumerGroupHeartbeat } from '../../../../../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { planTopology } from '../../../../../../src/features/streams/core/coordinator/plan-topology.ts'
import { decideStreamsGroupHeartbeat } from '../../../../../../src/features/streams/core/coordinator/streams-decisions.ts'
import { tasksIn } from '../../../../../../src/features/streams/core/coordinator/tasks.ts'
import { CoordinatorFixture } from '../../../../log/coordinators/core/coordinator-fixture.ts'
import { isStreamsGroup } from '../../../../../../src/features/streams/core/coordinator/streams-group.ts'

const caller = { clientId: 'c', host: 'h' }
const noTasks = { active: [], standby: [], warmup: [] }

/** A stateful join of `orders` with `customers`. */
const joinSubtopology: SubtopologySpec = {
  id: '0',
  sourceTopics: ['orders', 'customers'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [{ name: 'shop-rows-changelog', configs: {} }],
  copartitionGroups: [{ topics: ['orders', 'customers'], patterns: [] }],
}

function join(
  fixture: CoordinatorFixture,
  memberId: string,
  subtopologies: readonly SubtopologySpec[] = [joinSubtopology],
): Outcome<StreamsGroupHeartbeatResponse> {
  const request: StreamsGroupHeartbeatRequest = {
    groupId: 'shop',
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    owned: noTasks,
    topology: { epoch: 0, subtopologies },
  }
  return fixture.execute((view) => decideStreamsGroupHeartbeat(view, request, caller))
}

function problemOf(outcome: Outcome<StreamsGroupHeartbeatResponse>): string {
  return outcome.ok
    ? outcome.value.statuses.map(({ type, detail }) => `${type}: ${detail}`).join()
    : outcome.code
}

test('a topology that cannot run gets no tasks, and the status names the topics at fault', () => {
  const fixture = new CoordinatorFixture()
  fixture.setTopic('orders', 4)
  expect(problemOf(join(fixture, 'a'))).toMatch(/^missing-source-topics: .*customers/)
  fixture.setTopic('customers', 3)
  expect(problemOf(join(fixture, 'a'))).toMatch(
    /^incorrectly-partitioned-topics: .*orders \(4 partitions\) and customers \(3 partitions\)/,
  )
  fixture.setTopic('customers', 4)
  expect(problemOf(join(fixture, 'a'))).toMatch(/^missing-internal-topics: .*shop-rows-changelog/)
  const { missingTopics } = planTopology(
    { epoch: 0, subtopologies: [joinSubtopology] },
    fixture.view().topics,
  )
  expect(missingTopics).toEqual([{ name: 'shop-rows-changelog', partitionCount: 4, configs: {} }])
  fixture.setTopic('shop-rows-changelog', 4)
  const ready = join(fixture, 'a')
  expect(problemOf(ready)).toBe('')
  expect(ready).toMatchObject({ value: { assignment: { active: [{ partitions: [0, 1, 2, 3] }] } } })
  // The existing tasks keep running after a source topic gains partitions.
  fixture.setTopic('orders', 8)
  const grown = join(fixture, 'a')
  expect(problemOf(grown)).toMatch(/^incorrectly-partitioned-topics/)
  expect(grown).toMatchObject({ value: { assignment: { active: [{ partitions: [0, 1, 2, 3] }] } } })
})

test('all members must run the same topology, and consumers cannot share a group with them', () => {
  const fixture = new CoordinatorFixture()
  for (const name of ['orders', 'customers', 'shop-rows-changelog']) fixture.setTopic(name, 2)
  join(fixture, 'a')
  expect(problemOf(join(fixture, 'b', [{ ...joinSubtopology, sourceTopics: ['orders'] }]))).toBe(
    'INVALID_REQUEST',
  )
  const asConsumer = { groupId: 'shop', memberId: 'old', memberEpoch: 0, rebalanceTimeoutMs: 1000 }
  const consume = (): string | undefined =>
    fixture.errorOf((view) =>
      decideConsumerGroupHeartbeat(
        view,
        { ...asConsumer, topicNames: ['orders'] },
        { ...caller, newMemberId: '' },
      ),
    )
  expect(consume()).toBe('INCONSISTENT_GROUP_PROTOCOL')
  const leave = { groupId: 'shop', memberId: 'a', memberEpoch: -1 }
  fixture.execute((view) => decideStreamsGroupHeartbeat(view, leave, caller))
  expect(consume()).toBeUndefined()
  expect(problemOf(join(fixture, 'a'))).toBe('INCONSISTENT_GROUP_PROTOCOL')
})

test('a topology counts toward the memory of the groups, until it is replaced', () => {
  const fixture = new CoordinatorFixture()
  const changelogTopics = [{ name: 'shop-rows-changelog', configs: { large: 'x'.repeat(30_000) } }]
  join(fixture, 'a', [{ ...joinSubtopology, changelogTopics }])
  expect(fixture.groups.bytes()).toBeGreaterThan(30_000)
  join(fixture, 'a')
  expect(fixture.groups.bytes()).toBeLessThan(10_000)
})

test('Kafka Streams keeps its running tasks, although it reports offsets only for its other tasks', () => {
  const fixture = new CoordinatorFixture()
  for (const name of ['orders', 'customers', 'shop-rows-changelog']) fixture.setTopic(name, 2)
  const joinWithOffsets = (memberId: string, partitions: readonly number[]): void => {
    const request: StreamsGroupHeartbeatRequest = {
      groupId: 'shop',
      memberId,
      memberEpoch: 0,
      processId: memberId,
      rebalanceTimeoutMs: 1000,
      owned: noTasks,
      topology: { epoch: 0, subtopologies: [joinSubtopology] },
      isKafkaClient: true,
      taskOffsets: partitions.map((at) => ({
        subtopologyId: '0',
        partition: partitionIndex(at),
        offset: 50_000,
      })),
    }
    fixture.storeReports.record(request)
    expect(
      problemOf(fixture.execute((view) => decideStreamsGroupHeartbeat(view, request, caller))),
    ).toBe('')
  }
  const targetRolesOf = (memberId: string): readonly string[] => {
    const group = fixture.groups.group('shop')
    const target = isStreamsGroup(group) ? group.targets.get(memberId) : undefined
    return Array.from(tasksIn(target ?? new Map()), ({ role }) => role)
  }
  joinWithOffsets('running', [])
  joinWithOffsets('with-old-state', [0, 1])
  expect(['running', 'with-old-state'].map(targetRolesOf)).toEqual([['active'], ['active']])
})
