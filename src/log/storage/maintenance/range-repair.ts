/**
 * Replaces a stored range of a log in place, for its repair (`log/repair`). The intact parts are copied like
 * any rewrite, and one table batch swaps the extent rows and the quarantine rows.
 *
 * Invariant: a part that stays corrupt keeps its bytes and is quarantined. Its row matches no other bytes than the
 * original ones, so even without the quarantine it is never read as records.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { portableCrc32c } from '../../../base/crc32c.ts'
import { offset, type Offset } from '../../../base/id.ts'
import { nextOffset, stampBatch } from '../../../protocol/core/record/batch-header.ts'
import { encodeGap } from '../../../protocol/core/record/producer-reset.ts'
import {
  correctHeader,
  findBatches,
  salvageAroundHeader,
} from '../../partitions/core/repair/corrupt-headers.ts'
import {
  type CorruptPart,
  type EpochRange,
  type IntactPart,
  joinIntact,
  type RangePart,
  salvageBodies,
} from '../../partitions/core/repair/range-parts.ts'
import { TimeSlicer } from '../../../runtime/time-slicer.ts'
import { isUnreadable } from '../log/log-reader.ts'
import { type LogState } from '../log/log-state.ts'
import { type OpenLogDeps } from '../log/open-log.ts'
import { extentBytesMax } from '../log/placement.ts'
import { matchesRun, maxOffset, minOffset, runOf, unreadableRun } from '../log/run.ts'
import { correctedExtent, type Extent } from '../table/extent.ts'
import { extentsFrom } from '../table/keys.ts'
import { forEachRow, pagesOf } from '../table/scan-rows.ts'
import { type ExtentCopier } from './extent-rewriter.ts'

interface LocatedRange extends EpochRange {
  readonly segmentId: number
  /** Undefined if the row is lost. */
  readonly extent: Extent | undefined
}

/** One extent, or the offsets of lost rows within one segment and leader epoch. */
export interface StoredRange extends LocatedRange {
  readonly parts: readonly RangePart[]
}

export interface Replacement {
  /** They cover the same offsets as the stored range. */
  readonly parts: readonly RangePart[]
  /** Set if the parts may be compacted differently. It is the `supersededBy` of the log that they come from. */
  readonly supersededBy?: Offset | undefined
}

/** See `PartitionLog.inspect`. */
export async function inspectRange(
  deps: OpenLogDeps,
  log: LogState,
  at: Offset,
): Promise<StoredRange | undefined> {
  const { layout } = log
  const range = await locate(deps, log, at)
  const parts = range && (await partsOf(deps, log, range))
  if (layout !== log.layout) return inspectRange(deps, log, at)
  return range && parts && { ...range, parts }
}

async function partsOf(
  { files, clock }: OpenLogDeps,
  log: LogState,
  { extent, first, next }: LocatedRange,
): Promise<readonly RangePart[]> {
  if (extent === undefined) return [{ first, next }]
  const { fileId, position, length } = extent
  const cached = concatBytes(log.tail.read({ from: first, bytesMax: length }, next)?.slices ?? [])
  if (matchesRun(cached, extent, true)) return salvageBodies(cached, first)
  const corrupt = { first, next, stored: { at: 0, length } }
  try {
    const bytes = await files.use(fileId, async (file) => file.read(position, length))
    const isOriginal = (run: Uint8Array): boolean => matchesRun(run, extent, false)
    if (isOriginal(bytes)) return salvageBodies(bytes, first)
    if (extent.batchCount === 0 || bytes.length !== length) return [corrupt]
    const turns = new TimeSlicer(clock)
    const corrected = await turns.run(correctHeader(bytes, extent, isOriginal))
    if (corrected !== undefined) return salvageBodies(corrected, first)
    const parts = await turns.run(salvageAroundHeader(bytes, extent))
    return parts ?? [{ ...corrupt, unproven: findBatches(bytes, extent) }]
  } catch (cause) {
    if (!isUnreadable(cause)) throw cause
    return [corrupt]
  }
}

