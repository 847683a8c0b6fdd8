/**
 * Wraps the storage ports so that the k-th write or sync fails once and all other operations pass through. It works
 * with both the real ports and the simulator's.
 */
import { concatBytes } from '../../../src/base/bytes.ts'
import { StorageFault } from '../../../src/engine/ports/fault.ts'
import { type File, type FileStore } from '../../../src/engine/ports/file-store.ts'
import {
  type KeyValueStore,
  type KeyValueStores,
} from '../../../src/engine/ports/key-value-store.ts'

/** With `torn`, a write stores only part of its bytes. With `sync`, the bytes are written but may not be durable. */
export type FaultKind = 'no-space' | 'io' | 'sync' | 'torn'

export const faultKinds: readonly FaultKind[] = ['no-space', 'io', 'sync', 'torn']

/** Counts operations across both ports, and fails the `k`-th one that matches the kind of fault. */
export class FaultyPorts {
  readonly files: FileStore
  readonly stores: KeyValueStores
  readonly #kind: FaultKind
  #left: number
  #hasFailed = false
  #actCount = 0

  constructor(
    under: { readonly files: FileStore; readonly stores: KeyValueStores },
    fault: { readonly kind: FaultKind; readonly k: number },
  ) {
    this.#kind = fault.kind
    this.#left = fault.k
    this.files = this.#filesOver(under.files)
    this.stores = {
      open: async (path, how) => this.#storeOver(await under.stores.open(path, how), path),
    }
  }

  /** Whether the fault has been triggered. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** The number of writes, syncs, creations and renames so far, including the failed one and those after it. */
  get actCount(): number {
    return this.#actCount
  }

  #filesOver(files: FileStore): FileStore {
    return {
      ...files,
      open: async (path, how) => {
        if (how.mode === 'create') this.#meet('name', path)
        return this.#fileOver(await files.open(path, how), path, how.durable ?? false)
      },
      makeDirectory: async (path) => files.makeDirectory(path),
      rename: async (from, to) => {
        this.#meet('name', from)
        await files.rename(from, to)
      },
      syncDirectory: async (path) => {
        this.#meet('sync', path)
        await files.syncDirectory(path)
      },
    }
  }

  #fileOver(file: File, path: string, isDurable: boolean): File {
    return {
      ...file,
      read: async (position, length) => file.read(position, length),
      size: async () => file.size(),
      close: async () => file.close(),
      allocate: async (length) => {
        this.#meet('write', path)
        await file.allocate(length)
      },
      sync: async () => {
        this.#meet('sync', path)
        await file.sync()
      },
      write: async (position, slices) => {
        try {
          this.#meet('write', path)
        } catch (cause) {
          const bytes = concatBytes(slices)
          if (this.#kind === 'torn')
            await file.write(position, [bytes.subarray(0, Math.floor(bytes.length * 0.6))])
          throw cause
        }
        await file.write(position, slices)
        if (isDurable) this.#meet('sync', path)
      },
    }
  }

  #storeOver(store: KeyValueStore, path: string): KeyValueStore {
    return {
      get: async (key) => store.get(key),
      getNow: (key) => store.getNow(key),
      scan: async (range, countMax) => store.scan(range, countMax),
      cursor: (range) => store.cursor(range),
      close: async () => store.close(),
      batch: async (operations, options) => {
        this.#meet('write', path)
        await store.batch(operations, options)
        if (options.sync) this.#meet('sync', path)
      },
    }
  }

  #meet(act: 'write' | 'sync' | 'name', path: string): void {
    this.#actCount += 1
    if (this.#hasFailed) return
    const counts = this.#kind === 'sync' ? act === 'sync' : act !== 'sync'
    if (!counts) return
    this.#left -= 1
    if (this.#left > 0) return
    this.#hasFailed = true
    const code = this.#kind === 'no-space' ? 'no-space' : 'io'
    throw new StorageFault(code, `${this.#kind} at ${act} of ${path}`)
  }
}
