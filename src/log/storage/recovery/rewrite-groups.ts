/**
 * Writes again the journal groups that recovery keeps without proof that they are durable. After a failed sync, with any
 * error number, the kernel marks the pages clean: reads return them, and no later sync writes them. The process may have
 * died before it recorded that failure, so every recovery does this. The bytes do not change, so a torn write is harmless.
 */
import { StorageFault } from '../../../ports/fault.ts'
import { type File, writeAt } from '../../../ports/file-store.ts'
import { closeOnFailure } from '../directory/close-on-failure.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { decodeGroup, groupHeadBytes, type JournalEntry } from '../journal/journal-group.ts'
import { matchesRun } from '../log/run.ts'
import { heldRun } from './read-journal.ts'
import { type ScannedGroup } from './scan-journal.ts'

/** A group's write to a segment file. */
export type DirectEntry = Extract<JournalEntry, { kind: 'extent' }>

/** Rewrites a group in its journal file, which the caller syncs. `seed` is the CRC seed of the ring. */
export async function rewriteGroup(group: ScannedGroup, seed: number): Promise<void> {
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
export async function rewriteDirect(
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
