/**
 * Recovers a log directory. It reads the table and the live journal files, decides which data is valid, and makes that
 * data durable. It then starts a new journal generation and replays the journal into memory. Nothing is reported until all of
 * these steps are complete.
 */
import { type DirectoryId } from '../../../base/id.ts'
import {
  type DirectoryReport,
  type UncleanLog,
} from '../../../protocol/core/api/register-broker.ts'
import { StorageFault, isShortage } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { Lifecycle } from '../../../runtime/lifecycle.ts'
import { CommitMark } from '../directory/commit-mark.ts'
import { DirectoryIncarnation } from '../directory/directory-incarnation.ts'
import { type DirectorySpace } from '../directory/directory-space.ts'
import { type OpenDirectoryOptions } from '../directory-options.ts'
import { type LogState, logName } from '../log/log-state.ts'
import { put, remove } from '../table/log-table.ts'
import {
  intervalGroupOf,
  readMarker,
  writeMarker,
  type DirectoryMarker,
} from '../directory/marker.ts'
import { WriteGuard } from '../directory/write-guard.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type FlushMode } from '../log-policy.ts'
import { readRing, type RingImage, heldRun } from './read-journal.ts'
import { readTable, type TableImage, type TableLog } from './read-table.ts'
import {
  type JournalEntry,
  ringSeed,
  decodeGroup,
  groupHeadBytes,
} from '../journal/journal-group.ts'
import { withDescriptorRetries } from '../files/descriptor-retries.ts'
import { type Losses, replay } from './replay.ts'
import { logRow, type LogRow } from '../table/rows.ts'
import { matchesRun } from '../log/run.ts'
import { type ScannedGroup } from './scan-journal.ts'
import { segmentHeaderBytes, SegmentFiles } from '../files/segment-files.ts'
import { type Extent } from '../table/extent.ts'
import { extentKey } from '../table/keys.ts'
import { type File, writeAt } from '../../../ports/file-store.ts'
import { closeOnFailure } from '../directory/close-on-failure.ts'

/** The result of a successful recovery. */
export interface Recovered {
  readonly incarnation: DirectoryIncarnation
  readonly marker: DirectoryMarker
  readonly report: DirectoryReport
  /** Segment files that nothing references. They are reported but never read. */
  readonly strayFiles: readonly number[]
}

interface RecoveryContext {
  readonly deps: IncarnationDeps
  readonly directoryId: DirectoryId
  readonly image: TableImage
  readonly rings: RingImage[]
  readonly wasClean: boolean
  readonly isOtherBoot: boolean
  /** The last `interval` group that is known to have been acknowledged before a failure. */
  readonly intervalGroup: number
  /** The segment files that existed before recovery created any. */
  readonly foundFiles: readonly number[]
  readonly losses: Losses
}

const modes: readonly FlushMode[] = ['ack', 'interval']
const concurrentSyncsMax = 8

/** A failing disk can take many seconds for each read. After this many I/O errors, the other extents stay quarantined. */
const ioErrorCountMax = 8

/**
 * Recovers a directory whose lock the caller holds. Losses are added to `losses` even if recovery fails.
 * `knownIntervalGroup` is the last `interval` group that this process has acknowledged.
 */
