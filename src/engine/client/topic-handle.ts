/** A topic by name with the types of its keys and values: what producers and consumers are given. */
import { type PartitionIndex, partitionIndex } from '../../base/id.ts'
import { type Serde } from '../../base/serde.ts'
import { SluiceError } from './errors.ts'
import { bytesOfText, serde } from './serde.ts'

/** A topic name with serdes, created by `topic` or `client.topic`. It is stateless, and the topic need not exist yet. */
export interface TopicHandle<K, V> {
  readonly name: string
  readonly key: Serde<K>
  readonly value: Serde<V>
}

/** A topic whose keys and values are plain bytes; a null value reads as undefined. */
export type BytesTopic = TopicHandle<Uint8Array, Uint8Array | undefined>

/** The key and value serdes of a topic. An omitted serde means raw bytes. */
export interface TopicSerdes<K, V> {
  readonly key?: Serde<K>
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
  return { ...(plain as TopicHandle<K, V>), ...serdes, name } // `serdes` may be another topic
}

/** Writes text as UTF-8 too. */
const plainBytes: Serde<Uint8Array> = {
  serialize: (value) => {
    const given: unknown = value // the types of `send` let text through for topics given by name
    return typeof given === 'string' ? bytesOfText(given, 'the text') : value
  },
  deserialize: serde.bytes.deserialize,
}
const nullableBytes = serde.nullable(plainBytes)

/** A handle for plain bytes. */
function bytesTopic(name: string): BytesTopic {
  return { name, key: plainBytes, value: nullableBytes }
}

/**
 * The handle itself; a bare name stands for plain bytes, which the caller's types then have to say. Throws
 * `INVALID_ARGUMENT` for anything else: a consumer would wait for a topic without a name for ever.
 */
export function handleOf<K, V>(topic: TopicHandle<K, V> | string): TopicHandle<K, V> {
  if (typeof topic === 'string') {
    const plain: unknown = bytesTopic(topic)
    return plain as TopicHandle<K, V>
  }
  const given = topic as Partial<typeof topic> | null | undefined // plain JavaScript may hand over anything
  if (typeof given?.name === 'string') return topic
  const isObject = typeof given === 'object' && given !== null
  const what =
    given instanceof RegExp
      ? `the pattern ${String(given)}: client.admin.listTopics() lists the available names`
      : isObject
        ? `an object with ${Object.keys(given).join(', ')}`
        : String(given)
  const message = `the first argument must be a topic, 'orders' or topic('orders', …), not ${what}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** A topic by its name or its handle, where its serdes do not matter. */
export type NamedTopic = string | { readonly name: string }

/** The name of a topic that is given by handle or by name. */
export function nameOf(topic: NamedTopic): string {
  return handleOf(topic as TopicHandle<unknown, unknown> | string).name
}

/** A partition of a topic that is given by handle or by name. */
export interface NamedPlace {
  readonly topic: NamedTopic
  readonly partition: number
}

/** A partition as requests name it. Throws `INVALID_ARGUMENT` for an index that no partition can have. */
export function placeOf({ topic: given, partition }: NamedPlace): {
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
