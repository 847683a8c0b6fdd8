/** Plans a table's maintenance: which data files to merge or expire, which manifests to merge, and what is garbage. */
import { type RowFilter } from '../rows/requests.ts'
import { timestampFieldId } from '../schema.ts'
import { type CommitTimes, committedByMs } from './commit-times.ts'
import { appendTimeOfPath, versionOfPath } from './layout.ts'
import { liveFileCount, type ManifestSummary } from './manifest-list.ts'
import { type DataFile, type ManifestEntry, sumFiles } from './manifest.ts'
import { type TableMetadata } from './table-metadata.ts'

/** What a writer keeps in memory for each data file. */
export interface LiveFile extends Omit<DataFile, 'columns'> {
  readonly version: number
  /** Undefined if no row has a timestamp. */
  readonly newestTimestampMs: number | undefined
  readonly oldestTimestampMs: number | undefined
  /** Some row has no timestamp, and so expires by the time of `version`. */
  readonly hasUntimed: boolean
  /** Set if some row was appended long after its timestamp. No row expires before the retention has passed since then. */
  readonly appendedAtMs?: number | undefined
}

/** This many small files of one table partition, or small manifests, are merged. */
const mergeThreshold = 16
/** The cost of a merge depends on rows, and a well-compressed file has many. */
const smallFileRowCount = 250_000
/** The most files that one maintenance commit removes. */
const stepFileCount = 2000
/** A step that rewrites files to remove rows ends at the first of these, so that the next commit is not late. */
const rewriteLimits = { sizeBytes: 64 * 1024 * 1024, fileCount: 200 }
/** By then the file of a daily partition has expired whole, and needs no rewrite. */
const expirySlackMsMax = 86_400_000
/** The rows of one commit span its interval, and a producer's delivery and clock add to that. */
const lateMsMin = 120_000
/** A merge delays the expiry of late rows by at most this fraction of the retention, or by a day. */
const mergedPeriodFraction = 1 / 8
/** A manifest ends at this many column metrics or entries, because the event loop encodes it in one piece. */
const manifestMetricCount = 20_000
const manifestEntryCount = 1000
/** Without its header, which holds the table's schema. */
const smallManifestEntryCount = 100

export function liveFileOf({ file: { columns, ...file }, version }: ManifestEntry): LiveFile {
  const {
    lowerBound,
    upperBound,
    nullCount = 0,
  } = columns.find(({ fieldId }) => fieldId === timestampFieldId) ?? {}
  return {
    ...file,
    version,
    newestTimestampMs: msOf(upperBound),
    oldestTimestampMs: msOf(lowerBound),
    hasUntimed: nullCount > 0,
    appendedAtMs: appendTimeOfPath(file.path),
  }
}

/** Whether a new file has a row whose timestamp is too early to stand for an append by `appendedAtMs`. */
export function hasLateRows(
  { columns }: Pick<DataFile, 'columns'>,
  appendedAtMs: number,
  commitIntervalMs: number,
): boolean {
  const oldestMs = msOf(columns.find(({ fieldId }) => fieldId === timestampFieldId)?.lowerBound)
  return (oldestMs ?? Infinity) < appendedAtMs - commitIntervalMs - lateMsMin
}

function msOf(bound: Uint8Array | undefined): number | undefined {
  return (
    bound && Number(new DataView(bound.buffer, bound.byteOffset, 8).getBigInt64(0, true) / 1000n)
  )
}

/** A file, and the rows to remove from it. Without a filter, all of them. */
export interface Removal {
  readonly file: LiveFile
  readonly without?: RowFilter
}

/** Whole files leave when their newest row is past the retention. Others are rewritten once their oldest row is well past it. */
export function planExpiry(
  files: readonly LiveFile[],
  table: Pick<TableMetadata, 'format'> & CommitTimes,
  { retentionMs, wallMs }: { readonly retentionMs: number; readonly wallMs: number },
): readonly Removal[] {
  if (retentionMs < 0) return []
  const beforeMs = wallMs - retentionMs
  const isUntimed = (file: LiveFile): boolean =>
    file.hasUntimed && committedByMs(table, file.version) < beforeMs
  const candidates = files.filter(({ appendedAtMs = -Infinity }) => appendedAtMs < beforeMs)
  const whole = candidates.filter((file) =>
    file.hasUntimed && table.format === 2
      ? isUntimed(file) && (file.newestTimestampMs ?? -Infinity) < beforeMs
      : (file.newestTimestampMs ?? Infinity) < beforeMs,
  )
  if (whole.length > 0 || table.format === 1)
    return whole.slice(0, stepFileCount).map((file) => ({ file }))
  const overdueMs = beforeMs - Math.min(retentionMs, expirySlackMsMax)
  const mixed = candidates.filter(
    (file) => isUntimed(file) || (file.oldestTimestampMs ?? Infinity) < overdueMs,
  )
  return firstRewrites(mixed).map((file) => ({
    file,
    without: { beforeMs, isUntimed: isUntimed(file) },
  }))
}

