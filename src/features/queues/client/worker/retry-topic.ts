/**
 * The retry topic of a queue. A record whose backoff exceeds a minute is sent there as a scheduled record and then
 * accepted, which frees its in-flight slot. One header holds the record's identity and attempt count, and a second
 * one names its queue. The worker strips both, so handlers and dead-letter records see the original record.
 */
import { textOf } from '../../../../base/bytes.ts'
import { epoch, offset, partitionIndex } from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type NewTopic } from '../../../../protocol/core/api/cluster-admin.ts'
import { type TopicDescription } from '../../../../protocol/core/api/metadata.ts'
import {
  deadLetterTopicConfigs,
  retryTopicConfigs,
} from '../../../../cluster/ownership/core/names.ts'
import { nextOffset } from '../../../../protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../protocol/core/record/batch-writer.ts'
import {
  ownerOf,
  retryHeaderName,
  retryHeadersOf,
  type RetryOwner,
} from '../../../../protocol/core/record/retry-headers.ts'
import { type Notifier } from '../../../../runtime/notifier.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { isAuthorizationError, missingPermissions } from '../../../../client/cluster/permissions.ts'
import { existingTopic, requestAnyBroker } from '../../../../client/cluster/request-any-broker.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { BatchIterator, type ConsumedRecord } from '../../../../client/consumer/consumed-record.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'

/** A record in its original form, whether it came from the queue's topic or from the retry topic. */
export interface OriginalRecord<K, V> {
  readonly id: string
  readonly record: ConsumedRecord<K, V>
  /** Number of attempts before the record was written to the retry topic. */
  readonly priorAttempts: number
  /** Set for a retry record, unless a worker of release 0.1 wrote it. */
  readonly owner?: RetryOwner | undefined
}

/** The retry header is `TOPIC-ID:PARTITION:OFFSET ATTEMPTS TIMESTAMP`. The first field is the record's ID. */
const headerPattern = /^([\w-]{22}:(\d{1,9}):(\d{1,15})) (\d{1,9}) (-?\d{1,16})$/
/** How often a worker looks for a retry topic that did not exist at its start. */
const lookupIntervalMs = 30_000
/** The interval while ACLs deny access, because brokers audit each denial. */
const deniedLookupIntervalMs = 600_000

/** The record to send to the retry topic. */
export function retryOf<K, V>(
  { id, record, owner }: OriginalRecord<K, V>,
  next: { readonly priorAttempts: number; readonly delayMs: number },
): ProducerRecord<Uint8Array, Uint8Array | undefined> {
  const { priorAttempts, delayMs } = next
  const added = retryHeadersOf({ id, priorAttempts, timestampMs: record.timestampMs, owner })
  return { ...record.raw(), headers: [...record.headers, ...added], delayMs }
}

/** Reconstructs the original record from a retry record. Returns undefined if no worker wrote the retry record. */
export function originalOf<K, V>(
  retried: ConsumedRecord<K, V>,
  topic: TopicHandle<K, V>,
): OriginalRecord<K, V> | undefined {
  const { headers } = retried
  // Any later headers name the owner, or were added by a tracer when the retry record was sent.
  const index = headers.findLastIndex(({ name }) => name === retryHeaderName)
  const header = headers[index]
  if (header?.value?.every((byte) => byte < 128) !== true) return undefined
  const [, id, partition, at, priorAttempts, timestampMs] =
    headerPattern.exec(textOf(header.value)) ?? []
  if (id === undefined || !Number.isSafeInteger(Number(timestampMs))) return undefined
  const { key, value } = retried.raw()
  const content = { ...(key && { key }), ...(value && { value }), headers: headers.slice(0, index) }
  const baseOffset = offset(Number(at))
  const records = [{ ...content, timestampMs: Number(timestampMs) }]
  const bytes = encodeBatch({ records, baseOffset, leaderEpoch: epoch(0) })
  const range = { baseOffset, nextOffset: nextOffset(bytes, 0) }
  const stored = { bytes, at: 0, length: bytes.length, ...range, compression: 'none' } as const
  const source = { topic, partition: partitionIndex(Number(partition)) }
  const all = { from: 0, to: Infinity }
  const record = new BatchIterator(source, [{ stored, decompressed: undefined }], all).nextRecord()
  const owner = ownerOf(headers[index + 1])
  return record && { id, record, priorAttempts: Number(priorAttempts), owner }
}

/**
 * Waits until a worker has created the retry topic and this client may read it. `created` is notified if this worker
 * creates it. Returns false if `signal` aborts first.
 */
export async function awaitRetryTopic(
  cluster: ClusterView,
  {
    name,
    group,
    created,
  }: { readonly name: string; readonly group: string; readonly created: Notifier },
  signal: AbortSignal,
): Promise<boolean> {
  const { clock, telemetry } = cluster.ports
  for (let pauseMs = lookupIntervalMs; ;) {
    await created.wait({ signal, timeout: { clock: longTermOf(clock), ms: pauseMs } })
    if (signal.aborted) return false
    pauseMs = lookupIntervalMs
    try {
      if ((await existingTopic(cluster, name, { atMs: Infinity, signal })) === undefined) continue
      const missing = await missingPermissions(cluster, { topics: [name] }, signal)
      if (missing === undefined) return true
      const reason = `Jobs in the retry topic ${name} wait for a worker that may read it: ${missing.message}`
      telemetry.log('warn', 'retry-topic-unreadable', { group, reason })
      pauseMs = deniedLookupIntervalMs
    } catch (cause) {
      // The worker's fetches report any error that affects the queue itself.
      if (!(cause instanceof SluiceError)) throw cause
      if (isAuthorizationError(cause)) pauseMs = deniedLookupIntervalMs
    }
  }
}

