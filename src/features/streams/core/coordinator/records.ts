/** The records of streams groups. Current and target assignments hold tasks in the representation of `tasks.ts`. */
import {
  type TopologySpec,
  type UserEndpoint,
} from '../../../../protocol/core/api/streams-tasks.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import { type MemberProgress } from '../../../../log/coordinators/core/group/member-progress.ts'

/** The metadata that a member of a streams group reports about itself. */
export interface StreamsMemberMetadata {
  readonly instanceId?: string | undefined
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly rebalanceTimeoutMs: number
  /** Epoch of the topology that the member runs. */
  readonly topologyEpoch: number
  readonly processId: string
  readonly endpoint?: UserEndpoint | undefined
  readonly clientTags: Readonly<Record<string, string>>
}

/** The group epoch and the inputs from which the latest assignment was computed. */
export interface StreamsGroupMetadata {
  readonly epoch: number
  /** Changes when one of the application's topics is created, is deleted or gains partitions. */
  readonly topicsHash: number
  /** Epoch of the topology whose topics all exist, or -1 while some are missing. */
  readonly validatedTopologyEpoch: number
  /** The larger of `requestedStandbyCount` and the group's `streams.num.standby.replicas`. */
  readonly standbyCount: number
  /** The standby count that the application last sent. Kafka Streams sends none. */
  readonly requestedStandbyCount: number
}

/** The records of a streams group. A record without a value is a tombstone. */
export type StreamsRecord =
  | {
      readonly type: 'streams-group'
      readonly groupId: string
      readonly value?: StreamsGroupMetadata
    }
  | { readonly type: 'streams-topology'; readonly groupId: string; readonly value?: TopologySpec }
  | {
      readonly type: 'streams-target'
      readonly groupId: string
      readonly value?: { readonly epoch: number; readonly assignedAtMs: number }
    }
  | {
      readonly type: 'streams-member'
      readonly groupId: string
      readonly memberId: string
      readonly value?: StreamsMemberMetadata
    }
  | {
      readonly type: 'streams-member-target'
      readonly groupId: string
      readonly memberId: string
      readonly value?: TopicPartitions
    }
  | {
      readonly type: 'streams-member-progress'
      readonly groupId: string
      readonly memberId: string
      readonly value?: MemberProgress
    }
