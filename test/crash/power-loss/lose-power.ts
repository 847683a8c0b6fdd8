/**
 * Simulates a power loss on a directory that a process has modified under the shim. Every change covered by a sync
 * survives, and the others survive at random. Afterwards, everything that remains counts as durable.
 *
 * Data: a write survives entirely, not at all, or in part, by sectors of 512 bytes or pages of 4 KiB. A file written
 * through stdio is truncated anywhere between its size at the last sync and its current size.
 *
 * Directory entries: any change that no directory sync covered may be lost. In `journaled` directories, changes persist
 * in order, and syncing a file also persists its entry. LevelDB requires this behavior, which ext4, xfs and btrfs
 * provide. Sluice's own files do not rely on it.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  linkSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import path from 'node:path'
import { type Random } from '../../../src/base/random.ts'
import {
  type BytesChange,
  type NameChange,
  type UndoLog,
  readUndoLog,
  recordFailure,
  type Sync,
} from './undo-log.ts'

/** The fate of unsynced writes. With `some`, each write independently survives or is lost. */
export type Survival = 'all' | 'none' | 'some' | 'sectors' | 'pages'

/** The location and severity of a power loss. */
export interface PowerLoss {
  /** The directory that the shim watched. */
  readonly root: string
  /** The directory with the shim's undo log. `losePower` renames the log to `undo.previous`. */
  readonly notes: string
  /** The directories, relative to the root, whose entries persist in order. */
  readonly journaled: readonly string[]
  readonly random: Random
  readonly bytes: Survival
  readonly names: 'all' | 'none' | 'some'
}

/** Counts of the changes that a power loss discarded. */
export interface Lost {
  readonly writes: number
  readonly names: number
  /** Bytes truncated from files written through stdio. */
  readonly tailBytes: number
}

export function losePower(loss: PowerLoss): Lost {
  // The process was killed before its first call, so nothing changed.
  if (!existsSync(path.join(loss.notes, 'undo'))) return { writes: 0, names: 0, tailBytes: 0 }
  const undoLog = readUndoLog(path.join(loss.notes, 'undo'))
  const inodes = pathsByInode(loss)
  const tailBytes = truncateStdioFiles(undoLog, loss, inodes)
  const writes = loseBytes(undoLog, loss, inodes)
  const names = loseNames(undoLog, loss)
  renameSync(path.join(loss.notes, 'undo'), path.join(loss.notes, 'undo.previous'))
  for (const kept of readdirSync(keptIn(loss))) rmSync(path.join(keptIn(loss), kept))
  return { writes, names, tailBytes }
}

type Location = Pick<PowerLoss, 'root' | 'notes'>

/**
 * Prepares the undo log for another process after a kill without a power loss. An incomplete last record would hide all
 * later ones. And a call that the kill prevented must not be redone later, on a file that is in use again by then.
 */
export function keepPower(location: Location): void {
  const undo = path.join(location.notes, 'undo')
  if (!existsSync(undo)) return
  const { names, bytes } = readUndoLog(undo)
  const inodes = pathsByInode(location)
  const wasPrevented = (change: NameChange | BytesChange): boolean => {
    if ('path' in change) return existsSync(change.path) !== (change.kind === 'create')
    const at = inodes.get(change.inode)
    return change.kind === 'resize' && at !== undefined && statSync(at).size !== change.position
  }
  for (const change of [...names, ...bytes])
    if (change.doneAt === undefined && wasPrevented(change)) recordFailure(undo, change)
}

function keptIn({ notes: undoLog }: Location): string {
  return path.join(undoLog, 'kept')
}

/** Maps each inode to a path, including the inodes of files that were unlinked or replaced. */
function pathsByInode(loss: Location): ReadonlyMap<number, string> {
  const found = new Map<number, string>()
  const directories = [loss.root, keptIn(loss)]
  for (const directory of directories)
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const at = path.join(directory, entry.name)
      if (entry.isDirectory()) directories.push(at)
      else found.set(statSync(at).ino, at)
    }
  return found
}

/**
 * Whether the change was durable on return, or a sync of `inode` started after it completed and succeeded. No sync covers
 * pages that a failed one has left clean.
 */