/** The files that one step rewrites. */
export function firstRewrites(files: readonly LiveFile[]): readonly LiveFile[] {
  let sizeBytes = 0
  const lastAt = files.findIndex((file) => (sizeBytes += file.sizeBytes) >= rewriteLimits.sizeBytes)
  return files.slice(0, Math.min(rewriteLimits.fileCount, lastAt < 0 ? Infinity : lastAt + 1))
}

/**
 * Returns groups of files that each become one file. A table partition is merged when it has many small files, or when
 * it has several and the table's recent commits went elsewhere.
 */
export function planMerges(
  files: readonly LiveFile[],
  table: CommitTimes & {
    readonly version: number
    readonly fileBytes: number
    readonly retentionMs: number
  },
): readonly (readonly LiveFile[])[] {
  const smallBytes = table.fileBytes / 8
  const periodMs = Math.min(
    expirySlackMsMax,
    table.retentionMs > 0 ? table.retentionMs * mergedPeriodFraction : Infinity,
  )
  const byPartition = new Map<string, LiveFile[]>()
  for (const file of files) {
    if (file.sizeBytes >= smallBytes || file.rowCount >= smallFileRowCount) continue
    // A merge must not make rows without a timestamp younger.
    const age = file.hasUntimed ? committedByMs(table, file.version) : ''
    const period = file.appendedAtMs === undefined ? '' : Math.floor(file.appendedAtMs / periodMs)
    const key = `${file.partitioning}/${file.partitionValue}/${age}/${period}`
    byPartition.getOrInsert(key, []).push(file)
  }
  const groups: (readonly LiveFile[])[] = []
  let [fileCount, sizeBytes] = [0, 0]
  for (const small of [...byPartition.values()].sort((a, b) => b.length - a.length)) {
    if (small.length < 2 || fileCount >= stepFileCount || sizeBytes >= 2 * smallBytes) break
    const isClosed = small.every(({ version }) => version <= table.version - mergeThreshold)
    if (!isClosed && small.length < mergeThreshold) continue
    const group = selectGroup(small, smallBytes, isClosed)
    groups.push(group)
    fileCount += group.length
    sizeBytes += sumFiles(group).sizeBytes
  }
  return groups
}

/** Selects at least two files, smallest first, and returns them in the order in which they were added. */
function selectGroup(
  small: readonly LiveFile[],
  smallBytes: number,
  isClosed: boolean,
): readonly LiveFile[] {
  const group: LiveFile[] = []
  let [rowCount, sizeBytes] = [0, 0]
  for (const file of small.toSorted((a, b) => a.rowCount - b.rowCount).slice(0, stepFileCount)) {
    const isFull =
      sizeBytes + file.sizeBytes > 2 * smallBytes ||
      rowCount + file.rowCount > 2 * smallFileRowCount
    // Otherwise every merge would rewrite the result of the previous one.
    const isOutsized = !isClosed && group.length >= mergeThreshold / 2 && file.rowCount > rowCount
    if (isFull || isOutsized) break
    group.push(file)
    rowCount += file.rowCount
    sizeBytes += file.sizeBytes
  }
  return group.sort((a, b) => a.version - b.version)
}

/** The manifests that the next snapshot rewrites as one. */
export function planManifestMerge(
  manifests: readonly ManifestSummary[],
): readonly ManifestSummary[] {
  const small = manifests.filter((manifest) => liveFileCount(manifest) < smallManifestEntryCount)
  return small.length < mergeThreshold ? [] : small
}

/** A full manifest is never small, or it would be merged again and again. */
export function isManifestFull(entryCount: number, metricCount: number): boolean {
  if (entryCount < smallManifestEntryCount) return false
  return entryCount >= manifestEntryCount || metricCount >= manifestMetricCount
}

/**
 * The paths that no commit can reference again. `referenced` must belong to a `version` that the store acknowledged. A
 * file of a higher version may belong to a commit in flight, of this writer or its successor.
 */
export function findGarbage(
  paths: readonly string[],
  table: { readonly version: number; readonly referenced: ReadonlySet<string> },
): readonly string[] {
  return paths.filter(
    (path) => (versionOfPath(path) ?? Infinity) <= table.version && !table.referenced.has(path),
  )
}
