/**
 * Resolves the schema IDs that a producer writes. They are looked up at the first send to a topic. A record sent
 * meanwhile is serialized immediately with `noId`, since the caller may modify its value, and waits in its topic's
 * queue. The ID is filled in before the key is hashed to a partition.
 */
import { setInt32 } from '../../base/big-endian.ts'
import { type Serde } from '../../base/serde.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { type WaitingCall } from './waiting-calls.ts'
import {
  boundSerde,
  hasSchemas,
  hasAnySchemaSerde,
  noId,
  type SchemaBinding,
  bindingOf,
} from '../schema-binding.ts'

type Side = 'key' | 'value'

/** The schema IDs for which a topic's records are waiting. */
export interface PendingIds {
  key?: number
  value?: number
  /** Undefined while the lookup is in flight. */
  end?: 'known' | SluiceError
}

/** A topic whose serdes write the schema IDs of one cluster. */
export interface BoundTopic<K, V> extends TopicHandle<K, V> {
  /** Absent once the IDs are known. */
  readonly pendingIds?: PendingIds
}

interface ProducerSchemasDeps {
  readonly lifecycle: Lifecycle
  readonly timeoutMs: number
  /** Called when a lookup has succeeded or failed. */
  readonly onKnown: () => void
}

export class ProducerSchemas {
  readonly #cluster: ClusterView
  readonly #deps: ProducerSchemasDeps
  /** Keyed by the serdes and then by topic name, because a program may create a new handle for each send. */
  readonly #topics = new WeakMap<
    object,
    WeakMap<object, Map<string, BoundTopic<unknown, unknown>>>
  >()
  readonly #byHandle = new WeakMap<object, BoundTopic<unknown, unknown>>()

  constructor(cluster: ClusterView, deps: ProducerSchemasDeps) {
    this.#cluster = cluster
    this.#deps = deps
  }

  /** Binds a topic's serdes to this cluster. Returns the topic unchanged if it has no schemas. */
  bind<K, V>(topic: TopicHandle<K, V>): BoundTopic<K, V> {
    if (!hasAnySchemaSerde()) return topic
    const known = this.#byHandle.get(topic) as BoundTopic<K, V> | undefined // derived from this topic
    if (known !== undefined) return known
    if (!hasSchemas(topic)) return topic
    const byValue =
      this.#topics.get(topic.key) ??
      new WeakMap<object, Map<string, BoundTopic<unknown, unknown>>>()
    this.#topics.set(topic.key, byValue)
    const byName = byValue.get(topic.value) ?? new Map<string, BoundTopic<unknown, unknown>>()
    byValue.set(topic.value, byName)
    const bound =
      byName.get(topic.name) ?? this.#lookUp(topic as TopicHandle<unknown, unknown>, byName)
    if (bound.pendingIds === undefined) this.#byHandle.set(topic, bound)
    return bound as BoundTopic<K, V>
  }

  #lookUp(
    topic: TopicHandle<unknown, unknown>,
    byName: Map<string, BoundTopic<unknown, unknown>>,
  ): BoundTopic<unknown, unknown> {
    const { lifecycle, timeoutMs, onKnown } = this.#deps
    const { name } = topic
    const pendingIds: PendingIds = {}
    const bind = (side: Side): Serde<unknown> =>
      boundSerde(topic[side], (binding) =>
        binding.boundTo(this.#cluster, () => pendingIds[side] ?? noId, side === 'value'),
      )
    const bound = { name, key: bind('key'), value: bind('value') }
    const waiting = { ...bound, pendingIds }
    byName.set(name, waiting)
    lifecycle.spawn('schema-ids', async (signal) => {
      const deadline = { atMs: this.#cluster.ports.clock.nowMs() + timeoutMs, signal }
      const idOf = async (binding: SchemaBinding, side: Side): Promise<number> =>
        binding.idIn(this.#cluster, {
          subject: binding.subjectFor(name, side),
          registers: binding.registers,
          deadline,
        })
      try {
        for (const side of ['key', 'value'] as const) {
          const binding = bindingOf(topic[side])
          if (binding !== undefined) pendingIds[side] = await idOf(binding, side)
        }
        pendingIds.end = 'known'
        byName.set(name, bound)
      } catch (cause) {
        pendingIds.end = sluiceErrorOf(cause, `the schemas of ${name}`)
        byName.delete(name) // the next send retries the lookup
      }
      onKnown()
    })
    return waiting
  }
}

/** Holds a waiting call until the IDs are known, and then writes them into its record, if it has one. */
export function afterIds(
  pendingIds: PendingIds | undefined,
  proceed: WaitingCall['proceed'],
  record?: Pick<RecordInput, Side>,
): WaitingCall['proceed'] {
  if (pendingIds === undefined) return proceed
  return (queues) => {
    if (pendingIds.end === undefined) return 'no-memory'
    if (pendingIds.end !== 'known') throw pendingIds.end
    for (const side of ['key', 'value'] as const) {
      const [bytes, id] = [record?.[side], pendingIds[side]]
      if (bytes !== undefined && id !== undefined) setInt32(bytes, 1, id)
    }
    return proceed(queues)
  }
}
