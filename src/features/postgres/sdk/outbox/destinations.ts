/**
 * Checks the rows of an outbox against their queues and topics, and returns how to write each. It remembers a destination
 * for some seconds, also one that has failed, so that a thousand rows for a missing queue cost one lookup.
 */
import { RecentMap } from '../../../../base/recent-map.ts'
import { deadJobsTopic, isConnectorsTopic } from '../../../../cluster/ownership/core/names.ts'
import { type OutboxJobWriter } from '../../../queues/host/index.ts'
import {
  type Client,
  serde,
  SluiceError,
  topic as handleOf,
  type Transaction,
} from '../../../../app/sdk/index.ts'
import {
  bytesOf,
  decodeOutboxRecord,
  type EncodedEvent,
  type OutboxRecord,
} from './outbox-record.ts'
import { type OutboxRow } from './outbox-tables.ts'

export type WriteRow = (transaction: Transaction) => Promise<unknown>

interface Cached<T> {
  readonly value: T
  readonly expiresAtMs: number
}

const eventIdHeader = 'sluice-event-id'
const cachedCountMax = 10_000
const cacheMs = { topics: 2000, queue: 10_000, failure: 2000 }
const jsonKey = serde.json()

/** Returns why an outbox may not write to a topic, whatever its ACLs allow. */
export function reservedTopicProblem(name: string): string | undefined {
  if (!/^[\w.-]{1,249}$/.test(name))
    return `${name.slice(0, 100)} is not a topic name: use up to 249 letters, digits, dots, hyphens and underscores`
  return name.startsWith('__') || name === '_schemas' || isConnectorsTopic(name)
    ? `${name} is reserved for Sluice's own records, so an outbox cannot write to it: use another topic`
    : undefined
}

export class Destinations {
  readonly #client: Client
  readonly #signal: AbortSignal
  #topics: Cached<ReadonlySet<string>> | undefined
  readonly #queues = new RecentMap<string, Cached<Promise<OutboxJobWriter>>>(cachedCountMax)
  readonly #failures = new RecentMap<string, Cached<SluiceError>>(cachedCountMax)

  constructor(client: Client, signal: AbortSignal) {
    this.#client = client
    this.#signal = signal
  }

  /** Rejects with why the row cannot be delivered now, or with a transient error of the cluster. */
  async prepare(row: OutboxRow): Promise<WriteRow> {
    const { topic } = row
    const problem = reservedTopicProblem(topic)
    if (problem !== undefined) throw new SluiceError('INVALID_TOPIC_EXCEPTION', problem)
    const record = decodeOutboxRecord(row.record)
    // A producer would wait for a missing topic or create it, and `client.jobs` waits before it rejects a plain one.
    const needed = 'job' in record ? [topic, deadJobsTopic(topic)] : [topic]
    const names = await this.#topicNames()
    if (!needed.every((name) => names.has(name))) throw missingError(topic, 'job' in record)
    const failure = current(this.#failures.get(destinationOf(topic, record)))
    if (failure !== undefined) throw failure
    if ('event' in record) return eventWriter(row, record.event)
    return (await this.#queue(topic)).prepare({ ...record.job, ...row })
  }

  /** Notes an error that every row for this destination would get. */
  failed({ topic, record }: OutboxRow, error: SluiceError): void {
    const destination = destinationOf(topic, decodeOutboxRecord(record))
    this.#failures.set(destination, cached(error, cacheMs.failure))
  }

  async #topicNames(): Promise<ReadonlySet<string>> {
    const known = current(this.#topics)
    if (known !== undefined) return known
    const topics = await this.#client.admin.listTopics({ signal: this.#signal })
    this.#topics = cached(new Set(topics.map(({ name }) => name)), cacheMs.topics)
    return this.#topics.value
  }

  async #queue(name: string): Promise<OutboxJobWriter> {
    const known = current(this.#queues.get(name))
    if (known !== undefined) return known
    const call = { signal: this.#signal }
    const writer = this.#client.jobs(name, call).then(async (queue) => queue.outboxWriter(call))
    this.#queues.set(name, cached(writer, cacheMs.queue))
    return writer
  }
}

/** Each priority level has its own topic, which may be full or denied alone. */
function destinationOf(topic: string, record: OutboxRecord): string {
  return 'job' in record ? `${topic} ${record.job.options.priority ?? ''}` : topic
}

function eventWriter({ id, topic, addedAtMs }: OutboxRow, event: EncodedEvent): WriteRow {
  const key = bytesOf(event.key)
  const record = {
    value: bytesOf(event.value),
    timestampMs: event.timestampMs ?? Math.floor(addedAtMs),
    headers: [
      ...event.headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
      { name: eventIdHeader, value: Buffer.from(id) },
    ],
  }
  if (key === undefined || event.hasJsonKey !== true)
    return async (transaction) => transaction.send(topic, { ...record, key })
  const keyed = { ...record, key: jsonKey.deserialize(key) }
  return async (transaction) => transaction.send(handleOf(topic, { key: jsonKey }), keyed)
}

function missingError(name: string, isJob: boolean): SluiceError {
  const [what, remedy] = isJob ? ['queue', 'start its worker'] : ['topic', 'create it']
  const message = `there is no ${what} ${name}, or the source may not describe it: ${remedy}, or grant the ACL`
  return new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', message)
}

function cached<T>(value: T, ms: number): Cached<T> {
  return { value, expiresAtMs: performance.now() + ms }
}

function current<T>(known: Cached<T> | undefined): T | undefined {
  return known !== undefined && performance.now() < known.expiresAtMs ? known.value : undefined
}
