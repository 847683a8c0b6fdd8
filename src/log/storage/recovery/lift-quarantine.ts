/**
 * Verifies the quarantined extents again when a directory is opened. A read error can be transient, and a missing file
 * can be put back, so an extent that matches all its checksums returns to service.
 */
import { isShortage, StorageFault } from '../../../ports/fault.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { logName } from '../log/log-state.ts'
import { matchesRun } from '../log/run.ts'
import { type Extent } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { remove } from '../table/log-table.ts'
import { type TableImage, type TableLog } from './read-table.ts'

/** A failing disk can take many seconds for each read. After this many I/O errors, the other extents stay quarantined. */
const ioErrorCountMax = 8

/** Returns the image without the intact extents in its quarantine, and with the repairs that remove their rows. */
export async function liftQuarantine(
  image: TableImage,
  deps: IncarnationDeps,
): Promise<TableImage> {
  const repairs = [...image.repairs]
  const logs: TableLog[] = []
  let ioErrorCount = 0
  for (const log of image.logs) {
    const quarantined: Extent[] = []
    for (const extent of log.quarantined) {
      const found = ioErrorCount < ioErrorCountMax ? await verify(extent, deps) : 'io'
      if (found === 'io') ioErrorCount += 1
      if (found !== 'intact') {
        quarantined.push(extent)
        continue
      }
      const { first, next } = extent
      repairs.push(remove({ key: extentKey('quarantine', log.row.logId, next - 1) }))
      deps.telemetry.log('info', 'quarantine-lifted', { log: logName(log.row), first, next })
    }
    logs.push({ ...log, quarantined })
  }
  return { ...image, logs, repairs }
}

async function verify(
  extent: Extent,
  { files }: IncarnationDeps,
): Promise<'intact' | StorageFault['code']> {
  const { fileId, position, length } = extent
  try {
    const bytes = await files.use(fileId, async (file) => file.read(position, length))
    return matchesRun(bytes, extent, true) ? 'intact' : 'corrupt'
  } catch (cause) {
    if (!(cause instanceof StorageFault) || isShortage(cause)) throw cause
    return cause.code
  }
}
