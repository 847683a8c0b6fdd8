/**
 * Implements the key-value store port on LevelDB (the `level` package). A database is created only on request and is
 * never repaired. Compression is off because the values are small rows. An open database uses at most two write buffers
 * plus the block cache.
 */
import {
  access,
  mkdir,
  open,
  rm,
  type FileHandle,
  link,
  readdir,
  readFile,
  rename,
} from 'node:fs/promises'
import path from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Level } from 'level'
import { isShortage, StorageFault, type StorageFaultCode } from '../../ports/fault.ts'
import {
  type KeyRange,
  type KeyValueCursor,
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
  type KeyValueStores,
} from '../../ports/key-value-store.ts'
import { inheritPrivacy, makePrivate } from '../system/files/private-directories.ts'

/** Memory sizes of each database, in bytes. */
export interface LevelSizes {
  /** Default 1 MiB. */
  readonly writeBufferBytes?: number
  /** Default 1 MiB. */
  readonly cacheBytes?: number
}

type BytesLevel = Level<Uint8Array, Uint8Array>

interface Compactable {
  readonly compactRange: (from: Uint8Array, to: Uint8Array) => Promise<void>
}

const mib = 1024 * 1024
/** With the default of 16 KiB, an iterator returns only one 64 KiB value per call. */
const readAheadBytes = mib
const openFilesMax = 64
/** Maximum number of operations passed to LevelDB at once. More would block the event loop for milliseconds. */
const chunkOperationCount = 1024

/** Returns the port that opens LevelDB databases on the local file system. */
export function levelStores(sizes: LevelSizes = {}): KeyValueStores {
  return {
    open: async (at, { create, replace = false }) => {
      if (create && replace)
        await withStorageFault(`delete ${at}`, async () => rm(at, { recursive: true, force: true }))
      return openLevel(at, create, sizes)
    },
    makePrivate: async (directory) => {
      // `open` reports a directory that cannot be created.
      await mkdir(directory, { recursive: true }).catch(() => undefined)
      return makePrivate(directory)
    },
  }
}

async function openLevel(at: string, isNew: boolean, sizes: LevelSizes): Promise<KeyValueStore> {
  // Check here, because LevelDB creates the directory before its own check, and opens an empty database if CURRENT is
  // missing.
  const exists = await access(path.join(at, 'CURRENT')).then(
    () => true,
    (cause: unknown) => {
      const fault = toStorageFault(cause, `open ${at}`)
      if (isShortage(fault)) throw fault
      return false
    },
  )
  if (isNew && exists) throw new StorageFault('exists', `${at} is a database already`)
  if (!isNew && !exists)
    throw new StorageFault('not-found', `no database at ${at}: its file CURRENT is missing`)
  const create = (): BytesLevel =>
    new Level(at, {
      createIfMissing: isNew,
      errorIfExists: isNew,
      compression: false,
      writeBufferSize: sizes.writeBufferBytes ?? mib,
      cacheSize: sizes.cacheBytes ?? mib,
      maxOpenFiles: openFilesMax,
      keyEncoding: 'view',
      valueEncoding: 'view',
    })
  return withStorageFault(`open ${at}`, async () => {
    const level = isNew ? create() : await guardedOpen(at, create)
    if (isNew) await level.open()
    // LevelDB renames CURRENT without syncing the directory, although every later write depends on that rename.
    await syncDirectory(at).catch(async (cause: unknown) => {
      await level.close()
      throw cause
    })
    await inheritPrivacy(at)
    return new LevelStore(at, level)
  })
}

/** On macOS, Node.js uses `F_FULLFSYNC`, which flushes the whole cache of the drive. */
async function syncDirectory(at: string): Promise<void> {
  const directory = await open(at)
  await directory.sync().finally(async () => directory.close())
}

class LevelStore implements KeyValueStore {
  readonly #path: string
  readonly #level: BytesLevel

  constructor(at: string, level: BytesLevel) {
    this.#path = at
    this.#level = level
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return withStorageFault(`get from ${this.#path}`, async () => this.#level.get(key))
  }

  getNow(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#level.getSync(key)
    } catch (cause) {
      throw toStorageFault(cause, `get from ${this.#path}`)
    }
  }

  async batch(
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    await withStorageFault(`write to ${this.#path}`, async () => {
      await (operations.length > chunkOperationCount
        ? this.#batchInChunks(operations, options)
        : this.#batchAtOnce(operations, options))
      // LevelDB calls plain `fsync`, which on macOS stops at the drive's cache.
      if (options.sync && process.platform === 'darwin') await syncDirectory(this.#path)
    })
  }

  async #batchAtOnce(
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const batch = operations.map((operation) =>
      operation.type === 'put'
        ? { type: 'put' as const, key: operation.key, value: operation.value }
        : { type: 'del' as const, key: operation.key },
    )
    await this.#level.batch(batch, options)
  }

  /** Builds one atomic batch in chunks, yielding to the event loop between them. */
  async #batchInChunks(
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const batch = this.#level.batch()
    for (const [index, operation] of operations.entries()) {
      if (operation.type === 'put') batch.put(operation.key, operation.value)
      else batch.del(operation.key)
      if (index % chunkOperationCount === chunkOperationCount - 1) await nextTurn()
    }
    await batch.write(options)
  }

