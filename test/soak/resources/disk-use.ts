/** Measures the files and the LevelDB databases of a running node. */
import { cp, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { batchHeaderBytes } from '../../../src/protocol/core/record/batch-header.ts'
import { type KeyValueEntry } from '../../../src/ports/key-value-store.ts'
import { decodeExtent } from '../../../src/log/storage/table/extent.ts'
import { decodeContentsRow } from '../../../src/log/storage/table/rows.ts'
import {
  idOf,
  lastOffsetOf,
  rangeOfKind,
  type RowKind,
} from '../../../src/log/storage/table/keys.ts'

/** The segment table keeps a row for each of its last 16,384 batches, which a soak run takes hours to write. */
const batchRowPrefix = 'b'.charCodeAt(0)
/** The size of an epoch in a segment's row, and of an extent in a file's row. */
const listEntryBytes = 12

/** The size of every file below a directory, by relative path. Rejects if a directory is removed meanwhile. */
export async function fileSizes(directory: string): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>()
  for (const path of await readdir(directory, { recursive: true })) {
    const found = await stat(join(directory, path)).catch(() => undefined)
    if (found?.isFile() === true) sizes.set(path, found.size)
  }
  return sizes
}

/**
 * The size of a segment table's rows, without the garbage in its files. The node holds the lock, so this reads a copy.
 * Rejects if the database was compacted during the copy.
 */
export async function liveRowBytes(table: string, copy: string): Promise<number> {
  await rm(copy, { recursive: true, force: true })
  await cp(table, copy, { recursive: true })
  const options = { createIfMissing: false, keyEncoding: 'view', valueEncoding: 'view' }
  const level = new Level<Uint8Array, Uint8Array>(copy, options)
  try {
    const rows = await level.iterator({ gte: Uint8Array.of(batchRowPrefix + 1) }).all()
    const totalBytes = rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
    return totalBytes - epochMarkerBytes(rows.map(([key, value]) => ({ key, value })))
  } finally {
    await level.close()
  }
}

/**
 * A compacted log permanently keeps one empty batch for each leader epoch in which it was written, as an extent with its
 * own row. Its segment's row lists the epoch, and each file that a compaction has copied it to lists the extent. These
 * bytes follow the number of failovers, and would hide any other growth.
 */
export function epochMarkerBytes(rows: readonly KeyValueEntry[]): number {
  const rowsOf = (kind: RowKind): readonly KeyValueEntry[] =>
    rows.filter(({ key }) => key[0] === rangeOfKind(kind).from[0])
  const isMarker = (row: KeyValueEntry): boolean => decodeExtent(row)?.length === batchHeaderBytes
  const markers = rowsOf('extent').filter(isMarker)
  const others = rowsOf('extent').filter((row) => !isMarker(row))
  const otherRefs = new Set(others.map(({ key }) => `${idOf(key)} ${lastOffsetOf(key)}`))
  // A compaction keeps the offset, but not the log ID.
  const offsets = new Set<number>(markers.map(({ key }) => lastOffsetOf(key)))
  const listed = rowsOf('contents')
    .flatMap((row) => decodeContentsRow(row) ?? [])
    .filter(({ lastOffset }) => offsets.has(lastOffset))
    .filter(({ logId, lastOffset }) => !otherRefs.has(`${logId} ${lastOffset}`))
  const ownBytes = markers.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  return ownBytes + listEntryBytes * (markers.length + listed.length)
}
