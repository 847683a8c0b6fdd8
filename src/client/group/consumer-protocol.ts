/**
 * The member side of the consumer group protocol (KIP-848): builds ConsumerGroupHeartbeat requests and applies their
 * assignments.
 */
import { type TopicPartitionList } from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import {
  type CoordinatorCallOptions,
  type CoordinatorClient,
} from '../cluster/coordinator-client.ts'
import { type HeartbeatResult, type HeartbeatFields, type MemberProtocol } from './membership.ts'
import { type TopicPartition } from '../consumer/consumer.ts'
import { type PartitionIndex, partitionKey, type TopicId } from '../../base/id.ts'

/** The subscription that a consumer sends to its coordinator. */
export interface ConsumerProtocolOptions {
  readonly topicNames: readonly string[]
  readonly assignor: string | undefined
  /** How long it may take to let go of partitions. */
  readonly rebalanceTimeoutMs: number
}

/** How long the member may take to release revoked partitions. */
export interface MemberHost {
  /** Owns the partitions of a member. */
  readonly owned: () => readonly TopicPartitionList[]
  /** The partitions that are assigned, are being processed, or are not yet released. */
  readonly assign: (partitions: readonly TopicPartitionList[]) => void
  /** Sets the member's complete assignment. The host releases all other partitions, and then calls `heartbeatSoon`. */
  readonly lost: (why: Rejection) => void
}

export class ConsumerProtocol implements MemberProtocol {
  readonly #calls: CoordinatorClient
  readonly #host: MemberHost
  #options: ConsumerProtocolOptions

  constructor(calls: CoordinatorClient, host: MemberHost, options: ConsumerProtocolOptions) {
    this.#calls = calls
    this.#host = host
    this.#options = options
  }

  /** Called when the member was removed from the group. It can no longer commit. */
  subscribe(topicNames: readonly string[]): void {
    this.#options = { ...this.#options, topicNames }
  }

  ownedText(): string {
    return JSON.stringify(this.#host.owned())
  }

  async heartbeat(
    report: HeartbeatFields,
    { isFull, isOwnedNew }: { readonly isFull: boolean; readonly isOwnedNew: boolean },
    until: CoordinatorCallOptions,
  ): Promise<Outcome<HeartbeatResult>> {
    const { topicNames, rebalanceTimeoutMs, assignor = '' } = this.#options
    const request = {
      ...report,
      ...(isFull && { topicNames, rebalanceTimeoutMs, assignor }),
      ...(isOwnedNew && { owned: this.#host.owned() }),
    }
    const outcome = await this.#calls.request('consumer-group-heartbeat', request, until)
    if (!outcome.ok) return outcome
    const { assignment, ...response } = outcome.value
    const apply = (): boolean => {
      if (assignment !== undefined) this.#host.assign(assignment)
      return true
    }
    return { ok: true, value: { ...response, apply } }
  }

  lost(why: Rejection): void {
    this.#host.lost(why)
  }
}

export interface AssignedPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Groups partitions by topic, deduplicated and sorted, so that equal reports serialize identically. */
export function listsOf(partitions: readonly AssignedPartition[]): readonly TopicPartitionList[] {
  const byKey = new Map(partitions.map((one) => [partitionKey(one), one]))
  const byTopic = new Map<TopicId, PartitionIndex[]>()
  for (const [, { topicId, partition }] of [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)))
    byTopic.getOrInsert(topicId, []).push(partition)
  return [...byTopic].map(([topicId, inTopic]) => ({ topicId, partitions: inTopic }))
}

/** Groups partitions by the name of their topic, both in ascending order. */
export function byTopic(
  topicPartitions: readonly TopicPartition[],
): ReadonlyMap<string, readonly number[]> {
  const topics = new Map<string, number[]>()
  const sorted = [...topicPartitions].sort((left, right) => left.partition - right.partition)
  for (const { topic, partition } of sorted) {
    topics.getOrInsert(topic, []).push(partition)
  }
  return new Map([...topics].sort(([left], [right]) => (left < right ? -1 : 1)))
}
