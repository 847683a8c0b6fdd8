/**
 * Parses the shim's undo log: changes of data and directory entries in the order in which they started, their
 * completion status, and the syncs. The record layout is `struct record` in `shim.c`.
 */
import { appendFileSync, readFileSync, truncateSync } from 'node:fs'

interface RecordedCall {
  /** The record's position in the undo log, which orders all records in time. */
  readonly at: number
  /** Undefined if the process died during the call and no other has started since. The call may have taken effect. */
  doneAt: number | undefined
  hasFailed: boolean
  /** Whether this sync or durable write failed and left its pages clean. */
  hasDroppedPages: boolean
  /** Whether the change was durable when the call returned (O_DSYNC). */
  isDurable: boolean
}

/** A write or a resize. `before` holds the previous bytes at `position`. */
export interface BytesChange extends RecordedCall {
  readonly kind: 'write' | 'resize'
  readonly inode: number
  readonly position: number
  readonly bytes: number
  readonly sizeBefore: number
  readonly before: Uint8Array
}

/** A change of the entries of one directory. */
export type NameChange = RecordedCall &
  (
    | { readonly kind: 'create'; readonly path: string; inode: number | undefined }
    | { readonly kind: 'unlink'; readonly path: string; readonly inode: number }
    | {
        readonly kind: 'rename'
        readonly path: string
        readonly to: string
        readonly inode: number
        readonly replaced: number | undefined
      }
  )

/** A sync of a file or directory. `size` is the file's size when the sync started. */
export interface Sync extends RecordedCall {
  readonly kind: 'sync'
  readonly inode: number
  readonly size: number
}

/** A file opened for writing through stdio, with its size at that time. */
interface StdioOpen {
  readonly at: number
  readonly kind: 'stdio'
  readonly inode: number
  readonly size: number
}

export interface UndoLog {
  readonly bytes: readonly BytesChange[]
  readonly names: readonly NameChange[]
  readonly syncs: readonly Sync[]
  readonly stdio: readonly StdioOpen[]
}

const headerBytes = 56

/** Reads the undo log. Truncates an incomplete last record, whose call never started. */
export function readUndoLog(path: string): UndoLog {
  const all = readFileSync(path)
  const started = new Map<number, BytesChange | NameChange | Sync>()
  const stdio: StdioOpen[] = []
  let at = 0
  while (at + 4 <= all.length) {
    const length = all.readUInt32LE(at)
    if (at + length > all.length) break
    const record = all.subarray(at, at + length)
    const kind = record.readUInt32LE(4)
    if (kind === 7)
      stdio.push({ at, kind: 'stdio', inode: inodeField(record), size: sizeField(record) })
    else if (kind === 8) finishCall(record, at, started)
    else if (kind === 9) finishInterrupted(at, started)
    else if (kind === 3 && record.readUInt32LE(52) === 1) setCreatedInode(record, started)
    else started.set(at, change(record, at, kind))
    at += length
  }
  if (at < all.length) truncateSync(path, at)
  const changes = [...started.values()]
  return {
    bytes: changes.filter(
      (each): each is BytesChange =>
        each.kind === 'write' || (each.kind === 'resize' && !each.hasFailed),
    ),
    names: changes.filter(
      (each) => each.kind === 'create' || each.kind === 'unlink' || each.kind === 'rename',
    ),
    syncs: changes.filter((each) => each.kind === 'sync'),
    stdio,
  }
}

/** Records that an interrupted call had no effect. */
export function recordFailure(path: string, { at }: RecordedCall): void {
  const record = Buffer.alloc(headerBytes)
  record.writeUInt32LE(headerBytes, 0)
  record.writeUInt32LE(8, 4)
  record.writeBigUInt64LE(BigInt(at), 16)
  record.writeBigUInt64LE(1n, 32)
  appendFileSync(path, record)
}

function change(record: Buffer, at: number, kind: number): BytesChange | NameChange | Sync {
  const pathEnd = headerBytes + record.readUInt32LE(40)
  const otherEnd = pathEnd + record.readUInt32LE(44)
  const path = record.toString('utf8', headerBytes, pathEnd)
  const call = { at, doneAt: undefined, hasFailed: false, hasDroppedPages: false, isDurable: false }
  const inode = inodeField(record)
  const position = Number(record.readBigUInt64LE(16))
  const sizeBefore = sizeField(record)
  const before = Uint8Array.from(record.subarray(otherEnd))
  switch (kind) {
    case 1:
      return {
        ...call,
        kind: 'write',
        inode,
        position,
        bytes: Number(record.readBigUInt64LE(24)),
        sizeBefore,
        before,
      }
    case 2:
      return { ...call, kind: 'resize', inode, position, bytes: 0, sizeBefore, before }
    case 3:
      return { ...call, kind: 'create', path, inode: undefined }
    case 4:
      return { ...call, kind: 'unlink', path, inode }
    case 5: {
      const to = record.toString('utf8', pathEnd, otherEnd)
      const replaced = position === 0 ? undefined : position
      return { ...call, kind: 'rename', path, to, inode, replaced }
    }
    case 6:
      return { ...call, kind: 'sync', inode, size: sizeBefore }
    default:
      throw new Error(`unknown record kind ${kind}`)
  }
}

function finishCall(
  record: Buffer,
  at: number,
  started: ReadonlyMap<number, BytesChange | NameChange | Sync>,
): void {
  const finished = started.get(Number(record.readBigUInt64LE(16)))
  if (finished === undefined) return
  finished.doneAt = at
  finished.hasFailed = sizeField(record) !== 0
  finished.hasDroppedPages = sizeField(record) === 2
  finished.isDurable = record.readUInt32LE(52) !== 0
}

/** Handles the start of a new process: the previous one's unfinished changes are complete, and its syncs failed. */
function finishInterrupted(
  at: number,
  started: ReadonlyMap<number, BytesChange | NameChange | Sync>,
): void {
  for (const interrupted of started.values()) {
    if (interrupted.doneAt !== undefined) continue
    interrupted.doneAt = at
    interrupted.hasFailed = interrupted.kind === 'sync'
  }
}

/** Records the inode of a created file, which is known only after the call. */
function setCreatedInode(
  record: Buffer,
  started: ReadonlyMap<number, BytesChange | NameChange | Sync>,
): void {
  const created = started.get(Number(record.readBigUInt64LE(16)))
  if (created?.kind === 'create') created.inode = inodeField(record)
}

function inodeField(record: Buffer): number {
  return Number(record.readBigUInt64LE(8))
}

function sizeField(record: Buffer): number {
  return Number(record.readBigUInt64LE(32))
}
