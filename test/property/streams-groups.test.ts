/**
 * Properties of the streams group protocol (KIP-1071) while members join, leave, time out and lose responses, and
 * internal topics are created. The simulated members behave like real ones: they revoke tasks before they acknowledge a
 * new assignment.
 */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../src/base/id.ts'
import { type Random, seededRandom } from '../../src/base/random.ts'
import {
  type SubtopologySpec,
  type TopologySpec,
} from '../../src/protocol/core/api/streams-tasks.ts'
import { type TopicPartitions } from '../../src/log/coordinators/core/assignor/assignor.ts'
import { decideRemoveMember } from '../../src/log/coordinators/core/group/group-admin.ts'
import { GroupStateMachine } from '../../src/log/coordinators/core/group/group-state-machine.ts'
import {
  areSamePartitions,
  noPartitions,
} from '../../src/log/coordinators/core/group/topic-partitions.ts'
import { decideStreamsGroupHeartbeat } from '../../src/features/streams/core/coordinator/streams-decisions.ts'
import { streamsGroupState } from '../../src/features/streams/core/coordinator/streams-group.ts'
import {
  fromTaskSets,
  taskName,
  tasksIn,
  toTaskSets,
} from '../../src/features/streams/core/coordinator/tasks.ts'
import {
  CoordinatorFixture,
  codec,
  formats,
} from '../unit/log/coordinators/core/coordinator-fixture.ts'

const blank = {
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [],
  copartitionGroups: [],
} as const

const subtopologies: readonly SubtopologySpec[] = [
  { ...blank, id: '0', sourceTopics: ['a'], repartitionSinkTopics: ['g-words-repartition'] },
  {
    ...blank,
    id: '1',
    sourceTopics: [],
    repartitionSourceTopics: [{ name: 'g-words-repartition', configs: {} }],
    changelogTopics: [{ name: 'g-counts-changelog', configs: { 'cleanup.policy': 'compact' } }],
  },
  {
    ...blank,
    id: '2',
    sourceTopics: ['b'],
    changelogTopics: [{ name: 'g-b-changelog', configs: {} }],
  },
]
const topology: TopologySpec = { epoch: 0, subtopologies }
const caller = { clientId: 'c', host: 'h' }

class Member {
  readonly id: string
  readonly processId: string
  epoch = 0
  owned: TopicPartitions = noPartitions
  #assigned: TopicPartitions = noPartitions
  #reported: TopicPartitions | undefined
  /** The changelog offset of each local store, by task. A store remains when its task moves to another member. */
  readonly #stores = new Map<string, number>()

  constructor(id: string, processId: string) {
    this.id = id
    this.processId = processId
  }

  /** Revokes the tasks that the member lost, and takes the new ones. */
  reconcile(): void {
    this.owned = this.#assigned
    for (const task of tasksIn(this.owned)) {
      if (task.role === 'active') this.#stores.set(taskName(task), 20_000)
    }
  }

  /** Lets the member's standby and warm-up tasks catch up. */
  catchUp(): void {
    for (const task of tasksIn(this.owned)) this.#stores.set(taskName(task), 20_000)
  }

