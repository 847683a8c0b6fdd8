/**
 * An open file on the host. Reads and writes use explicit positions, and writes are vectored (`writev`). A durable file
 * is opened with O_DSYNC, which saves the thread pool round trip of a separate sync.
 *
 * Reads, writes and syncs use the descriptor, because each call of a `FileHandle` allocates two native buffers.
 */
import { randomBytes } from 'node:crypto'
import { fdatasync, read, writev } from 'node:fs'
import { type FileHandle } from 'node:fs/promises'
import { promisify } from 'node:util'
import { StorageFault } from '../../../ports/fault.ts'
import {
  type CacheMode,
  type File,
  type FileRange,
  type FileWrite,
  type WriteListener,
} from '../../../ports/file-store.ts'
import { type Histogram } from '../../../runtime/metrics.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { monotonicMs } from '../system-clock.ts'
import { type DirectIo } from './direct-io.ts'
import { systemCodeOf, toStorageFault, withStorageFault } from './file-fault.ts'
import { type PageCache } from './page-cache.ts'

/** Linux's limit on the buffers of one `writev` call. */
const slicesMax = 1024
/**
 * Size limit of one write. Linux backs a write of 2 MiB or more with huge pages in its page cache, and a virtual
 * machine gets most of those from its host only on first touch. In a VM, 4 MiB writes took ten times the CPU time of 1
 * MiB writes (3 to 6 s per GB).
 */
const writeBytesMax = 1024 * 1024
const zeroBytes = 1024 * 1024
let zeros: Uint8Array | undefined

interface SystemFileOptions {
  readonly canWrite: boolean
  readonly isDurable: boolean
  /** Follows every write with a sync. It is set for a durable file on a system without an effective O_DSYNC. */
  readonly syncsWrites: boolean
  /** Records the duration of each sync and of each durable write. */
  readonly syncLatency: Histogram | undefined
  /** Undefined if every write uses the page cache. */
  readonly directIo: DirectIo | undefined
  /** Undefined unless it has prepared the descriptor. */
  readonly pageCache?: PageCache | undefined
}

interface Descriptors {
  readonly path: string
  readonly handle: FileHandle
  readonly directIo: DirectIo | undefined
}

/** Closes a file that its owner has dropped. If its `FileHandle` were collected while open, Node would end the process. */
const unclosedFiles = new FinalizationRegistry<Descriptors>((descriptors) => {
  // @warning advice: A file was garbage-collected before it was closed.
  process.emitWarning(`The file ${descriptors.path} was never closed.`)
  closeDescriptors(descriptors).catch(() => undefined)
})

async function closeDescriptors({ handle, directIo }: Descriptors): Promise<void> {
  try {
    await directIo?.close()
  } finally {
    await handle.close()
  }
}

export class SystemFile implements File {
  readonly #path: string
  readonly #handle: FileHandle
  readonly #options: SystemFileOptions
  readonly #callEnded = new Notifier()
  /** The syncs that are in flight or have failed. */
  readonly #syncs = new Set<Promise<void>>()
  /** The system calls in flight on the descriptor. */
  #callCount = 0
  #isClosed = false

