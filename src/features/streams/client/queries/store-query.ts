/**
 * Runs an interactive query against the store of one task. Also encodes queries and results as JSON, so that they can
 * be sent between processes.
 */
import { compareBytes } from '../../../../base/bytes.ts'
import { type Windowed } from '../../../../base/serde.ts'
import { bytesFromText, textFromBytes } from '../../core/topology/stores/sort-key.ts'
import {
  type StoreRow,
  type StoreSerdes,
  type StoreSpec,
} from '../../core/topology/stores/store.ts'
import { type Task } from '../../core/topology/task.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type PlannedTask } from '../plan/task-plan.ts'
import { type TaskState } from '../state/task-state.ts'

/** A query for rows. Keys are serialized, and all ranges are inclusive. */
export interface StoreQuery {
  /** The key to look up. If absent, the query scans all keys, or those from `fromKey` to `toKey`. */
  readonly key?: Uint8Array
  readonly fromKey?: Uint8Array
  readonly toKey?: Uint8Array
  /** The range of window start times. */
  readonly fromMs: number
  readonly toMs: number
}

/** `expired` if the store no longer has any window of the query's range. */
export type FoundRows = readonly StoreRow[] | 'expired'

export function windowExpiredError(store: string, startMs: number): SluiceError {
  return new SluiceError(
    'WINDOW_EXPIRED',
    `the store ${store} no longer has the windows up to ${startMs}: read the results from an output topic, or raise its retentionMs to keep later ones longer`,
  )
}

/** A task whose stores can be queried. */
export interface QueryableTask {
  readonly task: Task
  readonly state: TaskState
}

/** A store that is not internal to its operator. */
export type QueryableStore = StoreSpec & { readonly serdes: StoreSerdes }

/**
 * Runs a query. A key lookup sees the current state, and a scan sees the last commit. Returns undefined if the task is
 * closed during the query.
 */
export async function findRows(
  holder: QueryableTask,
  spec: QueryableStore,
  query: StoreQuery,
): Promise<FoundRows | undefined> {
  try {
    return await rowsOf(holder, spec, query)
  } catch (cause) {
    if (cause instanceof StorageFault && cause.code === 'closed') return undefined
    throw cause
  }
}

async function rowsOf(
  { task, state }: QueryableTask,
  spec: QueryableStore,
  query: StoreQuery,
): Promise<FoundRows> {
  const store = task.openedStore(spec)
  const { key, fromKey, toKey } = query
  if (key !== undefined) {
    const rows = store?.find?.(spec.serdes.key.deserialize(key) as never, query) ?? []
    return rows.length === 0 && query.toMs < (store?.keptFromMs ?? -Infinity) ? 'expired' : rows
  }
  const found: StoreRow[] = []
  await state.visit(spec, (rowKey, value) => {
    for (const row of store?.readRow(rowKey, value) ?? []) {
      const bytes = keyBytes(spec, row)
      if (fromKey !== undefined && compareBytes(bytes, fromKey) < 0) continue
      if (toKey !== undefined && compareBytes(bytes, toKey) > 0) continue
      found.push(row)
    }
  })
  return found
}

/** Serializes a row's key, without its window. */
export function keyBytes(spec: QueryableStore, row: StoreRow): Uint8Array {
  const key = windowOf(spec, row)?.key ?? row.key
  return spec.serdes.key.serialize(key) ?? new Uint8Array(0)
}

/** Encodes a store name and a query as JSON. The last item, which release 0.5.0 omits, allows the response `expired`. */
export function encodeQuery(store: string, { key, fromKey, toKey, ...times }: StoreQuery): string {
  const texts = [key, fromKey, toKey].map((bytes) =>
    bytes === undefined ? null : textFromBytes(bytes),
  )
  return JSON.stringify([store, ...texts, times.fromMs, times.toMs, true])
}

function decodeQuery(text: string): {
  readonly store: string
  readonly query: StoreQuery
  readonly knowsExpired: boolean
} {
  type EncodedQuery = [string, string | null, string | null, string | null, number, number, true?]
  const [store, key, fromKey, toKey, fromMs, toMs, knowsExpired = false] = JSON.parse(
    text,
  ) as EncodedQuery // written by `encodeQuery`
  return {
    store,
    knowsExpired,
    query: {
      ...(key !== null && { key: bytesFromText(key) }),
      ...(fromKey !== null && { fromKey: bytesFromText(fromKey) }),
      ...(toKey !== null && { toKey: bytesFromText(toKey) }),
      fromMs,
      toMs,
    },
  }
}

/**
 * Runs an encoded query from another process and returns the encoded rows. Returns undefined if this process does not
 * have the task or its store.
 */
export async function serveQuery(
  holder: (QueryableTask & { readonly planned: Pick<PlannedTask, 'changelogs'> }) | undefined,
  text: string,
): Promise<string | undefined> {
  const { store, query, knowsExpired } = decodeQuery(text)
  const spec = [...(holder?.planned.changelogs.keys() ?? [])].find(({ name }) => name === store)
  if (holder === undefined || spec?.serdes === undefined) return undefined
  const queryable = spec as QueryableStore // checked above: the store has serdes
  const rows = await findRows(holder, queryable, query)
  if (rows === 'expired') return knowsExpired ? rows : '[]'
  return rows && encodeRows(queryable, rows)
}

type EncodedRow = [
  key: string,
  value: string,
  timestampMs: number | null,
  window?: [number, number],
]

function encodeRows(spec: QueryableStore, rows: readonly StoreRow[]): string {
  const encoded = rows.map((row): EncodedRow => {
    const value = spec.serdes.value.serialize(row.value) ?? new Uint8Array(0)
    const texts = [textFromBytes(keyBytes(spec, row)), textFromBytes(value)] as const
    const { timestampMs = null } = row
    const window = windowOf(spec, row)
    return [
      ...texts,
      timestampMs,
      ...(window ? [[window.startMs, window.endMs] as const] : []),
    ] as EncodedRow
  })
  return JSON.stringify(encoded)
}

export function decodeRows({ serdes }: QueryableStore, text: string): FoundRows {
  if (text === 'expired') return text
  return (JSON.parse(text) as EncodedRow[]).map(([keyText, value, timestampMs, window]) => {
    const key = serdes.key.deserialize(bytesFromText(keyText))
    return {
      key: window === undefined ? key : { key, startMs: window[0], endMs: window[1] },
      value: serdes.value.deserialize(bytesFromText(value)),
      timestampMs: timestampMs ?? undefined,
    }
  })
}

/**
 * Returns a row's windowed key, or undefined for an unwindowed store. Among queryable stores, only window stores have a
 * retention.
 */
function windowOf(
  { retentionMs }: QueryableStore,
  { key }: StoreRow,
): Windowed<unknown> | undefined {
  return retentionMs === undefined ? undefined : (key as Windowed<unknown>)
}
