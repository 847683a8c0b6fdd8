/**
 * The basic table operators (source, filter, mapValues, toStream), with materialization and record caching.
 *
 * A table is materialized only if it has a store name, or if a downstream join or grouping needs lookups or old values.
 * `MaterializationPlan` collects those needs while the topology is built, and the operators read it when a task starts.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import {
  type Operator,
  type OperatorContext,
  outOfOrderReason,
  type RecordHandler,
} from '../operator.ts'
import { type Change, type ValueAndTimestamp, type StreamRecord } from '../record.ts'
import { identityOf } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TableStore } from '../stores/table-store.ts'
import { VersionedStore } from '../stores/versioned-store.ts'
import { requireSync } from '../topology-error.ts'
import { RecordSorter, sortedRow, type Sorting } from './record-sorter.ts'
import { type Expiry, withExpiry } from './row-expiry.ts'

/** Looks up a table's rows within a task, like `KTableValueGetter` in Kafka Streams. Each result is a copy. */
export interface ValueGetter<K, V> {
  readonly get: (key: K) => ValueAndTimestamp<V> | undefined
  /** Returns the row as of a timestamp. Only versioned tables support this. */
  readonly getAsOf: ((key: K, timeMs: number) => ValueAndTimestamp<V> | undefined) | undefined
}

type StoreOpener = Pick<OperatorContext<unknown, unknown>, 'open' | 'pastOf'>

/** Gives another operator access to a table's rows. That operator must be connected to `stores`. */
export interface ValueGetterSupplier<K, V> {
  readonly stores: () => readonly StoreSpec[]
  readonly open: (opener: StoreOpener) => ValueGetter<K, V>
}

export interface MaterializationPlan<K, V> {
  /** Returns the table's own store, or undefined if the table is not materialized. */
  readonly store: () => StoreSpec | undefined
  readonly sendsOld: () => boolean
  /**
   * Makes the table send old values with its changes, like `enableSendingOldValues` in Kafka Streams. A table that is
   * not materialized returns false, unless `mustMaterialize` is set, which materializes it.
   */
  readonly wantOld: (mustMaterialize: boolean) => boolean
  /** True for a versioned table, which also forwards out-of-order records, with `isLatest` set to false. */
  readonly isVersioned: boolean
  readonly view: () => ValueGetterSupplier<K, V>
}

/** Returns the table's store as a list, which is empty if the table is not materialized. */
export function storesOf(
  rows: Pick<MaterializationPlan<never, never>, 'store'>,
): readonly StoreSpec[] {
  const store = rows.store()
  return store === undefined ? [] : [store]
}

/** The specification of a store that can materialize a table. */
export type TableStoreSpec<K, V> = StoreSpec<TableStore<K, V> | VersionedStore<K, V>>

/** Returns the plan of a table that is materialized either from the start or once an operator needs its rows. */
export function materializablePlan<K, V>(options: {
  readonly rows: TableStoreSpec<K, V>
  readonly isMaterialized: boolean
  readonly isVersioned: boolean
}): MaterializationPlan<K, V> {
  let { isMaterialized } = options
  let sendsOld = false
  return {
    store: () => (isMaterialized ? options.rows : undefined),
    sendsOld: () => sendsOld,
    wantOld: (mustMaterialize) => {
      if (!isMaterialized && !mustMaterialize) return false
      isMaterialized = true
      sendsOld = true
      return true
    },
    isVersioned: options.isVersioned,
    view: () => {
      isMaterialized = true
      return storeView(options.rows)
    },
  }
}

function storeView<K, V>(rows: TableStoreSpec<K, V>): ValueGetterSupplier<K, V> {
  return {
    stores: () => [rows],
    open: ({ open, pastOf }) => {
      const store = open(rows)
      const past = pastOf(rows)
      const isVersioned = store instanceof VersionedStore
      return {
        get: (key) => store.read(key, past),
        getAsOf: isVersioned ? (key, timeMs) => store.readAsOf(key, timeMs, past) : undefined,
      }
    },
  }
}

