/**
 * The immutable state of a consumer group (KIP-848) and the replay of its records. With each heartbeat, the coordinator
 * moves a member towards its target assignment: the member first revokes partitions, then acquires new ones.
 *
 * Invariants: a partition has at most one owner, which keeps it until it acknowledges the revocation. No member epoch
 * exceeds the group epoch.
 */
import { PersistentMap } from '../../../../../base/persistent-map.ts'
import { type GroupState } from '../../../../../protocol/core/api/consumer-groups.ts'
import { type TopicPartitions } from '../../assignor/assignor.ts'
import { type ReconcileTarget } from '../reconcile.ts'
import { type MemberProgress } from '../member-progress.ts'
import { type ConsumerRecord, type MemberMetadata } from '../records.ts'
import { keysOf, noPartitions, partitionKey } from '../topic-partitions.ts'

/** A member's metadata and reconciliation state. */
export interface ConsumerMember extends MemberMetadata, MemberProgress {
  readonly id: string
}

export interface ConsumerGroup {
  readonly type: 'consumer'
  readonly id: string
  /** The group epoch. It increases whenever the members, subscriptions or topics change. */
  readonly epoch: number
  readonly topicsHash: number
  /** Epoch of the latest target assignment. If it is below `epoch`, a new assignment must be computed. */
  readonly assignmentEpoch: number
  readonly assignedAtMs: number
  readonly members: PersistentMap<string, ConsumerMember>
  readonly targets: PersistentMap<string, TopicPartitions>
  /** The ID of the member that owns each partition, keyed by `partitionKey`. */
  readonly owners: PersistentMap<string, string>
}

export function newConsumerGroup(id: string): ConsumerGroup {
  return {
    type: 'consumer',
    id,
    epoch: 0,
    topicsHash: 0,
    assignmentEpoch: 0,
    assignedAtMs: 0,
    members: PersistentMap.empty(),
    targets: PersistentMap.empty(),
    owners: PersistentMap.empty(),
  }
}

/** The initial state of a joining member, which owns no partitions. */
export const joiningProgress: MemberProgress = {
  epoch: 0,
  previousEpoch: 0,
  state: 'stable',
  assigned: noPartitions,
  revoking: noPartitions,
}

const unknownMetadata: MemberMetadata = {
  clientId: '',
  host: '',
  topicNames: [],
  rebalanceTimeoutMs: 0,
}

/**
 * Applies a record, and returns undefined if it deletes the group. Compaction removes superseded records, so a member's
 * current assignment may be replayed before its metadata.
 */
export function replayConsumer(
  group: ConsumerGroup,
  record: ConsumerRecord,
): ConsumerGroup | undefined {
  switch (record.type) {
    case 'consumer-group':
      return record.value === undefined ? undefined : { ...group, ...record.value }
    case 'target': {
      const { epoch, assignedAtMs } = record.value ?? { epoch: 0, assignedAtMs: 0 }
      return { ...group, assignmentEpoch: epoch, assignedAtMs }
    }
    case 'member-target': {
      const { memberId, value } = record
      const { targets } = group
      return {
        ...group,
        targets: value === undefined ? targets.delete(memberId) : targets.set(memberId, value),
      }
    }
    case 'member':
      return replayMember(group, record.memberId, record.value)
    case 'member-progress':
      return replayProgress(group, record.memberId, record.value)
  }
}

function replayMember(
  group: ConsumerGroup,
  memberId: string,
  value: MemberMetadata | undefined,
): ConsumerGroup {
  const { members } = group
  const { epoch, previousEpoch, state, assigned, revoking, ownedSince } =
    members.get(memberId) ?? joiningProgress
  if (value === undefined) {
    return { ...replayProgress(group, memberId, undefined), members: members.delete(memberId) }
  }
  const progress = { epoch, previousEpoch, state, assigned, revoking, ownedSince }
  const member = { id: memberId, ...value, ...progress }
  return { ...group, members: members.set(memberId, member) }
}

function replayProgress(
  group: ConsumerGroup,
  memberId: string,
  value: MemberProgress | undefined,
): ConsumerGroup {
  const before = group.members.get(memberId)
  if (before === undefined && value === undefined) return group
  const progress = value ?? joiningProgress
  let owners = group.owners
  for (const held of [before?.assigned, before?.revoking]) {
    for (const key of keysOf(held ?? noPartitions)) {
      if (owners.get(key) === memberId) owners = owners.delete(key)
    }
  }
  for (const held of [progress.assigned, progress.revoking]) {
    for (const key of keysOf(held)) owners = owners.set(key, memberId)
  }
  const member = {
    ...(before ?? { id: memberId, ...unknownMetadata }),
    ...progress,
    ownedSince: progress.ownedSince,
  }
  return { ...group, owners, members: group.members.set(memberId, member) }
}

/** Returns the member that owns a partition, including a member that has yet to revoke it. */
export function ownerOf(
  group: ConsumerGroup,
  topic: string,
  partition: number,
): string | undefined {
  return group.owners.get(partitionKey(topic, partition))
}

/** Returns the target towards which `reconcile` moves the member. */
export function consumerTarget(group: ConsumerGroup, { id }: ConsumerMember): ReconcileTarget {
  return {
    target: group.targets.get(id) ?? noPartitions,
    assignmentEpoch: group.assignmentEpoch,
    groupEpoch: group.epoch,
    // A partition that the member has just revoked can return to it at once.
    isFree: (topic, partition) => (ownerOf(group, topic, partition) ?? id) === id,
  }
}

/** Returns the static member with this instance ID. */
export function staticMember(group: ConsumerGroup, instanceId: string): ConsumerMember | undefined {
  for (const member of group.members.values()) {
    if (member.instanceId === instanceId) return member
  }
  return undefined
}

/** Kafka's name for the group's state. */
export function consumerGroupState(group: ConsumerGroup): GroupState {
  if (group.members.size === 0) return 'Empty'
  if (group.epoch > group.assignmentEpoch) return 'Assigning'
  for (const { state, epoch } of group.members.values()) {
    if (state !== 'stable' || epoch !== group.assignmentEpoch) return 'Reconciling'
  }
  return 'Stable'
}

/** The records that delete the group but keep its offsets. */
export function consumerTombstones({
  id: groupId,
  members,
}: ConsumerGroup): readonly ConsumerRecord[] {
  const ofMembers = members.keys().flatMap((memberId): readonly ConsumerRecord[] => [
    { type: 'member-progress', groupId, memberId },
    { type: 'member-target', groupId, memberId },
    { type: 'member', groupId, memberId },
  ])
  return [...ofMembers, { type: 'target', groupId }, { type: 'consumer-group', groupId }]
}
