/** Partition reassignment: Kafka's AlterPartitionReassignments and ListPartitionReassignments (KIP-455). */
import { error, flag, list, nodeId, optional, partition, shape, text, type Value } from './shape.ts'
import { describesCluster, altersCluster } from './guards.ts'
import { onCluster, succeeded } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** A partition identified by topic name instead of topic ID. */
export const namedPartition = shape({ topic: text, partition })
export type NamedPartition = Value<typeof namedPartition>

export const alterReassignments = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Starts, retargets or cancels reassignments. Each partition succeeds or fails independently. */
  request: shape({
    /** Each partition succeeds or fails independently. */
    partitions: list(
      shape({
        ...namedPartition.fields,
        /**
         * The target replicas, with the preferred leader first. If absent, the partition's reassignment is canceled.
         */
        replicas: optional(list(nodeId)),
      }),
    ),
    /** Rejects a reassignment that would change the replication factor (KIP-860). */
    keepsReplicaCount: optional(flag),
  }),
  /** In request order. No error means that the reassignment is in progress or already complete. */
  response: shape({
    /** One result per requested partition. */
    partitions: list(
      shape({
        ...namedPartition.fields,
        /** Absent if the reassignment is in progress or complete. */
        error: optional(error),
      }),
    ),
  }),
  permission: altersCluster,
  audit: ({ request, response }) =>
    succeeded(request.partitions, response.partitions).map(({ topic, partition, replicas }) =>
      onCluster(
        'alter',
        `${topic}-${partition} to ${replicas?.join(', ') ?? 'its original replicas'}`,
      ),
    ),
})
export type AlterReassignmentsRequest = Value<typeof alterReassignments.request>
export type AlterReassignmentsResponse = Value<typeof alterReassignments.response>

/** A reassignment in progress. */
const reassignment = shape({
  ...namedPartition.fields,
  /** All current replicas, including those being added and removed. */
  replicas: list(nodeId),
  /** The replicas being added. They count only once the reassignment completes. */
  addingReplicas: list(nodeId),
  /** The replicas that are removed once all others are in sync. */
  removingReplicas: list(nodeId),
})

export const listReassignments = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isRead: true,
  /** Lists the reassignments in progress for the given partitions, or for all partitions. */
  request: shape({
    /** The partitions to select. Absent: all partitions. */
    partitions: optional(list(namedPartition)),
  }),
  /** Partitions without a reassignment are omitted. */
  response: shape({
    /** Partitions without a reassignment are omitted. */
    partitions: list(reassignment),
  }),
  permission: describesCluster,
})
export type ListReassignmentsRequest = Value<typeof listReassignments.request>
export type ListReassignmentsResponse = Value<typeof listReassignments.response>
