/**
 * Takes a damaged range of a log out of service, for those who find it: readers and the scrubber. A synced row
 * says so before the finder goes on, so that no restart serves the range again; then memory says so. The bytes
 * stay where they are, and the offsets stay in the log.
 */
import { type DamagedRange, type LogState, nameOf } from '../log/log-state.ts'
import { extentRow, type Extent } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { put } from '../table/log-table.ts'
import { type TableParts } from '../table/segment-table.ts'

/** Without `extent` the row of the range is missing in the table; the quarantine row is empty then. */
export async function quarantine(
  { table, telemetry, guard }: TableParts,
  log: LogState,
  { range, extent }: { readonly range: DamagedRange; readonly extent?: Extent },
): Promise<void> {
  const { layout, logId } = log
  const { first, next } = range
  telemetry.log('error', 'extent-damaged', { log: nameOf(log), first, next })
  if (guard.isWritable()) {
    const value = extent === undefined ? new Uint8Array(0) : extentRow(logId, extent).value
    table.enqueue({ rows: [put({ key: extentKey('quarantine', logId, next - 1), value })] })
    if (extent === undefined) log.lostRow()
    const written = extent === undefined ? table.change([log], {}) : table.flush()
    await written.catch(() => undefined) // a failed write is the directory's failure, told there
  }
  if (layout === log.layout) log.foundDamage(range)
}