function isCovered(
  change: BytesChange | NameChange,
  inode: number,
  syncs: readonly Sync[],
): boolean {
  const { doneAt } = change
  if (doneAt === undefined || change.hasDroppedPages) return false
  if (change.isDurable && !change.hasFailed) return true
  const first = syncs.find(
    (sync) =>
      sync.inode === inode &&
      sync.at > doneAt &&
      sync.doneAt !== undefined &&
      (!sync.hasFailed || sync.hasDroppedPages),
  )
  return first?.hasFailed === false
}

function truncateStdioFiles(
  { stdio, syncs, names }: UndoLog,
  { random, bytes }: PowerLoss,
  inodes: ReadonlyMap<number, string>,
): number {
  let lost = 0
  for (const inode of new Set(stdio.map((each) => each.inode))) {
    const at = inodes.get(inode)
    if (at === undefined || bytes === 'all') continue
    const isNew = names.some((change) => change.kind === 'create' && change.inode === inode)
    const first = stdio.find((each) => each.inode === inode)?.size ?? 0
    const synced = syncs.filter(
      (sync) => sync.inode === inode && sync.doneAt !== undefined && !sync.hasFailed,
    )
    const durable = Math.max(isNew ? 0 : first, ...synced.map(({ size }) => size))
    const { size } = statSync(at)
    const kept = bytes === 'none' ? durable : durable + random.below(size - durable + 1)
    if (kept >= size) continue
    truncateSync(at, kept)
    lost += size - kept
  }
  return lost
}

function loseBytes(undoLog: UndoLog, loss: PowerLoss, inodes: ReadonlyMap<number, string>): number {
  const streams = new Set(undoLog.stdio.map(({ inode }) => inode))
  const byInode = new Map<number, BytesChange[]>()
  for (const change of undoLog.bytes) {
    if (streams.has(change.inode)) continue
    const changes = byInode.get(change.inode)
    if (changes === undefined) byInode.set(change.inode, [change])
    else changes.push(change)
  }
  let lost = 0
  for (const [inode, changes] of byInode) {
    const at = inodes.get(inode)
    const isKept = (change: BytesChange): boolean => isCovered(change, inode, undoLog.syncs)
    const first = changes.findIndex((change) => !isKept(change))
    if (at === undefined || first < 0) continue
    lost += rewrite(at, changes.slice(first), isKept, loss)
  }
  return lost
}

/** Undoes all changes, newest first, then redoes the surviving ones, oldest first. Returns the number lost. */
function rewrite(
  at: string,
  changes: readonly BytesChange[],
  isKept: (change: BytesChange) => boolean,
  loss: PowerLoss,
): number {
  const file = openSync(at, 'r+')
  const after = new Map<BytesChange, Uint8Array>()
  for (const change of [...changes].reverse()) {
    if (change.kind === 'write') after.set(change, bytesAt(file, change.position, change.bytes))
    else after.set(change, bytesAt(file, change.position, 0))
    writeSync(file, change.before, 0, change.before.length, change.position)
    if (fstatSync(file).size !== change.sizeBefore) ftruncateSync(file, change.sizeBefore)
  }
  let lost = 0
  for (const change of changes) {
    const parts = isKept(change) ? 'whole' : survivingParts(change, loss)
    if (parts !== 'whole') lost += 1
    if (change.kind === 'resize') {
      if (parts === 'whole') ftruncateSync(file, change.position)
      continue
    }
    const bytes = after.get(change) ?? new Uint8Array(0)
    const ranges = parts === 'whole' ? [{ from: 0, to: bytes.length }] : parts
    // A call that was interrupted by the kill may have written less than the shim recorded.
    for (const { from, to } of ranges)
      if (from < bytes.length)
        writeSync(file, bytes, from, Math.min(to, bytes.length) - from, change.position + from)
  }
  closeSync(file)
  return lost
}

function bytesAt(file: number, position: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  return bytes.subarray(0, readSync(file, bytes, 0, length, position))
}

interface Range {
  readonly from: number
  readonly to: number
}

