/**
 * Loads the schemas of a batch before any of its records is delivered, so that keys and values can be deserialized
 * synchronously. An unresponsive registry is not the fault of a record, so the batch stays buffered and is tried again.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type Serde } from '../../../base/serde.ts'
import { RecordCursor } from '../../../core/record/batch-reader.ts'
import { schemaIdAt } from '../../../core/schema/framing.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from '../cluster-view.ts'
import { type OpenedBatch } from '../consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { knownSchemas } from './known-schemas.ts'
import { boundSerde, hasSchemas, noId, useIn } from './schema-serde.ts'

/** How long a lookup may take before the consumer checks whether it was stopped. */
const lookupTimeoutMs = 3000
const pauseMs = 100

/** The key and value serdes of a topic, of any type. */
export interface SchemaSides {
  readonly key: object
  readonly value: object
}

export class ReadingSchemas {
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
    return (await this.learn(topic, batches)) ? this.bound(topic) : undefined
  }

  /** Returns the topic with serdes that use the schemas which `load` has fetched. */
  bound<K, V>(topic: TopicHandle<K, V>): TopicHandle<K, V> {
    if (!hasSchemas(topic)) return topic
    const known = [knownSchemas(this.#cluster)]
    const bind = <T>(serde: Serde<T>): Serde<T> =>
      boundSerde(serde, (use) => use.bound(() => noId, known))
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
  async learn(sides: SchemaSides, batches: readonly OpenedBatch[]): Promise<boolean> {
    const { clock } = this.#cluster.ports
    const known = knownSchemas(this.#cluster)
    const deadline = { atMs: clock.nowMs() + lookupTimeoutMs }
    try {
      for (const id of idsIn(sides, batches)) if (known.lacks(id)) await known.learn(id, deadline)
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError) || !cause.isRetriable) throw cause
      await sleep(clock, pauseMs)
      return false
    }
  }
}

function idsIn(sides: SchemaSides, batches: readonly OpenedBatch[]): ReadonlySet<number> {
  const [ofKeys, ofValues] = [useIn(sides.key) !== undefined, useIn(sides.value) !== undefined]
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
      if (ofKeys) note(cursor.keyAt, cursor.keyBytes)
      if (ofValues) note(cursor.valueAt, cursor.valueBytes)
    }
  }
  for (const { stored, plain } of batches) {
    try {
      if (plain === undefined) cursor.open(stored.bytes, stored.at)
      else cursor.openInflated(stored.bytes, stored.at, plain)
      noteAll()
    } catch (cause) {
      // Iterating over the batch throws this again, at the right record.
      if (!(cause instanceof MalformedBytesError)) throw cause
    }
  }
  return ids
}