export async function recover(
  options: OpenDirectoryOptions,
  disk: DirectorySpace,
  losses: Losses = { logIds: new Set(), isTableHoled: false },
  knownIntervalGroup = 0,
): Promise<Recovered> {
  const { ports, path } = options
  const marker = await readMarker(ports.files, path)
  assertOwner(marker, options)
  const bootId = await ports.files.bootId()
  const wasClean = marker.state.type === 'stopped'
  const isOtherBoot = marker.state.type !== 'stopped' && marker.state.bootId !== bootId
  const intervalGroup = Math.max(knownIntervalGroup, intervalGroupOf(marker))
  const running: DirectoryMarker = { ...marker, state: { type: 'running', bootId } }
  if (wasClean) await writeMarker(ports.files, path, running)
  const closers: (() => Promise<void>)[] = []
  try {
    const guard = new WriteGuard(path, disk)
    const lifecycle = lifecycleOf(options, guard)
    const { clock, telemetry } = ports
    const { directoryId } = marker
    const { files, fileStore } = filesOf(options, directoryId, lifecycle)
    const mark = await CommitMark.open(fileStore, path, { clock, guard })
    closers.push(async () => mark.close())
    const store = await ports.stores.open(`${path}/table`, { create: false })
    closers.push(async () => store.close())
    const { settings, markEachGroup = false } = options
    closers.push(async () => files.close())
    const deps: IncarnationDeps = {
      clock,
      telemetry,
      path,
      settings,
      lifecycle,
      guard,
      mark,
      markEachGroup,
      fileStore,
      files,
      disk,
      capacityFreed: new Notifier(),
    }
    const stored = await readTable(store, {
      path,
      lastNumberMin: mark.state().tableNumber,
      repairsRanges: !markEachGroup,
    })
    const image = await liftQuarantine(stored, deps)
    const foundFiles = await files.list()
    const seen = { wasClean, isOtherBoot, intervalGroup, foundFiles, losses }
    const context: RecoveryContext = { deps, directoryId, image, rings: [], ...seen }
    closers.push(async () => closeRings(context.rings))
    for (const mode of modes) context.rings.push(await readJournal(mode, context))
    skipUsedIds(context)
    await makeDurable(context, marker)
    const { strayFiles, emptyFiles } = await findStrays(context)
    const table = withoutRows({ ...image, obsolete: [...image.obsolete, ...emptyFiles] })
    const incarnation = new DirectoryIncarnation({ ...deps, ...table, directoryId, store })
    closers.push(async () => incarnation.close())
    await restoreLogs(context, incarnation)
    if (!wasClean) await writeMarker(ports.files, path, running)
    const uncleanLogs = incarnation.all().flatMap(({ state }) => uncleanLog(state))
    const report = { directoryId, wasClean, uncleanLogs, mayMissLogs: image.mayMissLogs }
    return { incarnation, marker: running, report, strayFiles }
  } catch (cause) {
    for (const close of closers.reverse()) await close()
    throw cause
  }
}

function filesOf(
  { ports, path, settings }: OpenDirectoryOptions,
  directoryId: DirectoryId,
  lifecycle: Lifecycle,
): Pick<IncarnationDeps, 'files' | 'fileStore'> {
  const fileStore = withDescriptorRetries(ports.files, {
    clock: ports.clock,
    signal: lifecycle.signal,
    closeIdle: () => {
      files.closeIdle()
    },
  })
  const files = new SegmentFiles({
    files: fileStore,
    directory: `${path}/segments`,
    directoryId,
    lifecycle,
    openFilesMax: settings.openFilesMax,
  })
  return { files, fileStore }
}

function assertOwner(
  marker: DirectoryMarker,
  { path, clusterId, nodeId }: OpenDirectoryOptions,
): void {
  if (marker.clusterId !== clusterId)
    throw new StorageFault(
      'denied',
      `${path} belongs to cluster ${marker.clusterId}, this node to ${clusterId}`,
    )
  if (marker.nodeId !== nodeId)
    throw new StorageFault('denied', `${path} belongs to node ${marker.nodeId}, this is ${nodeId}`)
}

async function readJournal(mode: FlushMode, context: RecoveryContext): Promise<RingImage> {
  const { deps, image, wasClean } = context
  const { mark, files, fileStore, path } = deps
  const directory = `${path}/journal`
  const directWritesOf = uncoveredDirectWrites(image, mode)
  return readRing(
    fileStore,
    { directory, directoryId: context.directoryId, mode, isWritable: true },
    {
      mark: mark.state().rings[mode],
      wasClean,
      mayHaveHoles: mode === 'interval',
      trustsOnlyMark: false,
      rangesAreValid: async (group) => rangesAreValid(directWritesOf(group), files),
      lastCheckpointed: lastCheckpointed(image, mode),
    },
  )
}

/** Returns the highest group number of a flush mode that any row records. */
function lastCheckpointed({ logs, dropped }: TableImage, mode: FlushMode): number {
  let last = 0
  for (const { row, table } of logs)
    if (row.flush === mode) last = Math.max(last, table.settledThrough)
  for (const { flush, droppedBy } of dropped)
    if (flush === mode) last = Math.max(last, droppedBy ?? 0)
  return last
}

/**
 * Returns a function that lists a group's direct writes. Ranges that the table already covers are skipped, because they
 * are durable and their files may have been deleted.
 */
function uncoveredDirectWrites(
  { logs }: TableImage,
  mode: FlushMode,
): (group: ScannedGroup) => readonly DirectEntry[] {
  const settledThrough = new Map<number, number>()
  for (const { row, table } of logs)
    if (row.flush === mode) settledThrough.set(row.logId, table.settledThrough)
  return ({ entries, number }) =>
    entries
      .filter((entry) => entry.kind === 'extent')
      .filter(({ logId }) => number > (settledThrough.get(logId) ?? Infinity))
}

