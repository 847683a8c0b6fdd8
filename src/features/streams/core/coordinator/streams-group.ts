/**
 * The immutable state of a streams group (KIP-1071) and the replay of its records. Members are reconciled as in a
 * consumer group, but they own tasks instead of partitions.
 *
 * Invariants: a task is active on at most one member, which keeps it until it acknowledges the revocation. A process
 * holds a task in at most one role.
 */
import { PersistentMap } from '../../../../base/persistent-map.ts'
import { type GroupState } from '../../../../protocol/core/api/consumer-groups.ts'
import { type TopologySpec } from '../../../../protocol/core/api/streams-tasks.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import { joiningProgress } from '../../../../log/coordinators/core/group/consumer/consumer-group.ts'
import { type ReconcileTarget } from '../../../../log/coordinators/core/group/reconcile.ts'
import { type MemberProgress } from '../../../../log/coordinators/core/group/member-progress.ts'
import {
  noPartitions,
  partitionKey,
} from '../../../../log/coordinators/core/group/topic-partitions.ts'
import {
  type StreamsGroupMetadata,
  type StreamsMemberMetadata,
  type StreamsRecord,
} from './records.ts'
import { parseRoleKey, taskRoles, tasksIn, roleKey } from './tasks.ts'
import { type Group } from '../../../../log/coordinators/core/group/group-state-machine.ts'
import { assignmentDelayMs } from '../../../../log/coordinators/core/group/assignment-delay.ts'
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'

/** A member's metadata and reconciliation state. */
export interface StreamsMember extends StreamsMemberMetadata, MemberProgress {
  readonly id: string
}

/** A new target assignment must be computed while `assignmentEpoch` is below `epoch`. */
export interface StreamsGroup extends StreamsGroupMetadata {
  readonly type: 'streams'
  readonly id: string
  /** Undefined until the first member has joined. */
  readonly topology: TopologySpec | undefined
  readonly assignmentEpoch: number
  readonly assignedAtMs: number
  readonly members: PersistentMap<string, StreamsMember>
  readonly targets: PersistentMap<string, TopicPartitions>
  /** Member IDs under two kinds of key: by task for the active owner, and by process and task for every role. */
  readonly holders: PersistentMap<string, string>
}

export function isStreamsGroup(group: Group | undefined): group is StreamsGroup {
  return group?.type === 'streams'
}

export function newStreamsGroup(id: string): StreamsGroup {
  return {
    type: 'streams',
    id,
    epoch: 0,
    topicsHash: 0,
    validatedTopologyEpoch: -1,
    standbyCount: 0,
    requestedStandbyCount: 0,
    topology: undefined,
    assignmentEpoch: 0,
    assignedAtMs: 0,
    members: PersistentMap.empty(),
    targets: PersistentMap.empty(),
    holders: PersistentMap.empty(),
  }
}

const unknownMetadata: StreamsMemberMetadata = {
  clientId: '',
  host: '',
  rebalanceTimeoutMs: 0,
  topologyEpoch: 0,
  processId: '',
  clientTags: {},
}

/**
 * Applies a record, and returns undefined if it deletes the group. Compaction removes superseded records, so a member's
 * current assignment may be replayed before its metadata.
 */
