/**
 * Replays the journal groups that recovery kept, in group order. Their entries are restored to memory and queued for
 * the table as if they had just been committed.
 *
 * Every such group is durable, so an entry with corrupt bytes is no torn write. The group's CRC vouches for its offsets,
 * leader epoch and header CRC. It stays in the log as a quarantined extent, which range repair replaces.
 */
import { type Offset } from '../../../base/id.ts'
import { type Telemetry } from '../../../ports/telemetry.ts'
import { type HeldEntry } from '../log/held-entries.ts'
import { type Extent, isShared } from '../table/extent.ts'
import { type JournalEntry } from '../journal/journal-group.ts'
import { type JournalGeneration, type JournalRing } from '../journal/journal-ring.ts'
import { type LogState, logName } from '../log/log-state.ts'
import { type OpenLog } from '../log/open-log.ts'
import { matchesRun } from '../log/run.ts'
import { type RingImage } from './read-journal.ts'
import { BodyReader, type ScannedGroup } from './scan-journal.ts'
import { type SegmentTable } from '../table/segment-table.ts'
import { type Checkpointer } from '../maintenance/checkpointer.ts'
import { type SharedSpace } from '../files/shared-space.ts'
import { viewFractionMin } from '../log/tail.ts'

/**
 * The logs in which recovery found records missing. A log is added here before its `unclean` flag is written, because
 * the flag alone does not distinguish a new loss from an earlier one.
 */
export interface Losses {
  readonly logIds: Set<number>
  /** True if entire logs may be missing. */
  isTableHoled: boolean
}

export interface ReplayDeps {
  readonly losses: Losses
  readonly logs: ReadonlyMap<number, OpenLog>
  readonly table: SegmentTable
  readonly checkpointer: Checkpointer
  readonly shared: SharedSpace
  readonly telemetry: Telemetry
  readonly isMetadata: boolean
}

/** Replays one ring. A log whose entries cannot be applied ends at that point and is marked unclean. */
export async function replay(image: RingImage, ring: JournalRing, deps: ReplayDeps): Promise<void> {
  const generations = new Map(
    ring.generations().map((generation) => [generation.file.path, generation]),
  )
  const broken = new Set<LogState>()
  const needsBody = (entry: JournalEntry, group: ScannedGroup): boolean =>
    entry.kind === 'held' && needsReplay(entry, group, image, deps)
  const bodiesOf = new BodyReader(
    image.groups.filter((group) => group.entries.some((entry) => needsBody(entry, group))),
  )
  for (const group of image.groups) {
    const generation = generations.get(group.file.path)
    if (generation === undefined) continue
    const pending = group.entries.filter((entry) => needsReplay(entry, group, image, deps))
    if (pending.length === 0) continue
    const needsBodies = pending.some(({ kind }) => kind === 'held')
    const bodies = needsBodies ? await bodiesOf.read(group) : new Uint8Array(0)
    const source = {
      generation,
      group: group.number,
      bodies,
      mayKeepViews: isWellUsed(bodies, pending),
    }
    for (const [log, entries] of byLog(pending, deps.logs)) {
      const { state } = log
      if (broken.has(state) || (await replayEntries(entries, log, source, deps))) continue
      broken.add(state)
      const where = { log: logName(state), offset: state.end, group: group.number }
      deps.telemetry.log('error', 'log-corrupt-in-journal', where)
    }
  }
  for (const { logId } of broken) deps.losses.logIds.add(logId)
  // Mark the logs first: once a log is truncated in the table, no later open can detect that it was broken.
  if (broken.size > 0) await deps.table.updateLogRows([...broken], { unclean: 'corrupt' })
  for (const state of broken) await truncateBrokenLog(state, image, deps)
  for (const log of deps.logs.values()) restartIfBehindStart(log, image)
  const states = [...deps.logs.values()].map(({ state }) => state)
  await deps.checkpointer.checkpoint(states.filter(holdsCorruptEntry))
}

function holdsCorruptEntry({ held }: LogState): boolean {
  return held.some(({ entry }) => entry?.isCorrupt === true)
}

/**
 * Truncates a broken log in the table too. Otherwise the next open could find the entries after the corruption and
 * mistake them for the continuation of newer appends.
 */
async function truncateBrokenLog(
  state: LogState,
  image: RingImage,
  deps: ReplayDeps,
): Promise<void> {
  const last = image.groups.at(-1)
  if (last === undefined) return
  await deps.checkpointer.checkpoint([state])
  deps.table.enqueue({
    log: state,
    act: { type: 'truncate', offset: state.end, shortened: undefined },
    settledThrough: last.number,
    holds: [],
  })
}

/** Empties a log whose start offset was advanced past records that did not survive, and restarts it at that offset. */
function restartIfBehindStart(log: OpenLog, image: RingImage): void {
  const { state } = log
  if (state.row.flush !== image.mode || state.phase === 'dropped') return
  if (state.end >= state.start) return
  const group = Math.max(state.table.settledThrough, image.groups.at(-1)?.number ?? 0)
  log.replayRestart(state.start, group)
}

/** True if the entry's log exists and uses this flush mode, and the table does not yet cover the entry. */
function needsReplay(
  entry: JournalEntry,
  group: ScannedGroup,
  image: RingImage,
  { logs }: ReplayDeps,
): boolean {
  const state = logs.get(entry.logId)?.state
  return (
    state !== undefined &&
    state.phase !== 'dropped' &&
    state.row.flush === image.mode &&
    group.number > state.table.settledThrough
  )
}

