/**
 * Classifies crashes by the point of the write path that they interrupted (the rows of the crash matrix). The journals,
 * table rows and segment files of a crashed directory reveal these points before recovery changes anything. The
 * simulator and the crash tests on real files count them, and fail if a reachable point was never hit.
 */
import { pageBytes } from '../../../../src/ports/file-store.ts'
import { uint32At } from '../../../../src/base/big-endian.ts'
import { type DirectoryId } from '../../../../src/base/id.ts'
import {
  baseOffset,
  leaderEpoch,
  completeBatchBytes,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { isStampedBatchAt } from '../../../../src/protocol/core/record/verify-batch.ts'
import { type KeyValueEntry } from '../../../../src/ports/key-value-store.ts'
import { decodeExtent } from '../../../../src/log/storage/table/extent.ts'
import {
  decodeGroup,
  ringSeed,
  groupHeadBytesAt,
  type JournalEntry,
  type DecodedGroup,
} from '../../../../src/log/storage/journal/journal-group.ts'
import { idOf, rangeOfKind, type RowKind } from '../../../../src/log/storage/table/keys.ts'
import { type FlushMode } from '../../../../src/log/storage/log-policy.ts'
import { heldRun } from '../../../../src/log/storage/recovery/read-journal.ts'
import { decodeLogRow, decodeTailRow } from '../../../../src/log/storage/table/rows.ts'
import { matchesRun } from '../../../../src/log/storage/log/run.ts'
import { segmentHeaderBytes, sharedOwner } from '../../../../src/log/storage/files/segment-files.ts'

/** Crash points that can be detected from the files. */
export const fileCrashPoints = [
  'after the journal write, before the checkpoint',
  'after the run write, before its table batch',
  'after the table batch, before the journal is used again',
  'first write of a reused journal torn',
  'during a truncation, a start move or a delete',
  'a group torn, or not all of its files durable',
  'second crash after a torn group was truncated',
  'direct bytes durable, journal row torn',
] as const

/** Crash points that only the harness that kills the process or cuts the power can detect. */
export const harnessCrashPoints = [
  'a new file’s name lost',
  'killed, opened again, then power lost',
  'interval, power lost',
] as const

type FileCrashPoint = (typeof fileCrashPoints)[number]

/** The contents of a log directory after a crash. */
export interface CrashedDirectory {
  readonly directoryId: DirectoryId
  /** All rows of the table. */
  readonly rows: readonly KeyValueEntry[]
  /** By file name. */
  readonly journals: ReadonlyMap<string, Uint8Array>
  /** By file id. */
  readonly segments: ReadonlyMap<number, Uint8Array>
}

interface JournalGroup extends DecodedGroup {
  readonly bytes: Uint8Array
  /** Set if a later journal generation says that the group was discarded. */
  isVoid: boolean
}

/** A valid journal entry of a log that was not dropped. */
interface LiveEntry {
  readonly entry: JournalEntry
  readonly group: JournalGroup
  /** Whether the table already reflects the entry. */
  readonly isCheckpointed: boolean
}

/** Returns the crash points that the directory shows. */
export function crashPointsOf(directory: CrashedDirectory): ReadonlySet<FileCrashPoint> {
  const points = new Set<FileCrashPoint>()
  const modes: readonly FlushMode[] = ['ack', 'interval']
  const liveEntries: LiveEntry[] = []
  for (const mode of modes) {
    const seed = ringSeed(directory.directoryId, mode)
    const files = [...directory.journals].flatMap(([reference, bytes]) =>
      reference.startsWith(`${mode}-`) ? [{ bytes, groups: groupsIn(bytes, seed) }] : [],
    )
    const groups = files.flatMap((file) => file.groups)
    for (const group of groups)
      group.isVoid = groups.some(
        ({ generation, keptThrough }) =>
          generation > group.generation && keptThrough < group.number,
      )
    if (files.some((file) => isReusedTorn(file.groups, seed)))
      points.add('first write of a reused journal torn')
    if (groups.some(({ isVoid }) => isVoid))
      points.add('second crash after a torn group was truncated')
    if (endsTorn(groups, seed, directory))
      points.add('a group torn, or not all of its files durable')
    liveEntries.push(...liveEntriesIn(groups, mode, directory))
  }
  for (const each of liveEntries)
    for (const point of pointsOfEntry(each, liveEntries)) points.add(point)
  for (const point of pointsOfDeadBytes(directory, liveEntries)) points.add(point)
  return points
}

function groupsIn(bytes: Uint8Array, seed: number): readonly JournalGroup[] {
  const groups: JournalGroup[] = []
  for (let at = 0; at < bytes.length;) {
    const group = decodeGroup(bytes, at, seed)
    if (group !== undefined) groups.push({ ...group, bytes, isVoid: false })
    at = group?.endAt ?? at + pageBytes
  }
  return groups
}

/** Whether a file with groups of an earlier generation starts with a torn header or a torn body. */
function isReusedTorn([first, ...rest]: readonly JournalGroup[], seed: number): boolean {
  if (first === undefined) return false
  if (decodeGroup(first.bytes, 0, seed) === undefined) return true
  return rest.some(({ generation }) => generation < first.generation) && hasTornBody(first)
}

function hasTornBody({ bytes, bodiesAt, bodiesBytes, entries }: JournalGroup): boolean {
  const bodies = bytes.subarray(bodiesAt, bodiesAt + bodiesBytes)
  return entries.some((entry) => entry.kind === 'held' && heldRun(entry, bodies) === undefined)
}

/** Whether the newest journal group is incomplete, or is followed by a partly written one. */
function endsTorn(
  groups: readonly JournalGroup[],
  seed: number,
  directory: CrashedDirectory,
): boolean {
  const last = groups.reduce<JournalGroup | undefined>(
    (newest, group) =>
      newest === undefined || group.generation > newest.generation || group.number > newest.number
        ? group
        : newest,
    undefined,
  )
  if (last === undefined) return false
  const { bytes, endAt } = last
  const isStarted = endAt < bytes.length && groupHeadBytesAt(bytes, endAt) !== undefined
  if (isStarted && decodeGroup(bytes, endAt, seed) === undefined) return true
  if (hasTornBody(last)) return true
  return last.entries.some((entry) => {
    if (entry.kind !== 'extent') return false
    const { run, position, fileId } = entry
    const stored = directory.segments.get(fileId)?.subarray(position, position + run.length)
    if (stored === undefined) return true
    return !matchesRun(stored, run, true)
  })
}

function liveEntriesIn(
  groups: readonly JournalGroup[],
  mode: FlushMode,
  { rows }: CrashedDirectory,
): readonly LiveEntry[] {
  const checkpointedThrough = new Map<number, number>()
  for (const row of rowsOf(rows, 'log')) {
    const log = decodeLogRow(row)
    if (log?.flush === mode && log.droppedBy === undefined) checkpointedThrough.set(log.logId, 0)
  }
  for (const row of rowsOf(rows, 'tail')) {
    const tail = decodeTailRow(row)
    if (tail !== undefined && checkpointedThrough.has(tail.logId))
      checkpointedThrough.set(tail.logId, tail.settledThrough)
  }
  return groups.flatMap((group) =>
    group.entries.flatMap((entry) => {
      const checkpointed = checkpointedThrough.get(entry.logId)
      if (group.isVoid || checkpointed === undefined) return []
      return [{ entry, group, isCheckpointed: group.number <= checkpointed }]
    }),
  )
}

function pointsOfEntry(
  { entry, group, isCheckpointed }: LiveEntry,
  all: readonly LiveEntry[],
): readonly FileCrashPoint[] {
  if (isCheckpointed) {
    const isNeeded = all.some(
      (other) => !other.isCheckpointed && other.group.generation === group.generation,
    )
    return isNeeded ? ['after the table batch, before the journal is used again'] : []
  }
  if (entry.kind === 'held') return ['after the journal write, before the checkpoint']
  return entry.kind === 'extent' ? [] : ['during a truncation, a start move or a delete']
}

/** Returns the crash points shown by bytes at the end of a segment file that no row references. */
function pointsOfDeadBytes(
  { rows, segments }: CrashedDirectory,
  liveEntries: readonly LiveEntry[],
): readonly FileCrashPoint[] {
  const referencedEnds = new Map<number, number>()
  const ends = new Map<number, number>()
  const reference = (fileId: number, end: number): void => {
    referencedEnds.set(fileId, Math.max(referencedEnds.get(fileId) ?? segmentHeaderBytes, end))
  }
  for (const row of rowsOf(rows, 'extent')) {
    const extent = decodeExtent(row)
    if (extent === undefined) continue
    reference(extent.fileId, extent.position + extent.length)
    ends.set(idOf(row.key), extent.next)
  }
  for (const { entry } of liveEntries) {
    if (entry.kind === 'extent') reference(entry.fileId, entry.position + entry.run.length)
    if (entry.kind === 'held' || entry.kind === 'extent')
      ends.set(entry.logId, Math.max(ends.get(entry.logId) ?? 0, entry.run.next))
  }
  const obsolete = new Set(rowsOf(rows, 'obsolete').map(({ key }) => idOf(key)))
  const newest = new Map<number, number>()
  const shared: (readonly [number, number])[] = []
  for (const [fileId, bytes] of segments) {
    if (bytes.length <= segmentHeaderBytes || obsolete.has(fileId)) continue
    const owner = ownerOf(bytes)
    if (owner === sharedOwner.logId) shared.push([owner, fileId])
    else newest.set(owner, Math.max(newest.get(owner) ?? 0, fileId))
  }
  const points: FileCrashPoint[] = []
  const isEnd = (base: number): boolean => base > 0 && ends.values().some((end) => end === base)
  for (const [logId, fileId] of [...newest, ...shared]) {
    const bytes = segments.get(fileId) ?? new Uint8Array(0)
    const at = referencedEnds.get(fileId) ?? segmentHeaderBytes
    if (completeBatchBytes(bytes, at) === undefined || !isStampedBatchAt(bytes, at)) continue
    const base = baseOffset(bytes, at)
    const isHeld = liveEntries.some(
      ({ entry, isCheckpointed }) =>
        entry.kind === 'held' &&
        !isCheckpointed &&
        (logId === sharedOwner.logId || entry.logId === logId) &&
        entry.run.first === base &&
        entry.run.epoch === leaderEpoch(bytes, at),
    )
    // Bytes that a truncation left behind are also unreferenced.
    const wasTruncated = liveEntries.some(
      ({ entry }) =>
        entry.logId === logId && (entry.kind === 'truncate' || entry.kind === 'restart'),
    )
    if (isHeld) points.push('after the run write, before its table batch')
    else if (
      !wasTruncated &&
      (logId === sharedOwner.logId ? isEnd(base) : base === ends.get(logId))
    )
      points.push('direct bytes durable, journal row torn')
  }
  return points
}

/** Returns the ID of the log that owns a segment file, from the file's header. */
function ownerOf(segment: Uint8Array): number {
  return uint32At(segment, 44)
}

function rowsOf(rows: readonly KeyValueEntry[], kind: RowKind): readonly KeyValueEntry[] {
  const [prefix] = rangeOfKind(kind).from
  return rows.filter(({ key }) => key[0] === prefix)
}
