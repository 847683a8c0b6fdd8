/**
 * Reads the journal files of one flush mode during recovery, and decides which groups are valid. Nothing is written
 * here.
 *
 *     generations, oldest first:   5: … 8 9 10 11?     6: 10 11 12 …
 *                                           └ void, because generation 6 starts with group 10
 *
 * Groups must be contiguous from the floor to the last one. A torn tail is discarded if there is no evidence that it
 * was acknowledged. Otherwise, or if there is a gap, acknowledged data is lost and every log of that flush mode is
 * unclean.
 */
import { type File, type FileStore } from '../../../ports/file-store.ts'
import { type RingMark } from '../directory/commit-mark.ts'
import { type JournalEntry, ringSeed } from '../journal/journal-group.ts'
import { type RecoveredRing, type RingFile, journalNumberOf } from '../journal/journal-ring.ts'
import { type FlushMode } from '../log-policy.ts'
import { matchesRun } from '../log/run.ts'
import { type ScannedGroup, scanGroups } from './scan-journal.ts'
import { type DirectoryId } from '../../../base/id.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'

const concurrentFilesMax = 8

/** The journal of one flush mode, as recovery found it. */
export interface RingImage {
  readonly mode: FlushMode
  /** The valid groups, oldest first. They are contiguous unless `hasGap`. */
  readonly groups: readonly ScannedGroup[]
  readonly ring: RecoveredRing
  /** True if acknowledged groups are missing or corrupt. */
  readonly hasGap: boolean
  /** The valid groups that nothing proves to be durable. They were verified, but possibly only in the page cache. */
  readonly unproven: readonly ScannedGroup[]
  /** True if a discarded group was followed by another, and so had been acknowledged with `flush=interval`. */
  readonly hasHole: boolean
}

/** The information from which `readRing` decides which groups are valid. */
export interface RingContext {
  readonly mark: RingMark
  /** True after a clean shutdown, when nothing in the files is needed. */
  readonly wasClean: boolean
  /** True if groups are acknowledged before they are synced. Any part of those above the commit mark may be lost. */
  readonly mayHaveHoles: boolean
  /** True to ignore the groups above the commit mark, which a running node may still be writing. */
  readonly trustsOnlyMark: boolean
  /** Verifies the direct writes that a group references. */
  readonly rangesAreValid: (group: ScannedGroup) => Promise<boolean>
  /** The highest group number recorded in the table. */
  readonly lastCheckpointed: number
}

/** Opens and scans all journal files of one flush mode. On failure, none stays open. */
export async function readRing(
  files: FileStore,
  location: RingLocation,
  context: RingContext,
): Promise<RingImage> {
  const opened = new Set<File>()
  try {
    const scope = { ...location, floor: context.mark.floor, wasClean: context.wasClean }
    return await imageOf(location.mode, await scanRingFiles(files, scope, opened), context)
  } catch (cause) {
    for (const file of opened) await file.close()
    throw cause
  }
}

async function imageOf(
  mode: FlushMode,
  { found, groups, fileCount }: ScannedRing,
  context: RingContext,
): Promise<RingImage> {
  const lastGeneration = groups.reduce((most, { generation }) => Math.max(most, generation), 0)
  // Discarded groups remain in their files, so their numbers must also end up below the floor.
  const lastFound = groups.reduce((most, { number }) => Math.max(most, number), 0)
  const candidates = dropVoidGroups(groups)
  const chosen = await selectGroups(candidates, context)
  const last = chosen.groups.at(-1)
  const { mark, wasClean } = context
  const lastGroup = last?.number ?? Math.max(mark.floor - 1, wasClean ? mark.acknowledged : 0)
  const usedBy = new Map<RingFile, RecoveredRing['generations'][number]>()
  for (const { file, generation, number } of chosen.groups)
    if (!usedBy.has(file)) usedBy.set(file, { generation, file, firstGroup: number })
  return {
    mode,
    ...chosen,
    unproven: chosen.groups.filter((group) => !isProven(candidates, group, context)),
    hasHole: (candidates.at(-1)?.keptThrough ?? 0) > lastGroup,
    ring: {
      generations: [...usedBy.values()],
      freeFiles: found.filter((file) => !usedBy.has(file)),
      lastGeneration,
      lastGroup,
      nextGroup: Math.max(lastGroup, lastFound, context.lastCheckpointed) + 1,
      lastCrc: last?.crc ?? 0,
      fileCount,
    },
  }
}

/** True if every batch in a group's bodies passes verification. */
export async function groupBodiesAreValid(group: ScannedGroup): Promise<boolean> {
  const { file, bodiesPosition, bodiesBytes, entries } = group
  const bodies = await file.file.read(bodiesPosition, bodiesBytes)
  return entries.every((entry) => entry.kind !== 'held' || heldRun(entry, bodies) !== undefined)
}

/** Returns the bytes of a `held` entry, or undefined if they fail verification. */
export function heldRun(
  { run, position }: Extract<JournalEntry, { kind: 'held' }>,
  bodies: Uint8Array,
): Uint8Array | undefined {
  const bytes = bodies.subarray(position, position + run.length)
  return matchesRun(bytes, run, true) ? bytes : undefined
}

