/** A leader's change of its ISR. Sources: KIP-497, KIP-841, KIP-903, KIP-966. */
import {
  brokerEpoch,
  epoch,
  error,
  flag,
  list,
  mark,
  nodeId,
  optional,
  partition,
  partitionEpoch,
  shape,
  topicId,
  type Value,
} from './shape.ts'

/** The ISR that a leader proposes, each member with the broker epoch of the fetches it saw. */
export const partitionAlteration = shape({
  topicId,
  partition,
  leaderEpoch: epoch,
  partitionEpoch,
  newIsr: list(shape({ brokerId: nodeId, brokerEpoch })),
  /**
   * The leader's own log failed or is corrupt, or no follower gets records from it: elect another (or the same under a
   * higher epoch), and take it out of the ISR when another can lead.
   */
  resigns: flag,
  /**
   * With `resigns`: the leader's log has all that is committed, though its disk may be full. It may lead again later,
   * by the ELR. Absent from brokers that do not tell: then the log counts as unclean.
   */
  hasAll: optional(mark),
  /** A member of ISR or ELR that turned out to lack committed records: its bytes were damaged. It may lead no more. */
  lacking: optional(nodeId),
})
export type PartitionAlteration = Value<typeof partitionAlteration>

export const alterPartition = {
  /** Several partitions of one leader. */
  request: shape({ brokerId: nodeId, brokerEpoch, partitions: list(partitionAlteration) }),
  /** In the request's order; the new state, which the leader adopts only from the committed image. */
  response: shape({
    partitions: list(
      shape({
        topicId,
        partition,
        error: optional(error),
        leader: optional(nodeId),
        leaderEpoch: epoch,
        isr: list(nodeId),
        partitionEpoch,
      }),
    ),
  }),
}
export type AlterPartitionRequest = Value<typeof alterPartition.request>
export type AlterPartitionResponse = Value<typeof alterPartition.response>
