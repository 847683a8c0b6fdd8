/** Validates and serializes an application's record, orders the fields of a JSON key, and chooses the partition. */
import { isComposite, jsonStartOf, FieldOrderCheck, withSortedFields } from '../../base/json-key.ts'
import { isBytes, isError } from '../../base/builtin-types.ts'
import { type Serde } from '../../base/serde.ts'
import { shortLivedBytesOf } from '../../base/short-lived-bytes.ts'
import { loneSurrogateMessage } from '../../base/well-formed.ts'
import { partitionOfKey } from '../core/murmur2.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { recordBytesMax, type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
import { inflatedBytesMax } from '../../protocol/core/record/compression.ts'
import { withTtl } from '../../protocol/core/record/ttl-header.ts'
import { SluiceError } from '../errors.ts'
import { checkCount } from '../handler/options.ts'
import { type HeadersInput, type ProducerRecord } from '../records.ts'
import { checkedUtf8 } from '../serde.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'

type HeaderPair = readonly [string, string | Uint8Array | undefined]

const noHeaders: readonly RecordHeader[] = []

/**
 * Serializes a record. `wallMs` is the default timestamp. Headers in `added` are appended unless the record already has
 * one with the same name.
 */
export function encodeRecord<K, V>(
  topic: TopicHandle<K, V>,
  record: ProducerRecord<K, V>,
  wallMs: number,
  added?: HeadersInput,
): RecordInput {
  const given: unknown = record // untyped callers may pass anything
  if (typeof given !== 'object' || given === null)
    throw new SluiceError('INVALID_ARGUMENT', 'a record must be an object: { key, value, … }')
  const { key, value, headers, timestampMs, ttlMs } = record
  // A misspelled `value` field would otherwise send a tombstone, which deletes the key in a compacted topic.
  if (value === undefined && !('value' in given))
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `a record needs a value: this one has ${namesIn(given)}`,
    )
  if (timestampMs !== undefined && !(Number.isSafeInteger(timestampMs) && timestampMs >= 0)) {
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `timestampMs must be a non-negative integer in ms, not ${timestampMs}`,
    )
  }
  // `null` from untyped callers also means no key. A JSON serde would turn it into the string `null`.
  const hasKey = key !== undefined && (key as unknown) !== null
  const keyBytes = hasKey ? serialized(topic.key, key, topic.name) : undefined
  const valueBytes = serialized(topic.value, value, topic.name)
  let recordHeaders = headers === undefined ? noHeaders : headerList(headers, topic.name)
  if (ttlMs !== undefined) {
    checkCount('ttlMs', ttlMs)
    recordHeaders = withTtl(recordHeaders, ttlMs)
  }
  const list =
    added === undefined ? recordHeaders : mergeHeaders(recordHeaders, headerList(added, topic.name))
  return {
    key: keyBytes,
    value: valueBytes,
    headers: list,
    timestampMs: timestampMs ?? wallMs,
    bytesMax: checkedSize(recordBytesMax(keyBytes, valueBytes, list), topic.name),
    due: undefined,
    jsonKeyStart: keyBytes && compositeStartOf(topic.key, keyBytes),
  }
}

/** Whether the record goes through the producer's `Scheduler`. */
export function isScheduled(record: ProducerRecord<unknown, unknown>): boolean {
  return (
    record.delayMs !== undefined ||
    record.deliverAtMs !== undefined ||
    record.deduplicationId !== undefined
  )
}

function compositeStartOf(serde: object, key: Uint8Array): number | undefined {
  // Most keys begin with neither a bracket nor a schema ID, which is cheaper to test than the serde.
  if (!isComposite(key, 0) && key[0] !== 0) return undefined
  const start = jsonStartOf(serde)
  return start !== undefined && isComposite(key, start) ? start : undefined
}

/** Appends the headers whose names the record does not have yet. */
export function withHeaders(
  input: RecordInput,
  added: readonly RecordHeader[],
  topic: string,
): RecordInput {
  const headers = mergeHeaders(input.headers, added)
  const bytesMax = checkedSize(recordBytesMax(input.key, input.value, headers), topic)
  return { ...input, headers, bytesMax }
}

/** The broker might accept a larger record in compressed form, but then no consumer could read it or get past it. */
function checkedSize(bytesMax: number, topic: string): number {
  if (bytesMax <= inflatedBytesMax) return bytesMax
  const message = `a record for ${topic} has ${bytesMax} bytes, but consumers accept at most ${inflatedBytesMax}: split it into smaller records`
  throw new SluiceError('MESSAGE_TOO_LARGE', message)
}

function namesIn(record: object): string {
  const names = Object.keys(record)
  return names.length === 0 ? 'no field' : names.join(', ')
}

/** Returns an iterator over the argument of `sendMany`. Throws if the argument is not iterable. */
export function iteratorOf<T>(records: Iterable<T>): Iterator<T> {
  const given = records as Iterable<T> | null | undefined // untyped callers may pass anything
  if (typeof given?.[Symbol.iterator] === 'function') return given[Symbol.iterator]()
  throw new SluiceError('INVALID_ARGUMENT', 'sendMany takes an array of records, or an iterable')
}

