/** Measures the files and the LevelDB databases of a running node. */
import { cp, readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { batchHeaderBytes } from '../../../src/core/record/batch-header.ts'
import { decodeExtent } from '../../../src/engine/storage/table/extent.ts'

/** The segment table keeps a row for each of its last 16,384 batches, which a soak run takes hours to write. */
const batchRowPrefix = 'b'.charCodeAt(0)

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
    return rows
      .filter(([key, value]) => !isEpochMarker(key, value))
      .reduce((sum, [key, value]) => sum + key.length + value.length, 0)
  } finally {
    await level.close()
  }
}

/**
 * A compacted log permanently keeps one empty batch for each leader epoch in which it was written, as an extent with its
 * own row. These rows follow the number of failovers, and would hide any other growth.
 */
function isEpochMarker(key: Uint8Array, value: Uint8Array): boolean {
  return decodeExtent({ key, value })?.length === batchHeaderBytes
}
