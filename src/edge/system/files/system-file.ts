/**
 * An open file on the host. Reads and writes use explicit positions, and writes are vectored (`writev`). A durable file
 * is opened with O_DSYNC, which saves the thread pool round trip of a separate sync.
 */
import { writev } from 'node:fs'
import { type FileHandle } from 'node:fs/promises'
import { performance } from 'node:perf_hooks'
import { StorageFault } from '../../../engine/ports/fault.ts'
import { type File } from '../../../engine/ports/file-store.ts'
import { type Histogram } from '../../../engine/runtime/histogram.ts'
import { Notifier } from '../../../engine/runtime/notifier.ts'
import { toStorageFault, withStorageFault } from './file-fault.ts'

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
}

export class SystemFile implements File {
  readonly #path: string
  readonly #handle: FileHandle
  readonly #options: SystemFileOptions
  readonly #written = new Notifier()
  #writingCount = 0
  #isClosed = false

  constructor(path: string, handle: FileHandle, options: SystemFileOptions) {
    this.#path = path
    this.#handle = handle
    this.#options = options
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    return this.#run('read', async () => {
      const bytes = Buffer.allocUnsafeSlow(length)
      let at = 0
      while (at < length) {
        const { bytesRead } = await this.#handle.read(bytes, at, length - at, position + at)
        if (bytesRead === 0) break
        at += bytesRead
      }
      return bytes.subarray(0, at)
    })
  }

  async write(position: number, slices: readonly Uint8Array[]): Promise<void> {
    // Every acknowledgement waits for a write, so this method does without the promises of `#run`.
    const { isDurable, syncsWrites, syncLatency } = this.#options
    const startMs = performance.now()
    try {
      this.#assertOpen('write')
      this.#assertWritable()
      let at = position
      for (let rest of splitIntoWrites(mergeAdjacent(slices)))
        while (rest.length > 0) {
          const writtenBytes = await this.#writev(at, rest)
          at += writtenBytes
          rest = skipBytes(rest, writtenBytes)
        }
      if (syncsWrites) await this.#handle.datasync()
      if (isDurable) syncLatency?.record(performance.now() - startMs)
    } catch (cause) {
      throw toStorageFault(cause, `write ${this.#path}`)
    }
  }

  async sync(): Promise<void> {
    return this.#run('sync', async () => {
      const startMs = performance.now()
      await this.#handle.datasync()
      this.#options.syncLatency?.record(performance.now() - startMs)
    })
  }

  async size(): Promise<number> {
    return this.#run('stat', async () => (await this.#handle.stat()).size)
  }

  async allocate(length: number): Promise<void> {
    return this.#run('allocate', async () => {
      this.#assertWritable()
      zeros ??= new Uint8Array(zeroBytes)
      let at = (await this.#handle.stat()).size
      while (at < length)
        at += await this.#writev(at, [zeros.subarray(0, Math.min(zeroBytes, length - at))])
    })
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    // A write that is still queued would go to the next file that gets this descriptor.
    await this.#written.until(() => this.#writingCount === 0)
    await withStorageFault(`close ${this.#path}`, async () => this.#handle.close())
  }

  /**
   * Makes one system call, which may be a short write, and returns the number of bytes written. The `writev` of a
   * `FileHandle` allocates two native buffers per call, so this uses the descriptor.
   */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add turns before each acknowledgement
  #writev(position: number, slices: readonly Uint8Array[]): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#assertOpen('write')
      writev(this.#handle.fd, slices, position, (cause, writtenBytes) => {
        this.#writingCount -= 1
        this.#written.notify()
        if (cause === null && writtenBytes > 0) resolve(writtenBytes)
        else reject(cause ?? new StorageFault('io', `write ${this.#path}: nothing written`))
      })
      this.#writingCount += 1
    })
  }

  #assertOpen(operation: string): void {
    if (this.#isClosed) throw new StorageFault('closed', `${operation} ${this.#path}: it is closed`)
  }

  #assertWritable(): void {
    if (!this.#options.canWrite)
      throw new StorageFault('denied', `${this.#path} was opened read-only`)
  }

  async #run<T>(operation: string, work: () => Promise<T>): Promise<T> {
    this.#assertOpen(operation)
    return withStorageFault(`${operation} ${this.#path}`, work)
  }
}

/** Divides slices into writes of at most `slicesMax` slices and `writeBytesMax` bytes. */
function splitIntoWrites(slices: readonly Uint8Array[]): readonly (readonly Uint8Array[])[] {
  const writes: Uint8Array[][] = []
  let current: Uint8Array[] = []
  let capacity = 0
  for (const slice of slices)
    for (let at = 0; at < slice.length;) {
      if (capacity === 0 || current.length === slicesMax) {
        current = []
        capacity = writeBytesMax
        writes.push(current)
      }
      const chunk = at === 0 && slice.length <= capacity ? slice : slice.subarray(at, at + capacity)
      current.push(chunk)
      capacity -= chunk.length
      at += chunk.length
    }
  return writes
}

function skipBytes(slices: readonly Uint8Array[], bytes: number): Uint8Array[] {
  let skip = bytes
  const remaining: Uint8Array[] = []
  for (const slice of slices) {
    if (skip >= slice.length) skip -= slice.length
    else {
      remaining.push(slice.subarray(skip))
      skip = 0
    }
  }
  return remaining
}

/**
 * Merges slices that are adjacent in memory, and drops empty ones. Each slice costs the event loop about as much as
 * copying a kilobyte, and most batches are adjacent.
 */
function mergeAdjacent(slices: readonly Uint8Array[]): readonly Uint8Array[] {
  const joined: Uint8Array[] = []
  let first: Uint8Array | undefined
  let length = 0
  const flush = (): void => {
    if (first === undefined) return
    const isOne = length === first.length
    joined.push(isOne ? first : new Uint8Array(first.buffer, first.byteOffset, length))
  }
  for (const slice of slices) {
    if (slice.length === 0) continue
    if (first?.buffer === slice.buffer && first.byteOffset + length === slice.byteOffset) {
      length += slice.length
      continue
    }
    flush()
    first = slice
    length = slice.length
  }
  flush()
  return joined
}