  async scan(range: KeyRange, countMax: number): Promise<readonly KeyValueEntry[]> {
    return withStorageFault(`scan ${this.#path}`, async () => {
      const found = await this.#level.iterator({ ...bounds(range), limit: countMax }).all()
      return found.map(([key, value]) => ({ key, value }))
    })
  }

  cursor(range: KeyRange): KeyValueCursor {
    const iterator = this.#level.iterator(bounds(range))
    return {
      next: async (countMax) =>
        withStorageFault(`scan ${this.#path}`, async () => {
          const found = await iterator.nextv(countMax)
          return found.map(([key, value]) => ({ key, value }))
        }),
      close: async () => iterator.close(),
    }
  }

  /**
   * LevelDB rewrites a file of its deepest level only if a file above overlaps it, so each round writes markers that span
   * all keys. The first round may put the write buffer, with its deleted values, directly into that level.
   */
  async purge(): Promise<void> {
    const [from, to] = [Uint8Array.of(0), Uint8Array.of(0xff)]
    const level = this.#level as BytesLevel & Compactable // `level` omits what browsers lack
    for (let round = 0; round < 2; round++) {
      await this.batch(
        [from, to].map((key) => ({ type: 'delete', key })),
        { sync: true },
      )
      await withStorageFault(`compact ${this.#path}`, async () => level.compactRange(from, to))
    }
    // A failed compaction is reported only by the next write.
    await this.batch([{ type: 'delete', key: from }], { sync: true })
    await withStorageFault(`sync ${this.#path}`, async () => syncDirectory(this.#path))
  }

  async close(): Promise<void> {
    await withStorageFault(`close ${this.#path}`, async () => this.#level.close())
    await inheritPrivacy(this.#path)
  }
}

function bounds(range: KeyRange): {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly reverse: boolean
  readonly highWaterMarkBytes: number
} {
  return {
    gte: range.from,
    lt: range.to,
    reverse: range.reverse ?? false,
    highWaterMarkBytes: readAheadBytes,
  }
}

// Protects LevelDB's write-ahead logs while a database opens. LevelDB skips a log that it cannot open or read, for example
// with EMFILE or EACCES, reports success and deletes the log. Each log therefore has a second link during the open. If one
// was skipped, all are put back under new numbers, and the open fails. Replaying a log twice is harmless.

interface Database {
  readonly open: () => Promise<void>
  readonly close: () => Promise<void>
}

const keptSuffix = '.kept'
/** Far more file numbers than one open uses. LevelDB replays only logs that are newer than its manifest. */
const renumberBy = 100_000

/** Opens the existing database at `at`. `create` must not be called earlier, because a `Level` opens on its own. */
async function guardedOpen<T extends Database>(at: string, create: () => T): Promise<T> {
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

// Translates LevelDB errors into `StorageFault`s, so that the storage engine can distinguish a full disk from
// corruption and from other I/O errors.

const codes: Readonly<Record<string, StorageFaultCode>> = {
  LEVEL_LOCKED: 'locked',
  LEVEL_CORRUPTION: 'corrupt',
  LEVEL_ITERATOR_NOT_OPEN: 'closed',
  LEVEL_BATCH_NOT_OPEN: 'closed',
}

const noSpacePattern = /no space left|quota exceeded|file too large/i
const noDescriptorsPattern = /too many open files|file table overflow|no file descriptors/i
const noMemoryPattern = /cannot allocate memory|out of memory|not enough memory|no buffer space/i
const deniedPattern = /permission denied|read-only file system|operation not permitted/i

/**
 * Wraps a LevelDB error. Shortages and permission errors are recognized by their message. Otherwise the first error in
 * the cause chain that has a known code decides. A database that its owner has closed yields `closed`.
 */
function toStorageFault(cause: unknown, operation: string): StorageFault {
  if (cause instanceof StorageFault) return cause
  const chain = causesOf(cause)
  const message = chain.map((error) => error.message).join(': ')
  return new StorageFault(codeOf(chain, message), `${operation}: ${message}`, { cause })
}

/** Runs one database operation, and turns its error into a `StorageFault`. */
async function withStorageFault<T>(operation: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    throw toStorageFault(cause, operation)
  }
}

function codeOf(chain: readonly Error[], message: string): StorageFaultCode {
  if (noSpacePattern.test(message)) return 'no-space'
  if (noDescriptorsPattern.test(message)) return 'no-descriptors'
  if (noMemoryPattern.test(message)) return 'no-memory'
  if (deniedPattern.test(message)) return 'denied'
  for (const error of chain) {
    const code = 'code' in error && typeof error.code === 'string' ? codes[error.code] : undefined
    if (code !== undefined) return code
  }
  const [first] = chain
  const isClosed =
    first !== undefined &&
    'code' in first &&
    first.code === 'LEVEL_DATABASE_NOT_OPEN' &&
    chain.length === 1
  return isClosed ? 'closed' : 'io'
}

function causesOf(cause: unknown): readonly Error[] {
  if (!(cause instanceof Error)) return [new Error(String(cause))]
  return cause.cause === undefined ? [cause] : [cause, ...causesOf(cause.cause)]
}