/** Sorts the groups into write order, and drops those that a later generation declared void. */
function dropVoidGroups(groups: readonly ScannedGroup[]): readonly ScannedGroup[] {
  const sorted = [...groups].sort((a, b) =>
    a.generation === b.generation ? b.number - a.number : b.generation - a.generation,
  )
  const kept: ScannedGroup[] = []
  let generation: number | undefined
  let keptThrough = Infinity
  let limit = Infinity
  for (const group of sorted) {
    if (group.generation !== generation) {
      limit = keptThrough
      generation = group.generation
    }
    if (group.number > limit) continue
    keptThrough = Math.min(keptThrough, group.keptThrough)
    kept.push(group)
  }
  return kept.reverse()
}

async function selectGroups(
  groups: readonly ScannedGroup[],
  context: RingContext,
): Promise<Pick<RingImage, 'groups' | 'hasGap'>> {
  if (context.wasClean) return { groups: [], hasGap: false }
  const { floor, acknowledged } = context.mark
  const kept: ScannedGroup[] = []
  let expected = floor
  let hasGap = false
  for (const group of groups) {
    if (context.trustsOnlyMark && group.number > acknowledged)
      return { groups: kept, hasGap: hasGap || expected <= acknowledged }
    const previous = kept.at(-1)
    // The numbers of discarded groups are not reused, so a new generation records which group it follows.
    const isNext = group.number === expected || group.keptThrough === expected - 1
    const isMissing = !isNext || (previous !== undefined && previous.crc !== group.previousCrc)
    if (isMissing && context.mayHaveHoles && expected > acknowledged)
      return { groups: kept, hasGap }
    hasGap ||= isMissing
    // Replay verifies the bodies of acknowledged groups, and quarantines those that are corrupt.
    const isKnownComplete = isProven(groups, group, context)
    if (!isKnownComplete && !(await isComplete(group, context))) return { groups: kept, hasGap }
    kept.push(group)
    expected = group.number + 1
  }
  return { groups: kept, hasGap: hasGap || expected <= acknowledged }
}

/** Verifies all parts of a group as they are stored: its header, its bodies in the journal, and the segment file ranges that it references. */
async function isComplete(group: ScannedGroup, context: RingContext): Promise<boolean> {
  if (group.isCorrected) return false
  return (await groupBodiesAreValid(group)) && (await context.rangesAreValid(group))
}

/** True if the commit mark or a later group proves that a group is durable. With `ack`, the next starts only then. */
function isProven(
  groups: readonly ScannedGroup[],
  group: ScannedGroup,
  context: RingContext,
): boolean {
  if (group.number <= context.mark.acknowledged) return true
  return !context.mayHaveHoles && (groups.at(-1)?.number ?? 0) > group.number
}

interface RingLocation {
  readonly directory: string
  readonly directoryId: DirectoryId
  readonly mode: FlushMode
  /** True to open the files for writing. */
  readonly isWritable: boolean
}

interface ScannedRing {
  readonly found: readonly RingFile[]
  /** The groups that are not below the floor. */
  readonly groups: readonly ScannedGroup[]
  /** The highest number in a file name. */
  readonly fileCount: number
}

/**
 * Decides which files make up the journal of one flush mode, and scans them. A foreign file must stay out of the ring:
 * the groups of a copy would look like a gap, and its owner may delete it at any time.
 *
 * Keeps the open files in `opened`, so that the caller can close them after a failure.
 */
async function scanRingFiles(
  files: FileStore,
  scope: RingLocation & { readonly floor: number; readonly wasClean: boolean },
  opened: Set<File>,
): Promise<ScannedRing> {
  const { mode, directory, floor, wasClean } = scope
  const open = async (name: string): Promise<RingFile> => {
    const path = `${directory}/${name}`
    const file = await files.open(
      path,
      scope.isWritable ? { mode: 'write', durable: mode === 'ack' } : { mode: 'read' },
    )
    opened.add(file)
    return { path, file, capacity: await file.size() }
  }
  const found: RingFile[] = []
  const foreignNames: string[] = []
  let fileCount = 0
  for (const name of await files.list(directory)) {
    const number = journalNumberOf(mode, name)
    fileCount = Math.max(fileCount, number ?? 0)
    if (number !== undefined) found.push(await open(name))
    else if (!wasClean && name.startsWith(`${mode}-`)) foreignNames.push(name)
  }
  const seed = ringSeed(scope.directoryId, mode)
  const read = await mapBounded(concurrentFilesMax, found, async (file) => {
    // A clean shutdown retires every file. But a copy can have the marker of a stopped node and the journal of a running one.
    const isRetired = wasClean && (await scanGroups(file, floor, seed, 1)).length === 0
    return isRetired ? [] : scanGroups(file, floor, seed)
  })
  let groups = read.flat()
  // Releases up to 0.4.0 recycle such files too, so after a crash one may be the only file with a generation.
  for (const name of foreignNames) {
    const file = await open(name).catch(ignoreUnusable)
    if (file === undefined) continue
    const held = (await scanGroups(file, floor, seed).catch(ignoreUnusable)) ?? []
    const known = new Set(groups.map(({ generation }) => generation))
    const missing = held.filter(({ generation }) => !known.has(generation))
    groups = groups.concat(missing)
    if (missing.length > 0) found.push(file)
    else if (opened.delete(file.file)) await file.file.close()
  }
  return { found, groups, fileCount }
}

/** No release has written to a directory, a dangling link or another user's file. */
function ignoreUnusable(cause: unknown): undefined {
  if (cause instanceof StorageFault && ['denied', 'not-found'].includes(cause.code))
    return undefined
  throw cause
}
