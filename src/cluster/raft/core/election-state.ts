/** The election state that a quorum node must keep across a crash, like Kafka's `quorum-state` file. */
import { type Epoch, type NodeId } from '../../../base/id.ts'
import { type ReplicaKey } from '../../../protocol/core/api/quorum.ts'

/** Persisted before the node sends any message that depends on it. */
export interface ElectionState {
  /** The highest epoch seen. */
  readonly epoch: Epoch
  /** The candidate that this node voted for in `epoch`. */
  readonly votedFor?: ReplicaKey
  /** The leader of `epoch`, once known. After that, no new vote is granted in this epoch. */
  readonly leaderId?: NodeId
}
