/**
 * Implements the `FileStore` port on the host's file system. It neither caches nor retries: every failure is a
 * `StorageFault`, and the owner of the file decides how to handle it.
 */
import { constants, type Stats } from 'node:fs'
import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { StorageFault } from '../../engine/ports/fault.ts'
import { type FileStore, type OpenFile } from '../../engine/ports/file-store.ts'
import { lockDirectory } from './directory-lock.ts'
import { faulting, systemCodeOf } from './file-fault.ts'
import { PrivateDirectories } from './private-directories.ts'
import { SystemFile } from './system-file.ts'

/**
 * O_DSYNC makes writes durable only on Linux: macOS stops at the drive's cache, and Windows does not have the flag. On
 * those systems each durable write is followed by a sync, which Node carries through to the disk.
 */
export function systemFileStore({ hasDurableOpen = process.platform === 'linux' } = {}): FileStore {
  const privates = new PrivateDirectories()
  return {
    open: async (file, how) =>
      faulting(`open ${file}`, async () => {
        const isDurable = how.durable === true
        const handle = await fs.open(
          file,
          flagsOf(how, isDurable && hasDurableOpen),
          privates.modesAt(file).file,
        )
        const syncsWrites = isDurable && !hasDurableOpen
        return new SystemFile(file, handle, { canWrite: how.mode !== 'read', syncsWrites })
      }),
    list: async (directory) =>
      faulting(`list ${directory}`, async () => (await fs.readdir(directory)).sort()),
    makeDirectory: async (directory) => makeDirectory(directory, privates),
    makePrivate: async (directory) => privates.add(directory),
    syncDirectory,
    truncate: async (file, length) =>
      faulting(`truncate ${file}`, async () => fs.truncate(file, length)),
    rename: async (from, to) => faulting(`rename ${from}`, async () => fs.rename(from, to)),
    remove: async (file) =>
      faulting(`remove ${file}`, async () => fs.rm(file, { recursive: true, force: true })),
    exists: async (file) => faulting(`stat ${file}`, async () => (await stat(file)) !== undefined),
    space: async (file) =>
      faulting(`statfs ${file}`, async () => {
        const space = await fs.statfs(file)
        const blockBytes = countedBytes(space)
        return { freeBytes: space.bavail * blockBytes, totalBytes: space.blocks * blockBytes }
      }),
    lock: lockDirectory,
    bootId,
  }
}

/**
 * Returns the unit of the block counts. That is `frsize`, which older Node releases do not report. `bsize` is the
 * preferred I/O size.
 */
function countedBytes(space: { readonly bsize: number; readonly frsize?: number }): number {
  const { bsize, frsize = 0 } = space
  return frsize > 0 ? frsize : bsize
}

function flagsOf(how: OpenFile, isDurable: boolean): number {
  const access = how.mode === 'read' ? constants.O_RDONLY : constants.O_RDWR
  const creation = how.mode === 'create' ? constants.O_CREAT | constants.O_EXCL : 0
  return access | creation | (isDurable ? constants.O_DSYNC : 0)
}

async function stat(file: string): Promise<Stats | undefined> {
  try {
    return await fs.stat(file)
  } catch (cause) {
    if (systemCodeOf(cause) === 'ENOENT' || systemCodeOf(cause) === 'ENOTDIR') return undefined
    throw cause
  }
}

/** Creates the missing directories, outermost first, and syncs the parent of each. */
async function makeDirectory(directory: string, privates: PrivateDirectories): Promise<void> {
  await faulting(`create ${directory}`, async () => {
    const missing: string[] = []
    for (let at = directory; (await stat(at)) === undefined; at = path.dirname(at)) missing.push(at)
    for (const each of missing.reverse()) {
      await fs.mkdir(each, privates.modesAt(each).directory).catch((cause: unknown) => {
        if (systemCodeOf(cause) === 'ENOTDIR') throw isFile(path.dirname(each))
        if (systemCodeOf(cause) !== 'EEXIST') throw cause
      })
      await syncDirectory(path.dirname(each))
    }
    if ((await stat(directory))?.isDirectory() !== true) throw isFile(directory)
  })
}

function isFile(file: string): StorageFault {
  return new StorageFault('denied', `${file} is a file, not a directory`)
}

async function syncDirectory(directory: string): Promise<void> {
  await faulting(`sync ${directory}`, async () => {
    const handle = await fs.open(directory, constants.O_RDONLY)
    try {
      await handle.sync()
    } finally {
      await handle.close()
    }
  })
}

/**
 * Returns an ID for the current boot. Linux provides one. Elsewhere it is the boot time rounded to ten seconds, because
 * that time is computed from two clocks that drift apart.
 */
async function bootId(): Promise<string> {
  try {
    return (await fs.readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()
  } catch {
    const bootedAtSeconds = Date.now() / 1000 - os.uptime()
    return `${os.hostname()}@${Math.round(bootedAtSeconds / 10)}`
  }
}
