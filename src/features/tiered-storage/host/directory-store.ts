/**
 * An object store in a local directory, where each key is a path. Several processes can use it concurrently. An object
 * is written to a temporary file, synced and renamed, so it appears atomically. Conditional writes of a key take turns
 * through a directory lock, which expires so that a suspended process cannot block the others.
 */
import { createHash, randomUUID } from 'node:crypto'
import fs from 'node:fs/promises'
import path from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { ObjectStoreFault, StorageFault } from '../../../ports/fault.ts'
import { type DirectoryLock, type FileStore, writeAt } from '../../../ports/file-store.ts'
import { type ByteRange, type ObjectStore, type VersionedObject } from '../ports.ts'
import { lockDirectory } from '../../../host/system/files/directory-lock.ts'
import { systemCodeOf } from '../../../host/system/files/file-fault.ts'
import { makePrivate } from '../../../host/system/files/private-directories.ts'
import { systemFileStore } from '../../../host/system/files/system-file-store.ts'

/** Holds temporary files and locks. No key starts with a dot. */
const internalDirectory = '.sluice'
/** A temporary file of this age was left behind by a process that crashed. */
const tempFileAgeMsMax = 3_600_000
const lockRetryMs = 2
const lockExpiryMs = 5000
const swapPrefix = 'swap-'
/** Marks the temporary file of a private object. */
const privateSuffix = '.private'

const operatorCodes = ['EACCES', 'EPERM', 'EROFS', 'ENOENT', 'ENOTDIR', 'EISDIR']

export class DirectoryStore implements ObjectStore {
  readonly url: string
  readonly #root: string
  readonly #files: FileStore
  #cleanedAtMs = -Infinity