/** Returns the byte ranges of a write that reached the disk, relative to the start of the write. */
function survivingParts(
  { position, bytes }: BytesChange,
  { bytes: survival, random }: PowerLoss,
): 'whole' | readonly Range[] {
  if (survival === 'all') return 'whole'
  if (survival === 'none') return []
  if (survival === 'some') return random.chance(0.5) ? 'whole' : []
  const unit = survival === 'sectors' ? 512 : 4096
  const ranges: Range[] = []
  for (let from = 0; from < bytes;) {
    const to = Math.min(bytes, (Math.floor((position + from) / unit) + 1) * unit - position)
    if (random.chance(0.5)) ranges.push({ from, to })
    from = to
  }
  return ranges
}

function loseNames(undoLog: UndoLog, loss: PowerLoss): number {
  const byDirectory = new Map<string, NameChange[]>()
  for (const change of undoLog.names) {
    const directory = path.dirname(change.path)
    const changes = byDirectory.get(directory)
    if (changes === undefined) byDirectory.set(directory, [change])
    else changes.push(change)
  }
  let lost = 0
  for (const [directory, changes] of byDirectory) {
    const hasSucceeded = ({ hasFailed }: NameChange): boolean => !hasFailed
    lost += rewriteEntries(
      directory,
      changes.filter(hasSucceeded),
      survivingNames(directory, undoLog, loss),
      loss,
    )
  }
  return lost
}

/** Returns a predicate that decides which changes of a directory's entries reached the disk. */
function survivingNames(
  directory: string,
  { syncs, names }: UndoLog,
  { root, journaled, names: survival, random }: PowerLoss,
): (change: NameChange) => boolean {
  const { ino } = statSync(directory)
  const isJournaled = journaled.includes(path.relative(root, directory))
  const isDurable = (change: NameChange): boolean =>
    isCovered(change, ino, syncs) ||
    (isJournaled && change.inode !== undefined && isCovered(change, change.inode, syncs))
  const surviving = (change: NameChange): boolean =>
    survival === 'all' || isDurable(change) || (survival === 'some' && random.chance(0.5))
  if (!isJournaled) return surviving
  const changes = names.filter((change) => path.dirname(change.path) === directory)
  const lastDurable = changes.findLastIndex(isDurable)
  const firstLost = changes.findIndex((change, index) => index > lastDurable && !surviving(change))
  return (change) => firstLost < 0 || changes.indexOf(change) < firstLost
}

/** Undoes all changes of a directory's entries, redoes the surviving ones, and relinks the files accordingly. */
function rewriteEntries(
  directory: string,
  changes: readonly NameChange[],
  survives: (change: NameChange) => boolean,
  loss: PowerLoss,
): number {
  const current = namesIn(directory)
  const target = new Map(current)
  const created = new Map<NameChange, number>()
  for (const change of [...changes].reverse()) {
    if (change.kind === 'create') {
      const inode = target.get(change.path)
      if (inode !== undefined) created.set(change, inode)
      target.delete(change.path)
    } else if (change.kind === 'unlink') target.set(change.path, change.inode)
    else if (target.get(change.to) === change.inode) {
      target.set(change.path, change.inode)
      if (change.replaced === undefined) target.delete(change.to)
      else target.set(change.to, change.replaced)
    }
  }
  let lost = 0
  for (const change of changes) {
    if (!survives(change)) lost += 1
    else if (change.kind === 'create') {
      const inode = change.inode ?? created.get(change)
      if (inode !== undefined) target.set(change.path, inode)
    } else if (change.kind === 'unlink') target.delete(change.path)
    else if (target.get(change.path) === change.inode) {
      target.delete(change.path)
      target.set(change.to, change.inode)
    }
  }
  relink(current, target, keptIn(loss))
  return lost
}

function namesIn(directory: string): ReadonlyMap<string, number> {
  const files = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile())
  return new Map(
    files.map(({ name }) => {
      const at = path.join(directory, name)
      return [at, statSync(at).ino]
    }),
  )
}

/** Relinks files from their current names to their target names, by way of the `kept` directory. */
function relink(
  current: ReadonlyMap<string, number>,
  target: ReadonlyMap<string, number>,
  kept: string,
): void {
  const keptPath = (inode: number): string => path.join(kept, String(inode))
  for (const [at, inode] of current) {
    if (target.get(at) === inode) continue
    if (!existsSync(keptPath(inode))) linkSync(at, keptPath(inode))
    unlinkSync(at)
  }
  for (const [at, inode] of target) if (current.get(at) !== inode) linkSync(keptPath(inode), at)
}
