/**
 * Protects LevelDB's write-ahead logs while a database opens. LevelDB skips a log that it cannot open or read, for example
 * with EMFILE or EACCES, reports success and deletes the log. Each log therefore has a second link during the open. If one
 * was skipped, all are put back under new numbers, and the open fails. Replaying a log twice is harmless.
 */
import { type FileHandle, link, open, readdir, readFile, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { StorageFault } from '../../ports/fault.ts'

interface Database {
  readonly open: () => Promise<void>
  readonly close: () => Promise<void>
}

const keptSuffix = '.kept'
/** Far more file numbers than one open uses. LevelDB replays only logs that are newer than its manifest. */
const renumberBy = 100_000

/** Opens the existing database at `at`. `create` must not be called earlier, because a `Level` opens on its own. */
export async function guardedOpen<T extends Database>(at: string, create: () => T): Promise<T> {
  // With this descriptor, putting the logs back needs no other.
  const directory = await open(at)
  try {
    const logs = await linkLogs(at)
    const database = create()
    try {
      await database.open()
      if (logs.length > 0)
        await assertNoLogSkipped(at).catch(async (cause: unknown) => {
          await database.close()
          await restoreLogs(logs, directory)
          throw cause
        })
      return database
    } finally {
      // The next open removes a link that remains.
      await Promise.allSettled(logs.map(async (log) => rm(log + keptSuffix, { force: true })))
    }
  } finally {
    await directory.close()
  }
}

/** Returns the paths of the logs, newest first, or none if they cannot be linked. */
async function linkLogs(at: string): Promise<readonly string[]> {
  const names = await readdir(at)
  for (const name of names)
    if (name.endsWith(keptSuffix)) await rm(path.join(at, name), { force: true })
  const logs = names
    .filter((name) => /^\d+\.log$/.test(name))
    .map((name) => path.join(at, name))
    .sort((left, right) => numberOf(right) - numberOf(left))
  try {
    for (const log of logs) await link(log, log + keptSuffix)
    return logs
  } catch {
    // The file system has no hard links, or a log belongs to another user. At least a lasting error must show.
    for (const log of logs) await readIfPresent(log)
    return []
  }
}

/** LevelDB reports a skipped log only in its info log, which each open starts afresh. */
async function assertNoLogSkipped(at: string): Promise<void> {
  const text = await readIfPresent(path.join(at, 'LOG'))
  // Any cause but a brief shortage would also have failed the creation of the other files.
  if (text === undefined)
    throw new StorageFault('no-descriptors', `LevelDB could not create ${at}/LOG`)
  const [, reason] = /ignoring error.*?(IO error: .*)/i.exec(text) ?? []
  if (reason !== undefined) throw new Error(reason)
}

async function restoreLogs(logs: readonly string[], directory: FileHandle): Promise<void> {
  for (const log of logs)
    await rename(
      log + keptSuffix,
      path.join(path.dirname(log), `${numberOf(log) + renumberBy}.log`),
    )
  await directory.sync()
}

async function readIfPresent(file: string): Promise<string | undefined> {
  try {
    return await readFile(file, 'utf8')
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return undefined
    throw cause
  }
}

function numberOf(log: string): number {
  return Number.parseInt(path.basename(log), 10)
}