async function locate(
  { table }: OpenLogDeps,
  log: LogState,
  at: Offset,
): Promise<LocatedRange | undefined> {
  if (at < log.start || at >= log.tableEnd) return undefined
  const extent = await nextExtent(table, log, at)
  if (extent !== undefined && extent.first <= at) {
    const { first, next, epoch, segmentId } = extent
    return next <= log.tableEnd ? { first, next, epoch, segmentId, extent } : undefined
  }
  const segment = log.table.segments.find(({ next }) => next > at)
  const epochs = segment?.epochs ?? []
  const index = epochs.findLastIndex(({ startOffset }) => startOffset <= at)
  const entry = epochs[index]
  if (segment === undefined || entry === undefined) return undefined
  let first = maxOffset(segment.base, entry.startOffset)
  const before = { ...extentsFrom(log.logId, first), to: extentsFrom(log.logId, at).from }
  await forEachRow(table.store, before, (row) => {
    first = correctedExtent(row)?.next ?? first
  })
  const end = epochs[index + 1]?.startOffset ?? segment.next
  const next = minOffset(minOffset(end, log.tableEnd), extent?.first ?? end)
  return { first, next, epoch: entry.epoch, segmentId: segment.fileId, extent: undefined }
}

/** Unlike a reader, a repair also uses a row that can be corrected. It then replaces that row. */
async function nextExtent(
  { store }: OpenLogDeps['table'],
  { logId }: LogState,
  from: Offset,
): Promise<Extent | undefined> {
  for await (const rows of pagesOf(store, extentsFrom(logId, from)))
    for (const row of rows) {
      const extent = correctedExtent(row)
      if (extent !== undefined) return extent
    }
  return undefined
}

/** See `PartitionLog.replace`. */
export async function replaceRange(
  deps: OpenLogDeps,
  log: LogState,
  stored: StoredRange,
  { parts, supersededBy }: Replacement,
): Promise<boolean> {
  const { rewriter, guard, table } = deps
  guard.assertWritable()
  return rewriter.runExclusive(log, async () => {
    const copier = rewriter.beginCopy(log)
    const { first, next, extent } = stored
    if (!isSameRange(await locate(deps, log, maxOffset(first, log.start)), stored)) return false
    const { row } = log
    try {
      for (const part of joinIntact(parts))
        if (part.batches === undefined) await keepCorrupt(copier, stored, part)
        else await copyIntact(copier, stored, part)
      const cleanedTo =
        supersededBy === undefined ? undefined : minOffset(log.table.cleanedTo, first)
      const repaired = { first, next, supersededBy }
      if (!(await copier.replace(extent ? [extent] : [], { repaired, cleanedTo }))) return false
    } finally {
      await copier.discard()
    }
    if (log.row.unclean !== row.unclean) await table.updateLogRows([log], {})
    return true
  })
}

function isSameRange(now: LocatedRange | undefined, before: LocatedRange): boolean {
  return (
    now?.first === before.first &&
    now.next === before.next &&
    now.epoch === before.epoch &&
    now.segmentId === before.segmentId &&
    now.extent?.fileId === before.extent?.fileId &&
    now.extent?.position === before.extent?.position
  )
}

async function keepCorrupt(
  copier: ExtentCopier,
  { extent, epoch, segmentId }: StoredRange,
  { first, next, stored, header }: CorruptPart,
): Promise<void> {
  const run = unreadableRun({ first, next, epoch }, extent?.maxTimestampMs)
  if (extent === undefined || stored === undefined) {
    await copier.addHole(run, segmentId)
    return
  }
  const place = { segmentId, fileId: extent.fileId, position: extent.position + stored.at }
  const known = header && { batchCount: 1, headersCrc: portableCrc32c(header) }
  const isWhole = first === extent.first && next === extent.next
  copier.keepCorrupt(isWhole ? extent : { ...run, ...place, length: stored.length, ...known })
}

async function copyIntact(
  copier: ExtentCopier,
  { epoch, segmentId }: StoredRange,
  { first, next, batches }: IntactPart,
): Promise<void> {
  const last = batches.at(-1)
  const gap = encodeGap(next)
  stampBatch(gap, 0, { baseOffset: offset(next - 1), leaderEpoch: epoch })
  // An extent ends with a batch.
  const all = last !== undefined && nextOffset(last, 0) === next ? batches : [...batches, gap]
  let covered = first
  let group: Uint8Array[] = []
  let groupBytes = 0
  for (const [index, batch] of all.entries()) {
    group.push(batch)
    groupBytes += batch.length
    if (groupBytes + (all[index + 1]?.length ?? Infinity) <= extentBytesMax) continue
    const run = runOf(group, covered)
    await copier.add(run, [concatBytes(group)], segmentId)
    covered = run.next
    group = []
    groupBytes = 0
  }
}
