/** Writes a source's consistent points: the offsets at which its topics together are one state of the database. */
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../../../base/assert.ts'
import { type Position } from '../../core/change-batcher.ts'
import { type TableLayout, type TableProgress } from '../../core/consistent-point.ts'
import { formatLsn } from '../../core/pgoutput.ts'
import { type CapturedTable, keyFieldsOf } from '../../core/tables.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import { type SourceLog } from './source-log.ts'
import { type WalProgress } from './wal-progress.ts'

const concurrencyMax = 16

/**
 * Call it between transactions, after a comparison of the catalog that has seen every streamed one. Returns whether a
 * later point may differ without another record.
 */
export async function writePoint(
  log: SourceLog,
  progress: WalProgress,
  position: Position,
): Promise<boolean> {
  const listed = [...log.tables.values()].filter(({ problem }) => problem?.until !== 'listed')
  const tables = await mapBounded(concurrencyMax, listed, async (table): Promise<TableProgress> => {
    const { problem, tasks, topic } = table
    if (problem !== undefined) return { endOffsets: [], pending: true, problem: problem.message }
    const pending = tasks.length > 0 || position.lsn < progress.heldUntil(topic)
    return { endOffsets: await log.endsOf(table), pending, problem: null }
  })
  const layouts = listed.map(layoutOf)
  const hasSameLayouts = isDeepStrictEqual(layouts, log.layouts?.tables)
  if (!hasSameLayouts || !isDeepStrictEqual(tables, log.point?.tables)) {
    const sequence = (log.point?.sequence ?? 0) + 1
    const { format } = present(log.capture, 'the capture')
    const layoutsSequence = hasSameLayouts ? present(log.layouts, 'the layouts').sequence : sequence
    await log.commit({
      position,
      point: { sequence, lsn: formatLsn(position.lsn), layoutsSequence, tables },
      ...(!hasSameLayouts && { layouts: { sequence, format, tables: layouts } }),
    })
  }
  return tables.some(({ pending, problem }) => pending && problem === null)
}

function layoutOf(table: CapturedTable): TableLayout {
  const { id, schema, name, sqlName, columns, key, topic, topicId, generation, startOffsets } =
    table
  const { partitions = [] } = table
  const definition = { id, schema, name, sqlName, columns, key, partitions }
  return { ...definition, topic, topicId, keyFields: keyFieldsOf(table), generation, startOffsets }
}