  heartbeat(coordinator: CoordinatorFixture, isResponseLost: boolean): void {
    // Assigned tasks that the member may take at any moment are reported as owned, because it would not learn of their
    // revocation in time.
    const kept = fromTaskSets(merged(toTaskSets(this.owned), toTaskSets(this.#assigned)))
    const isFull = this.#reported === undefined || this.epoch === 0
    const request = {
      groupId: 'g',
      memberId: this.id,
      memberEpoch: this.epoch,
      ...(isFull && { rebalanceTimeoutMs: 1000, topology, processId: this.processId }),
      ...((isFull || !areSamePartitions(kept, this.#reported ?? noPartitions)) && {
        owned: toTaskSets(kept),
      }),
      ...(isFull &&
        coordinator.config['streams.num.standby.replicas'] === undefined && { standbyCount: 1 }),
      taskOffsets: Array.from(this.#stores, ([name, offset]) => {
        const [subtopologyId = '', partition] = name.split('_')
        return { subtopologyId, partition: partitionIndex(Number(partition)), offset }
      }),
    }
    coordinator.storeReports.record(request)
    const outcome = coordinator.execute((view) =>
      decideStreamsGroupHeartbeat(view, request, caller),
    )
    this.#reported = isResponseLost ? undefined : kept
    if (isResponseLost) return
    if (outcome.ok) {
      const { memberEpoch, assignment } = outcome.value
      this.epoch = memberEpoch
      if (assignment !== undefined) this.#assigned = fromTaskSets(assignment)
      return
    }
    expect(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID']).toContain(outcome.code)
    this.epoch = 0
    this.#assigned = noPartitions
    this.owned = noPartitions
  }
}

function merged(...sets: readonly ReturnType<typeof toTaskSets>[]): ReturnType<typeof toTaskSets> {
  return {
    active: sets.flatMap(({ active }) => active),
    standby: sets.flatMap(({ standby }) => standby),
    warmup: sets.flatMap(({ warmup }) => warmup),
  }
}

/** Checks that no task is active on two members. */
function checkOwners(members: Iterable<Member>): void {
  const owners = new Map<string, string>()
  for (const { id, owned } of members) {
    for (const task of tasksIn(owned)) {
      const name = taskName(task)
      if (task.role !== 'active') continue
      if (owners.has(name)) expect.fail(`${name} belongs to ${owners.get(name) ?? ''} and to ${id}`)
      owners.set(name, id)
    }
  }
}

/** Creates the application's internal topics, as the coordinator would request. */
function createInternalTopics(
  coordinator: CoordinatorFixture,
  counts: { readonly a: number; readonly b: number },
): void {
  coordinator.setTopic('g-words-repartition', counts.a)
  coordinator.setTopic('g-counts-changelog', counts.a)
  coordinator.setTopic('g-b-changelog', counts.b)
}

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
    const processId = random.below(4) === 0 ? (member?.processId ?? id) : id
    members.set(id, new Member(id, processId))
  } else if (dice < 10) {
    members.delete(member.id)
    const leave = { groupId: 'g', memberId: member.id, memberEpoch: -1 }
    coordinator.execute((view) => decideStreamsGroupHeartbeat(view, leave, caller))
    coordinator.storeReports.forget('g', member.id)
  } else if (dice < 13) {
    members.delete(member.id)
    coordinator.execute((view) => decideRemoveMember(view, 'g', member.id))
    coordinator.storeReports.forget('g', member.id)
  } else if (dice < 20) member.catchUp()
  else if (dice < 55) member.reconcile()
  else member.heartbeat(coordinator, random.below(5) === 0)
}

/** With this config, the members request no standbys themselves, like Kafka Streams. */
const configured = {
  'streams.num.standby.replicas': 1,
  'streams.assignment.interval.ms': 1000,
  'streams.initial.rebalance.delay.ms': 3000,
}

test('no task ever has two owners, and a stable group runs all tasks with standbys in other processes', () => {
  for (let seed = 0; seed < 16; seed++) {
    const random = seededRandom(`streams-groups-${seed}`)
    const coordinator = new CoordinatorFixture()
    if (seed % 2 === 1) coordinator.config = configured
    const counts = { a: 1 + random.below(7), b: 1 + random.below(7) }
    coordinator.setTopic('a', counts.a)
    coordinator.setTopic('b', counts.b)
    const members = new Map<string, Member>()
    for (let step = 0; step < 150; step++) {
      if (step === 20) createInternalTopics(coordinator, counts)
      coordinator.timeMs += 100
      randomStep(coordinator, members, random)
      checkOwners(members.values())
    }
    for (let round = 0; round < 16; round++) {
      coordinator.timeMs += 1000
      for (const member of members.values()) {
        member.heartbeat(coordinator, false)
        member.reconcile()
        member.catchUp()
        checkOwners(members.values())
      }
    }
    const group = coordinator.groups.group('g')
    if (members.size === 0 || group?.type !== 'streams') continue
    expect(streamsGroupState(group), `seed ${seed}`).toBe('Stable')
    const tasks = [...members.values()].flatMap(({ owned }) => [...tasksIn(owned)])
    const running = tasks.filter(({ role }) => role === 'active')
    expect(running.length, `seed ${seed}`).toBe(2 * counts.a + counts.b)
    const processCount = new Set([...members.values()].map(({ processId }) => processId)).size
    const standbys = tasks.filter(({ role }) => role === 'standby')
    expect(standbys.length, `seed ${seed}`).toBe(processCount > 1 ? counts.a + counts.b : 0)
    expect(tasks.filter(({ role }) => role === 'warmup')).toEqual([])
  }
})

test('replaying only the newest record of each key, in Kafka’s format, gives the same group as replaying all records', () => {
  const random = seededRandom('compacted-streams')
  const coordinator = new CoordinatorFixture()
  coordinator.config = { 'streams.num.standby.replicas': 1 }
  coordinator.setTopic('a', 5)
  coordinator.setTopic('b', 3)
  createInternalTopics(coordinator, { a: 5, b: 3 })
  const members = new Map<string, Member>()
  for (let step = 0; step < 400; step++) randomStep(coordinator, members, random)
  const newest = new Map<string, (typeof coordinator.records)[number]>()
  for (const record of coordinator.records) {
    const key = JSON.stringify({ ...record, value: undefined })
    newest.delete(key)
    newest.set(key, record)
  }
  const compacted = new GroupStateMachine(formats)
  for (const record of newest.values()) {
    const read = codec.decode(codec.encode(record))
    if (read !== undefined) compacted.replay(read)
  }
  expect(compacted.group('g')).toEqual(coordinator.groups.group('g'))
})
