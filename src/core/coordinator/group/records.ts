/**
 * The records of groups that `Groups` replays. In `__consumer_offsets` they have Kafka's own encoding
 * (`record-codec.ts`). A record without a value deletes the value of its key.
 */
import { type Epoch, type Offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type ClassicProtocol } from '../../api/classic-groups.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import { type MemberProgress } from './member-progress.ts'
import { type StreamsRecord } from '../streams/records.ts'
import { type ShareRecord } from '../share/share-group.ts'

/** A committed offset. */
export interface StoredOffset {
  readonly offset: Offset
  readonly leaderEpoch?: Epoch | undefined
  readonly metadata: string
  readonly committedAtMs: number
  /** The group begins at the start of the log, wherever that is then; `offset` is 0. */
  readonly isFromStart?: true
  /** Set by old clients, which choose their own retention. */
  readonly expiresAtMs?: number
  /** Id of the topic that the offset is for; absent in records of old Kafka brokers. */
  readonly topicId?: TopicId
  /** The offset that a mirror committed last. Other commits keep it until the topic is promoted. */
  readonly mirroredOffset?: Offset
  /** The commit that stored it, if its member numbers its commits. */
  readonly source?: { readonly memberId: string; readonly commitNumber: number }
}

/** The fields that a member of a consumer group sends about itself. */
export interface MemberMetadata {
  readonly instanceId?: string | undefined
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly topicNames: readonly string[]
  readonly topicPattern?: string | undefined
  /** The pattern stands for those topics alone that this principal may read. Absent: for all that match. */
  readonly principal?: string | undefined
  readonly rebalanceTimeoutMs: number
  readonly assignor?: string | undefined
  /** Present when the member speaks the classic protocol. */
  readonly classic?: ClassicMetadata | undefined
}

/** The fields of a JoinGroup request, for a member of a consumer group that speaks the classic protocol. */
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
  /** When the group got into this state. Offsets of an empty group expire from then on. */
  readonly changedAtMs: number
  readonly members: readonly StoredClassicMember[]
}

/** A member of a classic group, with its metadata for the protocol that was chosen. */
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
      /** `topicsHash` changes when a topic that members subscribe to is made or gets more partitions. */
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

/** Every record of `__consumer_offsets`. */
export type GroupRecord =
  | ConsumerRecord
  | StreamsRecord
  | ShareRecord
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

/** An offset that is committed when its producer's transaction is. */
export interface PendingOffsetRecord {
  readonly type: 'pending-offset'
  readonly producerId: number
  /** In which the transaction is written; absent in records of older builds, and where there is no value. */
  readonly producerEpoch?: number
  /** Epoch of the transaction coordinator that had the transaction open; absent if that one did not report it. */
  readonly coordinatorEpoch?: number
  readonly groupId: string
  readonly topic: string
  readonly partition: PartitionIndex
  readonly value?: StoredOffset
}
