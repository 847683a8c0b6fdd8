/**
 * The client's cache of cluster metadata. A response from a lagging broker never overwrites newer data: each topic, and
 * the broker list, comes from the response with the highest metadata offset.
 */
import { type ClusterId, type Epoch, type NodeId, type TopicId } from '../../base/id.ts'
import {
  type BrokerDescription,
  type MetadataResponse,
  type TopicDescription,
} from '../../protocol/core/api/metadata.ts'

/** The last known leader of a partition. */
export interface PartitionLeader {
  readonly topicId: TopicId
  readonly leader: NodeId | undefined
  readonly leaderEpoch: Epoch
  readonly isr: readonly NodeId[]
}

interface CacheEntry<T> {
  readonly at: number
  readonly value: T
}

/** Keeps the newest topic and broker metadata, regardless of the order in which responses arrive. */
export class MetadataCache {
  #clusterId: ClusterId | undefined
  #controllerId: NodeId | undefined
  #brokers: CacheEntry<readonly BrokerDescription[]> = { at: -1, value: [] }
  readonly #topics = new Map<string, CacheEntry<TopicDescription>>()

  /** ID of the cluster that responded first. Undefined until then. */
  get clusterId(): ClusterId | undefined {
    return this.#clusterId
  }

  /** The active controller, according to the newest response. */
  get controllerId(): NodeId | undefined {
    return this.#controllerId
  }

  /** The registered brokers. Empty before the first response. */
  get brokers(): readonly BrokerDescription[] {
    return this.#brokers.value
  }

  /**
   * Applies the parts of a response that are not older than the cached data. Returns false, and changes nothing, if the
   * response is from another cluster.
   */
  update(response: MetadataResponse): boolean {
    if (this.#clusterId !== undefined && this.#clusterId !== response.clusterId) return false
    this.#clusterId = response.clusterId
    const at = response.metadataOffset
    if (at >= this.#brokers.at) {
      this.#brokers = { at, value: response.brokers }
      this.#controllerId = response.controllerId
    }
    for (const topic of response.topics) {
      if (at < (this.#topics.get(topic.name)?.at ?? -1)) continue
      const partitions = topic.partitions.toSorted((a, b) => a.partition - b.partition)
      this.#topics.set(topic.name, { at, value: { ...topic, partitions } })
    }
    return true
  }

  /** The topic's latest description, including any error. Undefined if it was never requested. */
  topic(name: string): TopicDescription | undefined {
    return this.#topics.get(name)?.value
  }

  /** The metadata offset of the topic's cached description, or 0 if there is none. */
  offsetOf(name: string): number {
    return this.#topics.get(name)?.at ?? 0
  }

  /** Evicts a topic that is no longer in use. */
  forget(name: string): void {
    this.#topics.delete(name)
  }

  /** The leader of a partition. Undefined if the topic or partition is unknown. */
  leaderOf(name: string, partition: number): PartitionLeader | undefined {
    const topic = this.topic(name)
    const found = topic?.partitions[partition]
    if (topic?.id === undefined || found === undefined) return undefined
    return {
      topicId: topic.id,
      leader: found.leader,
      leaderEpoch: found.leaderEpoch,
      isr: found.isr,
    }
  }
}