/**
 * Creates the retry topic if it `isNeeded`, and returns whether it exists. A retry topic that is no longer needed is
 * still consumed, because it may hold records from when the backoff was longer.
 */
export async function prepareRetryTopic(
  cluster: ClusterView,
  spec: { readonly name: string; readonly isNeeded: boolean; readonly source: TopicDescription },
  deadline: Deadline,
): Promise<boolean> {
  const { name, isNeeded, source } = spec
  const exists = await topicExists(cluster, name, deadline)
  if (exists || !isNeeded) return exists
  const { error, unreadable } = await createBeside(
    cluster,
    { name, source, configsOf: retryConfigsOf },
    deadline,
  )
  if (error === undefined && unreadable !== undefined) {
    const reason = `Topic ${name} has unlimited retention and the cluster's min.insync.replicas. Give it the settings of ${source.name}, which this client cannot read: ${unreadable.message}`
    cluster.ports.telemetry.log('warn', 'retry-topic-unbounded', { topic: name, reason })
  }
  if (error === undefined || error.code === 'TOPIC_ALREADY_EXISTS') return true
  const advice =
    error.code === 'INVALID_TOPIC_EXCEPTION'
      ? 'Set retry.topic to a valid topic name.'
      : 'Create it, or set retry.topic to another topic.'
  const message = `backoffs of more than a minute need the topic ${name}, which cannot be created: ${error.message} ${advice}`
  throw new SluiceError(error.code, message)
}

/** Creates the default dead-letter topic of a queue unless it exists. */
export async function prepareDeadLetterTopic(
  cluster: ClusterView,
  spec: { readonly name: string; readonly source: TopicDescription },
  deadline: Deadline,
): Promise<void> {
  if (await topicExists(cluster, spec.name, deadline)) return
  const configsOf = (): NewTopic['configs'] => deadLetterTopicConfigs
  const { error } = await createBeside(cluster, { ...spec, configsOf }, deadline)
  if (error === undefined || error.code === 'TOPIC_ALREADY_EXISTS') return
  const message = `it cannot be created: ${error.message} The job stays in its queue. Create the topic, or set deadLetter to another one`
  throw new SluiceError(error.code, message)
}

async function topicExists(
  cluster: ClusterView,
  name: string,
  deadline: Deadline,
): Promise<boolean> {
  const lookup = { topics: [name], createsNothing: true } as const
  const { topics } = await requestAnyBroker(cluster, 'metadata', lookup, { deadline })
  return topics[0]?.id !== undefined
}

/**
 * Creates a topic with the durability of `source`. A job leaves `source` once its record is written to the new topic, so
 * the cluster's defaults must not lose that record. `unreadable` says why the configs of `source` are unknown.
 */
async function createBeside(
  cluster: ClusterView,
  {
    name,
    source,
    configsOf,
  }: {
    readonly name: string
    readonly source: TopicDescription
    readonly configsOf: typeof retryConfigsOf
  },
  deadline: Deadline,
): Promise<{ readonly error: ItemError | undefined; readonly unreadable: ItemError | undefined }> {
  const configRequest = { resources: [{ type: 'topic', name: source.name }] } as const
  const [described] = (
    await requestAnyBroker(cluster, 'describe-configs', configRequest, { deadline })
  ).resources
  const configs = new Map(described?.entries.map(({ key, value }) => [key, value]))
  const copied = ['min.insync.replicas', 'unclean.leader.election.enable']
  const topic = {
    name,
    replicationFactor: source.partitions.reduce(
      (count, { replicas, addingReplicas = [] }) =>
        Math.max(count, replicas.length - addingReplicas.length),
      1,
    ),
    configs: {
      ...Object.fromEntries([...configs].filter(([key]) => copied.includes(key))),
      ...configsOf(source, configs),
    },
  }
  const request = { topics: [topic], validateOnly: false }
  const { topics } = await requestAnyBroker(cluster, 'create-topics', request, { deadline })
  return { error: topics[0]?.error, unreadable: described?.error }
}

/** A retry topic has the retention of its source. If the source's `configs` are unknown, retention is unlimited. */
function retryConfigsOf(
  { partitions }: TopicDescription,
  configs: ReadonlyMap<string, string>,
): NewTopic['configs'] {
  const deletes = configs.get('cleanup.policy')?.includes('delete') === true
  const limit = (key: string): number => (deletes ? Number(configs.get(key) ?? -1) : -1)
  // The limit applies per partition, and all retry records may go to one partition.
  const bytes = Math.min(limit('retention.bytes') * partitions.length, Number.MAX_SAFE_INTEGER)
  return {
    ...retryTopicConfigs,
    'retention.ms': String(limit('retention.ms')),
    'retention.bytes': String(Math.max(-1, bytes)),
  }
}
