/**
 * The primary-key table-table join. When a row of one table changes, the operator looks up the row of the other table
 * and emits the change to the joined row.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type Change, type ValueAndTimestamp } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { requireSync } from '../topology-error.ts'
import {
  changeOutput,
  materializablePlan,
  type ValueGetter,
  type MaterializationPlan,
  type TableStoreSpec,
  type ValueGetterSupplier,
} from './table.ts'

/** One side of the join. If `keepsUnmatched` is true, its rows appear in the result even without a match. */
export interface JoinSide<K, V> {
  readonly plan: MaterializationPlan<K, V>
  readonly view: ValueGetterSupplier<K, V>
  readonly keepsUnmatched: boolean
}

export type TableJoiner<K, V1, V2, V> = (
  left: V1 | undefined,
  right: V2 | undefined,
  key: K,
) => V | undefined

/** Handles the changes of one side. `joiner` takes this side's value first. */
export function joinTable<K, V1, V2, V>(
  side: Pick<JoinSide<K, V1>, 'plan' | 'keepsUnmatched'>,
  other: Pick<JoinSide<K, V2>, 'plan' | 'view' | 'keepsUnmatched'>,
  joiner: TableJoiner<K, V1, V2, V>,
  joined: Pick<MaterializationPlan<K, V>, 'sendsOld' | 'store'>,
): Operator<K, Change<V1>, K, Change<V>> {
  return (context) => {
    const { get } = other.view.open(context)
    const needsOld = joined.sendsOld() || context.isCaching
    const spec = joined.store()
    const rows = spec === undefined ? undefined : context.open(spec as TableStoreSpec<K, V>) // the joined table's own store
    const join = (value: V1 | undefined, otherValue: V2 | undefined, key: K): V | undefined => {
      const hasResult =
        (value !== undefined || other.keepsUnmatched) &&
        (otherValue !== undefined || side.keepsUnmatched) &&
        (value !== undefined || otherValue !== undefined)
      return hasResult ? requireSync(joiner(value, otherValue, copyOf(key))) : undefined
    }
    return ({ key, value: change, timestampMs, headers }) => {
      if (side.plan.isVersioned && !change.isLatest) {
        context.drop()
        return
      }
      const row = get(key)
      if (row === undefined && change.value !== undefined) context.misses?.count()
      // Without a match, a joined row exists only if this side keeps unmatched rows.
      if (row === undefined && !side.keepsUnmatched) {
        // Both sides may derive from one deleted row. Neither then finds the other's row, and the joined row would
        // remain.
        if (change.value !== undefined || rows?.read(key) === undefined) return
        const value = { value: undefined, old: undefined, isLatest: change.isLatest }
        context.forward({ key, value, timestampMs, headers })
        return
      }
      if (row === undefined && change.value === undefined && change.old === undefined) return
      const value = join(change.value, needsOld ? copyOf(row?.value) : row?.value, key)
      const old = needsOld ? join(change.old, row?.value, key) : undefined
      context.forward({
        key,
        value: { value, old, isLatest: change.isLatest, inputMs: change.inputMs ?? timestampMs },
        timestampMs: row === undefined ? timestampMs : Math.max(timestampMs, row.timestampMs),
        headers,
      })
    }
  }
}

/** Merges the changes from both sides, and stores the joined rows if the table is materialized. */
export function joinedTable<K, V>(
  plan: MaterializationPlan<K, V>,
  key: Serde<K> | undefined,
): Operator<K, Change<V>, K, Change<V>> {
  return (context) => {
    const spec = plan.store()
    const store = spec === undefined ? undefined : context.open(spec as TableStoreSpec<K, V>) // the joined table's own store
    const output = changeOutput(context, plan, store === undefined ? undefined : key)
    return (record) => {
      if (store === undefined) {
        output.send(record)
        return
      }
      const { value, isLatest, inputMs } = record.value
      // Take the old value from the store, which has the row last emitted. When one record changes both sides, the old
      // value that each side computes may never have been emitted.
      const old = output.needsOld ? store.read(record.key)?.value : undefined
      store.put(record.key, value, record.timestampMs, inputMs)
      output.send({ ...record, value: { value: copyOf(value), old, isLatest, inputMs } })
    }
  }
}

/** Returns the plan of a joined table. Without a store, each lookup recomputes the join. */
export function joinedPlan<K, V1, V2, V>(
  left: JoinSide<K, V1>,
  right: JoinSide<K, V2>,
  joiner: TableJoiner<K, V1, V2, V>,
  rows: TableStoreSpec<K, V> | undefined,
): MaterializationPlan<K, V> {
  const materialized =
    rows && materializablePlan({ rows, isMaterialized: true, isVersioned: false })
  let sendsOld = false
  return {
    store: () => rows,
    sendsOld: () => sendsOld,
    wantOld: () => {
      left.plan.wantOld(true)
      right.plan.wantOld(true)
      sendsOld = true
      return true
    },
    isVersioned: false,
    view: () => materialized?.view() ?? joinedView(left, right, joiner),
  }
}

function joinedView<K, V1, V2, V>(
  left: JoinSide<K, V1>,
  right: JoinSide<K, V2>,
  joiner: TableJoiner<K, V1, V2, V>,
): ValueGetterSupplier<K, V> {
  const stores = (): readonly StoreSpec[] => [...left.view.stores(), ...right.view.stores()]
  const open: ValueGetterSupplier<K, V>['open'] = (opener) => {
    const leftRows: ValueGetter<K, V1> = left.view.open(opener)
    const rightRows: ValueGetter<K, V2> = right.view.open(opener)
    const get = (key: K): ValueAndTimestamp<V> | undefined => {
      const one = leftRows.get(key)
      const other = rightRows.get(key)
      if (
        (one === undefined && !right.keepsUnmatched) ||
        (other === undefined && !left.keepsUnmatched)
      ) {
        return undefined
      }
      if (one === undefined && other === undefined) return undefined
      const value = joiner(one?.value, other?.value, copyOf(key))
      const timestampMs = Math.max(one?.timestampMs ?? 0, other?.timestampMs ?? 0)
      return value === undefined ? undefined : { value, timestampMs }
    }
    return { get, getAsOf: undefined }
  }
  return { stores, open }
}