async function rangesAreValid(
  entries: readonly DirectEntry[],
  files: SegmentFiles,
): Promise<boolean> {
  for (const entry of entries) {
    const { run, position } = entry
    try {
      const bytes = await files.use(entry.fileId, async (file) => file.read(position, run.length))
      if (!matchesRun(bytes, run, true)) return false
    } catch (cause) {
      if (cause instanceof StorageFault && cause.code === 'not-found') return false
      throw cause
    }
  }
  return true
}

/** A copy of a running node can have IDs that its commit mark has not reserved. Reusing one would mix up two logs. */
function skipUsedIds({ deps: { mark }, image, rings, foundFiles }: RecoveryContext): void {
  const { usedIds, obsolete, sharedFiles } = image
  const inTable = [...usedIds.file, ...obsolete, ...sharedFiles.keys()]
  mark.skipIds('file', [...foundFiles, ...inTable, ...filesReferencedBy(rings)])
  mark.skipIds('log', [...usedIds.log, ...entriesOf(rings).map(({ logId }) => logId)])
  const generations = rings.map(({ ring }) => ring.lastGeneration)
  mark.skipIds('generation', generations)
}

/** If this fails, the marker records the `interval` groups that were found, so that their eviction is noticed. */
async function makeDurable(context: RecoveryContext, found: DirectoryMarker): Promise<void> {
  const { deps, image, rings, directoryId, wasClean } = context
  try {
    // Recovery acts on the newer slot, whose write may have failed.
    if (!wasClean) await deps.mark.writeBoth()
    for (const { mode, unproven } of rings) {
      await rewriteDirect(unproven.flatMap(uncoveredDirectWrites(image, mode)), deps)
      for (const group of unproven) await rewriteGroup(group, ringSeed(directoryId, mode))
    }
    await syncAll(context)
  } catch (cause) {
    const intervalGroup =
      rings.find(({ mode }) => mode === 'interval')?.unproven.at(-1)?.number ?? 0
    if (found.state.type !== 'stopped' && intervalGroup > intervalGroupOf(found)) {
      const marker = { ...found, state: { ...found.state, intervalGroup } }
      await writeMarker(deps.fileStore, deps.path, marker).catch(() => undefined) // Report the original failure instead.
    }
    throw cause
  }
}

/**
 * Syncs everything that recovery relies on, because data that was read successfully may exist only in the page cache.
 */
async function syncAll({ deps, rings, foundFiles }: RecoveryContext): Promise<void> {
  const { files, fileStore, path } = deps
  const generations = rings.flatMap(({ ring }) => ring.generations)
  await mapBounded(concurrentSyncsMax, generations, async ({ file }) => file.file.sync())
  const present = new Set(foundFiles)
  const referenced = [...filesReferencedBy(rings)].filter((fileId) => present.has(fileId))
  await mapBounded(concurrentSyncsMax, referenced, async (fileId) =>
    files.use(fileId, async (file) => file.sync()),
  )
  for (const directory of [`${path}/segments`, `${path}/journal`, path])
    await fileStore.syncDirectory(directory)
}

/** The incarnation keeps what it is given for as long as the directory is open. */
function withoutRows(image: TableImage): Omit<TableImage, 'logs' | 'usedIds' | 'repairs'> {
  const { logs: _logs, usedIds: _usedIds, repairs: _repairs, ...summary } = image
  return summary
}

/** Includes each segment's dedicated file, which may still be empty or hold only a discarded write. */
function filesReferencedBy(rings: readonly RingImage[]): ReadonlySet<number> {
  const referenced = new Set<number>()
  for (const entry of entriesOf(rings))
    if (entry.kind === 'extent') referenced.add(entry.fileId).add(entry.segmentId)
  return referenced
}

function entriesOf(rings: readonly RingImage[]): readonly JournalEntry[] {
  return rings.flatMap(({ groups }) => groups.flatMap((group) => group.entries))
}

