/**
 * Interactive queries. Routes each query to the tasks that own the store, whether they run in this process or in
 * another one.
 */
import { sortingFields } from '../../../../base/json-key.ts'
import { compareBytes } from '../../../../base/bytes.ts'
import { partitionOfKey } from '../../../../client/core/murmur2.ts'
import { type StoreRow, type StoreSpec } from '../../core/topology/stores/store.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'
import {
  findRows,
  keyBytes,
  type QueryableStore,
  decodeRows,
  type QueryableTask,
  type StoreQuery,
  encodeQuery,
  type FoundRows,
  windowExpiredError,
} from './store-query.ts'
import { type PlannedTask } from '../plan/task-plan.ts'

/**
 * A read-only view of a state store, for interactive queries. Results are copies. A query to
 * another process takes a few milliseconds, and rejects with `REQUEST_TIMED_OUT` if no process runs
 * the task for ten seconds. `RowKey` is `Windowed<K>` in a window store.
 */
export interface StoreView<K, V, RowKey = K> {
  /**
   * Returns the value of a key, or `undefined`. For a window store, also pass the window start. Rejects with
   * `WINDOW_EXPIRED` if that window is past the store's retention.
   */
  readonly get: (key: K, windowStartMs?: number) => Promise<V | undefined>
  /**
   * Returns a key's windows that start between `fromMs` and `toMs`, inclusive, oldest first. Expired ones are
   * omitted, and it rejects with `WINDOW_EXPIRED` if the whole range has expired.
   */
  readonly windows: (
    key: K,
    fromMs: number,
    toMs: number,
  ) => Promise<readonly StoreRow<RowKey, V>[]>
  /** Returns the rows from `from` to `to`, inclusive, in serialized key order, as of the last commit. */
  readonly range: (from: K, to: K) => Promise<readonly StoreRow<RowKey, V>[]>
  /** Returns all rows as of the last commit. */
  readonly all: () => Promise<readonly StoreRow<RowKey, V>[]>
}

/** Locates the tasks of an application. */
export interface TaskLocator {
  readonly planned: () => readonly PlannedTask[]
  readonly hasUnsortedKeys: () => boolean
  /** Returns the task with this index in the plan, if it runs in this process. */
  readonly localTask: (task: number) => QueryableTask | undefined
  /** Returns the global tables, which every process has. */
  readonly globals: () => QueryableTask | undefined
  readonly queryRemote: (task: number, query: string) => Promise<string>
}

const anyTime = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER }
/** The maximum number of tasks that are queried concurrently. */
const concurrentQueryMax = 16

export function createStoreView(
  store: StoreSpec,
  locator: TaskLocator,
): StoreView<unknown, unknown> {
  if (!isQueryable(store)) {
    throw new TopologyError(
      `the store ${store.name} is internal to its operator and cannot be queried`,
    )
  }
  const sorting = sortingFields(store.serdes.key)
  const bytesOf = (key: unknown): Uint8Array => {
    const isSorted =
      !locator.hasUnsortedKeys() || locator.globals()?.task.openedStore(store) !== undefined
    return (isSorted ? sorting : store.serdes.key).serialize(key) ?? new Uint8Array(0)
  }
  const find = async (query: StoreQuery): Promise<readonly StoreRow[]> =>
    findEverywhere(store, locator, query)
  return {
    get: async (key, windowStartMs) => {
      if (store.retentionMs !== undefined && windowStartMs === undefined) {
        const message = `the store ${store.name} has windows: call get(key, windowStartMs) or windows(key, fromMs, toMs)`
        throw new SluiceError('INVALID_ARGUMENT', message)
      }
      const time =
        windowStartMs === undefined ? anyTime : { fromMs: windowStartMs, toMs: windowStartMs }
      const rows = await find({ key: bytesOf(key), ...time })
      return rows[0]?.value
    },
    windows: async (key, fromMs, toMs) => find({ key: bytesOf(key), fromMs, toMs }),
    range: async (from, to) => {
      const rows = await find({ fromKey: bytesOf(from), toKey: bytesOf(to), ...anyTime })
      return rows.toSorted((one, other) =>
        compareBytes(keyBytes(store, one), keyBytes(store, other)),
      )
    },
    all: async () => find(anyTime),
  }
}

function isQueryable(store: StoreSpec): store is QueryableStore {
  return store.serdes !== undefined
}

async function findEverywhere(
  store: QueryableStore,
  locator: TaskLocator,
  query: StoreQuery,
): Promise<readonly StoreRow[]> {
  const rowsOf = (found: readonly FoundRows[]): readonly StoreRow[] =>
    found.flatMap((rows) => (rows === 'expired' ? [] : rows))
  const globals = locator.globals()
  if (globals?.task.openedStore(store) !== undefined)
    return rowsOf([(await findRows(globals, store, query)) ?? []])
  const owners = [...locator.planned().entries()].filter(([, { changelogs }]) =>
    changelogs.has(store),
  )
  const findIn = async (tasks: typeof owners): Promise<readonly FoundRows[]> =>
    mapBounded(concurrentQueryMax, tasks, async ([task]) => {
      const holder = locator.localTask(task)
      const rows = holder && (await findRows(holder, store, query))
      return (
        rows ?? decodeRows(store, await locator.queryRemote(task, encodeQuery(store.name, query)))
      )
    })
  const { key } = query
  if (key === undefined) return rowsOf(await findIn(owners))
  // Try the key's default partition first. A source topic may have been written with a custom partitioner.
  const likely = owners.filter(
    ([, { partition }]) => partition === partitionOfKey(key, owners.length),
  )
  const found = await findIn(likely)
  const isRepartitioned = owners.some(([, { topics }]) =>
    topics.some(({ name, fullName }) => name !== fullName),
  )
  const others = isRepartitioned ? [] : owners.filter((one) => !likely.includes(one))
  const rows = rowsOf(rowsOf(found).length > 0 ? found : await findIn(others))
  if (rows.length === 0 && found.includes('expired'))
    throw windowExpiredError(store.name, query.toMs)
  return rows
}
