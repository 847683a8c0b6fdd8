/**
 * The source and sink operators. They deserialize the records that a task reads from topics, and serialize those that
 * it writes.
 */
import { jsonStartOf } from '../../../../../base/json-key.ts'
import { copyOf, copyOfBytes } from '../../../../../base/deep-copy.ts'
import { isReadOnlySerde, type Serde } from '../../../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type BytesRecord, keyOrNone, type Present, type StreamRecord } from '../record.ts'
import { toOperatorError } from '../topology-error.ts'
import { shortLivedBytesOf } from '../../../../../base/short-lived-bytes.ts'

/** A topic name with its key and value serdes. The SDK's topic handles have this type. */
export interface Topic<K, V> {
  /** The topic name. */
  readonly name: string
  /** The key serde. */
  readonly key: Serde<K>
  /** The value serde. */
  readonly value: Serde<V>
}

/** An output topic, which needs only serializers. */
export interface TopicSink<K, V> {
  /** The topic name. */
  readonly name: string
  /** The key serializer. */
  readonly key: Pick<Serde<K>, 'serialize'>
  /** The value serializer. */
  readonly value: Pick<Serde<V>, 'serialize'>
}

/** A timestamp extractor: returns the event time to use instead of the record's timestamp. */
export type TimestampOf<K, V> = (value: V, record: StreamRecord<K | undefined, V>) => number

/**
 * The source operator. The serde never sees a null key. It does see a null value, unless `isTable` is set: the record
 * is then a tombstone.
 */
export function readTopic<K, V>(
  name: string,
  topic: Topic<K, V>,
  options: { readonly isTable: boolean; readonly timestamp?: TimestampOf<K, V> | undefined },
): Operator<Uint8Array | undefined, Uint8Array | undefined, K | undefined, V> {
  const { isTable, timestamp } = options
  const decode = decoderOf(topic, isTable)
  const isReadOnly = isReadOnlySerde(topic.key) && isReadOnlySerde(topic.value)
  const jsonKeyStart = jsonStartOf(topic.key)
  return ({ keyOrder, forward, advance, drop, isForgiving: continuesAfterError, isTooFarAhead }) =>
    (bytes) => {
      let record: StreamRecord<K | undefined, V>
      try {
        // A failed record may be dead-lettered, so its bytes must survive a serde that modifies its input.
        record = decode(continuesAfterError && !isReadOnly ? copyOfRecord(bytes) : bytes)
        if (jsonKeyStart !== undefined && bytes.key !== undefined)
          rejectKeyOrder(keyOrder?.conflictOf(bytes.key, jsonKeyStart))
        record = timestamp === undefined ? record : withEventTime(record, timestamp, isTable)
      } catch (error) {
        throw toOperatorError(name, 'read', error)
      }
      if (timestamp !== undefined && isTooFarAhead(record.timestampMs)) {
        drop('their timestamp is too far in the future', record)
        return
      }
      advance(record.timestampMs, isTable || timestamp === undefined || record.value !== undefined)
      forward(record)
    }
}

function rejectKeyOrder(conflict: string | undefined): void {
  if (conflict === undefined) return
  throw new Error(
    `${conflict}, so equal keys do not meet. Before the stateful operator, use selectKey to build each key with its fields in one order`,
  )
}

/** Returns a function that extracts a record's event time, or -1, so that the runtime can order its inputs. */
export function timestampExtractorOf<K, V>(
  topic: Topic<K, V>,
  options: { readonly isTable: boolean; readonly timestamp?: TimestampOf<K, V> | undefined },
): ((record: BytesRecord) => number) | undefined {
  const { isTable, timestamp } = options
  if (timestamp === undefined) return undefined
  const decode = decoderOf(topic, isTable)
  return (record) => {
    try {
      const decoded = decode(copyOfRecord(record))
      if (decoded.value === undefined) return isTable ? tombstoneMs(record, timestamp) : -1
      return checkedEventTime(
        timestamp(decoded.value, { ...decoded, headers: copyOf(decoded.headers) }),
      )
    } catch {
      return -1 // the error is reported when the record is processed
    }
  }
}

function decoderOf<K, V>(
  topic: Topic<K, V>,
  isTable: boolean,
): (record: BytesRecord) => StreamRecord<K | undefined, V> {
  return ({ key, value, timestampMs, headers }) => ({
    key: key === undefined ? undefined : topic.key.deserialize(key),
    value: isTable && value === undefined ? (value as V) : topic.value.deserialize(value),
    timestampMs,
    headers,
  })
}

function copyOfRecord(record: BytesRecord): BytesRecord {
  const { key, value } = record
  return { ...record, key: key && copyOfBytes(key), value: value && copyOfBytes(value) }
}

/**
 * A tombstone has no value to extract a time from, and keeps its timestamp. In a table with `timestamp: () => 0`, that would
 * hold back all rows after it.
 */
function tombstoneMs(
  { timestampMs }: { readonly timestampMs: number },
  timestamp: (...values: never[]) => number,
): number {
  try {
    return timestamp.length === 0 && timestamp() === 0 ? 0 : timestampMs
  } catch {
    return timestampMs // the function has rest parameters
  }
}

function withEventTime<K, V>(
  record: StreamRecord<K | undefined, V>,
  timestamp: TimestampOf<K, V>,
  isTable: boolean,
): StreamRecord<K | undefined, V> {
  if (record.value === undefined)
    return isTable ? { ...record, timestampMs: tombstoneMs(record, timestamp) } : record
  const own = copyOf(record)
  return { ...record, timestampMs: checkedEventTime(timestamp(own.value, own)) }
}

function checkedEventTime(timestampMs: number): number {
  const isInteger = Number.isSafeInteger(timestampMs)
  if (isInteger && timestampMs >= 0) return timestampMs
  const problem = isInteger
    ? 'but times before 1970 are not supported: add a constant to all event times'
    : 'which is not an integer in milliseconds'
  throw new RangeError(`its timestamp function returned ${String(timestampMs)}, ${problem}`)
}

/**
 * The sink operator. It writes each record to the topic that `topicOf` returns. Undefined keys and values are written
 * as null.
 */
export function writeTopic<K, V>(
  name: string,
  topicOf: (value: V, key: K) => TopicSink<Present<K>, Present<V>>,
  options: {
    /** If true, records without a key are dropped. */
    readonly needsKey?: boolean
    /** See `OutputRecord.isChosen`. */
    readonly isChosen?: boolean
    /** Chooses the partition of a record. By default, the key determines it. */
    readonly partitionOf?: ((value: V) => number) | undefined
  } = {},
): Operator<K, V, never, never> {
  const { needsKey = false, partitionOf, isChosen } = options
  return ({ emit, drop }) =>
    ({ key, value, timestampMs, headers }) => {
      try {
        const topic = topicOf(value, key)
        const own = keyOrNone(topic.key, key as Present<K> | undefined)
        if (needsKey && own === undefined) {
          drop('they have no key')
          return
        }
        emit({
          topic: topic.name,
          serdes: topic,
          key: own === undefined ? undefined : shortLivedBytesOf(topic.key, own),
          value:
            value === undefined ? undefined : shortLivedBytesOf(topic.value, value as Present<V>),
          timestampMs,
          headers,
          partition: partitionOf?.(value),
          isChosen,
        })
      } catch (error) {
        throw toOperatorError(name, 'write', error)
      }
    }
}
