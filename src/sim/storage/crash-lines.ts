/**
 * Classifies crashes by the point of the write path that they interrupted (the rows of the crash matrix). The journals,
 * table rows and segment files of a crashed directory reveal these points before recovery changes anything. The
 * simulator and the crash tests on real files count them, and fail if a reachable point was never hit.
 */
import { uint32At } from '../../base/fields.ts'
import { type DirectoryId } from '../../base/id.ts'
import {
  baseOffset,
  hasValidOffsetAndEpoch,
  leaderEpoch,
  wholeBatchBytes,
} from '../../core/record/batch-header.ts'
import { type KeyValueEntry } from '../../engine/ports/key-value-store.ts'
import { decodeExtent } from '../../engine/storage/table/extent.ts'
import {
  decodeGroup,
  groupAlignBytes,
  ringSeed,
  groupHeadBytesAt,
  type JournalEntry,
  type DecodedGroup,
} from '../../engine/storage/journal/journal-group.ts'
import { idOf, rangeOfKind, type RowKind } from '../../engine/storage/table/keys.ts'
import { type FlushMode } from '../../engine/storage/log-policy.ts'
import { heldRun } from '../../engine/storage/recovery/read-journal.ts'
import { decodeLogRow, decodeTailRow } from '../../engine/storage/table/rows.ts'
import { matchesRun } from '../../engine/storage/log/run.ts'
import { segmentHeaderBytes, sharedOwner } from '../../engine/storage/files/segment-files.ts'

/** Crash points that can be detected from the files. */
export const fileLines = [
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
export const endingLines = [
  'a new file’s name lost',
  'killed, opened again, then power lost',
  'interval, power lost',
] as const

type FileLine = (typeof fileLines)[number]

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
interface Counting {
  readonly entry: JournalEntry
  readonly group: JournalGroup
  /** Whether the table already reflects the entry. */
  readonly isReflected: boolean
}

/** Returns the crash points that the directory shows. */
export function linesOf(directory: CrashedDirectory): ReadonlySet<FileLine> {
  const lines = new Set<FileLine>()
  const modes: readonly FlushMode[] = ['ack', 'interval']
  const counting: Counting[] = []
  for (const mode of modes) {
    const seed = ringSeed(directory.directoryId, mode)
    const files = [...directory.journals].flatMap(([name, bytes]) =>
      name.startsWith(`${mode}-`) ? [{ bytes, groups: groupsIn(bytes, seed) }] : [],
    )
    const groups = files.flatMap((file) => file.groups)
    for (const group of groups)
      group.isVoid = groups.some(
        ({ life: generation, keptThrough }) =>
          generation > group.life && keptThrough < group.number,
      )
    const isReusedTorn = files.some(
      (file) => file.groups.length > 0 && decodeGroup(file.bytes, 0, seed) === undefined,
    )
    if (isReusedTorn) lines.add('first write of a reused journal torn')
    if (groups.some(({ isVoid }) => isVoid))
      lines.add('second crash after a torn group was truncated')
    if (endsTorn(groups, seed, directory))
      lines.add('a group torn, or not all of its files durable')
    counting.push(...countingIn(groups, mode, directory))
  }
  for (const each of counting) for (const line of lineOfEntry(each, counting)) lines.add(line)
  for (const line of linesOfDeadBytes(directory, counting)) lines.add(line)
  return lines
}

function groupsIn(bytes: Uint8Array, seed: number): readonly JournalGroup[] {
  const groups: JournalGroup[] = []
  for (let at = 0; at < bytes.length;) {
    const group = decodeGroup(bytes, at, seed)
    if (group !== undefined) groups.push({ ...group, bytes, isVoid: false })
    at = group?.endAt ?? at + groupAlignBytes
  }
  return groups
}

/** Whether the newest journal group is incomplete, or is followed by a partly written one. */
function endsTorn(
  groups: readonly JournalGroup[],
  seed: number,
  directory: CrashedDirectory,
): boolean {
  const last = groups.reduce<JournalGroup | undefined>(
    (newest, group) =>
      newest === undefined || group.life > newest.life || group.number > newest.number
        ? group
        : newest,
    undefined,
  )
  if (last === undefined) return false
  const { bytes, endAt, bodiesAt, bodiesBytes } = last
  const isBegun = endAt < bytes.length && groupHeadBytesAt(bytes, endAt) !== undefined
  if (isBegun && decodeGroup(bytes, endAt, seed) === undefined) return true
  const bodies = bytes.subarray(bodiesAt, bodiesAt + bodiesBytes)
  return last.entries.some((entry) => {
    if (entry.kind === 'held') return heldRun(entry, bodies) === undefined
    if (entry.kind !== 'extent') return false
    const { run, position, fileId } = entry
    const there = directory.segments.get(fileId)?.subarray(position, position + run.length)
    if (there === undefined) return true
    return !matchesRun(there, run, true)
  })
}

function countingIn(
  groups: readonly JournalGroup[],
  mode: FlushMode,
  { rows }: CrashedDirectory,
): readonly Counting[] {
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
      return [{ entry, group, isReflected: group.number <= checkpointed }]
    }),
  )
}

