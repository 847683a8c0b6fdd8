/**
 * The records that `GroupStateMachine` replays. `record-codec.ts` maps them to Kafka's encoding in
 * `__consumer_offsets`. A record without a value is a tombstone.
 */
import { type Epoch, type Offset, type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { type ClassicProtocol } from '../../../../protocol/core/api/classic-groups.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import { type MemberProgress } from './member-progress.ts'
import { type GroupType } from '../../../../protocol/core/api/consumer-groups.ts'

/** A committed offset. */
export interface StoredOffset {
  readonly offset: Offset
  readonly leaderEpoch?: Epoch | undefined
  readonly metadata: string
  readonly committedAtMs: number
  /** The group starts at the log start offset, whatever that is when it begins to consume. `offset` is 0. */
  readonly isFromStart?: true
  /** Set by old clients, which choose their own retention. */
  readonly expiresAtMs?: number
  /** Absent in records written by old Kafka brokers. */
  readonly topicId?: TopicId
  /** The offset that a mirror committed last. Other commits keep it until the topic is promoted. */
  readonly mirroredOffset?: Offset
  /** The member and sequence number of the commit, if the member numbers its commits. */
  readonly source?: { readonly memberId: string; readonly commitNumber: number }
}

/** The metadata that a member of a consumer group reports about itself. */
export interface MemberMetadata {
  readonly instanceId?: string | undefined
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly topicNames: readonly string[]
  readonly topicPattern?: string | undefined
  /**
   * Restricts `topicPattern` to the topics that this principal may read. If absent, all matching topics are included.
   */
  readonly principal?: string | undefined
  readonly rebalanceTimeoutMs: number
  readonly assignor?: string | undefined
  /** Present if the member uses the classic protocol. */
  readonly classic?: ClassicMetadata | undefined
}

/** The JoinGroup fields of a classic-protocol member in a consumer group. */
export interface ClassicMetadata {
  readonly sessionTimeoutMs: number
  readonly protocols: readonly ClassicProtocol[]
}

/** A classic group after its last rebalance. */
export interface StoredClassicGroup {
  readonly protocolType: string
  readonly generation: number
  readonly protocol?: string | undefined
  readonly leaderId?: string | undefined
  /** When the group entered this state. For an empty group, the offset retention period starts at this time. */
  readonly changedAtMs: number
  readonly members: readonly StoredClassicMember[]
}

/** A member of a classic group, with its metadata for the selected protocol. */
export interface StoredClassicMember {
  readonly memberId: string
  readonly instanceId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly rebalanceTimeoutMs: number
  readonly sessionTimeoutMs: number
  readonly metadata: Uint8Array
  readonly assignment: Uint8Array
}

/** Records of a consumer group. */
export type ConsumerRecord =
  | {
      readonly type: 'consumer-group'
      readonly groupId: string
      /** `topicsHash` changes when a subscribed topic is created or gains partitions. */
      readonly value?: { readonly epoch: number; readonly topicsHash: number }
    }
  | {
      readonly type: 'member'
      readonly groupId: string
      readonly memberId: string
      readonly value?: MemberMetadata
    }
  | {
      readonly type: 'target'
      readonly groupId: string
      readonly value?: { readonly epoch: number; readonly assignedAtMs: number }
    }
  | {
      readonly type: 'member-target'
      readonly groupId: string
      readonly memberId: string
      readonly value?: TopicPartitions
    }
  | {
      readonly type: 'member-progress'
      readonly groupId: string
      readonly memberId: string
      readonly value?: MemberProgress
    }

export type FeatureGroupType = Exclude<GroupType, 'classic' | 'consumer'>

/** A record of a feature's group. Its type begins with the type of the group. */
export interface FeatureRecord {
  readonly type: `${FeatureGroupType}-${string}`
  readonly groupId: string
  /** Present if the record is about one member. */
  readonly memberId?: string
  readonly value?: unknown
}

/** Every record of `__consumer_offsets`. */
export type GroupRecord =
  | ConsumerRecord
  | FeatureRecord
  | {
      readonly type: 'classic-group'
      readonly groupId: string
      readonly value?: StoredClassicGroup
    }
  | {
      readonly type: 'offset'
      readonly groupId: string
      readonly topic: string
      readonly partition: PartitionIndex
      readonly value?: StoredOffset
    }
  | PendingOffsetRecord
  | NegativeOffsetRecord

/**
 * A Kafka client's commit of a negative offset, which means that the group has no position. It is kept only so that
 * OffsetFetch returns it, and only counts while the partition has no committed offset.
 */
export interface NegativeOffsetRecord {
  readonly type: 'negative-offset'
  readonly groupId: string
  readonly topic: string
  readonly partition: PartitionIndex
  readonly value?: Pick<StoredOffset, 'leaderEpoch' | 'metadata' | 'committedAtMs'> & {
    readonly offset: number
    readonly topicId: TopicId
  }
}

/** An offset that takes effect when its producer's transaction commits. */
export interface PendingOffsetRecord {
  readonly type: 'pending-offset'
  readonly producerId: number
  /** The producer epoch of the transaction. Absent in tombstones and in records of older builds. */
  readonly producerEpoch?: number
  /**
   * Epoch of the transaction coordinator that verified the transaction. Absent if that coordinator did not report it.
   */
  readonly coordinatorEpoch?: number
  readonly groupId: string
  readonly topic: string
  readonly partition: PartitionIndex
  readonly value?: StoredOffset
}
