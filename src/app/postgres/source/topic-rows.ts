/**
 * Takes from a table's topic what PostgreSQL does not send: the keys of truncated rows, and unchanged TOAST values. The
 * topic has the table as of the source's position, whereas a query would return a later state.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { groupBy } from '../../../base/group-by.ts'
import {
  ChangeEncoder,
  type ChangeRecord,
  type Origin,
} from '../../../core/postgres/change-records.ts'
import { type CapturedTable } from '../../../core/postgres/tables.ts'
import { partitionOfKey } from '../../sdk/index.ts'
import { deleteTopicStep, resnapshotError } from '../errors.ts'
import { type RawRecord, stringOf, TopicReader } from '../topic-reader.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'

const keysInMemoryMax = 500_000
const keysPerTransaction = 20_000

/**
 * Deletes every row of the topic or, with `sweepBefore`, those that the last snapshot lacks. A deleted row is not found
 * again, so repeating this after a crash duplicates nothing.
 */
export async function deleteRows(
  session: SourceSession,
  log: SourceLog,
  table: CapturedTable,
  origin: Origin,
): Promise<void> {
  const { client, signal, options } = session
  const reader = new TopicReader(client, table.topic, signal)
  await reader.stableEnds()
  if ((await reader.offsets('earliest')).some((offset) => offset > 0)) {
    const { config } = await client.admin.describeTopic(table.topic, { signal })
    if (config['cleanup.policy'] !== 'compact')
      throw resnapshotError(
        options.name,
        `rows of ${table.sqlName} were removed, but their keys may have expired from ${table.topic}, which is not compacted`,
        deleteTopicStep(table.topic),
      )
  }
  const encoder = new ChangeEncoder(table, table.columns, session.context)
  for (let partition = 0; partition < table.partitionCount; partition++) {
    const before = table.sweepBefore?.[partition] ?? Infinity
    for await (const keys of liveKeys(reader, { partition, before, modulus: 1, remainder: 0 })) {
      signal.throwIfAborted()
      const records = keys.flatMap((key) => encoder.deleteKey(key, origin))
      await log.commit({}, records)
      session.status.wrote(records.length)
    }
  }
}

/** The keys of a partition whose last record precedes an offset, and whose checksum has a remainder. */
interface KeyRange {
  readonly partition: number
  readonly before: number
  readonly modulus: number
  readonly remainder: number
}

/** Halves the range until its keys fit in memory. */
async function* liveKeys(reader: TopicReader, range: KeyRange): AsyncGenerator<readonly string[]> {
  const { partition, before, modulus, remainder } = range
  const keys = new Set<string>()
  const visit = ({ key, value, offset }: RawRecord): void => {
    if (key === undefined || (modulus > 1 && (crc32c(key) >>> 0) % modulus !== remainder)) return
    if (value === undefined || offset >= before) keys.delete(stringOf(key) ?? '')
    else keys.add(stringOf(key) ?? '')
  }
  for await (const batch of reader.batches(partition)) {
    for (const record of batch) visit(record)
    if (keys.size > keysInMemoryMax) break
  }
  if (keys.size > keysInMemoryMax) {
    keys.clear()
    for (const half of [remainder, remainder + modulus])
      yield* liveKeys(reader, { ...range, modulus: 2 * modulus, remainder: half })
  }
  const all = [...keys]
  for (let at = 0; at < all.length; at += keysPerTransaction)
    yield all.slice(at, at + keysPerTransaction)
}

/** Fills in unchanged TOAST values. All records before these must be committed. */
export async function completeRows(
  session: SourceSession,
  records: readonly ChangeRecord[],
): Promise<readonly ChangeRecord[]> {
  if (records.every(({ incomplete }) => incomplete === undefined)) return records
  const completed: (readonly ChangeRecord[])[] = []
  for (const ofTable of groupBy(records, ({ table }) => table.id).values()) {
    const table = ofTable.find(({ incomplete }) => incomplete !== undefined)?.table
    completed.push(table === undefined ? ofTable : await completeTable(session, table, ofTable))
  }
  return completed.flat()
}

async function completeTable(
  session: SourceSession,
  table: CapturedTable,
  records: readonly ChangeRecord[],
): Promise<readonly ChangeRecord[]> {
  const sql = `ALTER TABLE ${table.sqlName} REPLICA IDENTITY FULL;`
  // @warning advice: A PostgreSQL source is slow, because it searches its topic for unchanged large values.
  session.advise(
    `Updates of ${table.sqlName} omit large unchanged values, so the source searches ${table.topic} for them. That is slow on a large topic. To avoid it, run: ${sql}`,
  )
  const rows = await previousRows(session, table, records)
  return records.map(({ incomplete, ...record }) => {
    const value =
      incomplete === undefined
        ? record.value
        : incomplete.complete(rows.get(incomplete.key) ?? '{}')
    if (incomplete !== undefined && value === undefined)
      throw resnapshotError(
        session.options.name,
        `an update of ${table.sqlName} omits an unchanged TOAST value that is not in ${table.topic} either`,
        `Run: ${sql}`,
      )
    if (record.key !== undefined && record.isRow) rows.set(record.key, value)
    return { ...record, value }
  })
}

async function previousRows(
  { client, signal }: SourceSession,
  table: CapturedTable,
  records: readonly ChangeRecord[],
): Promise<Map<string, string | undefined>> {
  const written = new Set<string | undefined>()
  const wanted: string[] = []
  for (const { key, isRow, incomplete } of records) {
    if (incomplete !== undefined && !written.has(incomplete.key)) wanted.push(incomplete.key)
    if (isRow) written.add(key)
  }
  const reader = new TopicReader(client, table.topic, signal)
  const ends = await reader.stableEnds()
  const rows = new Map<string, string | undefined>()
  for (const [partition, keys] of groupBy(wanted, (key) =>
    partitionOfKey(Buffer.from(key), table.partitionCount),
  ))
    for (const [key, value] of await reader.latestValues(
      partition,
      ends[partition] ?? 0,
      new Set(keys),
    ))
      rows.set(key, value)
  return rows
}