/**
 * Returns the plan of a table that is derived row by row from `parent`. With `rows` it is materialized. Otherwise each
 * lookup recomputes the row.
 */
export function derivedPlan<K, V, V2>(
  parent: MaterializationPlan<K, V>,
  derive: (value: V, key: K) => V2 | undefined,
  rows: TableStoreSpec<K, V2> | undefined,
): MaterializationPlan<K, V2> {
  if (rows !== undefined)
    return materializablePlan({ rows, isMaterialized: true, isVersioned: false })
  let sendsOld = false
  return {
    store: () => undefined,
    sendsOld: () => sendsOld,
    wantOld: (mustMaterialize) => {
      if (parent.wantOld(mustMaterialize)) sendsOld = true
      return sendsOld
    },
    isVersioned: parent.isVersioned,
    view: () => derivedView(parent.view(), derive),
  }
}

function derivedView<K, V, V2>(
  parent: ValueGetterSupplier<K, V>,
  derive: (value: V, key: K) => V2 | undefined,
): ValueGetterSupplier<K, V2> {
  return {
    stores: parent.stores,
    open: (opener) => {
      const { get, getAsOf } = parent.open(opener)
      const derived = (
        key: K,
        row: ValueAndTimestamp<V> | undefined,
      ): ValueAndTimestamp<V2> | undefined => {
        const value = row === undefined ? undefined : derive(row.value, copyOf(key))
        return row === undefined || value === undefined
          ? undefined
          : { value, timestampMs: row.timestampMs }
      }
      return {
        get: (key) => derived(key, get(key)),
        getAsOf:
          getAsOf === undefined ? undefined : (key, timeMs) => derived(key, getAsOf(key, timeMs)),
      }
    },
  }
}

/** Emits a table's changes. If `needsOld` is true, the operator must supply each row's old value. */
export interface ChangeOutput<K, V> {
  readonly send: RecordHandler<K, Change<V>>
  readonly needsOld: boolean
}

/**
 * Creates a table's output. Without caching, changes are forwarded immediately. With caching, the last change of each
 * row is forwarded at the commit, in the order of the rows' last updates.
 */
export function changeOutput<K, V>(
  context: OperatorContext<K, Change<V>>,
  plan: Pick<MaterializationPlan<K, V>, 'sendsOld'>,
  key: Serde<K> | undefined,
): ChangeOutput<K, V> {
  const sendsOld = plan.sendsOld()
  if (!context.isCaching || key === undefined) return { send: context.forward, needsOld: sendsOld }
  let cached = new Map<unknown, StreamRecord<K, Change<V>>>()
  context.onCommit(() => {
    const records = cached
    cached = new Map()
    for (const record of records.values()) {
      const { value, old, isLatest } = record.value
      if (value === undefined && old === undefined) continue
      context.forward(sendsOld ? record : { ...record, value: { value, old: undefined, isLatest } })
    }
  })
  const send = (record: StreamRecord<K, Change<V>>): void => {
    const id = identityOf(key, record.key)
    const first = cached.get(id)
    cached.delete(id)
    const change = first === undefined ? record.value : { ...record.value, old: first.value.old }
    cached.set(id, { ...record, value: change })
  }
  return { send, needsOld: true }
}

/** Turns a stream of upserts and tombstones into a table. With `sorting`, each key keeps its newest record instead of its last. */
export function tableSource<K, V>(
  plan: MaterializationPlan<K, V>,
  key: Serde<K> | undefined,
  expiry?: Expiry<K>,
  sorting?: Sorting<K, V>,
): Operator<K | undefined, V | undefined, K, Change<V>> {
  return (context) => {
    const spec = plan.store()
    const store = spec === undefined ? undefined : context.open(spec as TableStoreSpec<K, V>) // the table's own store
    const isVersioned = store instanceof VersionedStore
    const output = changeOutput(context, plan, isVersioned || store === undefined ? undefined : key)
    const write: RecordHandler<K | undefined, V | undefined> = (record) => {
      const { key: row, value, timestampMs, headers } = record
      if (row === undefined) {
        context.drop('they have no key')
        return
      }
      // Such a row would make the rows of the present expire.
      if (isVersioned && context.isFuture(timestampMs - store.historyMs)) {
        context.drop('their timestamp is too far in the future')
        return
      }
      const old = store === undefined || !output.needsOld ? undefined : store.read(row)?.value
      const outcome = store?.put(row, value, timestampMs) ?? 'latest'
      if (outcome === 'expired') {
        context.drop('they arrived too late')
        return
      }
      if (!context.hasChildren) return
      const sent = store === undefined ? value : copyOf(value)
      const change = { value: sent, old, isLatest: outcome === 'latest' }
      output.send({ key: row, value: change, timestampMs, headers })
    }
    if (isVersioned) return write
    const sorter = RecordSorter.open(context, { sorting, input: undefined })
    const sorted = keepingNewest(context, sorter, store, write)
    if (expiry === undefined || store === undefined) return sorted
    return withExpiry(context, expiry, { store, write: sorted, remove: write })
  }
}

