/** The registry of the partitions that this broker hosts. Only `log/broker/replicas/replica-manager.ts` adds and removes entries. */
import { type TopicId } from '../../base/id.ts'
import { type PartitionId } from './core/fetch-session.ts'
import { PartitionMap } from '../../base/partition-map.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type HostedPartition } from './hosted-partition.ts'

export class Partitions {
  readonly #hosted = new PartitionMap<HostedPartition>()
  readonly #listeners = new Map<string, (hosted: HostedPartition) => void>()
  readonly #added = new Notifier()

  /** Returns the partition if it is hosted here and its log is open. */
  find(id: PartitionId): HostedPartition | undefined {
    return this.#hosted.get(id)
  }

  all(): Iterable<HostedPartition> {
    return this.#hosted.values()
  }

  ofTopic(topicId: TopicId): Iterable<HostedPartition> {
    return this.#hosted.valuesOf(topicId)
  }

  counts(): { readonly replicaCount: number; readonly leaderCount: number } {
    let leaderCount = 0
    for (const hosted of this.#hosted.values()) if (hosted.state.leader()) leaderCount += 1
    return { replicaCount: this.#hosted.size, leaderCount }
  }

  add(hosted: HostedPartition): void {
    this.#hosted.set(hosted, hosted)
    this.#listeners.get(hosted.topicName)?.(hosted)
    this.#added.notify()
  }

  /** Resolves once this broker hosts a partition, or when `signal` aborts. */
  async untilAny(signal: AbortSignal): Promise<void> {
    await this.#added.until(() => this.#hosted.size > 0, { signal })
  }

  remove(hosted: HostedPartition): void {
    this.#hosted.delete(hosted)
  }

  /** Calls `listener` for each current and future local replica of a topic. A topic can have only one listener. */
  watchTopic(topic: string, listener: (hosted: HostedPartition) => void): void {
    this.#listeners.set(topic, listener)
    for (const hosted of this.#hosted.values()) if (hosted.topicName === topic) listener(hosted)
  }
}
