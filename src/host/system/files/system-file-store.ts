/**
 * Implements the `FileStore` port on the host's file system. It neither caches nor retries: every failure is a
 * `StorageFault`, and the owner of the file decides how to handle it.
 */
import { constants, type Stats } from 'node:fs'
import fs from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { StorageFault } from '../../../ports/fault.ts'
import { type FileStore, type OpenFileOptions } from '../../../ports/file-store.ts'
import { type Histogram } from '../../../runtime/metrics.ts'
import { openFileCountMax } from './open-files.ts'
import { AlignedBuffers, DirectIo, hasDirectIo } from './direct-io.ts'
import { lockDirectory } from './directory-lock.ts'
import { withStorageFault, systemCodeOf } from './file-fault.ts'
import { systemPageCache } from './page-cache.ts'
import { makePrivate } from './private-directories.ts'
import { SystemFile } from './system-file.ts'

interface SystemFileStoreOptions {
  readonly hasDurableOpen?: boolean
  /** Selects absolute paths that are created for their owner only, besides those below `makePrivate`'s directories. */
  readonly isPrivate?: (at: string) => boolean
  /** Lets `uncached` writes use O_DIRECT, which only Linux has. Defaults to true. */
  readonly usesDirectIo?: boolean
  /** Lets `readCached` call the kernel, which only Linux supports. Defaults to true. */
  readonly usesPageCache?: boolean
  /** Returns the histogram for the syncs of a file. Called once, when the file is opened. */
  readonly syncLatencyOf?: (file: string) => Histogram | undefined
}

/**
 * O_DSYNC makes writes durable only on Linux: macOS stops at the drive's cache, and Windows does not have the flag. On
 * those systems each durable write is followed by a sync, which Node carries through to the disk.
 */
export function systemFileStore({
  hasDurableOpen = process.platform === 'linux',
  usesDirectIo = true,
  usesPageCache = true,
  syncLatencyOf,
  isPrivate: isSelected,
}: SystemFileStoreOptions = {}): FileStore {
  const privateRoots = new Set<string>()
  const isPrivate = (given: string): boolean => {
    const at = path.resolve(given)
    return (
      isSelected?.(at) === true ||
      [...privateRoots].some((root) => (at + path.sep).startsWith(root))
    )
  }
  const buffers = usesDirectIo && hasDirectIo ? new AlignedBuffers() : undefined
  return {
    descriptorCountMax: openFileCountMax(),
    threadCount: threadPoolSize(),
    open: async (file, options) =>
      withStorageFault(`open ${file}`, async () => {
        const isDurable = options.durable === true
        const handle = await fs.open(
          file,
          flagsOf(options, isDurable && hasDurableOpen),
          isPrivate(file) ? 0o600 : 0o666,
        )
        const pageCache =
          usesPageCache && options.readsCached === true ? systemPageCache() : undefined
        return new SystemFile(file, handle, {
          canWrite: options.mode !== 'read',
          isDurable,
          syncsWrites: isDurable && !hasDurableOpen,
          pageCache: pageCache?.prepare(handle.fd) === true ? pageCache : undefined,
          syncLatency: syncLatencyOf?.(file),
          directIo:
            buffers &&
            new DirectIo({ path: file, handle, isDurable: isDurable && hasDurableOpen, buffers }),
        })
      }),
    list: async (directory) =>
      withStorageFault(`list ${directory}`, async () => (await fs.readdir(directory)).sort()),
    makeDirectory: async (directory) => makeDirectory(directory, isPrivate),
    makePrivate: async (directory) => {
      privateRoots.add(path.resolve(directory) + path.sep)
      return makePrivate(directory)
    },
    syncDirectory,
    truncate: async (file, length) =>
      withStorageFault(`truncate ${file}`, async () => fs.truncate(file, length)),
    rename: async (from, to) => withStorageFault(`rename ${from}`, async () => fs.rename(from, to)),
    remove: async (file) =>
      withStorageFault(`remove ${file}`, async () => fs.rm(file, { recursive: true, force: true })),
    exists: async (file) =>
      withStorageFault(`stat ${file}`, async () => (await stat(file)) !== undefined),
    space: async (file) =>
      withStorageFault(`statfs ${file}`, async () => {
        const space = await fs.statfs(file)
        // `frsize` is the unit of the block counts. `bsize` is the preferred I/O size.
        const blockBytes = space.frsize > 0 ? space.frsize : space.bsize
        return {
          freeBytes: space.bavail * blockBytes,
          totalBytes: space.blocks * blockBytes,
          ...(space.files > 0 && { freeInodeCount: space.ffree }),
        }
      }),
    lock: lockDirectory,
    bootId,
  }
}

/** As libuv reads it. */
function threadPoolSize(): number {
  const size = Number.parseInt(process.env['UV_THREADPOOL_SIZE'] ?? '4', 10)
  return size > 0 ? size : 1
}

function flagsOf(options: OpenFileOptions, isDurable: boolean): number {
  const access = options.mode === 'read' ? constants.O_RDONLY : constants.O_RDWR
  const creation = options.mode === 'create' ? constants.O_CREAT | constants.O_EXCL : 0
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
async function makeDirectory(directory: string, isPrivate: (at: string) => boolean): Promise<void> {
  await withStorageFault(`create ${directory}`, async () => {
    const missing: string[] = []
    for (let at = directory; (await stat(at)) === undefined; at = path.dirname(at)) missing.push(at)
    for (const each of missing.reverse()) {
      await fs.mkdir(each, isPrivate(each) ? 0o700 : 0o777).catch((cause: unknown) => {
        if (systemCodeOf(cause) === 'ENOTDIR') throw notADirectory(path.dirname(each))
        if (systemCodeOf(cause) !== 'EEXIST') throw cause
      })
      await syncDirectory(path.dirname(each))
    }
    if ((await stat(directory))?.isDirectory() !== true) throw notADirectory(directory)
  })
}

function notADirectory(file: string): StorageFault {
  return new StorageFault('denied', `${file} is a file, not a directory`)
}

async function syncDirectory(directory: string): Promise<void> {
  await withStorageFault(`sync ${directory}`, async () => {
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