/** Deep-copies a record. Avoids `slice`, which does not copy if the application passed a `Buffer`. */
export function copyOf(record: RecordInput): RecordInput {
  return {
    ...record,
    key: record.key && new Uint8Array(record.key),
    value: record.value && new Uint8Array(record.value),
    headers: record.headers.map(({ name, value }) => ({
      name,
      value: value && new Uint8Array(value),
    })),
  }
}

/** Returns the record's explicit or key-based partition, or undefined if any partition will do. */
export function partitionFor(
  key: Uint8Array | undefined,
  explicit: number | undefined,
  topic: string,
  partitionCount: number,
): number | undefined {
  if (explicit === undefined) {
    return key === undefined ? undefined : partitionOfKey(key, partitionCount)
  }
  if (Number.isInteger(explicit) && explicit >= 0 && explicit < partitionCount) return explicit
  throw new SluiceError(
    'INVALID_ARGUMENT',
    `topic ${topic} has partitions 0 to ${partitionCount - 1}, not ${explicit}`,
  )
}

function serialized<T>(
  serde: Pick<Serde<T>, 'serialize'>,
  value: T,
  topic: string,
): Uint8Array | undefined {
  let bytes: unknown // an untyped serde may return anything
  try {
    bytes = shortLivedBytesOf(serde, value)
  } catch (cause) {
    if (cause instanceof SluiceError) throw cause
    const why = isError(cause) ? cause.message : String(cause)
    throw new SluiceError('SERIALIZATION_FAILED', `a record for ${topic}: ${why}`, { cause })
  }
  if (bytes === undefined || isBytes(bytes)) return bytes
  throw new SluiceError(
    'SERIALIZATION_FAILED',
    `a record for ${topic} is not bytes: specify a serde`,
  )
}

function headerList(headers: HeadersInput, topic: string): readonly RecordHeader[] {
  const given: unknown = headers // untyped callers may pass anything
  if (given === null || (typeof given === 'string' && given !== ''))
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `a record for ${topic}: headers must be { name: value }`,
    )
  if (typeof given !== 'object') return noHeaders // `RecordFieldChecker` logs a warning
  const list = isHeaderList(headers)
    ? headers
    : Array.from(isIterable(headers) ? headers : Object.entries(headers), headerOf)
  for (const { name, value } of list as readonly { name: unknown; value: unknown }[]) {
    const hasBytes = value === undefined || isBytes(value)
    if (typeof name === 'string' && hasBytes && name.isWellFormed()) continue
    const why =
      typeof name !== 'string'
        ? 'a header in a list has no name: write [name, value] or { name, value }'
        : hasBytes
          ? `the name of header ${JSON.stringify(name)} ${loneSurrogateMessage}`
          : `the value of header ${name} is not bytes`
    throw new SluiceError('SERIALIZATION_FAILED', `a record for ${topic}: ${why}`)
  }
  return list
}

function mergeHeaders(
  recordHeaders: readonly RecordHeader[],
  added: readonly RecordHeader[],
): readonly RecordHeader[] {
  return [
    ...recordHeaders,
    ...added.filter(({ name }) => recordHeaders.every((header) => header.name !== name)),
  ]
}

function headerOf(item: HeaderPair | RecordHeader): RecordHeader {
  if (!isPair(item)) return item
  const [name, value] = item
  return { name, value: typeof value === 'string' ? checkedUtf8(value, 'a header') : value }
}

function isPair(item: unknown): item is HeaderPair {
  return Array.isArray(item)
}

function isIterable(headers: HeadersInput): headers is Iterable<HeaderPair> {
  return typeof headers === 'object' && Symbol.iterator in headers
}

function isHeaderList(headers: HeadersInput): headers is readonly RecordHeader[] {
  return Array.isArray(headers) && !headers.some(isPair)
}

const topicCountMax = 10_000

/** By client, and then by topic ID, so that all producers of a client must agree. */
const checks = new WeakMap<ClusterView, RecentMap<string, FieldOrderCheck>>()

/**
 * Gives a JSON key the field order of its topic, so that equal keys have equal bytes (`base/json-key.ts`). The topic's
 * metadata must be known. Throws `SERIALIZATION_FAILED` for a second order in an unsorted topic.
 */
export function withOrderedKey(
  cluster: ClusterView,
  topic: string,
  input: RecordInput,
): RecordInput {
  const { key, jsonKeyStart } = input
  if (key === undefined || jsonKeyStart === undefined) return input
  const { id = topic, sortsJsonKeys } = cluster.cache.topic(topic) ?? {}
  if (sortsJsonKeys === true)
    return { ...input, key: withSortedFields(key, jsonKeyStart), jsonKeyStart: undefined }
  const conflict = checkOf(cluster, id).conflictOf(key, jsonKeyStart)
  if (conflict === undefined) return input
  throw new SluiceError(
    'SERIALIZATION_FAILED',
    `a record for ${topic}: ${conflict}. This topic does not sort the fields of keys, so those would be different keys. Write the fields in the order of the topic's stored keys`,
  )
}

function checkOf(cluster: ClusterView, topicId: string): FieldOrderCheck {
  let byTopic = checks.get(cluster)
  if (byTopic === undefined) checks.set(cluster, (byTopic = new RecentMap(topicCountMax)))
  let check = byTopic.get(topicId)
  if (check === undefined) byTopic.set(topicId, (check = new FieldOrderCheck()))
  return check
}
