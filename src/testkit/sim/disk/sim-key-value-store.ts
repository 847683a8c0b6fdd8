/**
 * The key-value port of one simulated process, backed by the databases on its machine's disk. Batches complete in call
 * order, because LevelDB has a single log.
 */
import { StorageFault } from '../../../ports/fault.ts'
import {
  type KeyRange,
  type KeyValueCursor,
  type KeyValueEntry,
  type KeyValueOperation,
  type KeyValueStore,
  type KeyValueStores,
  type OpenStoreOptions,
} from '../../../ports/key-value-store.ts'
import {
  type BatchOutcome,
  lowerBound,
  sortKeyOf,
  type SimRow,
  SimDatabase,
} from './sim-database.ts'
import { parentOf, type SimDisk } from './sim-disk.ts'
import { type SimProcess } from '../runtime/sim-process.ts'

interface DiskAccess {
  readonly disk: SimDisk
  readonly process: SimProcess
}

export function simKeyValueStores(disk: SimDisk, process: SimProcess): KeyValueStores {
  const access = { disk, process }
  return {
    open: async (path, options) =>
      new Promise((resolve, reject) => {
        process.after(disk.latencyMs('sync'), () => {
          try {
            resolve(openStore(access, path, options))
          } catch (cause) {
            reject(cause instanceof Error ? cause : new Error(String(cause)))
          }
        })
      }),
  }
}

function openStore(
  access: DiskAccess,
  path: string,
  { create, replace = false }: OpenStoreOptions,
): KeyValueStore {
  const { disk, process } = access
  disk.faults.throwIfDue('open', path)
  const entry = disk.find(path)
  if (create) {
    if (entry?.type === 'database' && !replace)
      throw new StorageFault('exists', `${path} is a database already`)
    if (!disk.hasSpace(0, path))
      throw new StorageFault('no-space', `no space for a database at ${path}`)
    const database = new SimDatabase()
    disk.change([parentOf(path)], (names) => names.set(path, { type: 'database', database }))
    disk.lock(path, process)
    return new SimKeyValueStore(access, path, database)
  }
  if (entry?.type !== 'database') throw new StorageFault('not-found', `no database at ${path}`)
  if (!disk.lock(path, process)) throw new StorageFault('locked', `${path} is open elsewhere`)
  entry.database.recover(disk.random)
  return new SimKeyValueStore(access, path, entry.database)
}

class SimKeyValueStore implements KeyValueStore {
  readonly #access: DiskAccess
  readonly #path: string
  readonly #database: SimDatabase
  #isClosed = false
  #busyUntilMs = 0

  constructor(access: DiskAccess, path: string, database: SimDatabase) {
    this.#access = access
    this.#path = path
    this.#database = database
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#withLatency('read', () => this.#read(key))
  }

  getNow(key: Uint8Array): Uint8Array | undefined {
    this.#assertOpen()
    return this.#read(key)
  }

  async batch(
    operations: readonly KeyValueOperation[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const { outcome, code } = this.#outcomeOf(operations, options.sync)
    if (this.#database.rejectsWrites)
      throw new StorageFault('io', `${this.#path} rejects writes after a failed sync`)
    this.#assertOpen()
    const batch = this.#database.begin(operations)
    await this.#inOrder(options.sync ? 'sync' : 'write', () => {
      this.#database.finish(batch, { isSynced: options.sync, outcome })
      if (code !== undefined)
        throw new StorageFault(code, `injected ${code} on a batch of ${this.#path}`)
    })
  }

  async scan(range: KeyRange, countMax: number): Promise<readonly KeyValueEntry[]> {
    return this.#withLatency('read', () => slice(this.#database.rows, range).slice(0, countMax))
  }

  cursor(range: KeyRange): KeyValueCursor {
    this.#assertOpen()
    const snapshot = slice(this.#database.rows, range)
    let at = 0
    let isClosed = false
    return {
      next: async (countMax) =>
        this.#withLatency('read', () => {
          if (isClosed) throw new StorageFault('closed', `a cursor of ${this.#path} is closed`)
          const part = snapshot.slice(at, at + countMax)
          at += part.length
          return part
        }),
      close: async () => {
        isClosed = true
        return Promise.resolve()
      },
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    await this.#inOrder('write', () => {
      this.#isClosed = true
      this.#access.disk.unlock(this.#path, this.#access.process)
    })
  }

  #read(key: Uint8Array): Uint8Array | undefined {
    const sortKey = sortKeyOf(key)
    const row = this.#database.rows[lowerBound(this.#database.rows, sortKey)]
    return row?.sortKey === sortKey ? row.entry.value.slice() : undefined
  }

  #outcomeOf(
    operations: readonly KeyValueOperation[],
    isSynced: boolean,
  ): { readonly outcome: BatchOutcome; readonly code: StorageFault['code'] | undefined } {
    const { faults } = this.#access.disk
    const written = faults.check('write', this.#path)
    const synced = isSynced ? faults.check('sync', this.#path) : undefined
    const bytes = operations.reduce((sum, operation) => sum + operation.key.length + 64, 0)
    if (written !== undefined || !this.#access.disk.hasSpace(bytes, this.#path))
      return { outcome: 'append-fails', code: written ?? 'no-space' }
    return { outcome: synced === undefined ? 'good' : 'sync-fails', code: synced }
  }

  async #withLatency<T>(kind: 'read' | 'write' | 'sync', work: () => T): Promise<T> {
    this.#assertOpen()
    return this.#after(this.#access.disk.latencyMs(kind), () => {
      if (kind === 'read') this.#access.disk.faults.throwIfDue('read', this.#path)
      return work()
    })
  }

  async #inOrder<T>(kind: 'write' | 'sync', work: () => T): Promise<T> {
    this.#assertOpen()
    const nowMs = this.#access.process.scheduler.nowMs()
    this.#busyUntilMs =
      Math.max(this.#busyUntilMs, nowMs) + this.#access.disk.latencyMs(kind, this.#path)
    return this.#after(this.#busyUntilMs - nowMs, work, this.#path)
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageFault('closed', `${this.#path} is closed`)
  }

  async #after<T>(delayMs: number, work: () => T, path = ''): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#access.disk.complete(this.#access.process, path, delayMs, () => {
        try {
          resolve(work())
        } catch (cause) {
          reject(cause instanceof Error ? cause : new Error(String(cause)))
        }
      })
    })
  }
}

function slice(rows: readonly SimRow[], range: KeyRange): readonly KeyValueEntry[] {
  const from = lowerBound(rows, sortKeyOf(range.from))
  const to = lowerBound(rows, sortKeyOf(range.to))
  const entries = rows
    .slice(from, Math.max(from, to))
    .map(({ entry }) => ({ key: entry.key.slice(), value: entry.value.slice() }))
  return range.reverse === true ? entries.reverse() : entries
}