  constructor(path: string, handle: FileHandle, options: SystemFileOptions) {
    this.#path = path
    this.#handle = handle
    this.#options = options
    unclosedFiles.register(this, this.#descriptors(), this)
  }

  #descriptors(): Descriptors {
    return { path: this.#path, handle: this.#handle, directIo: this.#options.directIo }
  }

  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every read
  read(position: number, length: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const bytes = Buffer.allocUnsafeSlow(length)
      const readFrom = (at: number): void => {
        if (this.#isClosed) reject(this.#closedFault('read'))
        else if (at === length) resolve(bytes)
        else {
          read(this.#handle.fd, bytes, at, length - at, position + at, (cause, readBytes) => {
            this.#endCall()
            if (cause !== null) reject(toStorageFault(cause, `read ${this.#path}`))
            else if (readBytes === 0) resolve(bytes.subarray(0, at))
            else if (at + readBytes === length) resolve(bytes)
            else readFrom(at + readBytes)
          })
          this.#callCount += 1
        }
      }
      readFrom(0)
    })
  }

  readCached(ranges: readonly FileRange[]): Uint8Array | undefined {
    return this.#isClosed ? undefined : this.#options.pageCache?.read(this.#handle.fd, ranges)
  }

  submit(write: FileWrite, listener: WriteListener): void {
    const { isDurable, syncsWrites, syncLatency } = this.#options
    const latency = isDurable ? syncLatency : undefined
    const startMs = latency === undefined ? 0 : monotonicMs()
    const onDone = (cause?: unknown): void => {
      if (cause === undefined) latency?.record(monotonicMs() - startMs)
      listener(cause === undefined ? undefined : toStorageFault(cause, `write ${this.#path}`))
    }
    this.#writeAll(write, syncsWrites ? this.#thenSync(onDone) : onDone)
  }

  #thenSync(onDone: WriteListener): (cause?: Error) => void {
    return (cause) => {
      if (cause === undefined) this.#handle.datasync().then(onDone, onDone)
      else onDone(cause)
    }
  }

  /**
   * Linux reports a failed write-back to only one sync of a descriptor, whichever bytes were lost. A sync therefore also
   * fails if an earlier or a concurrent one does.
   */
  async sync(): Promise<void> {
    const syncing = this.#syncOnce()
    this.#syncs.add(syncing)
    await syncing
    this.#syncs.delete(syncing)
    if (this.#syncs.size > 0) await Promise.all(this.#syncs)
  }

  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every sync
  #syncOnce(): Promise<void> {
    if (this.#isClosed) return Promise.reject(this.#closedFault('sync'))
    const startMs = monotonicMs()
    return new Promise((resolve, reject) => {
      fdatasync(this.#handle.fd, (cause) => {
        this.#endCall()
        if (cause !== null) {
          reject(toStorageFault(cause, `sync ${this.#path}`))
          return
        }
        this.#options.syncLatency?.record(monotonicMs() - startMs)
        resolve()
      })
      this.#callCount += 1
    })
  }

  async size(): Promise<number> {
    return this.#run('stat', async () => (await this.#handle.stat()).size)
  }

  async allocate(length: number, cacheMode: CacheMode = 'cached', fill?: 'random'): Promise<void> {
    return this.#run('allocate', async () => {
      const readOnly = this.#readOnlyFault()
      if (readOnly !== undefined) throw readOnly
      zeros ??= new Uint8Array(zeroBytes)
      const { size } = await this.#handle.stat()
      if (cacheMode === 'uncached') await this.#options.directIo?.open()
      // One step at a time, because the durable writes to other files wait behind each.
      for (let at = size; at < length; at += zeroBytes) {
        const bytes = fill === 'random' ? await promisify(randomBytes)(zeroBytes) : zeros
        await this.#fill(at, bytes.subarray(0, length - at), cacheMode)
      }
    })
  }

  async #fill(position: number, slice: Uint8Array, cacheMode: CacheMode): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#writeAll({ position, slices: [slice], cacheMode }, (cause) => {
        if (cause === undefined) resolve()
        else reject(cause)
      })
    })
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    // A call that is still queued would go to the next file that gets this descriptor.
    await this.#callEnded.until(() => this.#callCount === 0)
    unclosedFiles.unregister(this)
    await withStorageFault(`close ${this.#path}`, async () => closeDescriptors(this.#descriptors()))
  }

  /** Makes system calls until all slices are written, then calls `onDone`. */
  #writeAll(write: FileWrite, onDone: (cause?: Error) => void): void {
    const { position, slices, cacheMode } = write
    const { canWrite, directIo } = this.#options
    let totalBytes = 0
    for (const slice of slices) totalBytes += slice.length
    if (this.#isClosed || !canWrite || totalBytes === 0) {
      process.nextTick(onDone, this.#isClosed ? this.#closedFault('write') : this.#readOnlyFault())
      return
    }
    const direct =
      cacheMode === 'uncached' ? directIo?.prepare(position, slices, totalBytes) : undefined
    const part = direct === undefined ? firstWriteOf(mergeAdjacent(slices)) : [direct.bytes]
    writev(direct?.fd ?? this.#handle.fd, part, position, (cause, writtenBytes) => {
      this.#endCall()
      if (direct !== undefined) directIo?.release(direct)
      if (direct !== undefined && cause !== null && systemCodeOf(cause) === 'EINVAL') {
        // The file system needs a larger alignment, and has written nothing.
        directIo?.disable()
        this.#writeAll({ ...write, cacheMode: 'cached' }, onDone)
      } else if (cause !== null || writtenBytes === 0)
        onDone(cause ?? new StorageFault('io', `write ${this.#path}: nothing written`))
      else if (writtenBytes === totalBytes) onDone()
      else this.#writeAll(remainderOf(write, writtenBytes), onDone)
    })
    this.#callCount += 1
  }

  #endCall(): void {
    this.#callCount -= 1
    if (this.#isClosed) this.#callEnded.notify()
  }

  #closedFault(operation: string): StorageFault {
    return new StorageFault('closed', `${operation} ${this.#path}: it is closed`)
  }

  #readOnlyFault(): StorageFault | undefined {
    if (this.#options.canWrite) return undefined
    return new StorageFault('denied', `${this.#path} was opened read-only`)
  }

  async #run<T>(operation: string, work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw this.#closedFault(operation)
    return withStorageFault(`${operation} ${this.#path}`, work)
  }
}

/** Returns the first slices, up to `slicesMax` slices and `writeBytesMax` bytes. */
function firstWriteOf(slices: readonly Uint8Array[]): readonly Uint8Array[] {
  let leftBytes = writeBytesMax
  let count = 0
  for (const slice of slices) {
    if (count === slicesMax || leftBytes === 0) return slices.slice(0, count)
    if (slice.length > leftBytes) return [...slices.slice(0, count), slice.subarray(0, leftBytes)]
    leftBytes -= slice.length
    count += 1
  }
  return slices
}

function remainderOf({ position, slices, cacheMode }: FileWrite, bytes: number): FileWrite {
  let skip = bytes
  const remaining: Uint8Array[] = []
  for (const slice of slices) {
    if (skip >= slice.length) skip -= slice.length
    else {
      remaining.push(skip === 0 ? slice : slice.subarray(skip))
      skip = 0
    }
  }
  return { position: position + bytes, slices: remaining, cacheMode }
}

/**
 * Merges slices that are adjacent in memory, and drops empty ones. Each slice costs the event loop about as much as
 * copying a kilobyte, and most batches are adjacent.
 */
function mergeAdjacent(slices: readonly Uint8Array[]): readonly Uint8Array[] {
  const joined: Uint8Array[] = []
  let last: Uint8Array | undefined
  for (const slice of slices) {
    if (slice.length === 0) continue
    // Comparing offsets first avoids `buffer`, which moves a small array off the heap.
    const isAdjacent = last !== undefined && last.byteOffset + last.length === slice.byteOffset
    if (isAdjacent && last?.buffer === slice.buffer) {
      last = new Uint8Array(last.buffer, last.byteOffset, last.length + slice.length)
      joined[joined.length - 1] = last
    } else {
      last = slice
      joined.push(slice)
    }
  }
  return joined
}
