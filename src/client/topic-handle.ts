/**
 * Topic handles, which pair a topic name with its key and value serdes, and the conversion of topic and partition
 * arguments.
 */
import { isRegExp } from '../base/builtin-types.ts'
import { type PartitionIndex, partitionIndex } from '../base/id.ts'
import { type Serde } from '../base/serde.ts'
import { SluiceError } from './errors.ts'
import { checkedUtf8, serde } from './serde.ts'

/** A topic name with serdes, created by `topic` or `client.topic`. It is stateless, and the topic need not exist yet. */
export interface TopicHandle<K, V> {
  /** Name of the topic. */
  readonly name: string
  /** Serde of the keys. */
  readonly key: Serde<K>
  /** Serde of the values. */
  readonly value: Serde<V>
}

/** A topic whose keys and values are raw bytes. A null value is read as undefined. */
export type BytesTopic = TopicHandle<Uint8Array, Uint8Array | undefined>

/** The key and value serdes of a topic. An omitted serde means raw bytes. */
export interface TopicSerdes<K, V> {
  /** Serde of the keys. Default: raw bytes. */
  readonly key?: Serde<K>
  /** Serde of the values. Default: raw bytes, with null read as undefined. */
  readonly value?: Serde<V>
}

/**
 * Returns a topic handle. Sends no request. Without serdes, keys and values are raw bytes.
 *
 * @example
 * export const orders = topic('orders', { key: serde.string, value: serde.json<Order>() })
 */
export function topic<K = Uint8Array, V = Uint8Array | undefined>(
  name: string,
  serdes: TopicSerdes<K, V> = {},
): TopicHandle<K, V> {
  const plain: unknown = bytesTopic(name)
  return { ...(plain as TopicHandle<K, V>), ...serdes, name } // `serdes` may be another handle, whose name must not win
}

/** Raw bytes. Also serializes strings, as UTF-8. */
const plainBytes: Serde<Uint8Array> = {
  serialize: (value) => {
    const given: unknown = value // the signature of `send` allows strings for a topic given by name
    return typeof given === 'string' ? checkedUtf8(given, 'the text') : value
  },
  deserialize: serde.bytes.deserialize,
}
const nullableBytes = serde.nullable(plainBytes)

/** A handle for raw bytes. */
function bytesTopic(name: string): BytesTopic {
  return { name, key: plainBytes, value: nullableBytes }
}

/**
 * Returns a handle unchanged, and converts a name to a handle for raw bytes, which the caller's type parameters must
 * match. Throws `INVALID_ARGUMENT` for anything else, because a consumer would wait indefinitely for a topic without a
 * name.
 */
export function handleOf<K, V>(topic: TopicHandle<K, V> | string): TopicHandle<K, V> {
  if (typeof topic === 'string') {
    const plain: unknown = bytesTopic(topic)
    return plain as TopicHandle<K, V>
  }
  const given = topic as Partial<typeof topic> | null | undefined // untyped callers may pass anything
  if (typeof given?.name === 'string') return topic
  const isObject = typeof given === 'object' && given !== null
  const what = isRegExp(given)
    ? `the pattern ${String(given)}: client.admin.listTopics() lists the available names`
    : isObject
      ? `an object with ${Object.keys(given).join(', ')}`
      : String(given)
  const message = `the first argument must be a topic, 'orders' or topic('orders', …), not ${what}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** A topic name or handle, for calls that do not use serdes. */
export type NamedTopic = string | { readonly name: string }

/** The name of a topic that is given by handle or by name. */
export function nameOf(topic: NamedTopic): string {
  return handleOf(topic as TopicHandle<unknown, unknown> | string).name
}

/** A partition of a topic that is given by handle or by name. */
export interface PartitionRef {
  /** Name or handle of the topic. */
  readonly topic: NamedTopic
  /** Index of the partition, starting at 0. */
  readonly partition: number
}

/** Resolves the topic name and validates the partition index. Throws `INVALID_ARGUMENT` for an invalid index. */
export function topicPartitionFrom({ topic: given, partition }: PartitionRef): {
  readonly topic: string
  readonly partition: PartitionIndex
} {
  if (Number.isInteger(partition) && partition >= 0 && partition <= 0x7fffffff)
    return { topic: nameOf(given), partition: partitionIndex(partition) }
  throw new SluiceError('INVALID_ARGUMENT', `invalid partition index: ${partition}`)
}

/** Handles by topic name. */
export type Handles<K, V> = ReadonlyMap<string, TopicHandle<K, V>>

/** The handles of one or several topics, given by handle or by name. */
export function handlesOf<K, V>(
  topics: TopicHandle<K, V> | string | readonly (TopicHandle<K, V> | string)[],
): Handles<K, V> {
  const list = isList(topics) ? topics : [topics]
  return new Map(list.map(handleOf<K, V>).map((handle) => [handle.name, handle]))
}

function isList<K, V>(
  topics: TopicHandle<K, V> | string | readonly (TopicHandle<K, V> | string)[],
): topics is readonly (TopicHandle<K, V> | string)[] {
  return Array.isArray(topics)
}