export function replayStreams(
  group: StreamsGroup,
  record: StreamsRecord,
): StreamsGroup | undefined {
  switch (record.type) {
    case 'streams-group':
      return record.value === undefined ? undefined : { ...group, ...record.value }
    case 'streams-topology':
      return { ...group, topology: record.value }
    case 'streams-target': {
      const { epoch, assignedAtMs } = record.value ?? { epoch: 0, assignedAtMs: 0 }
      return { ...group, assignmentEpoch: epoch, assignedAtMs }
    }
    case 'streams-member-target': {
      const { memberId, value } = record
      const { targets } = group
      return {
        ...group,
        targets: value === undefined ? targets.delete(memberId) : targets.set(memberId, value),
      }
    }
    case 'streams-member': {
      const { memberId, value } = record
      if (value === undefined) return withMember(group, memberId, undefined)
      const { epoch, previousEpoch, state, assigned, revoking, ownedSince } =
        group.members.get(memberId) ?? joiningProgress
      const progress = { epoch, previousEpoch, state, assigned, revoking, ownedSince }
      return withMember(group, memberId, { id: memberId, ...value, ...progress })
    }
    case 'streams-member-progress': {
      const { memberId, value } = record
      const before = group.members.get(memberId)
      if (before === undefined && value === undefined) return group
      const known = before ?? { id: memberId, ...unknownMetadata }
      return withMember(group, memberId, {
        ...known,
        ...(value ?? joiningProgress),
        ownedSince: value?.ownedSince,
      })
    }
  }
}

/** Sets or removes a member, and updates `holders` to match. */
function withMember(
  group: StreamsGroup,
  memberId: string,
  member: StreamsMember | undefined,
): StreamsGroup {
  let { holders } = group
  for (const key of heldBy(group.members.get(memberId))) {
    if (holders.get(key) === memberId) holders = holders.delete(key)
  }
  for (const key of heldBy(member)) holders = holders.set(key, memberId)
  const { members } = group
  const after = member === undefined ? members.delete(memberId) : members.set(memberId, member)
  return { ...group, holders, members: after }
}

/** Yields the `holders` keys of all tasks that a member owns, including those that it has yet to revoke. */
function* heldBy(member: StreamsMember | undefined): Generator<string> {
  if (member === undefined) return
  for (const held of [member.assigned, member.revoking]) {
    for (const { topic, subtopologyId, partition, role } of tasksIn(held)) {
      if (role === 'active') yield partitionKey(topic, partition)
      yield processKey(member.processId, subtopologyId, partition)
    }
  }
}

function processKey(processId: string, subtopologyId: string, partition: number): string {
  return JSON.stringify([processId, subtopologyId, partition])
}

/**
 * Returns the target towards which `reconcile` moves the member. The member can acquire a task if no other member of
 * its process holds it and, for the active role, if the task is not active elsewhere.
 */
export function streamsTarget(
  group: StreamsGroup,
  { id, processId }: StreamsMember,
): ReconcileTarget {
  const { holders, assignmentEpoch, epoch: groupEpoch } = group
  return {
    target: group.targets.get(id) ?? noPartitions,
    assignmentEpoch,
    groupEpoch,
    countsRevocations: true,
    isFree: (topic, partition) => {
      const { role, subtopologyId } = parseRoleKey(topic)
      const inProcess = holders.get(processKey(processId, subtopologyId, partition)) ?? id
      if (inProcess !== id) return false
      return role !== 'active' || holders.get(partitionKey(topic, partition)) === undefined
    },
    successorsOf: (topic) => {
      const { role, subtopologyId } = parseRoleKey(topic)
      if (role === 'active') return []
      return taskRoles.filter((one) => one !== role).map((one) => roleKey(one, subtopologyId))
    },
  }
}

/** Returns how long a pending assignment must still wait. The first one also waits for the initial rebalance delay. */
export function streamsDelayMs(group: StreamsGroup, config: GroupConfig, timeMs: number): number {
  const waitMs = Math.max(
    config['streams.assignment.interval.ms'],
    group.targets.size === 0 ? config['streams.initial.rebalance.delay.ms'] : 0,
  )
  return assignmentDelayMs(group, waitMs, timeMs)
}

/** Kafka's name for the group's state. */
export function streamsGroupState(group: StreamsGroup): GroupState {
  if (group.members.size === 0) return 'Empty'
  if (group.validatedTopologyEpoch < 0) return 'NotReady'
  if (group.epoch > group.assignmentEpoch) return 'Assigning'
  for (const { state, epoch } of group.members.values()) {
    if (state !== 'stable' || epoch !== group.assignmentEpoch) return 'Reconciling'
  }
  return 'Stable'
}
