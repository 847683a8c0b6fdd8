/** The reconciliation state of a member of a consumer group or streams group, as it is persisted. */
import { type TopicPartitions } from '../assignor/assignor.ts'
import { keysOf, partitionKey } from './topic-partitions.ts'

/**
 * A member's current assignment (Kafka's `ConsumerGroupCurrentMemberAssignment`). In state `unrevoked`, the member has
 * yet to revoke `revoking`. In state `unreleased`, other members still own partitions of its target assignment.
 */
export interface MemberProgress {
  readonly epoch: number
  readonly previousEpoch: number
  readonly state: 'stable' | 'unrevoked' | 'unreleased'
  readonly assigned: TopicPartitions
  readonly revoking: TopicPartitions
  /**
   * By `partitionKey`: the epoch since which the member has owned a partition without interruption (KIP-1251). A
   * partition without an entry counts as assigned in `epoch`.
   */
  readonly ownedSince?: ReadonlyMap<string, number> | undefined
}

/** Returns the epoch in which the member got a partition, or undefined if it does not own the partition. */
export function assignmentEpochOf(
  { epoch, assigned, revoking, ownedSince }: MemberProgress,
  topic: string,
  partition: number,
): number | undefined {
  if (![assigned, revoking].some((held) => held.get(topic)?.includes(partition) === true))
    return undefined
  return ownedSince?.get(partitionKey(topic, partition)) ?? epoch
}

/** Returns a member's next state, with the epochs in which it got the partitions that it keeps. */
export function withAssignmentEpochs(before: MemberProgress, next: MemberProgress): MemberProgress {
  const ownedSince = new Map<string, number>()
  // A partition that the member was revoking is left out: if it returns, it is a new assignment.
  const kept = new Set(keysOf(before.assigned))
  for (const key of [...keysOf(next.assigned), ...keysOf(next.revoking)]) {
    const since = before.ownedSince?.get(key) ?? before.epoch
    if (kept.has(key) && since > 0 && since < next.epoch) ownedSince.set(key, since)
  }
  return { ...next, ownedSince: ownedSince.size === 0 ? undefined : ownedSince }
}

/** The partitions of one topic, or the tasks of one subtopology, in a stored record. */
interface StoredPartitions {
  readonly partitions: readonly number[]
  /** Absent in records of older builds. */
  readonly assignmentEpochs?: readonly number[] | null
}

/** Returns the `assignmentEpochs` field of a stored record, or nothing if all are the member's epoch. */
export function storedEpochsOf(
  { epoch, ownedSince }: MemberProgress,
  topic: string,
  partitions: readonly number[],
): { readonly assignmentEpochs?: readonly number[] } {
  if (ownedSince === undefined) return {}
  return {
    assignmentEpochs: partitions.map((each) => ownedSince.get(partitionKey(topic, each)) ?? epoch),
  }
}

/** The inverse of `storedEpochsOf`. */
export function ownedSinceOf(
  memberEpoch: number,
  topics: readonly (readonly [string, StoredPartitions])[],
): Pick<MemberProgress, 'ownedSince'> {
  const ownedSince = new Map<string, number>()
  for (const [topic, { partitions, assignmentEpochs }] of topics)
    for (const [index, partition] of partitions.entries()) {
      const since = assignmentEpochs?.[index] ?? memberEpoch
      if (since !== memberEpoch) ownedSince.set(partitionKey(topic, partition), since)
    }
  return ownedSince.size === 0 ? {} : { ownedSince }
}

/** Returns a group's next epoch. As in Kafka, epoch 1 is that of a new group, before its first member has joined. */
export function nextGroupEpoch(epoch: number): number {
  return Math.max(epoch, 1) + 1
}

/** The values of Kafka's `MemberState`. */
export const memberStateNumbers = { stable: 0, unrevoked: 1, unreleased: 2 } as const

/** The inverse of `memberStateNumbers`. */
export const memberStates = ['stable', 'unrevoked', 'unreleased'] as const
