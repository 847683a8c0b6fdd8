/**
 * The stored state of the groups whose members the coordinator tracks through one heartbeat API: all types except
 * classic groups. Consumer groups are built in, and features bring the other types.
 */
import { type PersistentMap } from '../../../../base/persistent-map.ts'
import { type KeyedRecord } from '../../../state-machine/core/state-machine.ts'
import { type MemberFields } from '../heap-bytes.ts'
import {
  type ConsumerGroup,
  consumerTombstones,
  newConsumerGroup,
  replayConsumer,
} from './consumer/consumer-group.ts'
import { type MemberProgress } from './member-progress.ts'
import { type ConsumerRecord, type FeatureGroupType, type GroupRecord } from './records.ts'

export interface ModernMember extends MemberFields {
  readonly id: string
  readonly clientId: string
  readonly host: string
}

/** What the coordinator reads of a feature's group. */
interface FeatureGroupState<M> {
  readonly type: FeatureGroupType
  readonly id: string
  /** Changes when one of the group's topics is created, is deleted or gains partitions. */
  readonly topicsHash: number
  readonly members: PersistentMap<string, M>
}

/** Kafka's name for a group that is not classic. */
export type ModernGroup = ConsumerGroup | FeatureGroupState<ModernMember>

interface ReconciledMember extends ModernMember, MemberProgress {
  readonly rebalanceTimeoutMs: number
}

/** A group whose members own partitions exclusively, get them through `reconcile.ts`, and commit offsets for them. */
export type ReconciledGroup =
  | ConsumerGroup
  | (FeatureGroupState<ReconciledMember> &
      Pick<ConsumerGroup, 'epoch' | 'assignmentEpoch' | 'assignedAtMs'>)

export function isReconciled(group: object | undefined): group is ReconciledGroup {
  return group !== undefined && 'assignmentEpoch' in group
}

/**
 * How the records of one group type make up a group. The coordinator passes a format only groups and records of its own
 * type. The members are methods, so that TypeScript accepts formats of different types in one list.
 */
export interface GroupFormat<G = ModernGroup, R = GroupRecord> {
  readonly type: ModernGroup['type']
  create(groupId: string): G
  /** Returns undefined if the record deletes the group. */
  replay(group: G, record: R): G | undefined
  /** The records that delete the group but keep its offsets. */
  tombstones(group: G): readonly R[]
  /** The estimated memory of large state other than the members. */
  extraBytes?(group: G): number
}

/** A feature's format, with the encoding of its records in `__consumer_offsets`. */
export interface FeatureFormat<G = ModernGroup, R = GroupRecord> extends GroupFormat<G, R> {
  readonly type: FeatureGroupType
  encode(record: R): KeyedRecord
  /** Returns undefined for a record of another group type. */
  decode(record: KeyedRecord): R | undefined
}

export const consumerFormat: GroupFormat<ConsumerGroup, ConsumerRecord> = {
  type: 'consumer',
  create: newConsumerGroup,
  replay: replayConsumer,
  tombstones: consumerTombstones,
}

/** Returns undefined for a record that is not a feature's. */
export function formatOfRecord(
  formats: readonly FeatureFormat[],
  record: GroupRecord,
): FeatureFormat | undefined {
  return formats.find(({ type }) => record.type.startsWith(type))
}
