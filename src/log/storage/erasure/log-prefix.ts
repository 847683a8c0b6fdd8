/**
 * Erases the records below a log's start offset that share a segment with live records. Their rows are removed, which
 * makes their bytes in shared files dead, and their part of the segment's dedicated file is overwritten.
 */
import { type Offset } from '../../../base/id.ts'
import { baseOffset } from '../../../protocol/core/record/batch-header.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { segmentHeaderBytes } from '../files/segment-files.ts'
import { logName } from '../log/log-state.ts'
import { type OpenLog } from '../log/open-log.ts'
import { batchesOf, indexOfBatch, minOffset, runOf } from '../log/run.ts'
import { type Extent } from '../table/extent.ts'
import { type ZeroingDeps, zeroRanges } from './zero-ranges.ts'

/** Returns a batch without its records below `start`, but with the same offset range. */
export type BatchTrimmer = (batch: Uint8Array, start: Offset) => Promise<Uint8Array>

const extentsPerScan = 256
/** An attempt fails if the log is truncated or its start advances meanwhile. */
const attemptsMax = 20

/** Rejects with a `StorageFault` if the log's first segment is corrupt or keeps changing. */
export async function erasePrefix(
  deps: ZeroingDeps,
  log: OpenLog,
  trimBatch: BatchTrimmer,
): Promise<void> {
  const { state } = log
  const attempt = async (): Promise<boolean> => {
    await log.checkpoint()
    const {
      start,
      segments: [segment],
    } = state.table
    if (segment !== undefined) {
      if (segment.next <= start) return false
      if (!(await trimRows(log, { base: segment.base, start }, trimBatch))) return false
      if (!(await zeroFilePrefix(deps, log, segment.fileId))) return false
    }
    if (state.table.segments[0]?.fileId !== segment?.fileId) return false
    state.table.erasedTo = start
    if (state.phase !== 'dropped') log.writeTail()
    return true
  }
  for (let count = 0; count < attemptsMax; count++)
    if (state.phase === 'dropped' || (await log.deps.rewriter.runExclusive(state, attempt))) return
  throw new StorageFault(
    'closed',
    `the first segment of ${logName(state)} keeps changing, or lacks a row`,
  )
}

/** Removes the rows below `start`, and replaces the extent that spans it with a copy of its remainder. */
async function trimRows(
  log: OpenLog,
  { base, start }: { readonly base: Offset; readonly start: Offset },
  trimBatch: BatchTrimmer,
): Promise<boolean> {
  const { state, deps } = log
  if (base >= start) return true
  const copier = deps.rewriter.beginCopy(state)
  const extents = await extentsBetween(log, base, start)
  const last = extents?.at(-1)
  if (extents === undefined || last === undefined) return false
  if (last.next > start) {
    const bytes = await deps.reader.bytesOfExtent(state, last, true)
    const [head, ...rest] = batchesOf(bytes.subarray(indexOfBatch(bytes, start)))
    if (head === undefined) return false
    const first = minOffset(baseOffset(head, 0), start)
    const batches = [first < start ? await trimBatch(head, start) : head, ...rest]
    await copier.add(runOf(batches, first), batches, last.segmentId)
  }
  return copier.replace(extents, { isPrefix: true })
}

/** Overwrites a dedicated file up to its first live extent. Its extents are in offset order. */
async function zeroFilePrefix(deps: ZeroingDeps, log: OpenLog, fileId: number): Promise<boolean> {
  const size = await deps.files.sizeOf(fileId)
  if (size <= segmentHeaderBytes) return true
  // After this, every write below `size` has its row.
  await log.checkpoint()
  const [segment] = log.state.table.segments
  if (segment?.fileId !== fileId) return false
  const { base, next } = segment
  await deps.table.flush()
  const extents = await extentsBetween(log, base, next)
  if (extents === undefined) return false
  const to = extents.reduce(
    (least, each) => (each.fileId === fileId ? Math.min(least, each.position) : least),
    size,
  )
  await zeroRanges(deps, fileId, [{ from: segmentHeaderBytes, to }])
  return true
}

/** Returns the extents from `from` on that start below `to`, or undefined unless they cover that range. */
async function extentsBetween(
  { state, deps }: OpenLog,
  from: Offset,
  to: Offset,
): Promise<readonly Extent[] | undefined> {
  const extents: Extent[] = []
  for (let at = from; at < to;) {
    const page = await deps.table.extentsAt(state.logId, at, extentsPerScan)
    if (page.length === 0) return undefined
    for (const extent of page) {
      if (at >= to) break
      if (extent.first !== at) return undefined
      extents.push(extent)
      at = extent.next
    }
  }
  return extents
}
