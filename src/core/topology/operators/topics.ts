/** Reads records from topics and writes them. Bytes become values here, and nowhere else. */
import { copyOf, copyOfBytes } from '../../../base/copy-of.ts'
import { isReader, type Serde } from '../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type BytesRecord, keyOrNone, type Present, type StreamRecord } from '../record.ts'
import { blame } from '../topology-error.ts'

/** A topic name with its key and value serdes. The SDK's topic handles have this type. */
export interface Topic<K, V> {
  readonly name: string
  readonly key: Serde<K>
  readonly value: Serde<V>
}

/** An output topic, which needs only serializers. */
export interface TopicSink<K, V> {
  readonly name: string
  readonly key: Pick<Serde<K>, 'serialize'>
  readonly value: Pick<Serde<V>, 'serialize'>
}

/** A timestamp extractor: returns the event time to use instead of the record's timestamp. */
export type TimestampOf<K, V> = (value: V, record: StreamRecord<K | undefined, V>) => number

/**
 * Reads a topic. The serde never gets a missing key. It does get a missing value, unless `isTable`: then the
 * record deletes a row.
 */
export function readTopic<K, V>(
  name: string,
  topic: Topic<K, V>,
  options: { readonly isTable: boolean; readonly timestamp?: TimestampOf<K, V> | undefined },
): Operator<Uint8Array | undefined, Uint8Array | undefined, K | undefined, V> {
  const { isTable, timestamp } = options
  const decode = decoderOf(topic, isTable)
  const isSafe = isReader(topic.key) && isReader(topic.value)
  return ({ forward, advance, drop, isForgiving, isTooFarAhead }) =>
    (bytes) => {
      let record: StreamRecord<K | undefined, V>
      try {
        // A record that fails may go elsewhere as it was read, whatever a serde has done to its bytes.
        record = decode(isForgiving && !isSafe ? copyOfRecord(bytes) : bytes)
        record = timestamp === undefined ? record : timed(record, timestamp)
      } catch (error) {
        throw blame(name, 'read', error)
      }
      if (timestamp !== undefined && isTooFarAhead(record.timestampMs)) {
        drop('their timestamp is too far in the future')
        return
      }
      advance(record.timestampMs)
      forward(record)
    }
}

/** The times of a topic's events, for those who look at records before they are processed. */
export function timesOf<K, V>(
  topic: Topic<K, V>,
  options: { readonly isTable: boolean; readonly timestamp?: TimestampOf<K, V> | undefined },
): ((record: BytesRecord) => number) | undefined {
  const { isTable, timestamp } = options
  if (timestamp === undefined) return undefined
  const decode = decoderOf(topic, isTable)
  return (record) => {
    try {
      return timed(decode(copyOfRecord(record)), timestamp).timestampMs
    } catch {
      return record.timestampMs // whoever processes the record hears of the error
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

/** The record with the time of its event. A record without a value deletes a row, and has nothing to ask. */
function timed<K, V>(
  record: StreamRecord<K | undefined, V>,
  timestamp: TimestampOf<K, V>,
): StreamRecord<K | undefined, V> {
  if (record.value === undefined) return record
  const own = copyOf(record)
  const timestampMs = timestamp(own.value, own)
  if (Number.isSafeInteger(timestampMs) && timestampMs >= 0) return { ...record, timestampMs }
  throw new RangeError(
    `its timestamp function returned ${String(timestampMs)}, which is not an integer in milliseconds`,
  )
}

/**
 * Writes records to a topic, or each to the one that `topicOf` chooses. Missing keys and values are written
 * as null.
 */
export function writeTopic<K, V>(
  name: string,
  topicOf: (value: V, key: K) => TopicSink<Present<K>, Present<V>>,
  options: {
    /** Whether records without a key are skipped. */
    readonly needsKey?: boolean
    /** The partition to which a record must go; absent: its key decides. */
    readonly partitionOf?: ((value: V) => number) | undefined
  } = {},
): Operator<K, V, never, never> {
  const { needsKey = false, partitionOf } = options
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
          key: own === undefined ? undefined : topic.key.serialize(own),
          value: value === undefined ? undefined : topic.value.serialize(value as Present<V>),
          timestampMs,
          headers,
          partition: partitionOf?.(value),
        })
      } catch (error) {
        throw blame(name, 'write', error)
      }
    }
}
