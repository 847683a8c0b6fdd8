/**
 * Tests that the coordinator of a streams group reports why a topology cannot run, and rejects incompatible members.
 */
import { expect, test } from 'vitest'
import { type Outcome } from '../../../../src/core/api/error-code.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
  type SubtopologySpec,
} from '../../../../src/core/api/streams-groups.ts'
import { decideConsumerGroupHeartbeat } from '../../../../src/core/coordinator/group/consumer-decisions.ts'
import { planTopology } from '../../../../src/core/coordinator/streams/plan-topology.ts'
import { decideStreamsGroupHeartbeat } from '../../../../src/core/coordinator/streams/streams-decisions.ts'
import { GroupClerk } from './group-clerk.ts'

const caller = { clientId: 'c', host: 'h' }
const nothing = { active: [], standby: [], warmup: [] }

/** A stateful join of `orders` with `customers`. */
const joining: SubtopologySpec = {
  id: '0',
  sourceTopics: ['orders', 'customers'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [{ name: 'shop-rows-changelog', configs: {} }],
  copartitionGroups: [{ topics: ['orders', 'customers'], patterns: [] }],
}

function join(
  clerk: GroupClerk,
  memberId: string,
  subtopologies: readonly SubtopologySpec[] = [joining],
): Outcome<StreamsGroupHeartbeatResponse> {
  const request: StreamsGroupHeartbeatRequest = {
    groupId: 'shop',
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    owned: nothing,
    topology: { epoch: 0, subtopologies },
  }
  return clerk.do((view) => decideStreamsGroupHeartbeat(view, request, caller))
}

function problemOf(outcome: Outcome<StreamsGroupHeartbeatResponse>): string {
  return outcome.ok
    ? outcome.value.statuses.map(({ type, detail }) => `${type}: ${detail}`).join()
    : outcome.code
}

test('a topology that cannot run gets no tasks, and the status names the topics at fault', () => {
  const clerk = new GroupClerk()
  clerk.setTopic('orders', 4)
  expect(problemOf(join(clerk, 'a'))).toMatch(/^missing-source-topics: .*customers/)
  clerk.setTopic('customers', 3)
  expect(problemOf(join(clerk, 'a'))).toMatch(
    /^incorrectly-partitioned-topics: .*orders \(4 partitions\) and customers \(3 partitions\)/,
  )
  clerk.setTopic('customers', 4)
  expect(problemOf(join(clerk, 'a'))).toMatch(/^missing-internal-topics: .*shop-rows-changelog/)
  const { missingTopics } = planTopology(
    { epoch: 0, subtopologies: [joining] },
    clerk.view().topics,
  )
  expect(missingTopics).toEqual([{ name: 'shop-rows-changelog', partitionCount: 4, configs: {} }])
  clerk.setTopic('shop-rows-changelog', 4)
  const ready = join(clerk, 'a')
  expect(problemOf(ready)).toBe('')
  expect(ready).toMatchObject({ value: { assignment: { active: [{ partitions: [0, 1, 2, 3] }] } } })
  // The existing tasks keep running after a source topic gains partitions.
  clerk.setTopic('orders', 8)
  const grown = join(clerk, 'a')
  expect(problemOf(grown)).toMatch(/^incorrectly-partitioned-topics/)
  expect(grown).toMatchObject({ value: { assignment: { active: [{ partitions: [0, 1, 2, 3] }] } } })
})

test('all members must run the same topology, and consumers cannot share a group with them', () => {
  const clerk = new GroupClerk()
  for (const name of ['orders', 'customers', 'shop-rows-changelog']) clerk.setTopic(name, 2)
  join(clerk, 'a')
  expect(problemOf(join(clerk, 'b', [{ ...joining, sourceTopics: ['orders'] }]))).toBe(
    'INVALID_REQUEST',
  )
  const asConsumer = { groupId: 'shop', memberId: 'old', memberEpoch: 0, rebalanceTimeoutMs: 1000 }
  const consume = (): string | undefined =>
    clerk.errorOf((view) =>
      decideConsumerGroupHeartbeat(
        view,
        { ...asConsumer, topicNames: ['orders'] },
        { ...caller, newMemberId: '' },
      ),
    )
  expect(consume()).toBe('INCONSISTENT_GROUP_PROTOCOL')
  const leave = { groupId: 'shop', memberId: 'a', memberEpoch: -1 }
  clerk.do((view) => decideStreamsGroupHeartbeat(view, leave, caller))
  expect(consume()).toBeUndefined()
  expect(problemOf(join(clerk, 'a'))).toBe('INCONSISTENT_GROUP_PROTOCOL')
})
