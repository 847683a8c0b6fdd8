/**
 * Takes a corrupt range of a log out of service when a reader or the scrubber finds it. A quarantine row is synced
 * before the caller continues, and only then is memory updated. The bytes stay on disk, and the offsets remain part of
 * the log. After a restart the range is served only if it verifies (`recovery/recovery.ts`).
 */
import { type CorruptRange, type LogState, logName } from '../log/log-state.ts'
import { extentRow, type Extent, quarantineRow } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { put } from '../table/log-table.ts'
import { type TableDeps } from '../table/segment-table.ts'

/**
 * Queues the quarantine rows for the corrupt journal entries that a checkpoint has placed. Call it before their extent
 * rows are queued, so that no crash leaves them in service.
 */
export function quarantinePlaced(
  { table, telemetry }: TableDeps,
  log: LogState,
  extents: readonly Extent[],
): void {
  for (const extent of extents) {
    const { first, next } = extent
    if (!log.isCorruptAt(first)) continue
    telemetry.log('error', 'extent-corrupt', { log: logName(log), first, next })
    table.enqueue({ rows: [put(quarantineRow(log.logId, extent))] })
  }
}

/**
 * Quarantines a range. Omit `extent` if the range's extent row is missing, in which case the quarantine row is empty.
 */
export async function quarantine(
  { table, telemetry, guard }: TableDeps,
  log: LogState,
  {
    range,
    extent,
    cause,
  }: { readonly range: CorruptRange; readonly extent?: Extent; readonly cause?: unknown },
): Promise<void> {
  const { layout, logId } = log
  const { first, next } = range
  telemetry.log('error', 'extent-corrupt', { log: logName(log), first, next, cause })
  if (guard.isWritable()) {
    const value = extent === undefined ? new Uint8Array(0) : extentRow(logId, extent).value
    table.enqueue({ rows: [put({ key: extentKey('quarantine', logId, next - 1), value })] })
    if (extent === undefined) log.markRowLost()
    const written = extent === undefined ? table.updateLogRows([log], {}) : table.flush()
    await written.catch(() => undefined) // A failed write fails the directory and is reported there.
  }
  if (layout === log.layout) log.addCorruptRange(range)
}
