/**
 * Leader hints (KIP-951). A response that rejects a partition for its leadership names the current leader and its
 * address, so that the client can retry without waiting for a Metadata response. Plans use it only after an error.
 */
import { type PartitionLeader } from '../../../core/api/topic-names.ts'
import { errorNumbers } from '../error-numbers.ts'
import { type PlanContext, topicIdOf } from './plan.ts'

export type NodeEndpoint = PartitionLeader['endpoint']

interface LeaderHint {
  readonly currentLeader: { readonly leaderId: number; readonly leaderEpoch: number }
}

/** Collects the hints of one response. */
export class LeaderHints {
  readonly #context: PlanContext
  readonly #endpoints = new Map<number, NodeEndpoint>()

  constructor(context: PlanContext) {
    this.#context = context
  }

  /** Returns the field to add to a partition's response, or undefined if its error calls for no hint or none is known. */
  hintFor(
    topic: Parameters<typeof topicIdOf>[1],
    partition: number,
    errorCode: number,
  ): LeaderHint | undefined {
    const isMisrouted = errorCode === errorNumbers.NOT_LEADER_OR_FOLLOWER
    if (!isMisrouted && errorCode !== errorNumbers.FENCED_LEADER_EPOCH) return undefined
    const { topics, nodeId } = this.#context
    const id = topicIdOf(topics, topic)
    if (id === undefined) return undefined
    const leader = topics.leaderOf?.(id, partition)
    if (leader === undefined) return undefined
    const { endpoint, leaderEpoch } = leader
    // A fenced broker's image may still name itself. Clients that follow a hint at once would retry here in a loop.
    if (isMisrouted && endpoint.nodeId === nodeId) return undefined
    // A share fetch can fail with a leader error before it has been authorized.
    const resource = { type: 'topic', name: topics.nameOf(id) ?? '' } as const
    if (topics.rejectionTo?.('describe', resource) !== undefined) return undefined
    this.#endpoints.set(endpoint.nodeId, endpoint)
    return { currentLeader: { leaderId: endpoint.nodeId, leaderEpoch } }
  }

  /** Returns the address of each leader that `hintFor` has named. */
  nodeEndpoints(): readonly NodeEndpoint[] {
    return [...this.#endpoints.values()]
  }
}
