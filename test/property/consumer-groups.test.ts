/**
 * Properties of the consumer group protocol (KIP-848) while members join, leave, time out and lose responses, and
 * topics change. The simulated members behave like real ones: they revoke partitions before they acknowledge a new
 * assignment.
 */
import { expect, test } from 'vitest'
import { type Random, seededRandom } from '../../src/base/random.ts'
import { type TopicPartitions } from '../../src/log/coordinators/core/assignor/assignor.ts'
import { decideConsumerGroupHeartbeat } from '../../src/log/coordinators/core/group/consumer/consumer-rules.ts'
import { decideRemoveMember } from '../../src/log/coordinators/core/group/group-admin.ts'
import { consumerGroupState } from '../../src/log/coordinators/core/group/consumer/consumer-group.ts'
import { GroupStateMachine } from '../../src/log/coordinators/core/group/group-state-machine.ts'
import {
  fromList,
  keysOf,
  union,
  noPartitions,
  toList,
  without,
} from '../../src/log/coordinators/core/group/topic-partitions.ts'
import { CoordinatorFixture, formats } from '../unit/log/coordinators/core/coordinator-fixture.ts'

class Member {
  readonly id: string
  readonly topicNames: readonly string[]
  readonly assignor: string | undefined
  epoch = 0
  owned: TopicPartitions = noPartitions
  #assigned: TopicPartitions = noPartitions
  #reported: TopicPartitions = noPartitions
  #hasLostResponse = true

  constructor(id: string, topicNames: readonly string[], assignor: string | undefined) {
    this.id = id
    this.topicNames = topicNames
    this.assignor = assignor
  }

  /** Revokes the partitions that the member lost, and takes the new ones. */
  reconcile(): void {
    this.owned = this.#assigned
  }

  heartbeat(coordinator: CoordinatorFixture, isResponseLost: boolean): void {
    // Assigned partitions that the member may take at any moment are reported as owned, because it would not learn of
    // their revocation in time.
    const kept = union(this.owned, without(this.#assigned, this.owned))
    const isFull = this.#hasLostResponse || this.epoch === 0
    const outcome = coordinator.execute((view) =>
      decideConsumerGroupHeartbeat(
        view,
        {
          groupId: 'g',
          memberId: this.id,
          memberEpoch: this.epoch,
          ...(isFull && { rebalanceTimeoutMs: 1000, topicNames: this.topicNames }),
          ...(isFull && this.assignor !== undefined && { assignor: this.assignor }),
          ...((isFull || kept !== this.#reported) && { owned: toList(kept) }),
        },
        { clientId: 'c', host: 'h', newMemberId: 'unused' },
      ),
    )
    this.#hasLostResponse = isResponseLost
    if (isResponseLost) return
    this.#reported = kept
    if (outcome.ok) {
      const { memberEpoch, assignment } = outcome.value
      this.epoch = memberEpoch
      if (assignment !== undefined) this.#assigned = fromList(assignment)
      return
    }
    expect(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID']).toContain(outcome.code)
    this.epoch = 0
    this.#assigned = noPartitions
    this.owned = noPartitions
  }
}

function checkOwners(members: Iterable<Member>): void {
  const owners = new Map<string, string>()
  for (const { id, owned } of members) {
    for (const key of keysOf(owned)) {
      if (owners.has(key)) expect.fail(`${key} belongs to ${owners.get(key) ?? ''} and to ${id}`)
      owners.set(key, id)
    }
  }
}

const topics = ['a', 'b', 'c'] as const

function randomStep(
  coordinator: CoordinatorFixture,
  members: Map<string, Member>,
  random: Random,
): void {
  const all = [...members.values()]
  const member = all[random.below(Math.max(all.length, 1))]
  const dice = random.below(100)
  if (member === undefined || dice < 6) {
    const id = `m${coordinator.records.length}`
    const names = topics.filter(() => random.below(3) > 0)
    const assignor = [undefined, 'uniform', 'range'][random.below(3)]
    members.set(id, new Member(id, names.length === 0 ? ['a'] : names, assignor))
  } else if (dice < 10) {
    members.delete(member.id)
    const leave = { groupId: 'g', memberId: member.id, memberEpoch: -1 }
    const caller = { clientId: 'c', host: 'h', newMemberId: '' }
    coordinator.execute((view) => decideConsumerGroupHeartbeat(view, leave, caller))
  } else if (dice < 13) {
    members.delete(member.id)
    coordinator.execute((view) => decideRemoveMember(view, 'g', member.id))
  } else if (dice < 15) {
    coordinator.setTopic(topics[random.below(3)] ?? 'a', 1 + random.below(9))
  } else if (dice < 55) member.reconcile()
  else member.heartbeat(coordinator, random.below(5) === 0)
}

test('no partition ever has two owners, and all are assigned once the group is stable', () => {
  for (let seed = 0; seed < 100; seed++) {
    const random = seededRandom(`groups-${seed}`)
    const coordinator = new CoordinatorFixture()
    for (const name of topics) coordinator.setTopic(name, 1 + random.below(7))
    const members = new Map<string, Member>()
    for (let step = 0; step < 150; step++) {
      randomStep(coordinator, members, random)
      checkOwners(members.values())
    }
    for (let round = 0; round < 12; round++) {
      for (const member of members.values()) {
        member.heartbeat(coordinator, false)
        member.reconcile()
        checkOwners(members.values())
      }
    }
    const group = coordinator.groups.group('g')
    if (members.size === 0 || group?.type !== 'consumer') continue
    expect(consumerGroupState(group), `seed ${seed}`).toBe('Stable')
    const read = [...members.values()].flatMap(({ owned }) => [...keysOf(owned)])
    const counts = [...coordinator.view().topics.partitionCounts(group).values()]
    expect(read.length, `seed ${seed}`).toBe(counts.reduce((sum, count) => sum + count, 0))
  }
})

test('replaying only the newest record of each key gives the same group state as replaying all records', () => {
  const random = seededRandom('compacted')
  const coordinator = new CoordinatorFixture()
  for (const name of topics) coordinator.setTopic(name, 5)
  const members = new Map<string, Member>()
  for (let step = 0; step < 400; step++) randomStep(coordinator, members, random)
  const newest = new Map<string, (typeof coordinator.records)[number]>()
  for (const record of coordinator.records) {
    const key = JSON.stringify({ ...record, value: undefined })
    newest.delete(key)
    newest.set(key, record)
  }
  const compacted = new GroupStateMachine(formats)
  for (const record of newest.values()) compacted.replay(record)
  expect(compacted.group('g')).toEqual(coordinator.groups.group('g'))
})