  /** With `isShared`, new files get the modes that the umask allows. */
  constructor(url: string, root: string, isShared = false) {
    this.url = url
    this.#root = path.resolve(root)
    this.#files = systemFileStore({
      isPrivate: (at) =>
        !isShared && (at.endsWith(privateSuffix) || isPrivateKey(path.relative(this.#root, at))),
    })
  }

  /** The root may hold anything, and a cluster's directory may lead to its tables, so both keep their modes. */
  async makePrivate(prefix: string): Promise<string | undefined> {
    for (const name of await this.list(prefix).catch(() => [])) {
      const key = prefix + name
      const problem = isPrivateKey(key) ? await makePrivate(this.#pathOf(key)) : undefined
      if (problem !== undefined) return problem
    }
    return undefined
  }

  async get(key: string): Promise<VersionedObject | undefined> {
    const bytes = await this.#wrapErrors(`reading ${key}`, async () =>
      orAbsent(fs.readFile(this.#pathOf(key))),
    )
    return bytes && { bytes, version: versionOf(bytes) }
  }

  async read(key: string, { position, length }: ByteRange): Promise<Uint8Array | undefined> {
    return this.#wrapErrors(`reading ${key}`, async () => {
      const file = await orAbsent(this.#files.open(this.#pathOf(key), { mode: 'read' }))
      if (file === undefined) return undefined
      try {
        const bytes = await file.read(position, length)
        if (bytes.length === length) return bytes
      } finally {
        await file.close()
      }
      throw new ObjectStoreFault(`${key} in ${this.url} is shorter than it was`, 'damaged')
    })
  }

  async put(key: string, slices: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    await this.#wrapErrors(`writing ${key}`, async () => {
      const tempDirectory = path.join(this.#root, internalDirectory, 'drafts')
      await this.#files.makeDirectory(tempDirectory)
      await this.#removeStaleTempFiles(tempDirectory)
      await this.#write(key, path.join(tempDirectory, tempNameOf(key)), slices, () => {
        // The caller may have repeated the call and then freed the slices, which leaves this file without its bytes.
        if (signal.aborted)
          throw new ObjectStoreFault(`writing ${key} in ${this.url} was cancelled`)
        return true
      })
    })
  }

  async swap(
    key: string,
    { bytes, version }: { readonly bytes: Uint8Array; readonly version: string | undefined },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    return this.#wrapErrors(`writing ${key}`, async () => {
      // Keys are hashed onto 256 locks, so lock directories never need to be cleaned up.
      const name = versionOf(Buffer.from(key)).slice(0, 2)
      const directory = path.join(this.#root, internalDirectory, 'locks', name)
      const tempFile = path.join(directory, swapPrefix + tempNameOf(key))
      const lock = await this.#lock(directory, signal)
      try {
        const isWritten = await this.#write(key, tempFile, [bytes], async () => {
          await fenceOthers(tempFile)
          return (await this.get(key))?.version === version
        })
        return isWritten ? versionOf(bytes) : undefined
      } catch (cause) {
        if (!isAbsent(cause)) throw cause
        throw new ObjectStoreFault(
          `writing ${key} in ${this.url} took so long that its lock expired`,
        )
      } finally {
        await lock.release()
      }
    })
  }

  async remove(key: string): Promise<void> {
    if (key.endsWith('/')) return // As in S3, a listed prefix is not an object.
    await this.#wrapErrors(`removing ${key}`, async () => fs.rm(this.#pathOf(key), { force: true }))
    // Remove empty parent directories, because a prefix without keys does not exist. A later write recreates them.
    for (
      let directory = path.posix.dirname(key);
      directory !== '.';
      directory = path.posix.dirname(directory)
    )
      if (
        !(await fs.rmdir(this.#pathOf(directory)).then(
          () => true,
          () => false,
        ))
      )
        return
  }

  async list(prefix: string): Promise<readonly string[]> {
    const entries = await this.#wrapErrors(`listing /${prefix}`, async () =>
      orAbsent(fs.readdir(this.#pathOf(prefix), { withFileTypes: true })),
    )
    return (entries ?? [])
      .filter(({ name }) => !name.startsWith('.'))
      .map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name))
      .toSorted()
  }

  /** Returns false if `mayReplace` did, which is called between writing the temporary file and renaming it. */
  async #write(
    key: string,
    tempFile: string,
    slices: readonly Uint8Array[],
    mayReplace: () => boolean | Promise<boolean>,
  ): Promise<boolean> {
    try {
      const file = await this.#files.open(tempFile, { mode: 'create' })
      try {
        await writeAt(file, 0, slices)
        await file.sync()
      } finally {
        await file.close()
      }
      const isReplaced = await mayReplace()
      await (isReplaced
        ? this.#moveIntoPlace(tempFile, this.#pathOf(key))
        : fs.rm(tempFile, { force: true }))
      return isReplaced
    } catch (cause) {
      await fs.rm(tempFile, { force: true })
      throw cause
    }
  }

  async #moveIntoPlace(tempFile: string, target: string): Promise<void> {
    const directory = path.dirname(target)
    // A concurrent `remove` may delete the empty directory before the rename.
    for (let attemptsLeft = 3; ; attemptsLeft--)
      try {
        await this.#files.makeDirectory(directory)
        await this.#files.rename(tempFile, target)
        break
      } catch (cause) {
        if (!isAbsent(cause) || attemptsLeft === 0) throw cause
      }
    await this.#files.syncDirectory(directory)
  }

  async #removeStaleTempFiles(tempDirectory: string): Promise<void> {
    if (performance.now() - this.#cleanedAtMs < tempFileAgeMsMax) return
    this.#cleanedAtMs = performance.now()
    for (const name of await fs.readdir(tempDirectory)) {
      const found = await orAbsent(fs.stat(path.join(tempDirectory, name)))
      if (found !== undefined && Date.now() - found.mtimeMs > tempFileAgeMsMax)
        await fs.rm(path.join(tempDirectory, name), { force: true })
    }
  }

  async #lock(directory: string, signal: AbortSignal): Promise<DirectoryLock> {
    await this.#files.makeDirectory(directory)
    for (;;)
      try {
        return await lockDirectory(directory, lockExpiryMs)
      } catch (cause) {
        if (!(cause instanceof StorageFault) || cause.code !== 'locked' || signal.aborted)
          throw cause
        await delay(lockRetryMs)
      }
  }

  #pathOf(key: string): string {
    return path.join(this.#root, key)
  }

  async #wrapErrors<T>(operation: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (cause) {
      if (
        !(cause instanceof Error) ||
        systemCodeOf(cause) === '' ||
        cause instanceof ObjectStoreFault
      )
        throw cause
      const needsOperator = operatorCodes.includes(systemCodeOf(cause))
      const message = `${operation} in ${this.url} failed: ${cause.message}`
      throw new ObjectStoreFault(message, 'failed', needsOperator)
    }
  }
}

/**
 * Deletes the temporary files of all other swaps under this lock, so that their renames fail. Each swap creates its file,
 * then fences, then compares. Of two that overlap, one therefore either deletes the other's file or reads its result.
 */
async function fenceOthers(tempFile: string): Promise<void> {
  const { dir, base } = path.parse(tempFile)
  for (const name of await fs.readdir(dir))
    if (name.startsWith(swapPrefix) && name !== base)
      await fs.rm(path.join(dir, name), { force: true })
}

/** Everything in a cluster's directory is private, except its Iceberg tables, which query engines read. */
function isPrivateKey(key: string): boolean {
  const [cluster = '', name] = key.split(/[/\\]/)
  return name !== undefined && !cluster.startsWith('.') && name !== 'iceberg'
}

function tempNameOf(key: string): string {
  return randomUUID() + (isPrivateKey(key) ? privateSuffix : '')
}

function versionOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}

function isAbsent(cause: unknown): boolean {
  return ['ENOENT', 'not-found'].includes(systemCodeOf(cause))
}

async function orAbsent<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work
  } catch (cause) {
    if (isAbsent(cause)) return undefined
    throw cause
  }
}
