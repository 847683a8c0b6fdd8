/**
 * Implements the key-value store port on LevelDB (the `level` package). A database is created only on request and is
 * never repaired. Compression is off because the values are small rows. An open database uses at most two write buffers
 * plus the block cache.
 */
import { access, mkdir, open, rm } from 'node:fs/promises'
import path from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Level } from 'level'
import { isShortage, StorageFault } from '../../ports/fault.ts'
import {
  type KeyRange,
  type KeyValueCursor,
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
  type KeyValueStores,
} from '../../ports/key-value-store.ts'
import { inheritPrivacy, makePrivate } from '../system/files/private-directories.ts'
import { guardedOpen } from './guarded-open.ts'
import { withStorageFault, toStorageFault } from './level-fault.ts'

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