interface ReplayPosition {
  readonly generation: JournalGeneration
  readonly group: number
  readonly bodies: Uint8Array
  /** True if entries may remain views of `bodies`, because they use enough of that buffer. */
  readonly mayKeepViews: boolean
}

function isWellUsed({ buffer }: Uint8Array, pending: readonly JournalEntry[]): boolean {
  let bytes = 0
  for (const entry of pending) if (entry.kind === 'held') bytes += entry.run.length
  return bytes >= buffer.byteLength * viewFractionMin
}

function byLog(
  entries: readonly JournalEntry[],
  logs: ReadonlyMap<number, OpenLog>,
): ReadonlyMap<OpenLog, readonly JournalEntry[]> {
  const entriesByLog = new Map<OpenLog, JournalEntry[]>()
  for (const entry of entries) {
    const log = logs.get(entry.logId)
    if (log === undefined) continue
    const logEntries = entriesByLog.get(log)
    if (logEntries === undefined) entriesByLog.set(log, [entry])
    else logEntries.push(entry)
  }
  return entriesByLog
}

/** Returns false if an entry does not continue at the log's end, truncates beyond the end, or is corrupt beyond repair. */
async function replayEntries(
  entries: readonly JournalEntry[],
  log: OpenLog,
  source: ReplayPosition,
  deps: ReplayDeps,
): Promise<boolean> {
  const { state } = log
  const extents: Extent[] = []
  for (const entry of entries) {
    if (entry.kind === 'extent') {
      const { run, segmentId, fileId, position } = entry
      extents.push({ ...run, segmentId, fileId, position })
    } else if (entry.kind === 'held') {
      if (!replayHeld(entry, state, source, deps)) return false
    } else if (entry.kind === 'start') {
      log.replayStart(entry.offset, source.generation)
    } else if (state.phase !== 'dropped') {
      if (entry.kind === 'truncate' && entry.offset > state.end) return false
      // The table can truncate an extent without knowing its batch boundaries, but the tail cannot.
      if (entry.kind === 'truncate' && hasCorruptHeadersAt(state, entry.offset))
        await deps.checkpointer.checkpoint([state])
      source.generation.ring.hold(source.generation)
      state.hold({ generation: source.generation, group: source.group, entry: undefined, bytes: 0 })
      await log.replay(entry, source.group)
    }
  }
  return extents.length === 0 || (await replayExtents(extents, state, source, deps))
}

function hasCorruptHeadersAt({ tail }: LogState, offset: Offset): boolean {
  const entry = tail.find(offset)
  return entry?.isCorrupt === true && !matchesRun(entry.bytes, entry.run, false)
}

/** Nothing repairs a range of the metadata log, or of the copy that a log directory move is making. */
function isRepairable({ row }: LogState, { isMetadata }: ReplayDeps): boolean {
  return !isMetadata && row.role !== 'future'
}

function replayHeld(
  { run, position }: Extract<JournalEntry, { kind: 'held' }>,
  state: LogState,
  { generation, group, bodies, mayKeepViews }: ReplayPosition,
  deps: ReplayDeps,
): boolean {
  const bytes = bodies.subarray(position, position + run.length)
  if (run.first !== state.end || bytes.length < run.length) return false
  const isIntact = matchesRun(bytes, run, true)
  if (!isIntact && !isRepairable(state, deps)) return false
  const entry = state.appendRun(run, bytes)
  entry.isCorrupt = !isIntact
  if (!isIntact) state.addCorruptRange(run)
  if (!mayKeepViews) state.tail.detach(entry)
  state.setDurable(state.end)
  generation.ring.hold(generation)
  state.hold({ generation, group, entry, bytes: bytes.length })
  deps.checkpointer.addHeldBytes(bytes.length)
  return true
}

/**
 * Replays a direct write. It replaces what earlier groups hold for the log from its first offset on. Held entries
 * before that offset are checkpointed first.
 */
async function replayExtents(
  extents: readonly Extent[],
  state: LogState,
  { generation, group }: ReplayPosition,
  deps: ReplayDeps,
): Promise<boolean> {
  const [head] = extents
  if (head === undefined) return true
  const { first } = head
  if (first > state.end || first < state.placedEnd) return false
  const held = state.takeHeld()
  const isBefore = ({ entry }: HeldEntry): boolean => entry !== undefined && entry.run.first < first
  const absorbed = held.filter((each) => !isBefore(each))
  deps.checkpointer.forget(absorbed)
  state.truncateTo(first)
  for (const each of held) if (isBefore(each)) state.hold(each)
  const { segmentId } = head
  state.writer.resumeSegment(segmentId, true)
  await deps.checkpointer.checkpoint([state])
  state.writer.resumeSegment(segmentId, false)
  for (const extent of extents)
    if (isShared(extent)) deps.shared.recordReplayed(extent.fileId, extent.length)
  state.replayPlaced(extents)
  generation.ring.hold(generation)
  deps.table.enqueue({
    log: state,
    act: { type: 'extents', extents },
    settledThrough: group,
    holds: [generation, ...absorbed.map((each) => each.generation)],
  })
  return true
}
