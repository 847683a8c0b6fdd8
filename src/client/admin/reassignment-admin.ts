/**
 * Implements `admin.reassignments`: starts, cancels and lists partition reassignments. They run in the cluster,
 * independently of the client.
 */
import { nodeId, type NodeId, type PartitionIndex } from '../../base/id.ts'
import { type ItemError } from '../../protocol/core/api/error-code.ts'
import { type AlterReassignmentsRequest } from '../../protocol/core/api/reassignments.ts'
import { requestAnyBroker } from '../cluster/request-any-broker.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { type PartitionRef, topicPartitionFrom } from '../topic-handle.ts'
import { deadlineOf } from '../cluster/deadline.ts'

/** A partition reassignment in progress. */
export interface Reassignment {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition. */
  readonly partition: PartitionIndex
  /** All current replicas, including those being added or removed. */
  readonly replicas: readonly NodeId[]
  /** Brokers whose replicas are being added. */
  readonly addingReplicas: readonly NodeId[]
  /** Brokers whose replicas are removed once the new replicas are in sync. */
  readonly removingReplicas: readonly NodeId[]
}

/** The target replicas of a partition. */
export interface NewReassignment {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition. */
  readonly partition: number
  /** IDs of the target brokers. The first is the preferred leader. */
  readonly replicas: readonly number[]
}

/** The result of starting or cancelling one partition's reassignment. It succeeded if `error` is absent. */
export interface ReassignmentResult {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition. */
  readonly partition: number
  /** Why the request failed for this partition. */
  readonly error?: ItemError
}

/**
 * Manages partition reassignments (KIP-455). Available as `client.admin.reassignments`. Every call accepts `signal` and
 * `timeoutMs`, and rejects with `SluiceError`.
 */
export class ReassignmentAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /**
   * Starts reassignments; use `list` to track them. Old replicas are removed once all new replicas are in sync, so
   * partitions stay available. A new reassignment replaces one in progress. Each partition has its own `error`:
   * `INVALID_REPLICA_ASSIGNMENT`, `UNKNOWN_TOPIC_OR_PARTITION`.
   *
   * @example
   * await client.admin.reassignments.start([{ topic: 'orders', partition: 0, replicas: [4, 2, 3] }])
   */
  async start(
    moves: readonly (PartitionRef & Pick<NewReassignment, 'replicas'>)[],
    options: CallOptions = {},
  ): Promise<readonly ReassignmentResult[]> {
    checkSelector('reassignments.start', options)
    const partitions = moves.map((move) => ({
      ...topicPartitionFrom(move),
      replicas: move.replicas.map(checkedNodeId),
    }))
    return this.#alter(partitions, options)
  }

  /** Cancels reassignments and restores the original replicas. Per-partition `error`: `NO_REASSIGNMENT_IN_PROGRESS`. */
  async cancel(
    partitions: readonly PartitionRef[],
    options: CallOptions = {},
  ): Promise<readonly ReassignmentResult[]> {
    checkSelector('reassignments.cancel', options)
    return this.#alter(partitions.map(topicPartitionFrom), options)
  }

  /** Lists the reassignments in progress. */
  async list(options: CallOptions = {}): Promise<readonly Reassignment[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const response = await requestAnyBroker(this.#cluster, 'list-reassignments', {}, { deadline })
    return response.partitions
  }

  async #alter(
    partitions: AlterReassignmentsRequest['partitions'],
    options: CallOptions,
  ): Promise<readonly ReassignmentResult[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const request = { partitions }
    const response = await requestAnyBroker(this.#cluster, 'alter-reassignments', request, {
      deadline,
    })
    return response.partitions
  }
}

/** Returns the ID as a `NodeId`. Throws `INVALID_ARGUMENT` if it is not a valid broker ID. */
export function checkedNodeId(id: number): NodeId {
  if (Number.isInteger(id) && id >= 0 && id <= 0x7fffffff) return nodeId(id)
  throw new SluiceError('INVALID_ARGUMENT', `not a broker ID: ${id}`)
}