/** Starts new journal generations, then replays the journals into the logs. */
async function restoreLogs(
  context: RecoveryContext,
  incarnation: DirectoryIncarnation,
): Promise<void> {
  const { image, rings, deps, losses } = context
  const { mark, telemetry } = deps
  const logs = image.logs.map((log) => ({ ...log, row: rowWithUncleanFlag(log, context) }))
  // Persist the unclean flags before anything is permanently truncated, so that a later crash cannot lose them.
  const unclean = logs.filter(({ row }, index) => row !== image.logs[index]?.row)
  logCorruption(context, unclean.length)
  for (const { row } of unclean) losses.logIds.add(row.logId)
  losses.isTableHoled ||= image.hasGap
  const operations = [...image.repairs, ...unclean.map(({ row }) => put(logRow(row)))]
  incarnation.table.enqueue({ rows: operations })
  await incarnation.table.flush()
  const opened = []
  for (const ring of rings) {
    // A copy can lack the files of a ring whose group numbers are in its table.
    const { generations, freeFiles, lastGroup, nextGroup } = ring.ring
    const hasFiles = generations.length + freeFiles.length > 0
    const isUsed = ring.mode === 'ack' || hasFiles || nextGroup > lastGroup + 1
    if (isUsed) opened.push({ image: ring, ring: await incarnation.openRing(ring.mode, ring.ring) })
  }
  for (const { row } of logs) await incarnation.groupCommitFor(row.flush)
  const { table, checkpointer, shared } = incarnation
  const byId = new Map(logs.map((log) => [log.row.logId, incarnation.addLog(log)]))
  for (const each of opened) {
    const replaying = { logs: byId, table, checkpointer, shared, telemetry, losses }
    await replay(each.image, each.ring, { ...replaying, isMetadata: deps.markEachGroup })
  }
  // Report a gap only once: after a checkpoint nothing is held, so the journal files that contain the gap retire.
  const holding = incarnation.all().flatMap(({ state }) => (state.held.length > 0 ? [state] : []))
  if (rings.some(({ hasGap }) => hasGap)) await checkpointer.checkpoint(holding)
  await table.flush()
  for (const { ring } of opened) {
    const acknowledged = ring.lastGroup()
    const [oldest, next] = ring.generations()
    // Without an older generation to retire, nothing else would move the floor past the discarded groups.
    if (oldest !== undefined && next === undefined)
      mark.recordRing(ring.mode, { acknowledged, floor: oldest.firstGroup })
    else mark.recordAcknowledged(ring.mode, acknowledged)
  }
  await mark.writeBoth()
  for (const { ring } of opened) await ring.beginRetiring()
  incarnation.start()
}

/** Logs why logs are unclean. An unclean replica cannot become leader until it has caught up from an intact one. */
function logCorruption(context: RecoveryContext, logCount: number): void {
  const { deps, image, rings, isOtherBoot } = context
  for (const { isCorrected, file, number } of rings.flatMap(({ groups }) => groups))
    if (isCorrected)
      deps.telemetry.log('warn', 'journal-header-corrected', { path: file.path, group: number })
  if (image.correctedRowCount > 0)
    deps.telemetry.log('warn', 'table-rows-corrected', {
      path: deps.path,
      rowCount: image.correctedRowCount,
    })
  const corrupt = rings.filter(({ hasGap }) => hasGap).map(({ mode }) => mode)
  const why = image.hasGap
    ? 'rows of the segment table are missing'
    : corrupt.length > 0
      ? `acknowledged groups of the journal (${corrupt.join(', ')}) are missing`
      : logCount > 0 && !isOtherBoot && lacksIntervalGroups(context)
        ? 'records with flush=interval were not synced before a disk failure'
        : undefined
  if (why === undefined) return
  deps.telemetry.log('error', 'log-directory-corrupt', { path: deps.path, why, logCount })
}

/** Returns a log's row, marked unclean if the table, the journal or the marker file gives a reason. */
function rowWithUncleanFlag({ row, isDamaged }: TableLog, context: RecoveryContext): LogRow {
  const { image, rings, isOtherBoot } = context
  const hasGap = rings.some((ring) => ring.mode === row.flush && ring.hasGap)
  if (isDamaged || image.hasGap || hasGap) return { ...row, unclean: 'corrupt' }
  if (row.flush === 'interval' && (isOtherBoot || lacksIntervalGroups(context)))
    return { ...row, unclean: row.unclean ?? 'interval' }
  return row
}

/** True if acknowledged groups are gone without a reboot, because the kernel evicted pages whose sync had failed. */
function lacksIntervalGroups({ rings, intervalGroup }: RecoveryContext): boolean {
  return rings.some(
    ({ mode, ring, hasHole }) => mode === 'interval' && (hasHole || ring.lastGroup < intervalGroup),
  )
}

/**
 * Finds the files that neither the table nor the journal references, and separates those with batches from empty ones.
 */
