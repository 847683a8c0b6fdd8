/**
 * An exclusive directory lock that is released when the process exits, even by a crash. Node has no `flock`, so the
 * lock file records its holder's PID and start time. The lock is stale if that PID no longer exists or has a different
 * start time.
 *
 * If two processes find a stale lock at the same time, only one may acquire it. Each renames the stale file away and
 * hard-links a new one into place, which fails for the slower process. A fresh lock that was renamed by mistake is
 * restored.
 *
 * A holder in another container that shares the volume cannot be detected here. LevelDB's kernel lock catches that
 * case, because the directory's database is opened before anything in the directory is modified.
 */
import { randomUUID } from 'node:crypto'
import fs from 'node:fs/promises'
import path from 'node:path'
import { StorageFault } from '../../../ports/fault.ts'
import { type DirectoryLock } from '../../../ports/file-store.ts'
import { withStorageFault, systemCodeOf } from './file-fault.ts'

const lockName = 'LOCK'
const attemptCountMax = 8
/** Ends the content of a lock that expires. */
const expiringMark = ' expiring\n'
/** Directories that this process has locked. The lock file cannot distinguish two holders within one process. */
const heldByThisProcess = new Set<string>()

interface LockHolder {
  readonly pid: number
  readonly startedAt: string
}

/**
 * Acquires the lock, or rejects with a `locked` fault that names the holder. Among the callers that pass `expiryMs`, a
 * lock of that age is stale even if its holder lives, so they must fence an earlier holder themselves.
 */
export async function lockDirectory(directory: string, expiryMs?: number): Promise<DirectoryLock> {
  const real = await withStorageFault(`lock ${directory}`, async () => fs.realpath(directory))
  if (heldByThisProcess.has(real)) throw locked(directory, process.pid)
  heldByThisProcess.add(real)
  const end = expiryMs === undefined ? '\n' : expiringMark
  const content = `${process.pid} ${await startTimeOf(process.pid)} ${randomUUID()}${end}`
  try {
    await withStorageFault(`lock ${directory}`, async () => acquire(real, content, expiryMs))
  } catch (cause) {
    heldByThisProcess.delete(real)
    throw cause
  }
  return {
    release: async () => {
      if (!heldByThisProcess.has(real)) return
      // On a read-only disk the file remains, and `acquire` later treats it as stale.
      await removeOwnLock(path.join(real, lockName), content).catch(() => undefined)
      heldByThisProcess.delete(real)
    },
  }
}

async function acquire(directory: string, content: string, expiryMs = Infinity): Promise<void> {
  const file = path.join(directory, lockName)
  for (let count = 0; count < attemptCountMax; count++) {
    if (await tryCreate(file, content)) return
    const found = await contentOf(file)
    if (found === undefined) continue
    const holder = parseHolder(found)
    // Locks that this process holds were rejected earlier, so a file with its PID is a leftover.
    const isStale = holder === undefined || holder.pid === process.pid || !(await isAlive(holder))
    if (!isStale && !(found.endsWith(expiringMark) && (await ageMsOf(file)) > expiryMs))
      throw locked(directory, holder.pid)
    await removeStaleLock(file, found)
  }
  throw new StorageFault('locked', `${directory} is being locked by other processes`)
}

/**
 * Creates the file and its content atomically, so that a reader never sees a partial file. Returns false if it exists.
 */
async function tryCreate(file: string, content: string): Promise<boolean> {
  const tempFile = `${file}.${randomUUID()}`
  try {
    const { mode } = await fs.stat(path.dirname(file))
    await fs.writeFile(tempFile, content, { flag: 'wx', mode: mode & 0o666 })
    await fs.link(tempFile, file)
    return true
  } catch (cause) {
    if (systemCodeOf(cause) === 'EEXIST') return false
    throw cause
  } finally {
    await fs.rm(tempFile, { force: true })
  }
}

/** Renames a stale lock file away. If the file turns out to be a fresh lock, restores it. */
async function removeStaleLock(file: string, stale: string): Promise<void> {
  const aside = `${file}.${randomUUID()}`
  try {
    await fs.rename(file, aside)
  } catch (cause) {
    if (systemCodeOf(cause) === 'ENOENT') return
    throw cause
  }
  if ((await contentOf(aside)) !== stale) await fs.link(aside, file).catch(() => undefined)
  await fs.rm(aside, { force: true })
}

/** An expired lock may belong to another process by now. */
async function removeOwnLock(file: string, content: string): Promise<void> {
  if (content.endsWith(expiringMark) && (await contentOf(file)) !== content) return
  await fs.rm(file, { force: true })
}

/** A file that was removed meanwhile has the age 0. */
async function ageMsOf(file: string): Promise<number> {
  const found = await fs.stat(file).catch(() => undefined)
  return found === undefined ? 0 : Math.abs(Date.now() - found.mtimeMs)
}

async function contentOf(file: string): Promise<string | undefined> {
  try {
    return await fs.readFile(file, 'utf8')
  } catch (cause) {
    if (systemCodeOf(cause) === 'ENOENT') return undefined
    throw cause
  }
}

function parseHolder(content: string): LockHolder | undefined {
  const [pid = '', startedAt = ''] = content.trim().split(' ')
  return /^[1-9][0-9]*$/.test(pid) && startedAt !== '' ? { pid: Number(pid), startedAt } : undefined
}

async function isAlive(holder: LockHolder): Promise<boolean> {
  try {
    process.kill(holder.pid, 0)
  } catch (cause) {
    if (systemCodeOf(cause) === 'ESRCH') return false
  }
  const startedAt = await startTimeOf(holder.pid)
  return startedAt === '?' || holder.startedAt === '?' || startedAt === holder.startedAt
}

/**
 * Returns a process's start time in clock ticks since boot, together with the boot ID. Returns `?` if the system does
 * not provide it.
 */
async function startTimeOf(pid: number): Promise<string> {
  try {
    const stat = await fs.readFile(`/proc/${pid}/stat`, 'utf8')
    const boot = await fs.readFile('/proc/sys/kernel/random/boot_id', 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // A zombie process has exited, although its parent has not reaped it yet.
    const state = fields[0] === 'Z' ? 'ended-' : ''
    return `${state}${fields[19] ?? '?'}@${boot.trim()}`
  } catch {
    return '?'
  }
}

function locked(directory: string, pid: number): StorageFault {
  return new StorageFault('locked', `${directory} is in use by process ${pid}`)
}
