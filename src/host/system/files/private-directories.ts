/** Keeps files that hold records or secrets accessible to their owner only: mode 0700 for directories, 0600 for files. */
import fs from 'node:fs/promises'
import path from 'node:path'
import { systemCodeOf } from './file-fault.ts'

const groupAndOthers = 0o077
/** A failed disk is handled when its directory is opened. */
const diskFaults = ['ENOENT', 'ENOTDIR', 'EIO', 'EROFS', 'ENOSPC']
const concurrentCountMax = 32

/**
 * Restricts a file, or a directory and its contents. Returns a description of `at` if other users can still read it,
 * because it has another owner or its file system has no modes. A missing path is no problem.
 */
export async function makePrivate(at: string): Promise<string | undefined> {
  if (process.platform === 'win32') return undefined
  const found = await fs.stat(at).catch(() => undefined)
  if (found === undefined) return undefined
  // A directory is restricted after its contents, so a walk that was interrupted is repeated.
  if (!isOpen(found.mode) && !(found.isDirectory() && (await hasOpenEntry(at)))) return undefined
  const code = await restrictMode(at, found.mode)
  if (diskFaults.includes(code)) return undefined
  const { mode, uid } = await fs.stat(at).catch(() => found)
  if (!isOpen(mode)) {
    if (found.isDirectory()) await restrictContents(at)
    return undefined
  }
  if (await isInPrivateDirectory(at)) return undefined
  const why =
    uid === process.getuid?.()
      ? 'its file system does not keep modes'
      : `it belongs to the user ${uid}`
  return `${at} has the mode ${(mode & 0o777).toString(8)}, which lets other users read it, and ${why}`
}

/** Restricts a directory whose files a library creates, if its parent is private. */
export async function inheritPrivacy(directory: string): Promise<void> {
  const parent = await fs.stat(path.dirname(directory)).catch(() => undefined)
  if (parent !== undefined && !isOpen(parent.mode)) await makePrivate(directory)
}

function isOpen(mode: number): boolean {
  return (mode & groupAndOthers) !== 0
}

/** Returns the error code, or the empty string. */
async function restrictMode(at: string, mode: number): Promise<string> {
  return isOpen(mode) ? fs.chmod(at, mode & 0o700).then(() => '', systemCodeOf) : ''
}

async function hasOpenEntry(directory: string): Promise<boolean> {
  for (const entry of await entriesOf(directory)) if (isOpen(await modeOf(entry))) return true
  return false
}

/** Failures are ignored: the directory above already keeps other users out, and a running node deletes files at any time. */
async function restrictContents(directory: string): Promise<void> {
  const entries = await entriesOf(directory)
  for (const entry of entries) if (entry.isDirectory) await restrictContents(entry.path)
  for (let from = 0; from < entries.length; from += concurrentCountMax) {
    const some = entries.slice(from, from + concurrentCountMax)
    await Promise.all(some.map(async (entry) => restrictMode(entry.path, await modeOf(entry))))
  }
}

interface Entry {
  readonly path: string
  readonly isDirectory: boolean
}

/** Omits symbolic links, whose targets may be anywhere. */
async function entriesOf(directory: string): Promise<readonly Entry[]> {
  const all = await fs.readdir(directory, { withFileTypes: true }).catch(() => [])
  return all
    .filter((one) => one.name !== 'lost+found' && (one.isFile() || one.isDirectory()))
    .map((one) => ({ path: path.join(directory, one.name), isDirectory: one.isDirectory() }))
}

async function modeOf(entry: Entry): Promise<number> {
  return (await fs.lstat(entry.path).catch(() => undefined))?.mode ?? 0
}

async function isInPrivateDirectory(at: string): Promise<boolean> {
  let directory = await fs.realpath(at).catch(() => path.resolve(at))
  while (directory !== path.dirname(directory)) {
    directory = path.dirname(directory)
    if (!isOpen((await fs.stat(directory).catch(() => undefined))?.mode ?? groupAndOthers))
      return true
  }
  return false
}
