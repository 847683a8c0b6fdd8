/** Wraps the file and key-value ports, so that every call on a node's directories goes through `DirectoryIo`. */
/* eslint-disable @typescript-eslint/promise-function-async -- `async` would add promises to every read and sync */
import {
  type CacheMode,
  type File,
  type FileRange,
  type FileStore,
  type FileWrite,
  type WriteListener,
} from '../../ports/file-store.ts'
import { type KeyValueStore, type KeyValueStores } from '../../ports/key-value-store.ts'
import { type CallKind, type DirectoryIo, type IoCall, type IoDirectory } from './directory-io.ts'
import { unlessHung } from '../../runtime/disk-hang.ts'
import { type Ports } from '../../ports/ports.ts'

type Run = <T>(
  operation: string,
  work: () => Promise<T>,
  kind?: CallKind,
  bytes?: number,
) => Promise<T>

export function scheduledPorts(ports: Ports, io: DirectoryIo): Ports {
  return {
    ...ports,
    files: scheduledFiles(ports.files, io),
    stores: scheduledStores(ports.stores, io),
  }
}

function scheduledFiles(files: FileStore, io: DirectoryIo): FileStore {
  const at = (path: string): Run => runnerOf(io, path)
  return {
    ...files,
    open: async (path, options) => {
      const directory = io.directoryOf(path)
      const file = await at(path)('open', () => files.open(path, options))
      return directory === undefined
        ? file
        : new ScheduledFile(file, io, { directory, path }, options.durable === true)
    },
    list: (path) => at(path)('list', () => files.list(path)),
    makeDirectory: (path) => at(path)('mkdir', () => files.makeDirectory(path)),
    syncDirectory: (path) => at(path)('sync', () => files.syncDirectory(path)),
    truncate: (path, length) => at(path)('truncate', () => files.truncate(path, length)),
    rename: (from, to) => at(from)('rename', () => files.rename(from, to)),
    remove: (path) => at(path)('remove', () => files.remove(path)),
    exists: (path) => at(path)('stat', () => files.exists(path)),
    // Metrics and diagnostics ask for the free space, and must respond while a disk hangs.
    space: (path) => {
      const directory = io.directoryOf(path)
      return unlessHung(directory === undefined ? [] : [directory], () =>
        at(path)('statfs', () => files.space(path)),
      )
    },
  }
}

function scheduledStores(stores: KeyValueStores, io: DirectoryIo): KeyValueStores {
  return {
    open: async (path, options) => {
      const run = runnerOf(io, path)
      return scheduledStore(await run('open', () => stores.open(path, options)), run)
    },
  }
}

function scheduledStore(store: KeyValueStore, run: Run): KeyValueStore {
  return {
    get: (key) => run('read', () => store.get(key)),
    getNow: (key) => store.getNow(key),
    batch: (operations, options) => run('write', () => store.batch(operations, options)),
    scan: (range, countMax) => run('read', () => store.scan(range, countMax)),
    cursor: (range) => {
      const cursor = store.cursor(range)
      return {
        next: (countMax) => run('read', () => cursor.next(countMax)),
        close: () => run('close', () => cursor.close()),
      }
    },
    // Not scheduled, because a long compaction would count as a hung disk. A broker runs one at a time.
    purge: async () => store.purge?.(),
    close: () => run('close', () => store.close()),
  }
}

function runnerOf(io: DirectoryIo, file: string): Run {
  const directory = io.directoryOf(file)
  if (directory === undefined) return (_, work) => work()
  return (operation, work, kind = 'other', bytes = 0) =>
    new Promise((resolve, reject) => {
      const start = (): void => {
        work().then(
          (value) => {
            io.end(call)
            resolve(value)
          },
          (cause: unknown) => {
            io.end(call)
            reject(cause instanceof Error ? cause : new Error('a file call failed', { cause }))
          },
        )
      }
      const call: IoCall = {
        directory,
        operation,
        file,
        kind,
        bytes,
        start,
        startedAtMs: 0,
        checkCount: 0,
      }
      io.submit(call)
    })
}

class ScheduledFile implements File {
  readonly #file: File
  readonly #io: DirectoryIo
  readonly #directory: IoDirectory
  readonly #path: string
  readonly #isDurable: boolean
  readonly #run: Run
  #unsyncedBytes = 0

  constructor(
    file: File,
    io: DirectoryIo,
    { directory, path }: { readonly directory: IoDirectory; readonly path: string },
    isDurable: boolean,
  ) {
    this.#file = file
    this.#io = io
    this.#directory = directory
    this.#isDurable = isDurable
    this.#path = path
    this.#run = runnerOf(io, path)
  }

  read(position: number, length: number): Promise<Uint8Array> {
    return this.#run('read', () => this.#file.read(position, length), 'other', length)
  }

  /** Not scheduled, because it needs neither a thread nor the disk. */
  readCached(ranges: readonly FileRange[]): Uint8Array | undefined {
    return this.#file.readCached?.(ranges)
  }

  submit(write: FileWrite, listener: WriteListener): void {
    let bytes = 0
    for (const slice of write.slices) bytes += slice.length
    if (!this.#isDurable) this.#unsyncedBytes += bytes
    const start = (): void => {
      this.#file.submit(write, (failure) => {
        this.#io.end(call)
        listener(failure)
      })
    }
    const kind = this.#isDurable ? 'commit' : 'other'
    const call: IoCall = {
      directory: this.#directory,
      operation: 'write',
      file: this.#path,
      kind,
      bytes,
      start,
      startedAtMs: 0,
      checkCount: 0,
    }
    this.#io.submit(call)
  }

  sync(): Promise<void> {
    const bytes = this.#unsyncedBytes
    this.#unsyncedBytes = 0
    return this.#run('sync', () => this.#file.sync(), 'sync', bytes)
  }

  size(): Promise<number> {
    return this.#run('stat', () => this.#file.size())
  }

  allocate(length: number, cacheMode?: CacheMode, fill?: 'random'): Promise<void> {
    this.#unsyncedBytes += length
    return this.#run(
      'allocate',
      () => this.#file.allocate(length, cacheMode, fill),
      'other',
      length,
    )
  }

  close(): Promise<void> {
    return this.#run('close', () => this.#file.close())
  }
}
