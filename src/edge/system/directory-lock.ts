/**
 * Locks a directory for this process. The lock ends with the process, however that ends. Node has no `flock`,
 * so the lock file names its holder by pid and start time: if that pid is gone, or belongs to a process with
 * another start time, the lock is stale.
 *
 * When two processes find a stale lock at once, only one may take it. So the stale file is renamed away and a
 * new one is linked into its place, which fails if the other process was quicker. A new lock that was renamed
 * by mistake is put back. A holder in another container that shares the volume is not seen here. Then
 * LevelDB's own kernel lock refuses, since the directory's database is opened before anything in the
 * directory is changed.
 */
import { randomUUID } from 'node:crypto'
import fs from 'node:fs/promises'
import path from 'node:path'
import { StorageFault } from '../../engine/ports/fault.ts'
import { type DirectoryLock } from '../../engine/ports/file-store.ts'
import { faulting, systemCodeOf } from './file-fault.ts'

const lockName = 'LOCK'
const tryCountMax = 8
/** Directories that this process has locked: the lock file cannot tell two holders in one process apart. */
const heldHere = new Set<string>()

interface LockHolder {
  readonly pid: number
  readonly startedAt: string
}

/** Takes the lock. Rejects with `locked` and names the holder. */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  const real = await faulting(`lock ${directory}`, async () => fs.realpath(directory))
  if (heldHere.has(real)) throw locked(directory, process.pid)
  heldHere.add(real)
  try {
    await faulting(`lock ${directory}`, async () => take(real))
  } catch (cause) {
    heldHere.delete(real)
    throw cause
  }
  return {
    release: async () => {
      if (!heldHere.has(real)) return
      // On a disk that takes no changes any more the file stays; `take` treats it as stale.
      await fs.rm(path.join(real, lockName), { force: true }).catch(() => undefined)
      heldHere.delete(real)
    },
  }
}

async function take(directory: string): Promise<void> {
  const file = path.join(directory, lockName)
  const mine = `${process.pid} ${await startTimeOf(process.pid)} ${randomUUID()}\n`
  for (let count = 0; count < tryCountMax; count++) {
    if (await created(file, mine)) return
    const found = await contentOf(file)
    if (found === undefined) continue
    const holder = holderIn(found)
    // Directories that this process has locked were refused before, so a file with its pid was left behind.
    const isLeft = holder === undefined || holder.pid === process.pid || !(await isAlive(holder))
    if (!isLeft) throw locked(directory, holder.pid)
    await setAside(file, found)
  }
  throw new StorageFault('locked', `${directory} is being locked by other processes`)
}

/** Makes the file with its content at once, so that a reader never finds half of it. */
async function created(file: string, content: string): Promise<boolean> {
  const draft = `${file}.${randomUUID()}`
  try {
    await fs.writeFile(draft, content, { flag: 'wx' })
    await fs.link(draft, file)
    return true
  } catch (cause) {
    if (systemCodeOf(cause) === 'EEXIST') return false
    throw cause
  } finally {
    await fs.rm(draft, { force: true })
  }
}

/** Renames a stale lock away. If it was a new one by mistake, puts it back. */
async function setAside(file: string, stale: string): Promise<void> {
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

async function contentOf(file: string): Promise<string | undefined> {
  try {
    return await fs.readFile(file, 'utf8')
  } catch (cause) {
    if (systemCodeOf(cause) === 'ENOENT') return undefined
    throw cause
  }
}

function holderIn(content: string): LockHolder | undefined {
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

/** Start time of a process, in clock ticks since the boot, with the boot's id; `?` where the system does not tell. */
async function startTimeOf(pid: number): Promise<string> {
  try {
    const stat = await fs.readFile(`/proc/${pid}/stat`, 'utf8')
    const boot = await fs.readFile('/proc/sys/kernel/random/boot_id', 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // A zombie has ended, and its parent has not asked for its status yet.
    const state = fields[0] === 'Z' ? 'ended-' : ''
    return `${state}${fields[19] ?? '?'}@${boot.trim()}`
  } catch {
    return '?'
  }
}

function locked(directory: string, pid: number): StorageFault {
  return new StorageFault('locked', `${directory} is in use by process ${pid}`)
}
