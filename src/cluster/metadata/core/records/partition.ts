/** The metadata records that create and change partitions (KIP-631, KIP-858, KIP-966). */
import {
  directoryId,
  either,
  literal,
  list,
  trueOrAbsent,
  nodeId,
  optional,
  partition,
  topicId,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { changes, record } from './layout.ts'

const nodeIds = list(nodeId)

/** A new partition, at leader epoch 0 and partition epoch 0. */
export const newPartition = record('partition', 3, {
  topicId,
  partition,
  replicas: nodeIds,
  /** The log directory of each replica, in the same order. */
  directories: list(directoryId),
  isr: nodeIds,
  elr: nodeIds,
  lastKnownElr: nodeIds,
  addingReplicas: nodeIds,
  removingReplicas: nodeIds,
  leader: optional(nodeId),
})
export type PartitionRecord = Value<typeof newPartition>

/**
 * Changes a partition. Replaying it increments the partition epoch. It also increments the leader epoch if `leader` is
 * present, even if the leader is the same broker.
 */
export const partitionChange = changes('partition-change', 5, {
  fields: { topicId, partition },
  changed: {
    replicas: optional(nodeIds),
    isr: optional(nodeIds),
    elr: optional(nodeIds),
    lastKnownElr: optional(nodeIds),
    addingReplicas: optional(nodeIds),
    removingReplicas: optional(nodeIds),
    directories: optional(list(directoryId)),
    leader: optional(either(nodeId, literal('none'))),
    /** Set if this election may have lost committed records. */
    isUnclean: optional(trueOrAbsent),
  },
})
export type PartitionChangeRecord = Value<typeof partitionChange>
