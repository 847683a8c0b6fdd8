/**
 * The port for files, implemented by `host/system` on real files and by `testkit/sim/disk`. Every read and write has an
 * explicit position, and a write to a durable file completes only when it would survive a power loss. Paths are absolute
 * and use `/` as the separator.
 *
 * Any call may reject with `StorageFault`. After a failed write or sync, with any error, the unsynced bytes must be
 * written again or discarded, because the kernel may mark lost pages as clean.
 */

/** The alignment that a write needs to bypass the page cache. */
export const pageBytes = 4096

/** Whether written bytes should stay in the page cache, because they are likely to be read soon. */
export type CacheMode = 'cached' | 'uncached'

export interface OpenFileOptions {
  /** `read` and `write` require an existing file. `create` fails with `exists` if there is one. */
  readonly mode: 'read' | 'write' | 'create'
  /** Opens with O_DSYNC, so that each write completes only when it is durable. Defaults to false. */
  readonly durable?: boolean
  /** Enables `File.readCached` where the system supports it. The system then does not read ahead. Defaults to false. */
  readonly readsCached?: boolean
}

export interface FileRange {
  readonly position: number
  readonly length: number
}

/** Called once, in a later turn than the write. It must not throw. */
export type WriteListener = (failure?: unknown) => void

export interface FileWrite {
  readonly position: number
  readonly slices: readonly Uint8Array[]
  /** A hint that does not affect durability. `uncached` applies only if the write starts and ends at a multiple of `pageBytes`. */
  readonly cacheMode?: CacheMode | undefined
}

/** An open file. Callers must ensure that concurrent writes do not overlap. */
export interface File {
  /** Reads into a newly allocated buffer. Returns fewer than `length` bytes only at the end of the file. */
  readonly read: (position: number, length: number) => Promise<Uint8Array>
  /**
   * Reads the ranges, one after the other, into one newly allocated buffer. Never waits for the disk, and never throws:
   * it returns undefined unless every byte is in the page cache, and may do so even then.
   */
  readonly readCached?: (ranges: readonly FileRange[]) => Uint8Array | undefined
  /**
   * Writes the slices consecutively from `position` in one vectored write, and calls `listener` in the turn in which it
   * completes. Fails with `denied` if the file is read-only. `writeAt` makes the same call with a promise.
   */
  readonly submit: (write: FileWrite, listener: WriteListener) => void
  /** Calls fdatasync. When it resolves, all earlier writes and the file size are durable. */
  readonly sync: () => Promise<void>
  /** Size in bytes. */
  readonly size: () => Promise<number>
  /**
   * Preallocates and zero-fills the file up to `length` bytes, so that later writes in that range do not grow it. Pass the
   * cache mode of those writes. With `random`, the file takes its full size on a file system that compresses.
   */
  readonly allocate: (length: number, cacheMode?: CacheMode, fill?: 'random') => Promise<void>
  /** Closes the file. A second call does nothing. */
  readonly close: () => Promise<void>
}

/** `File.submit` as a promise. */
// eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every write
export function writeAt(
  file: File,
  position: number,
  slices: readonly Uint8Array[],
  cacheMode?: CacheMode,
): Promise<void> {
  return new Promise((resolve, reject) => {
    file.submit({ position, slices, cacheMode }, (failure) => {
      if (failure === undefined) resolve()
      else
        reject(failure instanceof Error ? failure : new Error('a write failed', { cause: failure }))
    })
  })
}

/** An exclusive lock on a directory, held until `release` is called or the process exits. */
export interface DirectoryLock {
  readonly release: () => Promise<void>
}

export interface FileSystemSpace {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Absent if the file system does not limit the number of files. */
  readonly freeInodeCount?: number
}

export interface FileStore {
  /** The process's limit on open files and sockets (`ulimit -n`), if it is known. */
  readonly descriptorCountMax?: number | undefined
  /** The size of the thread pool that runs these calls, if they share one. */
  readonly threadCount?: number
  readonly open: (path: string, options: OpenFileOptions) => Promise<File>
  /** Returns the sorted names in a directory. Rejects with `not-found` if it does not exist. */
  readonly list: (directory: string) => Promise<readonly string[]>
  /**
   * Creates a directory and any missing parents, and syncs the parents. Rejects with `denied` if a path component is a
   * file.
   */
  readonly makeDirectory: (directory: string) => Promise<void>
  /** Calls fsync on a directory, which makes earlier creations, renames and removals in it durable. */
  readonly syncDirectory: (directory: string) => Promise<void>
  /** Truncates a file to `length` bytes, which must be a multiple of 4 KiB. A power loss may undo the truncation. */
  readonly truncate: (path: string, length: number) => Promise<void>
  readonly rename: (from: string, to: string) => Promise<void>
  /** Removes a file, or a directory recursively. A missing path is not an error. */
  readonly remove: (path: string) => Promise<void>
  readonly exists: (path: string) => Promise<boolean>
  /**
   * Returns the free and total bytes of the file system that holds `path`. Rejects with `not-found` if the path does
   * not exist.
   */
  readonly space: (path: string) => Promise<FileSystemSpace>
  /**
   * Makes a directory, its contents and everything that this store creates there later accessible to the owner only. Never
   * rejects: it describes the directory if other users can still read it. Absent where files have no modes.
   */
  readonly makePrivate?: (directory: string) => Promise<string | undefined>
  /** Locks a directory through its lock file. Rejects with `locked` if another process holds the lock. */
  readonly lock: (directory: string) => Promise<DirectoryLock>
  /**
   * Identifies the current boot of the host. After a process crash it is unchanged, and after a host crash it differs.
   */
  readonly bootId: () => Promise<string>
}
