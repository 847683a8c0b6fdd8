/**
 * Writes that bypass the page cache (O_DIRECT). The kernel then allocates no pages, and the cache is left to data that
 * is read again. Such a write needs a second descriptor and page-aligned memory, into which its slices are copied.
 *
 * Direct I/O is only an optimization. Whenever it is not available, `prepare` declines and the write uses the cache.
 */
import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { pageBytes } from '../../../ports/file-store.ts'

/** Whether the operating system has O_DIRECT. A file system may still lack it. */
export const hasDirectIo: boolean = process.platform === 'linux'

/** A checkpoint is a little larger than 3 MiB, and should take one system call. */
const bufferBytes = 4 * 1024 * 1024
const bufferCount = 8
const wasmPageBytes = 64 * 1024

/** The only memory whose alignment JavaScript can rely on is that of WebAssembly. */
interface WithWebAssembly {
  readonly WebAssembly: {
    readonly Memory: new (options: { readonly initial: number }) => { readonly buffer: ArrayBuffer }
  }
}

/** The page-aligned buffers that the files of one store share. A buffer takes no memory until it is first used. */
export class AlignedBuffers {
  #free: Uint8Array[] | undefined

  /** Returns the most recently used buffer, or undefined if all are in use. */
  take(): Uint8Array | undefined {
    this.#free ??= allocateBuffers()
    return this.#free.pop()
  }

  release(buffer: Uint8Array): void {
    this.#free?.push(buffer)
  }
}

function allocateBuffers(): Uint8Array[] {
  try {
    const { Memory } = (globalThis as unknown as WithWebAssembly).WebAssembly // decoder: V8 defines it
    const { buffer } = new Memory({ initial: (bufferCount * bufferBytes) / wasmPageBytes })
    return Array.from(
      { length: bufferCount },
      (_, index) => new Uint8Array(buffer, index * bufferBytes, bufferBytes),
    )
  } catch {
    return [] // A limit on the address space, or a V8 without WebAssembly.
  }
}

/** The first bytes of a write, ready for one system call. */
export interface PreparedWrite {
  readonly fd: number
  readonly bytes: Uint8Array
  readonly buffer: Uint8Array
}

export interface DirectIoOptions {
  readonly path: string
  /** The file's ordinary handle. */
  readonly handle: FileHandle
  /** Opens with O_DSYNC, like `handle`. */
  readonly isDurable: boolean
  readonly buffers: Pick<AlignedBuffers, 'take' | 'release'>
}

/** The direct writes of one open file. Its descriptor is opened in the background, on first use. */
export class DirectIo {
  readonly #options: DirectIoOptions
  #opening: Promise<FileHandle | undefined> | undefined
  /** Undefined until the descriptor is open, and after `disable`. */
  #fd: number | undefined

  constructor(options: DirectIoOptions) {
    this.#options = options
  }

  /** Resolves when the descriptor is open or has turned out to be unavailable. Never rejects. */
  async open(): Promise<void> {
    await (this.#opening ??= this.#open())
  }

  /** Copies the first bytes of a write to aligned memory. Call `release` when the system call has completed. */
  prepare(
    position: number,
    slices: readonly Uint8Array[],
    totalBytes: number,
  ): PreparedWrite | undefined {
    if (position % pageBytes !== 0 || totalBytes % pageBytes !== 0) return undefined
    this.#opening ??= this.#open()
    const fd = this.#fd
    const buffer = fd === undefined ? undefined : this.#options.buffers.take()
    if (fd === undefined || buffer === undefined) return undefined
    let at = 0
    for (const slice of slices) {
      const part = at + slice.length > bufferBytes ? slice.subarray(0, bufferBytes - at) : slice
      buffer.set(part, at)
      at += part.length
      if (at === bufferBytes) break
    }
    return { fd, bytes: buffer.subarray(0, at), buffer }
  }

  release({ buffer }: PreparedWrite): void {
    this.#options.buffers.release(buffer)
  }

  /** Declines all later writes, because the file system has rejected one. */
  disable(): void {
    this.#fd = undefined
  }

  /** No write may be in flight. No descriptor is opened afterwards. */
  async close(): Promise<void> {
    this.#opening ??= Promise.resolve(undefined)
    await (await this.#opening)?.close()
  }

  async #open(): Promise<FileHandle | undefined> {
    const { path, handle, isDurable } = this.#options
    const flags = constants.O_WRONLY | constants.O_DIRECT | (isDurable ? constants.O_DSYNC : 0)
    let direct: FileHandle | undefined
    try {
      direct = await open(path, flags)
      // The path may have been given to another file since the first descriptor was opened.
      const first = await handle.stat({ bigint: true })
      const second = await direct.stat({ bigint: true })
      if (first.dev === second.dev && first.ino === second.ino) this.#fd = direct.fd
    } catch {
      // The file system has no direct I/O, or the file is gone. Any real fault shows in the write itself.
    }
    return direct
  }
}