function lineOfEntry(
  { entry, group, isReflected }: Counting,
  all: readonly Counting[],
): readonly FileLine[] {
  if (isReflected) {
    const isNeeded = all.some((other) => !other.isReflected && other.group.life === group.life)
    return isNeeded ? ['after the table batch, before the journal is used again'] : []
  }
  if (entry.kind === 'held') return ['after the journal write, before the checkpoint']
  return entry.kind === 'extent' ? [] : ['during a truncation, a start move or a delete']
}

/** Returns the crash points shown by bytes at the end of a segment file that no row references. */
function linesOfDeadBytes(
  { rows, segments }: CrashedDirectory,
  counting: readonly Counting[],
): readonly FileLine[] {
  const named = new Map<number, number>()
  const ends = new Map<number, number>()
  const name = (fileId: number, end: number): void => {
    named.set(fileId, Math.max(named.get(fileId) ?? segmentHeaderBytes, end))
  }
  for (const row of rowsOf(rows, 'extent')) {
    const extent = decodeExtent(row)
    if (extent === undefined) continue
    name(extent.fileId, extent.position + extent.length)
    ends.set(idOf(row.key), extent.next)
  }
  for (const { entry } of counting) {
    if (entry.kind === 'extent') name(entry.fileId, entry.position + entry.run.length)
    if (entry.kind === 'held' || entry.kind === 'extent')
      ends.set(entry.logId, Math.max(ends.get(entry.logId) ?? 0, entry.run.next))
  }
  const doomed = new Set(rowsOf(rows, 'doomed').map(({ key }) => idOf(key)))
  const newest = new Map<number, number>()
  const shared: (readonly [number, number])[] = []
  for (const [fileId, bytes] of segments) {
    if (bytes.length <= segmentHeaderBytes || doomed.has(fileId)) continue
    const owner = ownerOf(bytes)
    if (owner === sharedOwner.logId) shared.push([owner, fileId])
    else newest.set(owner, Math.max(newest.get(owner) ?? 0, fileId))
  }
  const lines: FileLine[] = []
  const isEnd = (base: number): boolean =>
    base > 0 && [...ends.values()].some((end) => end === base)
  for (const [logId, fileId] of [...newest, ...shared]) {
    const bytes = segments.get(fileId) ?? new Uint8Array(0)
    const at = named.get(fileId) ?? segmentHeaderBytes
    if (wholeBatchBytes(bytes, at) === undefined || !hasValidOffsetAndEpoch(bytes, at)) continue
    const base = baseOffset(bytes, at)
    const isHeld = counting.some(
      ({ entry, isReflected }) =>
        entry.kind === 'held' &&
        !isReflected &&
        (logId === sharedOwner.logId || entry.logId === logId) &&
        entry.run.first === base &&
        entry.run.epoch === leaderEpoch(bytes, at),
    )
    // Bytes that a truncation left behind are also unreferenced.
    const wasTruncated = counting.some(
      ({ entry }) =>
        entry.logId === logId && (entry.kind === 'truncate' || entry.kind === 'restart'),
    )
    if (isHeld) lines.push('after the run write, before its table batch')
    else if (
      !wasTruncated &&
      (logId === sharedOwner.logId ? isEnd(base) : base === ends.get(logId))
    )
      lines.push('direct bytes durable, journal row torn')
  }
  return lines
}

/** Returns the ID of the log that owns a segment file, from the file's header. */
function ownerOf(segment: Uint8Array): number {
  return uint32At(segment, 44)
}

function rowsOf(rows: readonly KeyValueEntry[], kind: RowKind): readonly KeyValueEntry[] {
  const [prefix] = rangeOfKind(kind).from
  return rows.filter(({ key }) => key[0] === prefix)
}
