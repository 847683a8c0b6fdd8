/** The reconciliation state of a member of a consumer group or streams group, as it is persisted. */
import { type TopicPartitions } from '../assignor/assignor.ts'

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
}

/** The values of Kafka's `MemberState`. */
export const memberStateNumbers = { stable: 0, unrevoked: 1, unreleased: 2 } as const

/** The inverse of `memberStateNumbers`. */
export const memberStates = ['stable', 'unrevoked', 'unreleased'] as const
