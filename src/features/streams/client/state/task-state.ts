/**
 * `TaskState`, the storage behind a task's stores, and its in-memory implementation. `disk-state.ts` has the persistent
 * one.
 */
import { MemoryRows, type Rows } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { type KeyRange } from '../../../../ports/key-value-store.ts'

export type RowVisitor = (key: Uint8Array, value: Uint8Array) => void

/** The rows of one store. Expired rows are deleted one by one, because each needs a tombstone in the changelog. */
export type StoredRows = Omit<Rows, 'deleteRange'>

/** Some of the keys in a range. */
export interface FoundKeys {
  readonly keys: readonly Uint8Array[]
  /** Where to search next, once these keys are deleted. Undefined if the range has no others. */
  readonly next: Uint8Array | undefined
}

/** The rows and checkpoints of one task's stores. */
export interface TaskState {
  readonly rows: (store: StoreSpec) => StoredRows
  /** Finds about `countMax` rows in a range that has no uncommitted rows. */
  readonly findKeys: (store: StoreSpec, range: KeyRange, countMax: number) => Promise<FoundKeys>
  /** Returns the changelog offset up to which the rows are complete, or undefined if there is no checkpoint. */
  readonly checkpoint: (store: StoreSpec) => number | undefined
  /** The wall-clock time as of which the oldest checkpoint is complete; Infinity without one. */
  readonly checkpointAtMs: number
  /** Returns the format of the store that saved the rows. Undefined if there are none or no format was recorded. */
  readonly storedFormat: (store: StoreSpec) => string | undefined
  /**
   * Marks the rows written so far as committed. With `ends`, it also records a checkpoint: the rows include the
   * changelogs up to these offsets, and so every record written before `completeAtMs` (default: now).
   */
  readonly save: (ends?: ReadonlyMap<StoreSpec, number>, completeAtMs?: number) => Promise<void>
  /** Call this after restoration has finished and before the task opens its stores. */
  readonly prepare: () => Promise<void>
  /** True if the rows exceed their memory budget. `save` frees the memory. */
  readonly isFull: () => boolean
  /** Calls `visitor` for every row of a store, for interactive queries. */
  readonly visit: (store: StoreSpec, visitor: RowVisitor) => Promise<void>
  readonly close: () => Promise<void>
}

export interface MemoryState extends TaskState {
  readonly rows: (store: StoreSpec) => MemoryRows
}

/** Returns in-memory state, which is lost when the task closes. */
export function memoryState(stores: readonly StoreSpec[]): MemoryState {
  const all = new Map(stores.map((store) => [store, new MemoryRows()]))
  const rowsOf = (store: StoreSpec): MemoryRows => all.get(store) ?? new MemoryRows()
  return {
    rows: rowsOf,
    findKeys: async (store, { from, to }, countMax) => {
      const keys = rowsOf(store).keysIn(from, to, countMax)
      return Promise.resolve({ keys, next: keys.length < countMax ? undefined : from })
    },
    checkpoint: () => undefined,
    checkpointAtMs: Infinity,
    storedFormat: () => undefined,
    save: async () => Promise.resolve(),
    prepare: async () => Promise.resolve(),
    isFull: () => false,
    visit: async (store, visitor) => {
      for (const [key, value] of rowsOf(store).entries()) visitor(key, value)
      return Promise.resolve()
    },
    close: async () => Promise.resolve(),
  }
}
