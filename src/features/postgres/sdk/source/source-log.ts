/**
 * Writes a source's records and its state in one transaction. Opening it fences every earlier writer, and only then
 * reads the state, so two instances never continue from the same position.
 */
import { assert, present } from '../../../../base/assert.ts'
import { connectorTopic } from '../../../../cluster/ownership/core/names.ts'
import { type Position } from '../../core/change-batcher.ts'
import { type ChangeRecord, leafHeader } from '../../core/change-records.ts'
import { type StoredLayouts, type StoredPoint } from '../../core/consistent-point.ts'
import { formatLsn, parseLsn } from '../../core/pgoutput.ts'
import { type CapturedTable } from '../../core/tables.ts'
import { jsonNullsHeader } from '../../core/values.ts'
import {
  type Client,
  partitionOfKey,
  type Producer,
  type ProducerRecord,
  type SendResult,
} from '../../../../app/sdk/index.ts'
import { type Capture, CaptureReader, captureRecords } from '../capture-reader.ts'
import { entryRecord, readEntry } from '../state-topic.ts'
import { TopicReader } from '../topic-reader.ts'

interface StateChange {
  /** Null requests a new slot and a snapshot of every table. */
  readonly position?: Position | null
  readonly capture?: Omit<Capture, 'tables'>
  /** Each replaces the table with its topic. */
  readonly tables?: readonly CapturedTable[]
  readonly layouts?: StoredLayouts
  readonly point?: StoredPoint
}

interface TopicWrite {
  readonly topic: string
  /** The relations of which the records may have rows. */
  readonly leafIds: readonly number[]
  readonly records: Iterable<ChangeRecord>
}

type Outgoing = ProducerRecord<Uint8Array, string | undefined> & { readonly partition: number }

const transactionTimeoutMs = 60_000
const quietMs = 10_000

export class SourceLog {
  readonly #client: Client
  readonly #signal: AbortSignal
  readonly #producer: Producer
  readonly #topic: string
  #position: Position | undefined
  #capture: Omit<Capture, 'tables'> | undefined
  /** Whether the tables are stored as one entry, as Sluice 0.5.0 did. */
  #isVersion1 = false
  /** By topic, as are the next two. */
  readonly #tables = new Map<string, CapturedTable>()
  readonly #ends = new Map<string, { readonly topicId: string; readonly offsets: number[] }>()
  #verified: ReadonlyMap<string, readonly number[]> = new Map()
  readonly #openedAtMs = performance.now()
  /** By relation ID. */
  readonly #writtenAtMs = new Map<number, number>()
  #layouts: StoredLayouts | undefined
  #point: StoredPoint | undefined

  /** Opens the log for the duration of `work`. */
  static async use<T>(
    client: Client,
    { name, signal }: { readonly name: string; readonly signal: AbortSignal },
    work: (log: SourceLog) => Promise<T>,
  ): Promise<T> {
    const log = new SourceLog(client, connectorTopic(name, 'source'), signal)
    try {
      await log.#open()
      return await work(log)
    } finally {
      await log.#producer.close({ timeoutMs: 0 }).catch(() => undefined)
    }
  }

  private constructor(client: Client, topic: string, signal: AbortSignal) {
    this.#client = client
    this.#signal = signal
    this.#producer = client.producer({ transactionalId: topic, transactionTimeoutMs })
    this.#topic = topic
  }

