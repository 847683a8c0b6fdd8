/** The calls of operators that move partitions to other brokers. Moves go on in the cluster, without the client. */
import { nodeId, type NodeId, type PartitionIndex } from '../../base/id.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { type AlterReassignmentsRequest } from '../../core/api/reassignments.ts'
import { askAnyBroker } from './ask-any-broker.ts'
import { type ClusterView } from './cluster-view.ts'
import { SluiceError } from './errors.ts'
import { checkSelector } from './option-names.ts'
import { type CallOptions } from './records.ts'
import { type NamedPlace, placeOf } from './topic-handle.ts'
import { deadlineOf } from './waiting.ts'

/** A move that is under way. */
export interface Reassignment {
  readonly topic: string
  readonly partition: PartitionIndex
  /** All replicas that there are now: those that stay, those on their way in, and those on their way out. */
  readonly replicas: readonly NodeId[]
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
}

/** Where a partition is to go. */
export interface PartitionMove {
  readonly topic: string
  readonly partition: number
  /** Ids of the brokers that are to have it; the first is preferred to lead. */
  readonly replicas: readonly number[]
}

/** A partition that was to move, or to stay. Without `error` it does. */
export interface MovedPartition {
  readonly topic: string
  readonly partition: number
  readonly error?: ItemError
}

/**
 * Made by its client as `client.admin.reassignments`. Every call takes `signal` and `timeoutMs`, and rejects
 * with `SluiceError`. Semantics: KIP-455.
 */
export class ReassignmentAdmin {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /**
   * Begins to move partitions; `list` tells when they have arrived. Each gets its new replicas first, and gives the old
   * ones up when all new ones are in sync: readers and writers go on. A new move takes the place of one under way.
   * Each partition has its own `error`: `INVALID_REPLICA_ASSIGNMENT`, `UNKNOWN_TOPIC_OR_PARTITION`.
   *
   * @example
   * await client.admin.reassignments.start([{ topic: 'orders', partition: 0, replicas: [4, 2, 3] }])
   */
  async start(
    moves: readonly (NamedPlace & Pick<PartitionMove, 'replicas'>)[],
    options: CallOptions = {},
  ): Promise<readonly MovedPartition[]> {
    checkSelector('reassignments.start', options)
    const partitions = moves.map((move) => ({
      ...placeOf(move),
      replicas: move.replicas.map(checkedNodeId),
    }))
    return this.#alter(partitions, options)
  }

  /** Sends partitions back to where they came from. `error` of each: `NO_REASSIGNMENT_IN_PROGRESS`. */
  async cancel(
    partitions: readonly NamedPlace[],
    options: CallOptions = {},
  ): Promise<readonly MovedPartition[]> {
    checkSelector('reassignments.cancel', options)
    return this.#alter(partitions.map(placeOf), options)
  }

  /** The partitions that are on their way to other brokers. */
  async list(options: CallOptions = {}): Promise<readonly Reassignment[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const answer = await askAnyBroker(this.#cluster, 'list-reassignments', {}, { deadline })
    return answer.partitions
  }

  async #alter(
    partitions: AlterReassignmentsRequest['partitions'],
    options: CallOptions,
  ): Promise<readonly MovedPartition[]> {
    const deadline = deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
    const request = { partitions }
    const answer = await askAnyBroker(this.#cluster, 'alter-reassignments', request, { deadline })
    return answer.partitions
  }
}

/** The id, or `INVALID_ARGUMENT` when no broker can have it. */
export function checkedNodeId(id: number): NodeId {
  if (Number.isInteger(id) && id >= 0 && id <= 0x7fffffff) return nodeId(id)
  throw new SluiceError('INVALID_ARGUMENT', `not a broker id: ${id}`)
}
