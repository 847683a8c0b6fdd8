/**
 * Finds in a table's topic the rows that a `TRUNCATE`, a removed partition or a snapshot has left without a delete.
 * PostgreSQL does not send their keys.
 */
import {
  ChangeEncoder,
  type ChangeRecord,
  leafHeader,
  type Origin,
} from '../../core/change-records.ts'
import { type CapturedTable } from '../../core/tables.ts'
import { type RawRecord, stringOf, TopicReader } from '../topic-reader.ts'
import { DiskMap } from './disk-map.ts'
import { type SourceSession } from './source-session.ts'
import { needsNewTopic } from './tables/table-problems.ts'

export interface Sweep {
  /** The relations whose rows are deleted. Null stands for all. */
  readonly scope: readonly number[] | null
  /** By partition. A row with a record from this offset on stays. Default: none stays. */
  readonly before?: readonly number[] | undefined
  /** By partition, from where on a key of `scope` may have moved to another relation. Default: anywhere. */
  readonly movedFrom?: readonly number[] | undefined
  readonly origin: Origin
}

/** The relation that a record's row was in. */
export function leafIdOf({ headers }: RawRecord, table: CapturedTable): number {
  return Number(stringOf(headers.find(({ name }) => name === leafHeader)?.value) ?? table.id)
}

/** A deleted row is not found again, so repeating this after a crash duplicates nothing. */
export async function* deletionsOf(
  session: SourceSession,
  table: CapturedTable,
  sweep: Sweep,
): AsyncGenerator<readonly ChangeRecord[]> {
  const { scope, before, origin } = sweep
  const reader = new TopicReader(session.client, table.topic, session.signal)
  const ends = await reader.stableEnds()
  const ranges = ends
    .slice(0, table.partitionCount)
    .map((end, at) => rangesOf(table, sweep, at, end))
  if (ranges.flat().length === 0) return
  await checkRetention(session, reader, table)
  const encoder = new ChangeEncoder(table, table.columns, session.context)
  for (const [partition, ofPartition] of ranges.entries()) {
    using leafIds = new DiskMap()
    const visit = (record: RawRecord): void => {
      const leafId = leafIdOf(record, table)
      const isGone =
        record.value !== undefined &&
        record.offset < (before?.[partition] ?? Infinity) &&
        scope?.includes(leafId) !== false
      const key = stringOf(record.key) ?? ''
      if (isGone || leafIds.get(key) !== 0) leafIds.set(key, isGone ? leafId : 0)
    }
    for (const [from, to] of ofPartition) await reader.visit(partition, { from, to }, visit)
    for (const page of leafIds.pages())
      yield page.flatMap(([key, leafId]) =>
        encoder.deleteKey(key, origin).map((record) => ({ ...record, leafId })),
      )
  }
}

/** The offsets of a partition that can have records of the swept keys. */
function rangesOf(
  { leafSpans }: CapturedTable,
  { scope, before, movedFrom }: Sweep,
  partition: number,
  end: number,
): readonly (readonly [number, number])[] {
  const spans =
    scope === null || leafSpans === undefined
      ? [{ from: [], to: undefined }]
      : scope.flatMap((id) => leafSpans[id] ?? [])
  const from = Math.min(...spans.map((span) => span.from[partition] ?? 0))
  if (from >= (before?.[partition] ?? end)) return []
  const to = Math.max(...spans.map((span) => span.to?.[partition] ?? end))
  const moved = Math.max(to, movedFrom?.[partition] ?? 0)
  return [[from, to] as const, [moved, end] as const].filter(([one, other]) => one < other)
}

async function checkRetention(
  { client, signal }: SourceSession,
  reader: TopicReader,
  table: CapturedTable,
): Promise<void> {
  if ((await reader.offsets('earliest')).every((offset) => offset === 0)) return
  const { config } = await client.admin.describeTopic(table.topic, { signal })
  if (config['cleanup.policy'] !== 'compact')
    throw needsNewTopic(
      table,
      `rows of ${table.sqlName} may have been removed, but their keys may have expired from ${table.topic}, which is not compacted`,
    )
}
