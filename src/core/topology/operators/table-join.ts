/**
 * The primary-key table-table join. When a row of one table changes, the operator looks up the row of the other table
 * and emits the change to the joined row.
 */
import { copyOf } from '../../../base/copy-of.ts'
import { type Serde } from '../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type Change, type Stamped } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { atOnce } from '../topology-error.ts'
import {
  changeOutput,
  keepingPlan,
  type Lookup,
  type TablePlan,
  type TableRows,
  type TableView,
} from './table.ts'

/** One side of the join. If `keepsUnmatched` is true, its rows appear in the result even without a match. */
export interface JoinSide<K, V> {
  readonly plan: TablePlan<K, V>
  readonly view: TableView<K, V>
  readonly isWanted: boolean
}

export type TableJoiner<K, V1, V2, V> = (
  left: V1 | undefined,
  right: V2 | undefined,
  key: K,
) => V | undefined

/** Handles the changes of one side. `joiner` takes this side's value first. */
export function joinTable<K, V1, V2, V>(
  side: Pick<JoinSide<K, V1>, 'plan' | 'isWanted'>,
  other: Pick<JoinSide<K, V2>, 'plan' | 'view' | 'isWanted'>,
  joiner: TableJoiner<K, V1, V2, V>,
  joined: Pick<TablePlan<K, V>, 'sendsOld' | 'store'>,
): Operator<K, Change<V1>, K, Change<V>> {
  return (context) => {
    const { get } = other.view.open(context)
    const needsOld = joined.sendsOld() || context.isCaching
    const spec = joined.store()
    const rows = spec === undefined ? undefined : context.open(spec as TableRows<K, V>) // the joined table's own store
    const join = (value: V1 | undefined, partner: V2 | undefined, key: K): V | undefined => {
      const isShown =
        (value !== undefined || other.isWanted) &&
        (partner !== undefined || side.isWanted) &&
        (value !== undefined || partner !== undefined)
      return isShown ? atOnce(joiner(value, partner, copyOf(key))) : undefined
    }
    return ({ key, value: change, timestampMs, headers }) => {
      if (side.plan.isVersioned && !change.isLatest) {
        context.drop()
        return
      }
      const row = get(key)
      // Without a match, a joined row exists only if this side keeps unmatched rows.
      if (row === undefined && !side.isWanted) {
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
        value: { value, old, isLatest: change.isLatest },
        timestampMs: row === undefined ? timestampMs : Math.max(timestampMs, row.timestampMs),
        headers,
      })
    }
  }
}

/** Merges the changes from both sides, and stores the joined rows if the table is materialized. */
export function joinedTable<K, V>(
  plan: TablePlan<K, V>,
  key: Serde<K> | undefined,
): Operator<K, Change<V>, K, Change<V>> {
  return (context) => {
    const spec = plan.store()
    const store = spec === undefined ? undefined : context.open(spec as TableRows<K, V>) // the joined table's own store
    const output = changeOutput(context, plan, store === undefined ? undefined : key)
    return (record) => {
      if (store === undefined) {
        output.send(record)
        return
      }
      const { value, isLatest } = record.value
      // Take the old value from the store, which has the row last emitted. When one record changes both sides, the old
      // value that each side computes may never have been emitted.
      const old = output.needsOld ? store.read(record.key)?.value : undefined
      store.put(record.key, value, record.timestampMs)
      output.send({ ...record, value: { value: copyOf(value), old, isLatest } })
    }
  }
}

/** Returns the plan of a joined table. Without a store, each lookup recomputes the join. */
export function joinedPlan<K, V1, V2, V>(
  left: JoinSide<K, V1>,
  right: JoinSide<K, V2>,
  joiner: TableJoiner<K, V1, V2, V>,
  rows: TableRows<K, V> | undefined,
): TablePlan<K, V> {
  const kept = rows && keepingPlan({ rows, isKept: true, isVersioned: false })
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
    view: () => kept?.view() ?? joinedView(left, right, joiner),
  }
}

function joinedView<K, V1, V2, V>(
  left: JoinSide<K, V1>,
  right: JoinSide<K, V2>,
  joiner: TableJoiner<K, V1, V2, V>,
): TableView<K, V> {
  const stores = (): readonly StoreSpec[] => [...left.view.stores(), ...right.view.stores()]
  const open: TableView<K, V>['open'] = (opener) => {
    const leftRows: Lookup<K, V1> = left.view.open(opener)
    const rightRows: Lookup<K, V2> = right.view.open(opener)
    const get = (key: K): Stamped<V> | undefined => {
      const one = leftRows.get(key)
      const other = rightRows.get(key)
      if ((one === undefined && !right.isWanted) || (other === undefined && !left.isWanted)) {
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
