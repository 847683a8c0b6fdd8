/**
 * Decides which files make up the journal of one flush mode, and scans them. A foreign file must stay out of the ring: the
 * groups of a copy would look like a gap, and its owner may delete it at any time.
 */
import { type DirectoryId } from '../../../base/id.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type File, type FileStore } from '../../../ports/file-store.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { ringSeed } from '../journal/journal-group.ts'
import { journalNumberOf, type RingFile } from '../journal/journal-ring.ts'
import { type FlushMode } from '../log-policy.ts'
import { scanGroups, type ScannedGroup } from './scan-journal.ts'

export interface RingLocation {
  readonly directory: string
  readonly directoryId: DirectoryId
  readonly mode: FlushMode
  /** True to open the files for writing. */
  readonly isWritable: boolean
}

export interface ScannedRing {
  readonly found: readonly RingFile[]
  /** The groups that are not below the floor. */
  readonly groups: readonly ScannedGroup[]
  /** The highest number in a file name. */
  readonly fileCount: number
}

const concurrentFilesMax = 8

/** Keeps the open files in `opened`, so that the caller can close them after a failure. */
export async function scanRingFiles(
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
