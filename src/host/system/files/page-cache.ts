/**
 * Reads from Linux's page cache on the event loop. It is the only module that calls the kernel through `node:ffi`.
 *
 * `RWF_NOWAIT` alone is not enough to keep a read from blocking. It does not wait for data, but it starts read-ahead,
 * which waits for the file system's metadata and for a free slot in the disk's queue. So no read may start any I/O:
 * - `cachestat` first confirms that every page is in the cache.
 * - The descriptor has no read-ahead, so that no cached page carries the mark that starts the next one.
 * - The descriptor has `O_NOATIME`, because an update of the access time waits for the file system's journal.
 */
import type * as Ffi from 'node:ffi'
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { type FileRange } from '../../../ports/file-store.ts'
import { isTestedNode } from '../node-version.ts'

/** The numbers and structures below are those of these architectures. */
const isKnownSystem = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch)
const cachestatNumber = 451n
const setStatusFlags = 4
const rwfNoWait = 8
const fadviseRandom = 1

const signatures = {
  fcntl: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
  getpagesize: { arguments: [], return: 'i32' },
  posix_fadvise: { arguments: ['i32', 'i64', 'i64', 'i32'], return: 'i32' },
  preadv2: { arguments: ['i32', 'u64', 'i32', 'i64', 'i32'], return: 'i64' },
  syscall: { arguments: ['i64', 'i64', 'u64', 'u64', 'u64'], return: 'i64' },
} as const

type Libc = Ffi.DynamicLibraryResult<typeof signatures>['functions']

export class PageCache {
  readonly #libc: Libc
  readonly #addressOf: typeof Ffi.getRawPointer
  readonly #pageBytes: number
  /** A `struct iovec` or a `struct cachestat_range`, followed by a `struct cachestat`. */
  readonly #words = new BigUint64Array(new ArrayBuffer(7 * 8))
  readonly #argumentAt: bigint
  readonly #resultAt: bigint

  constructor({ dlopen, getRawPointer }: typeof Ffi) {
    this.#libc = dlopen(null, signatures).functions
    this.#addressOf = getRawPointer
    this.#pageBytes = this.#libc.getpagesize()
    this.#argumentAt = getRawPointer(this.#words.buffer)
    this.#resultAt = this.#argumentAt + 16n
  }

  /**
   * Prepares a descriptor for `read`. Returns false, and leaves its read-ahead on, if the kernel, a seccomp profile or
   * the file system rejects one of the calls, or if the file belongs to another user.
   */
  prepare(fd: number): boolean {
    return (
      this.#libc.fcntl(fd, setStatusFlags, constants.O_NOATIME) === 0 &&
      this.#cachedPageCount(fd, { position: 0, length: 1 }) >= 0 &&
      // An empty read would succeed without a check of its flags. This one is beyond the end of the file.
      this.#readInto(fd, this.#resultAt, { position: 2 ** 52, length: 1 }) === 0 &&
      this.#libc.posix_fadvise(fd, 0n, 0n, fadviseRandom) === 0
    )
  }

  /** See `File.readCached`. Any error yields undefined, and shows in the ordinary read that follows. */
  read(fd: number, ranges: readonly FileRange[]): Uint8Array | undefined {
    let totalBytes = 0
    for (const range of ranges) {
      if (!this.#isCached(fd, range)) return undefined
      totalBytes += range.length
    }
    const bytes = Buffer.allocUnsafeSlow(totalBytes)
    let address = this.#addressOf(bytes.buffer)
    for (const range of ranges) {
      if (this.#readInto(fd, address, range) !== range.length) {
        freeBuffer(bytes.buffer)
        return undefined
      }
      address += BigInt(range.length)
    }
    return bytes
  }

  #isCached(fd: number, range: FileRange): boolean {
    const firstPage = Math.floor(range.position / this.#pageBytes)
    const endPage = Math.ceil((range.position + range.length) / this.#pageBytes)
    return range.length === 0 || this.#cachedPageCount(fd, range) === endPage - firstPage
  }

  /** Returns -1 on failure. */
  #cachedPageCount(fd: number, { position, length }: FileRange): number {
    const words = this.#words
    words[0] = BigInt(position)
    words[1] = BigInt(length)
    const { syscall } = this.#libc
    const status = syscall(cachestatNumber, BigInt(fd), this.#argumentAt, this.#resultAt, 0n)
    return status === 0n ? Number(words[2]) : -1
  }

  /** Returns the number of bytes read, or -1. */
  #readInto(fd: number, address: bigint, { position, length }: FileRange): number {
    this.#words[0] = address
    this.#words[1] = BigInt(length)
    return Number(this.#libc.preadv2(fd, this.#argumentAt, 1, BigInt(position), rwfNoWait))
  }
}

let loaded: { readonly cache: PageCache | undefined } | undefined

/** Returns undefined on other systems, and if the C library lacks a function or Node.js denies the access. */
export function systemPageCache(): PageCache | undefined {
  loaded ??= { cache: isKnownSystem && isTestedNode ? load() : undefined }
  return loaded.cache
}

/** Whether the kernel and the file system allow cached reads of this file. False if it cannot be opened. */
export async function allowsCachedReads(file: string): Promise<boolean> {
  try {
    await using handle = await open(file)
    return systemPageCache()?.prepare(handle.fd) === true
  } catch {
    return false
  }
}

function load(): PageCache | undefined {
  // Loading the module emits an ExperimentalWarning, on which an operator cannot act.
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => undefined
  try {
    return new PageCache(process.getBuiltinModule('node:ffi'))
  } catch {
    return undefined
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}
