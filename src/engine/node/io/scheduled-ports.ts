/** Wraps the file and key-value ports, so that every call on a node's directories goes through `DirectoryIo`. */
/* eslint-disable @typescript-eslint/promise-function-async -- `async` would add promises to every read and sync */
import {
  type CacheMode,
  type File,
  type FileStore,
  type FileWrite,
  type WriteListener,
} from '../../ports/file-store.ts'
import { type KeyValueStore, type KeyValueStores } from '../../ports/key-value-store.ts'
import { type CallKind, type DirectoryIo, type IoCall, type IoDirectory } from './directory-io.ts'
import { type Ports } from '../../ports/ports.ts'

type Run = <T>(work: () => Promise<T>, kind?: CallKind, bytes?: number) => Promise<T>

export function scheduledPorts(ports: Ports, io: DirectoryIo): Ports {
  return {
    ...ports,
    files: scheduledFiles(ports.files, io),
    stores: scheduledStores(ports.stores, io),
  }
}

function scheduledFiles(files: FileStore, io: DirectoryIo): FileStore {
  const at = (path: string): Run => runnerOf(io, io.directoryOf(path))
  return {
    ...files,
    open: async (path, options) => {
      const directory = io.directoryOf(path)
      const file = await runnerOf(io, directory)(() => files.open(path, options))
      return directory === undefined
        ? file
        : new ScheduledFile(file, io, directory, options.durable === true)
    },
    list: (path) => at(path)(() => files.list(path)),
    makeDirectory: (path) => at(path)(() => files.makeDirectory(path)),
    syncDirectory: (path) => at(path)(() => files.syncDirectory(path)),
    truncate: (path, length) => at(path)(() => files.truncate(path, length)),
    rename: (from, to) => at(from)(() => files.rename(from, to)),
    remove: (path) => at(path)(() => files.remove(path)),
    exists: (path) => at(path)(() => files.exists(path)),
    space: (path) => at(path)(() => files.space(path)),
  }
}

function scheduledStores(stores: KeyValueStores, io: DirectoryIo): KeyValueStores {
  return {
    open: async (path, options) => {
      const run = runnerOf(io, io.directoryOf(path))
      return scheduledStore(await run(() => stores.open(path, options)), run)
    },
  }
}

function scheduledStore(store: KeyValueStore, run: Run): KeyValueStore {
  return {
    get: (key) => run(() => store.get(key)),
    getNow: (key) => store.getNow(key),
    batch: (operations, options) => run(() => store.batch(operations, options)),
    scan: (range, countMax) => run(() => store.scan(range, countMax)),
    cursor: (range) => {
      const cursor = store.cursor(range)
      return {
        next: (countMax) => run(() => cursor.next(countMax)),
        close: () => run(() => cursor.close()),
      }
    },
    // Not scheduled, because a long compaction would count as a hung disk. A broker runs one at a time.
    purge: async () => store.purge?.(),
    close: () => run(() => store.close()),
  }
}

function runnerOf(io: DirectoryIo, directory: IoDirectory | undefined): Run {
  if (directory === undefined) return (work) => work()
  return (work, kind = 'other', bytes = 0) =>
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
      const call: IoCall = { directory, kind, bytes, start, startedAtMs: 0 }
      io.submit(call)
    })
}

class ScheduledFile implements File {
  readonly #file: File
  readonly #io: DirectoryIo
  readonly #directory: IoDirectory
  readonly #isDurable: boolean
  readonly #run: Run
  #unsyncedBytes = 0

  constructor(file: File, io: DirectoryIo, directory: IoDirectory, isDurable: boolean) {
    this.#file = file
    this.#io = io
    this.#directory = directory
    this.#isDurable = isDurable
    this.#run = runnerOf(io, directory)
  }

  read(position: number, length: number): Promise<Uint8Array> {
    return this.#run(() => this.#file.read(position, length), 'other', length)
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
    const call: IoCall = { directory: this.#directory, kind, bytes, start, startedAtMs: 0 }
    this.#io.submit(call)
  }

  sync(): Promise<void> {
    const bytes = this.#unsyncedBytes
    this.#unsyncedBytes = 0
    return this.#run(() => this.#file.sync(), 'sync', bytes)
  }

  size(): Promise<number> {
    return this.#run(() => this.#file.size())
  }

  allocate(length: number, cacheMode?: CacheMode, fill?: 'random'): Promise<void> {
    this.#unsyncedBytes += length
    return this.#run(() => this.#file.allocate(length, cacheMode, fill), 'other', length)
  }

  close(): Promise<void> {
    return this.#run(() => this.#file.close())
  }
}
