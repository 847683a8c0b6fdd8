/**
 * Resolves the schema IDs that a producer writes. They are looked up at the first send to a topic. A record sent
 * meanwhile is serialized immediately with `noId`, since the caller may modify its value, and waits in its topic's
 * queue. The ID is filled in before the key is hashed to a partition.
 */
import { setInt32 } from '../../../base/fields.ts'
import { type Serde } from '../../../base/serde.ts'
import { type RecordInput } from '../../../core/client/partition-queue.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster-view.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { type WaitingCall } from '../waiting-calls.ts'
import { knownSchemas } from './known-schemas.ts'
import {
  boundSerde,
  hasSchemas,
  isAnySchemaMade,
  noId,
  type SchemaUse,
  useIn,
} from './schema-serde.ts'

type Side = 'key' | 'value'

/** The schema IDs for which a topic's records are waiting. */
export interface AwaitedIds {
  key?: number
  value?: number
  /** Undefined while the lookup is in flight. */
  end?: 'known' | SluiceError
}

/** A topic whose serdes write the schema IDs of one cluster. */
export interface WrittenTopic<K, V> extends TopicHandle<K, V> {
  /** Absent once the IDs are known. */
  readonly awaited?: AwaitedIds
}

interface ProducerSchemasDeps {
  readonly lifecycle: Lifecycle
  readonly timeoutMs: number
  /** Called when a lookup has succeeded or failed. */
  readonly onKnown: () => void
}

export class WritingSchemas {
  readonly #cluster: ClusterView
  readonly #deps: ProducerSchemasDeps
  /** Keyed by the serdes and then by topic name, because a program may create a new handle for each send. */
  readonly #topics = new WeakMap<
    object,
    WeakMap<object, Map<string, WrittenTopic<unknown, unknown>>>
  >()
  readonly #byHandle = new WeakMap<object, WrittenTopic<unknown, unknown>>()

  constructor(cluster: ClusterView, deps: ProducerSchemasDeps) {
    this.#cluster = cluster
    this.#deps = deps
  }

  /** Binds a topic's serdes to this cluster. Returns the topic unchanged if it has no schemas. */
  bound<K, V>(topic: TopicHandle<K, V>): WrittenTopic<K, V> {
    if (!isAnySchemaMade()) return topic
    const known = this.#byHandle.get(topic) as WrittenTopic<K, V> | undefined // derived from this topic
    if (known !== undefined) return known
    if (!hasSchemas(topic)) return topic
    const byValue =
      this.#topics.get(topic.key) ??
      new WeakMap<object, Map<string, WrittenTopic<unknown, unknown>>>()
    this.#topics.set(topic.key, byValue)
    const byName = byValue.get(topic.value) ?? new Map<string, WrittenTopic<unknown, unknown>>()
    byValue.set(topic.value, byName)
    const bound =
      byName.get(topic.name) ?? this.#lookUp(topic as TopicHandle<unknown, unknown>, byName)
    if (bound.awaited === undefined) this.#byHandle.set(topic, bound)
    return bound as WrittenTopic<K, V>
  }

  #lookUp(
    topic: TopicHandle<unknown, unknown>,
    byName: Map<string, WrittenTopic<unknown, unknown>>,
  ): WrittenTopic<unknown, unknown> {
    const { lifecycle, timeoutMs, onKnown } = this.#deps
    const { name } = topic
    const awaited: AwaitedIds = {}
    const known = knownSchemas(this.#cluster)
    const bind = (side: Side): Serde<unknown> =>
      boundSerde(topic[side], (use) => use.bound(() => awaited[side] ?? noId, [known]))
    const bound = { name, key: bind('key'), value: bind('value') }
    const waiting = { ...bound, awaited }
    byName.set(name, waiting)
    lifecycle.spawn('schema-ids', async (signal) => {
      const deadline = { atMs: this.#cluster.ports.clock.nowMs() + timeoutMs, signal }
      const idOf = async (use: SchemaUse<unknown>, side: Side): Promise<number> =>
        known.idOf(use.codec, {
          subject: use.subjectFor(name, side),
          registers: use.registers,
          deadline,
        })
      try {
        for (const side of ['key', 'value'] as const) {
          const use = useIn(topic[side])
          if (use !== undefined) awaited[side] = await idOf(use, side)
        }
        awaited.end = 'known'
        byName.set(name, bound)
      } catch (cause) {
        awaited.end = sluiceErrorOf(cause, `the schemas of ${name}`)
        byName.delete(name) // the next send retries the lookup
      }
      onKnown()
    })
    return waiting
  }
}

/** Holds a waiting call until the IDs are known, and then writes them into its record, if it has one. */
export function afterIds(
  awaited: AwaitedIds | undefined,
  proceed: WaitingCall['proceed'],
  record?: Pick<RecordInput, Side>,
): WaitingCall['proceed'] {
  if (awaited === undefined) return proceed
  return (queues) => {
    if (awaited.end === undefined) return 'no-memory'
    if (awaited.end !== 'known') throw awaited.end
    for (const side of ['key', 'value'] as const) {
      const [bytes, id] = [record?.[side], awaited[side]]
      if (bytes !== undefined && id !== undefined) setInt32(bytes, 1, id)
    }
    return proceed(queues)
  }
}