async function findStrays({ deps, image, rings, foundFiles }: RecoveryContext): Promise<{
  readonly strayFiles: readonly number[]
  readonly emptyFiles: readonly number[]
}> {
  const { files, telemetry, path } = deps
  const referenced = new Set([...image.obsolete, ...image.sharedFiles.keys()])
  for (const { table } of image.logs)
    for (const { fileId } of table.segments) referenced.add(fileId)
  for (const fileId of filesReferencedBy(rings)) referenced.add(fileId)
  const strayFiles: number[] = []
  const emptyFiles: number[] = []
  for (const fileId of foundFiles) {
    if (referenced.has(fileId)) continue
    const isEmpty = (await files.use(fileId, async (file) => file.size())) <= segmentHeaderBytes
    if (isEmpty) emptyFiles.push(fileId)
    else strayFiles.push(fileId)
  }
  if (strayFiles.length > 0) telemetry.log('warn', 'stray-segments', { path, strayFiles })
  return { strayFiles, emptyFiles }
}

/** A corrupt range does not make a log unclean: the log has all its offsets, and the range is repaired in place. */
function uncleanLog(state: LogState): readonly UncleanLog[] {
  const { row, topicId, partition, end } = state
  const reason = row.unclean
  if (reason === undefined || row.role === 'future') return []
  const lastEpoch = state.epochs.lastEpoch()
  const log = { topicId, partition, reason, endOffset: end }
  return [lastEpoch === undefined ? log : { ...log, lastEpoch }]
}

async function closeRings(rings: readonly RingImage[]): Promise<void> {
  for (const { ring } of rings) {
    for (const { file } of ring.generations) await file.file.close()
    for (const { file } of ring.freeFiles) await file.close()
  }
}

/** A callback that is created inside `recover` would keep the scanned journal in memory until the directory closes. */
function lifecycleOf({ ports }: OpenDirectoryOptions, guard: WriteGuard): Lifecycle {
  return new Lifecycle(ports.telemetry, (_, cause) => {
    guard.fail(cause)
  })
}

/**
 * Verifies the quarantined extents again when a directory is opened. A read error can be transient, and a missing file
 * can be put back, so an extent that matches all its checksums returns to service.
 *
 * Returns the image without the intact extents in its quarantine, and with the repairs that remove their rows.
 */
async function liftQuarantine(image: TableImage, deps: IncarnationDeps): Promise<TableImage> {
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

/** A group's write to a segment file. */
type DirectEntry = Extract<JournalEntry, { kind: 'extent' }>

/**
 * Rewrites a group in its journal file, which the caller syncs. `seed` is the CRC seed of the ring.
 *
 * Recovery writes again each group that it keeps without proof that it is durable. After a failed sync, with any error
 * number, the kernel marks the pages clean: reads return them, and no later sync writes them. The process may have died
 * before it recorded that failure, so every recovery does this. The bytes do not change, so a torn write is harmless.
 */
async function rewriteGroup(group: ScannedGroup, seed: number): Promise<void> {
  const { file, entries, bodiesPosition, bodiesBytes } = group
  const headBytes = groupHeadBytes(entries.length)
  const range = { position: bodiesPosition - headBytes, length: headBytes + bodiesBytes }
  await rewrite(file, range, (bytes) => {
    const bodies = bytes.subarray(headBytes)
    return (
      decodeGroup(bytes, 0, seed)?.crc === group.crc &&
      entries.every((entry) => entry.kind !== 'held' || heldRun(entry, bodies) !== undefined)
    )
  })
}

/** Rewrites and syncs ranges of segment files. */
async function rewriteDirect(
  entries: readonly DirectEntry[],
  { files, fileStore }: IncarnationDeps,
): Promise<void> {
  for (const [fileId, ranges] of Map.groupBy(entries, (entry) => entry.fileId)) {
    const path = files.pathOf(fileId)
    // Not through the cache of handles, where an `ack` log would mistake this one for a durable one.
    const file = await fileStore.open(path, { mode: 'write' })
    await closeOnFailure(file, async () => {
      for (const { position, run } of ranges)
        await rewrite({ file, path }, { position, length: run.length }, (bytes) =>
          matchesRun(bytes, run, true),
        )
      await file.sync()
    })
    await file.close()
  }
}

/** Verifies the bytes again, because the kernel may have evicted them since recovery decided to keep them. */
async function rewrite(
  { file, path }: { readonly file: File; readonly path: string },
  { position, length }: { readonly position: number; readonly length: number },
  isValid: (bytes: Uint8Array) => boolean,
): Promise<void> {
  const bytes = await file.read(position, length)
  if (!isValid(bytes))
    throw new StorageFault('io', `${path} changed at byte ${position} during recovery`)
  await writeAt(file, position, [bytes])
}
