/**
 * Loads the schemas of a batch before any of its records is delivered, so that keys and values can be deserialized
 * synchronously. An unresponsive registry is not the fault of a record, so the batch stays buffered and is tried again.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { type Serde } from '../../base/serde.ts'
import { RecordCursor } from '../../protocol/core/record/batch-reader.ts'
import { schemaIdAt } from '../../protocol/core/record/schema-id.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type OpenedBatch } from './consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { boundSerde, hasSchemas, noId, bindingOf, type KeyValueSerdes } from '../schema-binding.ts'

/** How long a lookup may take before the consumer checks whether it was stopped. */
const lookupTimeoutMs = 3000
const pauseMs = 100

export class ConsumerSchemas {
  readonly #cluster: ClusterView
  readonly #bound = new WeakMap<object, unknown>()

  constructor(cluster: ClusterView) {
    this.#cluster = cluster
  }

  /** Returns the topic with serdes that can read these batches, or undefined if the registry has not responded yet. */
  async topicFor<K, V>(
    topic: TopicHandle<K, V>,
    batches: readonly OpenedBatch[],
  ): Promise<TopicHandle<K, V> | undefined> {
    return (await this.load(topic, batches)) ? this.bind(topic) : undefined
  }

  /** Returns the topic with serdes that use the schemas which `load` has fetched. */
  bind<K, V>(topic: TopicHandle<K, V>): TopicHandle<K, V> {
    if (!hasSchemas(topic)) return topic
    const bind = <T>(serde: Serde<T>): Serde<T> =>
      boundSerde(serde, (use) => use.boundTo(this.#cluster, () => noId))
    const bound = this.#bound.get(topic) ?? {
      name: topic.name,
      key: bind(topic.key),
      value: bind(topic.value),
    }
    this.#bound.set(topic, bound)
    return bound as TopicHandle<K, V> // derived from this topic
  }

  /**
   * Returns false if the registry has not responded yet. Rejects on a non-retriable error, such as a disabled registry
   * or a missing ACL.
   */
  async load(serdes: KeyValueSerdes, batches: readonly OpenedBatch[]): Promise<boolean> {
    const { clock } = this.#cluster.ports
    const cache = (bindingOf(serdes.key) ?? bindingOf(serdes.value))?.schemasOf(this.#cluster)
    if (cache === undefined) return true
    const deadline = { atMs: clock.nowMs() + lookupTimeoutMs }
    try {
      for (const id of idsIn(serdes, batches))
        if (cache.needsLookup(id)) await cache.load(id, deadline)
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError) || !cause.isRetriable) throw cause
      await sleep(clock, pauseMs)
      return false
    }
  }
}

function idsIn(serdes: KeyValueSerdes, batches: readonly OpenedBatch[]): ReadonlySet<number> {
  const [keyHasSchema, valueHasSchema] = [
    bindingOf(serdes.key) !== undefined,
    bindingOf(serdes.value) !== undefined,
  ]
  const ids = new Set<number>()
  const cursor = new RecordCursor()
  let last: number | undefined
  const note = (at: number, length: number): void => {
    const id = schemaIdAt(cursor.bytes, at, length)
    if (id !== last && id !== undefined) ids.add(id)
    last = id
  }
  const noteAll = (): void => {
    while (cursor.next()) {
      if (keyHasSchema) note(cursor.keyAt, cursor.keyBytes)
      if (valueHasSchema) note(cursor.valueAt, cursor.valueBytes)
    }
  }
  for (const { stored, decompressed } of batches) {
    try {
      if (decompressed === undefined) cursor.open(stored.bytes, stored.at)
      else cursor.openInflated(stored.bytes, stored.at, decompressed)
      noteAll()
    } catch (cause) {
      // Iterating over the batch throws this again, at the right record.
      if (!(cause instanceof MalformedBytesError)) throw cause
    }
  }
  return ids
}
