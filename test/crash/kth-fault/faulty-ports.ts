/**
 * Wraps the storage ports so that the k-th write or sync fails once and all other operations pass through. It works
 * with both the real ports and the simulator's.
 */
import { concatBytes } from '../../../src/base/bytes.ts'
import { StorageFault } from '../../../src/ports/fault.ts'
import { type File, type FileStore, writeAt } from '../../../src/ports/file-store.ts'
import { type KeyValueStore, type KeyValueStores } from '../../../src/ports/key-value-store.ts'

/** With `torn`, a write stores only part of its bytes. With `sync`, the bytes are written but may not be durable. */
export type FaultKind = 'no-space' | 'io' | 'sync' | 'torn'

export const faultKinds: readonly FaultKind[] = ['no-space', 'io', 'sync', 'torn']

/** Counts operations across both ports, and fails the `k`-th one that matches the kind of fault. */
export class FaultyPorts {
  readonly files: FileStore
  readonly stores: KeyValueStores
  readonly #kind: FaultKind
  #untilFault: number
  #hasFailed = false
  #operationCount = 0

  constructor(
    inner: { readonly files: FileStore; readonly stores: KeyValueStores },
    fault: { readonly kind: FaultKind; readonly k: number },
  ) {
    this.#kind = fault.kind
    this.#untilFault = fault.k
    this.files = this.#wrapFileStore(inner.files)
    this.stores = {
      open: async (path, openOptions) =>
        this.#wrapStore(await inner.stores.open(path, openOptions), path),
    }
  }

  /** Whether the fault has been triggered. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** The number of writes, syncs, creations and renames so far, including the failed one and those after it. */
  get operationCount(): number {
    return this.#operationCount
  }

  #wrapFileStore(files: FileStore): FileStore {
    return {
      ...files,
      open: async (path, openOptions) => {
        if (openOptions.mode === 'create') this.#maybeFail('name', path)
        return this.#wrapFile(
          await files.open(path, openOptions),
          path,
          openOptions.durable ?? false,
        )
      },
      makeDirectory: async (path) => files.makeDirectory(path),
      rename: async (from, to) => {
        this.#maybeFail('name', from)
        await files.rename(from, to)
      },
      syncDirectory: async (path) => {
        this.#maybeFail('sync', path)
        await files.syncDirectory(path)
      },
    }
  }

  #wrapFile(file: File, path: string, isDurable: boolean): File {
    return {
      ...file,
      read: async (position, length) => file.read(position, length),
      readCached: (ranges) => file.readCached?.(ranges),
      size: async () => file.size(),
      close: async () => file.close(),
      allocate: async (length, cacheMode) => {
        this.#maybeFail('write', path)
        await file.allocate(length, cacheMode)
      },
      sync: async () => {
        this.#maybeFail('sync', path)
        await file.sync()
      },
      submit: ({ position, slices }, listener) => {
        const write = async (): Promise<void> => {
          try {
            this.#maybeFail('write', path)
          } catch (cause) {
            const bytes = concatBytes(slices)
            if (this.#kind === 'torn')
              await writeAt(file, position, [bytes.subarray(0, Math.floor(bytes.length * 0.6))])
            throw cause
          }
          await writeAt(file, position, slices)
          if (isDurable) this.#maybeFail('sync', path)
        }
        write().then(listener, listener)
      },
    }
  }

  #wrapStore(store: KeyValueStore, path: string): KeyValueStore {
    return {
      get: async (key) => store.get(key),
      getNow: (key) => store.getNow(key),
      scan: async (range, countMax) => store.scan(range, countMax),
      cursor: (range) => store.cursor(range),
      close: async () => store.close(),
      batch: async (operations, options) => {
        this.#maybeFail('write', path)
        await store.batch(operations, options)
        if (options.sync) this.#maybeFail('sync', path)
      },
    }
  }

  #maybeFail(operation: 'write' | 'sync' | 'name', path: string): void {
    this.#operationCount += 1
    if (this.#hasFailed) return
    const isEligible = this.#kind === 'sync' ? operation === 'sync' : operation !== 'sync'
    if (!isEligible) return
    this.#untilFault -= 1
    if (this.#untilFault > 0) return
    this.#hasFailed = true
    const code = this.#kind === 'no-space' ? 'no-space' : 'io'
    throw new StorageFault(code, `${this.#kind} at ${operation} of ${path}`)
  }
}