/**
 * With a sorter, skips a record that a newer one of its key has replaced. The history has only the times that no stored row
 * shows. A record is dropped if a forgotten deletion may have replaced it, so only a newer row can settle its replay.
 */
function keepingNewest<K, V>(
  { drop, replay }: Pick<OperatorContext<never, never>, 'drop' | 'replay'>,
  sorter: RecordSorter<K, V> | undefined,
  store: TableStore<K, V> | undefined,
  write: RecordHandler<K | undefined, V | undefined>,
): RecordHandler<K | undefined, V | undefined> {
  return (record) => {
    const { key, value, timestampMs } = record
    if (key !== undefined && (sorter !== undefined || replay() !== undefined)) {
      const row = sortedRow(key, store?.get(key))
      if (timestampMs < (sorter?.newestMs(row) ?? row.timestampMs)) {
        store?.putOlder(key, value, timestampMs)
        return
      }
      if (sorter?.accepts(row, timestampMs) !== true) {
        drop(outOfOrderReason, undefined, {})
        return
      }
      if (value === undefined || store === undefined) sorter.markDeleted(key, timestampMs)
    }
    write(record)
  }
}

/** Filters or maps a table. If old values are known, a filter omits the tombstone for a row that was already absent. */
export function deriveTable<K, V, V2>(options: {
  readonly parent: MaterializationPlan<K, V>
  readonly plan: MaterializationPlan<K, V2>
  readonly key: Serde<K> | undefined
  readonly derive: (value: V, key: K) => V2 | undefined
  readonly isFilter: boolean
}): Operator<K, Change<V>, K, Change<V2>> {
  const { parent, plan, derive } = options
  return (context) => {
    const spec = plan.store()
    const store = spec === undefined ? undefined : context.open(spec as TableStoreSpec<K, V2>) // the table's own store
    const output = changeOutput(context, plan, store === undefined ? undefined : options.key)
    const knowsOld = plan.sendsOld() || parent.sendsOld()
    const skipsAbsent = options.isFilter && !parent.isVersioned && knowsOld
    const derived = (value: V | undefined, key: K): V2 | undefined =>
      value === undefined ? undefined : requireSync(derive(value, copyOf(key)))
    return ({ key, value: change, timestampMs, headers }) => {
      const value = derived(change.value, key)
      let old: V2 | undefined
      if (output.needsOld || skipsAbsent) {
        old = store === undefined ? derived(change.old, key) : store.read(key)?.value
      }
      if (skipsAbsent && value === undefined && old === undefined) return
      store?.put(key, value, timestampMs, change.inputMs)
      const sent = output.needsOld ? old : undefined
      output.send({
        key,
        value: {
          value: store === undefined ? value : copyOf(value),
          old: sent,
          isLatest: change.isLatest,
          inputMs: change.inputMs,
        },
        timestampMs,
        headers,
      })
    }
  }
}

/** Converts a table's changes to records. A deletion becomes a tombstone. */
export function changesToRecords<K, V>(): Operator<K, Change<V>, K, V | undefined> {
  return ({ forward }) =>
    ({ key, value, timestampMs, headers }) => {
      forward({ key, value: value.value, timestampMs, headers })
    }
}
