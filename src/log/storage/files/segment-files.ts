/**
 * Owns a directory's segment files and their handles. A segment file is append-only, belongs to one log or is shared by
 * many, and is named by an ID that is never reused. Only erasure overwrites a position, and a file is deleted as a
 * unit. Handles are reference-counted and kept in an LRU cache, and a handle is never closed while it is held.
 *
 * A file starts with a 64-byte header, followed by record batches exactly as they were appended:
 *
 *     offset  bytes  field
 *          0      4  magic 'SLSG'
 *          4      4  format version
 *          8     16  directory ID
 *         24     16  topic ID
 *         40      4  partition
 *         44      4  log ID
 *         48      4  file ID
 *         52      8  unused
 *         60      4  CRC32C of the header
 */
import { equalBytes } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { setInt32 } from '../../../base/big-endian.ts'
import {
  partitionIndex,
  topicId,
  type DirectoryId,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { uuidToBytes } from '../../../base/uuid.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type File, type FileRange, type FileStore, writeAt } from '../../../ports/file-store.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { closeOnFailure } from '../directory/close-on-failure.ts'

/** The size of the header that precedes the batches. */
export const segmentHeaderBytes = 64

const magic = 0x534c5347
const formatNumber = 1
const namePattern = /^[\da-f]{8}\.segment$/

export function segmentFileName(fileId: number): string {
  return `${fileId.toString(16).padStart(8, '0')}.segment`
}

/** Identifies the log that a file belongs to. */
export interface SegmentOwner {
  readonly logId: number
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The placeholder owner in the header of a shared file. */
export const sharedOwner: SegmentOwner = {
  logId: 0,
  topicId: topicId('AAAAAAAAAAAAAAAAAAAAAA'),
  partition: partitionIndex(0),
}

/** A reference-counted open segment file. Call `release` once for each acquisition. */
export interface SegmentHandle {
  readonly fileId: number
  readonly file: File
  readonly canWrite: boolean
  referenceCount: number
}

/** A reserved write position in a file. The handle is held until the write completes. */
export interface Reservation {
  readonly handle: SegmentHandle
  readonly position: number
}

interface OpeningFile {
  readonly handle: Promise<SegmentHandle>
  /** The number of callers waiting for the open. Each of them gets one reference. */
  waiterCount: number
}

export class SegmentFiles {
  readonly #files: FileStore
  readonly #directory: string
  readonly #directoryId: DirectoryId
  readonly #openMax: number
  readonly #lifecycle: Lifecycle
  readonly #open = new Map<number, SegmentHandle>()
  readonly #opening = new Map<number, OpeningFile>()
  /** Removed files whose handles close on release. An entry lasts until its file is unlinked and has no handle. */
  readonly #removedIds = new Map<number, 'unlinking' | 'unlinked'>()
  readonly #directorySync: Coalescer
  #isClosed = false

  constructor(options: {
    readonly files: FileStore
    readonly directory: string
    readonly directoryId: DirectoryId
    readonly openFilesMax: number
    readonly lifecycle: Lifecycle
  }) {
    this.#files = options.files
    this.#directory = options.directory
    this.#directoryId = options.directoryId
    this.#openMax = options.openFilesMax
    this.#lifecycle = options.lifecycle
    this.#directorySync = new Coalescer(async () => this.#files.syncDirectory(this.#directory))
  }

  /** Returns the IDs of all segment files in the directory, and ignores any other files. */
  async list(): Promise<readonly number[]> {
    const names = await this.#files.list(this.#directory)
    return names.filter((name) => namePattern.test(name)).map((name) => Number.parseInt(name, 16))
  }

  /** Creates a file and holds its handle. The header and the directory entry are durable when this resolves. */
  async create(fileId: number, owner: SegmentOwner, isDurable: boolean): Promise<Reservation> {
    const path = this.pathOf(fileId)
    const file = await this.#files.open(path, {
      mode: 'create',
      durable: isDurable,
      readsCached: true,
    })
    await closeOnFailure(file, async () => {
      await writeAt(file, 0, [segmentHeader(this.#directoryId, fileId, owner)])
      await file.sync()
      await this.#directorySync.run()
      this.#assertOpen()
    })
    const handle: SegmentHandle = { fileId, file, canWrite: true, referenceCount: 1 }
    this.#cacheHandle(handle)
    return { handle, position: segmentHeaderBytes }
  }

  /**
   * Opens an existing file for appending and holds its handle. Returns undefined if the file is missing or its header
   * does not match `owner`. Such a file is left untouched for readers.
   */
  async reopen(
    fileId: number,
    owner: SegmentOwner,
    isDurable: boolean,
  ): Promise<Reservation | undefined> {
    try {
      const handle = await this.#acquire(fileId, { mode: 'write', durable: isDurable })
      const header = await handle.file.read(0, segmentHeaderBytes)
      const position = Math.max(await handle.file.size(), segmentHeaderBytes)
      if (equalBytes(header, segmentHeader(this.#directoryId, fileId, owner))) {
        // The sync of an empty file may have failed when it was created, which left the header only in the page cache.
        if (position === segmentHeaderBytes) await writeAt(handle.file, 0, [header])
        return { handle, position }
      }
      this.release(handle)
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'not-found') throw cause
    }
    return undefined
  }

  /** Holds and returns the file's writable handle, or undefined if it is not open for writing. */
  holdWriter(fileId: number): SegmentHandle | undefined {
    return this.#hold(handleKey(fileId, true))
  }

  /** Runs `work` on a file, holding its handle until `work` completes. */
  async use<T>(fileId: number, work: (file: File) => Promise<T>): Promise<T> {
    const handle = this.holdWriter(fileId) ?? (await this.#acquire(fileId, { mode: 'read' }))
    try {
      return await work(handle.file)
    } finally {
      this.release(handle)
    }
  }

  /** See `File.readCached`. Also returns undefined if the file is not open. */
  readCached(fileId: number, ranges: readonly FileRange[]): Uint8Array | undefined {
    const handle = this.holdWriter(fileId) ?? this.#hold(handleKey(fileId, false))
    if (handle === undefined) return undefined
    const bytes = handle.file.readCached?.(ranges)
    this.release(handle)
    return bytes
  }

  /** Returns 0 if the file does not exist. */
  async sizeOf(fileId: number): Promise<number> {
    return this.use(fileId, async (file) => file.size()).catch((cause: unknown) => {
      if (cause instanceof StorageFault && cause.code === 'not-found') return 0
      throw cause
    })
  }

  /** Releases one reference to a handle. */
  release(handle: SegmentHandle): void {
    handle.referenceCount -= 1
    if (handle.referenceCount > 0) return
    if (this.#removedIds.has(handle.fileId)) this.#closeHandle(handle)
    else this.#evictIdle()
  }

  /** Truncates a file that is about to be deleted, unless it is being read. */
  async shorten(fileId: number, length: number): Promise<void> {
    const isRead = [false, true].some((canWrite) => {
      const open = this.#open.get(handleKey(fileId, canWrite))
      return open !== undefined && open.referenceCount > 0
    })
    if (!isRead) await this.#files.truncate(this.pathOf(fileId), length)
  }

  /** Unlinks files. Readers that already hold a handle can continue reading. */
  async remove(fileIds: readonly number[]): Promise<void> {
    for (const fileId of fileIds) {
      this.#removedIds.set(fileId, 'unlinking')
      for (const canWrite of [false, true]) {
        const handle = this.#open.get(handleKey(fileId, canWrite))
        if (handle?.referenceCount === 0) this.#closeHandle(handle)
      }
      await this.#files.remove(this.pathOf(fileId))
      this.#removedIds.set(fileId, 'unlinked')
      this.#pruneDoomed(fileId)
    }
    if (fileIds.length > 0) await this.#directorySync.run()
  }

  /** Starts closing every file that is not in use. */
  closeIdle(): void {
    for (const handle of this.#open.values())
      if (handle.referenceCount === 0) this.#closeHandle(handle)
  }

  pathOf(fileId: number): string {
    return `${this.#directory}/${segmentFileName(fileId)}`
  }

  /** Closes all files, including those that are still being opened. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const handle of this.#open.values()) await handle.file.close()
    this.#open.clear()
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageFault('closed', `${this.#directory} was closed`)
  }

  async #acquire(
    fileId: number,
    options: { readonly mode: 'read' | 'write'; readonly durable?: boolean },
  ): Promise<SegmentHandle> {
    const key = handleKey(fileId, options.mode === 'write')
    const open = this.#hold(key)
    if (open !== undefined) return open
    let opening = this.#opening.get(key)
    if (opening === undefined) {
      opening = { handle: this.#openFile(fileId, options), waiterCount: 0 }
      this.#opening.set(key, opening)
    }
    opening.waiterCount += 1
    return opening.handle
  }

  async #openFile(
    fileId: number,
    options: { readonly mode: 'read' | 'write'; readonly durable?: boolean },
  ): Promise<SegmentHandle> {
    const canWrite = options.mode === 'write'
    const key = handleKey(fileId, canWrite)
    try {
      const file = await this.#files.open(this.pathOf(fileId), { ...options, readsCached: true })
      if (this.#isClosed) await file.close()
      this.#assertOpen()
      const referenceCount = this.#opening.get(key)?.waiterCount ?? 0
      const handle: SegmentHandle = { fileId, file, canWrite, referenceCount }
      this.#cacheHandle(handle)
      return handle
    } finally {
      this.#opening.delete(key)
      this.#pruneDoomed(fileId)
    }
  }

  #cacheHandle(handle: SegmentHandle): void {
    this.#open.set(handleKey(handle.fileId, handle.canWrite), handle)
    this.#evictIdle(handle)
  }

  /** Takes a reference to an open file and marks it as most recently used. */
  #hold(key: number): SegmentHandle | undefined {
    const handle = this.#open.get(key)
    if (handle === undefined) return undefined
    handle.referenceCount += 1
    this.#open.delete(key)
    this.#open.set(key, handle)
    return handle
  }

  #evictIdle(except?: SegmentHandle): void {
    if (this.#open.size <= this.#openMax) return
    for (const handle of this.#open.values()) {
      if (handle.referenceCount > 0 || handle === except) continue
      this.#closeHandle(handle)
      if (this.#open.size <= this.#openMax) return
    }
  }

  #closeHandle(handle: SegmentHandle): void {
    if (this.#lifecycle.isClosing) return // No task can start now, and `close` closes every handle.
    this.#open.delete(handleKey(handle.fileId, handle.canWrite))
    this.#lifecycle.spawn('close-segment', async () => handle.file.close())
    this.#pruneDoomed(handle.fileId)
  }

  #pruneDoomed(fileId: number): void {
    if (this.#removedIds.get(fileId) !== 'unlinked') return
    const slots = [handleKey(fileId, false), handleKey(fileId, true)]
    if (slots.some((key) => this.#open.has(key) || this.#opening.has(key))) return
    this.#removedIds.delete(fileId)
  }
}

/** Encodes the header of a segment file. */
export function segmentHeader(
  directoryId: DirectoryId,
  fileId: number,
  owner: SegmentOwner,
): Uint8Array {
  const header = new Uint8Array(segmentHeaderBytes)
  setInt32(header, 0, magic)
  setInt32(header, 4, formatNumber)
  header.set(uuidToBytes(directoryId), 8)
  header.set(uuidToBytes(owner.topicId), 24)
  setInt32(header, 40, owner.partition)
  setInt32(header, 44, owner.logId)
  setInt32(header, 48, fileId)
  setInt32(header, 60, crc32c(header.subarray(0, 60)))
  return header
}

function handleKey(fileId: number, canWrite: boolean): number {
  return fileId * 2 + (canWrite ? 1 : 0)
}