  async #open(): Promise<void> {
    await this.#producer.transaction(async () => Promise.resolve(), { signal: this.#signal })
    const reader = new TopicReader(this.#client, this.#topic, this.#signal)
    const ends = await reader.stableEnds()
    const stored = (await readEntry(reader, 'position', ends)) as
      | (Omit<Position, 'lsn'> & { readonly lsn: string })
      | undefined
    const captures = new CaptureReader(reader)
    const capture = await captures.read()
    const layouts = (await readEntry(reader, 'layouts', ends)) as StoredLayouts | undefined
    const point = layouts && ((await readEntry(reader, 'point', ends)) as StoredPoint | undefined)
    this.#isVersion1 = captures.isVersion1
    this.#apply({
      position: stored === undefined ? null : { ...stored, lsn: parseLsn(stored.lsn) },
      ...(capture && {
        capture: { databaseId: capture.databaseId, format: capture.format },
        tables: capture.tables,
      }),
      ...(layouts && point && { layouts, point }),
    })
  }

  /** Undefined until the slot is created. */
  get position(): Position | undefined {
    return this.#position
  }

  get capture(): Omit<Capture, 'tables'> | undefined {
    return this.#capture
  }

  /** By topic. It includes the tables that are no longer captured. */
  get tables(): ReadonlyMap<string, CapturedTable> {
    return this.#tables
  }

  get layouts(): StoredLayouts | undefined {
    return this.#layouts
  }

  get point(): StoredPoint | undefined {
    return this.#point
  }

  /** The end of each partition that the table uses. No commit may be in progress. */
  async endsOf({ topic, topicId, partitionCount }: CapturedTable): Promise<readonly number[]> {
    let ends = this.#ends.get(topic)
    if (ends?.topicId !== topicId) {
      const offsets = await new TopicReader(this.#client, topic, this.#signal).stableEnds()
      ends = { topicId, offsets: [...offsets] }
      this.#ends.set(topic, ends)
    }
    return ends.offsets.slice(0, partitionCount)
  }

  /** The ends as of the last point, before which the catalog was last compared. */
  verifiedEndsOf({ topicId }: CapturedTable): readonly number[] {
    return this.#verified.get(topicId) ?? []
  }

  async commit(change: StateChange, records: readonly ChangeRecord[] = []): Promise<void> {
    const writes = [...Map.groupBy(records, ({ table }) => table.topic)].map(([topic, own]) => {
      const leafIds = new Set<number>()
      for (const { leafId } of own) leafIds.add(leafId)
      return { topic, leafIds: [...leafIds], records: own }
    })
    await this.write(change, writes)
  }

  /** Like `commit`, for records that are produced while they are sent. */
  async write(change: StateChange, writes: readonly TopicWrite[]): Promise<void> {
    const whole = await this.#completed(change, writes)
    const lasts: Promise<readonly [string, SendResult] | undefined>[] = []
    await this.#producer.transaction(async (tx) => {
      for (const { topic, records } of writes) {
        const last: Outgoing[] = []
        await tx.sendMany(topic, allButLast(records, last))
        // Only `send` reports an offset. A failure also fails the transaction.
        for (const record of Object.values(last))
          lasts.push(
            tx.send(topic, record).then(
              (sent) => [topic, sent] as const,
              () => undefined,
            ),
          )
      }
      await tx.sendMany(this.#topic, entriesOf(whole))
    })
    for (const last of await Promise.all(lasts)) {
      const [topic, { partition, offset }] = present(last, 'the offset of a committed record')
      this.#ends.get(topic)?.offsets.splice(partition, 1, offset + 1)
    }
    this.#isVersion1 = false
    this.#apply(whole)
  }

  /** Ends the spans of partitions that are no longer written, so that dropping one needs only its part of the topic. */
  async closeQuietSpans(): Promise<void> {
    const limitMs = performance.now() - quietMs
    const tables: CapturedTable[] = []
    for (const table of this.#tables.values()) {
      const quiet = Object.entries(
        table.problem === undefined ? (table.leafSpans ?? {}) : {},
      ).filter(
        ([id, { to }]) =>
          to === undefined &&
          Number(id) !== table.id &&
          (this.#writtenAtMs.get(Number(id)) ?? this.#openedAtMs) < limitMs,
      )
      if (quiet.length === 0) continue
      const to = await this.endsOf(table)
      const closed = quiet.map(([id, span]) => [id, { ...span, to }] as const)
      for (const [id] of quiet) this.#writtenAtMs.delete(Number(id))
      tables.push({ ...table, leafSpans: { ...table.leafSpans, ...Object.fromEntries(closed) } })
    }
    if (tables.length > 0) await this.commit({ tables })
  }

  /** Adds the state that the records and the stored version imply. */
  async #completed(change: StateChange, writes: readonly TopicWrite[]): Promise<StateChange> {
    const tables = new Map(this.#isVersion1 ? this.#tables : [])
    for (const table of change.tables ?? []) tables.set(table.topic, table)
    for (const { topic, leafIds: ids } of writes) {
      const table = tables.get(topic) ?? this.#tables.get(topic)
      if (table?.leafSpans === undefined) continue
      const spans = table.leafSpans
      for (const id of ids) this.#writtenAtMs.set(id, performance.now())
      const closed = ids.filter((id) => spans[id] === undefined || spans[id].to !== undefined)
      if (closed.length === 0) continue
      const ends = await this.endsOf(table)
      const opened = closed.map((id) => [id, { from: spans[id]?.from ?? ends }] as const)
      tables.set(topic, { ...table, leafSpans: { ...spans, ...Object.fromEntries(opened) } })
    }
    const capture = this.#isVersion1 ? this.#capture : undefined
    return { ...(capture && { capture }), ...change, tables: [...tables.values()] }
  }

  #apply({ position, capture, tables = [], layouts, point }: StateChange): void {
    if (position !== undefined) this.#position = position ?? undefined
    this.#capture = capture ?? this.#capture
    for (const table of tables) this.#tables.set(table.topic, table)
    this.#layouts = layouts ?? this.#layouts
    if (point === undefined) return
    this.#point = point
    this.#verified = new Map(
      this.#layouts?.tables.map(({ topicId }, at) => [topicId, point.tables[at]?.endOffsets ?? []]),
    )
  }
}

function entriesOf(change: StateChange): readonly ProducerRecord<string, string>[] {
  const { position, capture, tables = [], layouts, point } = change
  const stored = position && { ...position, lsn: formatLsn(position.lsn) }
  return [
    ...captureRecords(capture, tables),
    ...(layouts === undefined ? [] : [entryRecord('layouts', layouts)]),
    ...(stored === undefined ? [] : [entryRecord('position', stored)]),
    ...(point === undefined ? [] : [entryRecord('point', point)]),
  ]
}

/** Leaves the last record of each partition in `last`. */
function* allButLast(records: Iterable<ChangeRecord>, last: Outgoing[]): Generator<Outgoing> {
  for (const record of records) {
    const next = producerRecordOf(record)
    const previous = last[next.partition]
    last[next.partition] = next
    if (previous !== undefined) yield previous
  }
}

function producerRecordOf(record: ChangeRecord): Outgoing {
  const { table, value, timestampMs, jsonNulls, leafId, keyHeader } = record
  assert(record.incomplete === undefined, 'a written row has all its values')
  const key = record.key === undefined ? undefined : Buffer.from(record.key)
  // Without a key, only a single partition keeps the changes in order.
  const plain = {
    key,
    value,
    timestampMs,
    partition: key === undefined ? 0 : partitionOfKey(key, table.partitionCount),
  }
  if (jsonNulls === undefined && keyHeader === undefined && leafId === table.id) return plain
  const headers = {
    ...keyHeader,
    ...(jsonNulls !== undefined && { [jsonNullsHeader]: jsonNulls }),
    ...(leafId !== table.id && { [leafHeader]: String(leafId) }),
  }
  return { ...plain, headers }
}
