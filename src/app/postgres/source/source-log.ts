/**
 * Writes a source's records and its state in one transaction. Opening it fences every earlier writer, and only then
 * reads the state, so two instances never continue from the same position.
 */
import { assert, present } from '../../../base/assert.ts'
import { groupBy } from '../../../base/group-by.ts'
import { connectorTopic } from '../../../core/ownership/names.ts'
import { type Position } from '../../../core/postgres/change-batcher.ts'
import { type ChangeFormat, type ChangeRecord } from '../../../core/postgres/change-records.ts'
import { formatLsn, parseLsn } from '../../../core/postgres/pgoutput.ts'
import { type CapturedTable } from '../../../core/postgres/tables.ts'
import { jsonNullsHeader } from '../../../core/postgres/values.ts'
import { type Client, partitionOfKey, type Producer, type ProducerRecord } from '../../sdk/index.ts'
import { entryRecord, readEntry } from '../state-topic.ts'
import { TopicReader } from '../topic-reader.ts'

/** What a source captures. It is stored before the slot is created, and so proves that the slot is this source's. */
export interface Capture {
  /** The server's system identifier and the database's OID. */
  readonly databaseId: string
  readonly format: ChangeFormat
  readonly tables: readonly CapturedTable[]
}

interface StateChange {
  /** Null requests a new slot and a snapshot of every table. */
  readonly position?: Position | null
  readonly capture?: Capture
}

export type WriteRecords = (records: readonly ChangeRecord[]) => Promise<void>

export class SourceLog {
  readonly #producer: Producer
  readonly #topic: string
  #position: Position | undefined
  #capture: Capture | undefined

  /** Opens the log for the duration of `work`. */
  static async use<T>(
    client: Client,
    {
      name,
      signal,
      transactionTimeoutMs = 60_000,
    }: {
      readonly name: string
      readonly signal: AbortSignal
      readonly transactionTimeoutMs?: number
    },
    work: (log: SourceLog) => Promise<T>,
  ): Promise<T> {
    const topic = connectorTopic(name, 'source')
    const producer = client.producer({ transactionalId: topic, transactionTimeoutMs })
    try {
      await producer.transaction(async () => Promise.resolve(), { signal })
      const log = new SourceLog(producer, topic)
      const reader = new TopicReader(client, topic, signal)
      const ends = await reader.stableEnds()
      const stored = (await readEntry(reader, 'position', ends)) as
        | { readonly lsn: string; readonly changeCount: number }
        | undefined
      log.#position = stored && { ...stored, lsn: parseLsn(stored.lsn) }
      log.#capture = await readCapture(reader)
      return await work(log)
    } finally {
      await producer.close({ timeoutMs: 0 }).catch(() => undefined)
    }
  }

  private constructor(producer: Producer, topic: string) {
    this.#producer = producer
    this.#topic = topic
  }

  /** Undefined until a snapshot of all tables is committed. */
  get position(): Position | undefined {
    return this.#position
  }

  get capture(): Capture | undefined {
    return this.#capture
  }

  /** Commits the records that `work` writes together with the state that it returns. */
  async transact(work: (write: WriteRecords) => Promise<StateChange>): Promise<void> {
    const change = await this.#producer.transaction(async (tx) => {
      const state = await work(async (records) => {
        for (const [topic, ofTopic] of groupBy(records, ({ table }) => table.topic))
          await tx.sendMany(topic, ofTopic.map(producerRecordOf))
      })
      const { position, capture } = state
      if (capture !== undefined) await tx.sendMany(this.#topic, [entryRecord('capture', capture)])
      if (position !== undefined)
        await tx.sendMany(this.#topic, [
          entryRecord('position', position && { ...position, lsn: formatLsn(position.lsn) }),
        ])
      return state
    })
    if (change.position !== undefined) this.#position = change.position ?? undefined
    this.#capture = change.capture ?? this.#capture
  }

  async commit(change: StateChange, records: readonly ChangeRecord[] = []): Promise<void> {
    await this.transact(async (write) => write(records).then(() => change))
  }

  async updateTable(id: number, change: Partial<CapturedTable>): Promise<void> {
    const capture = present(this.#capture, 'the captured tables')
    const tables = capture.tables.map((table) =>
      table.id === id ? { ...table, ...change } : table,
    )
    await this.commit({ capture: { ...capture, tables } })
  }
}

export async function readCapture(reader: TopicReader): Promise<Capture | undefined> {
  return (await readEntry(reader, 'capture', await reader.stableEnds())) as Capture | undefined
}

function producerRecordOf(record: ChangeRecord): ProducerRecord<Uint8Array, string | undefined> {
  const { table, value, timestampMs, jsonNulls, keyHeader } = record
  assert(record.incomplete === undefined, 'a written row has all its values')
  const key = record.key === undefined ? undefined : Buffer.from(record.key)
  // Without a key, only a single partition keeps the changes in order.
  const plain = {
    key,
    value,
    timestampMs,
    partition: key === undefined ? 0 : partitionOfKey(key, table.partitionCount),
  }
  if (jsonNulls === undefined && keyHeader === undefined) return plain
  const nulls = jsonNulls === undefined ? {} : { [jsonNullsHeader]: jsonNulls }
  return { ...plain, headers: { ...keyHeader, ...nulls } }
}
