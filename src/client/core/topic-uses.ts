/**
 * Counts the uses of each topic by one client, and decides which missing topics its metadata requests may create. A topic
 * that is only inspected is never created, whatever else the client does at the same time.
 */
import { hasInternalPrefix } from '../../protocol/core/api/internal-topics.ts'

/** As in Kafka, producing and consuming may create a topic. Only producing creates an internal one. */
export type TopicPurpose = 'produce' | 'consume' | 'inspect'

export class TopicUses {
  readonly #counts = new Map<string, Record<TopicPurpose, number>>()

  add(topic: string, purpose: TopicPurpose): void {
    const counts = this.#counts.getOrInsertComputed(topic, () => ({
      produce: 0,
      consume: 0,
      inspect: 0,
    }))
    counts[purpose] += 1
  }

  /** Undoes one `add`. Returns whether the topic is still in use. */
  remove(topic: string, purpose: TopicPurpose): boolean {
    const counts = this.#counts.get(topic)
    if (counts === undefined) return false
    counts[purpose] = Math.max(0, counts[purpose] - 1)
    if (counts.produce + counts.consume + counts.inspect > 0) return true
    this.#counts.delete(topic)
    return false
  }

  topics(): readonly string[] {
    return [...this.#counts.keys()]
  }

  mayCreate(topic: string): boolean {
    const { produce = 0, consume = 0 } = this.#counts.get(topic) ?? {}
    return produce > 0 || (consume > 0 && !hasInternalPrefix(topic))
  }
}
