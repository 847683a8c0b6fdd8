/**
 * AlterPartition: a partition leader proposes an ISR change to the controller. See KIP-497, KIP-841, KIP-903 and
 * KIP-966.
 */
import {
  brokerEpoch,
  epoch,
  error,
  flag,
  list,
  trueOrAbsent,
  nodeId,
  optional,
  partition,
  partitionEpoch,
  shape,
  topicId,
  type Value,
} from './shape.ts'
import { isNode } from './guards.ts'
import { notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/**
 * The ISR that a leader proposes. Each member has the broker epoch that the leader saw in its fetch requests (KIP-903).
 */
export const partitionAlteration = shape({
  topicId,
  partition,
  /** The caller's leader epoch. */
  leaderEpoch: epoch,
  /** The caller's partition epoch. A mismatch is rejected. */
  partitionEpoch,
  /** The proposed ISR. */
  newIsr: list(
    shape({
      brokerId: nodeId,
      /** The broker epoch in the replica's fetch requests. */
      brokerEpoch,
    }),
  ),
  /**
   * The leader resigns because its log has failed or cannot be repaired, or because no follower can fetch from it. The
   * controller elects another leader, or the same one at a higher epoch, and removes it from the ISR if another replica
   * can lead.
   */
  resigns: flag,
  /**
   * Only with `resigns`: the leader's log has all committed records, although its disk may be full, so it may be
   * elected again from the ELR. Without it, the log is treated as unclean.
   */
  hasAll: optional(trueOrAbsent),
  /** An ISR or ELR member that has lost committed records to corruption. It is no longer eligible to lead. */
  lacking: optional(nodeId),
  /** The target replicas of the reassignment have an intact copy of every record that a removed replica may have. */
  isVerified: optional(trueOrAbsent),
})
export type PartitionAlteration = Value<typeof partitionAlteration>

export const alterPartition = defineOperation({
  service: 'Controller',
  handledBy: 'active-controller',
  /** Changes for several partitions with the same leader. */
  request: shape({
    /** Node ID of the leader. */
    brokerId: nodeId,
    brokerEpoch,
    partitions: list(partitionAlteration),
  }),
  /**
   * The new partition states, in request order. The leader applies them only when they appear in the committed metadata
   * image.
   */
  response: shape({
    partitions: list(
      shape({
        topicId,
        partition,
        error: optional(error),
        /** Node ID of the leader. Absent if there is none. */
        leader: optional(nodeId),
        leaderEpoch: epoch,
        isr: list(nodeId),
        partitionEpoch,
      }),
    ),
  }),
  permission: isNode,
  audit: notAudited,
})
export type AlterPartitionRequest = Value<typeof alterPartition.request>
export type AlterPartitionResponse = Value<typeof alterPartition.response>
