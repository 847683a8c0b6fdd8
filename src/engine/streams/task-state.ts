/** Keeps the rows of a task's stores: in memory, or in a database of the task (`disk-state.ts`). */
import { MemoryRows, type Rows } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'

export type RowVisitor = (key: Uint8Array, value: Uint8Array) => void

/** The stores of one task. */
export interface TaskState {
  readonly rows: (store: StoreSpec) => Rows
  /** The offset up to which the rows include the changelog; undefined: they include none of it. */
  readonly checkpoint: (store: StoreSpec) => number | undefined
  /** The wall-clock time as of which the oldest checkpoint is complete; Infinity without one. */
  readonly checkpointAtMs: number
  /** The kind of data in the store that saved the rows; undefined when there are none, or nobody said it. */
  readonly held: (store: StoreSpec) => string | undefined
  /**
   * Marks the rows that were put as committed. With `ends`, they include the changelogs up to these offsets, and so
   * every record written before `completeAtMs` (default: now).
   */
  readonly save: (ends?: ReadonlyMap<StoreSpec, number>, completeAtMs?: number) => Promise<void>
  /** To be called after the last row was restored and before the task opens its stores. */
  readonly prepare: () => Promise<void>
  /** True when the rows take more memory than they may: `save` frees it. */
  readonly isFull: () => boolean
  /** Calls `each` with all rows of a store, for queries. */
  readonly visit: (store: StoreSpec, each: RowVisitor) => Promise<void>
  readonly close: () => Promise<void>
}

/** Stores in memory, which end with the process. */
export function memoryState(stores: readonly StoreSpec[]): TaskState {
  const all = new Map(stores.map((store) => [store, new MemoryRows()]))
  const rowsOf = (store: StoreSpec): MemoryRows => all.get(store) ?? new MemoryRows()
  return {
    rows: rowsOf,
    checkpoint: () => undefined,
    checkpointAtMs: Infinity,
    held: () => undefined,
    save: async () => Promise.resolve(),
    prepare: async () => Promise.resolve(),
    isFull: () => false,
    visit: async (store, each) => {
      for (const [key, value] of rowsOf(store).entries()) each(key, value)
      return Promise.resolve()
    },
    close: async () => Promise.resolve(),
  }
}
