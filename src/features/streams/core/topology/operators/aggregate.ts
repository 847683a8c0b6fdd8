/**
 * The unwindowed aggregation operator (`KStreamAggregate` in Kafka Streams), and the types that all aggregations share.
 * Each key has one row, which holds its aggregate.
 */
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import {
  type Operator,
  type OperatorContext,
  outOfOrderReason,
  type RecordHandler,
} from '../operator.ts'
import { type Change, type Present, type StreamRecord } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TableStore } from '../stores/table-store.ts'
import { requireSync } from '../topology-error.ts'
import { RecordSorter, sortedRow, type Sorting } from './record-sorter.ts'
import { type Expiry, withExpiry } from './row-expiry.ts'
import { changeOutput, type ChangeOutput, type MaterializationPlan } from './table.ts'

/**
 * The functions of an aggregation. The state is `undefined` before the first value. Returning `undefined` deletes the
 * row.
 */
export interface Aggregation<K, V, A> {
  readonly add: (state: A | undefined, value: V, key: K) => A | undefined
  /** Merges the aggregates of two sessions. `state` belongs to the earlier session. */
  readonly merge: (state: A | undefined, other: A, key: K) => A | undefined
}

export const counting: Aggregation<unknown, unknown, number> = {
  add: (state = 0) => state + 1,
  merge: (state = 0, other) => state + other,
}

/** Returns an aggregation whose state has the type of the values. The first value becomes the initial state. */
export function reducing<K, V>(
  reducer: (state: Present<V>, value: V, key: K) => V,
): Aggregation<K, V, Present<V>> {
  const reduce = (state: Present<V> | undefined, value: V, key: K): Present<V> | undefined => {
    const result = state === undefined ? value : requireSync(reducer(state, value, copyOf(key)))
    return result as Present<V> | undefined // both types allow the same values
  }
  return { add: reduce, merge: reduce }
}

export function aggregating<K, V, A>(
  initializer: () => A,
  add: (state: A, value: V, key: K) => A | undefined,
  merge: (state: A, other: A, key: K) => A | undefined = (_, other) => other,
): Aggregation<K, V, A> {
  return {
    add: (state = copyOf(initializer()), value, key) => requireSync(add(state, value, copyOf(key))),
    merge: (state = copyOf(initializer()), other, key) =>
      requireSync(merge(state, other, copyOf(key))),
  }
}

/** The configuration that all aggregation operators share. */
export interface AggregateConfig<K, V, A, S extends StoreSpec> {
  readonly store: S
  readonly plan: Pick<MaterializationPlan<unknown, unknown>, 'sendsOld'>
  readonly value: Serde<A>
  readonly aggregation: Aggregation<K, V, A>
  /** The index among the inputs of a cogroup, which share one store. Undefined outside a cogroup. */
  readonly input: number | undefined
  /** Undefined if the order of the records does not matter. */
  readonly sorting: Sorting<K, A> | undefined
}

/** Aggregates a stream by key. Records without a key or value are dropped. */
export function aggregate<K, V, A>(
  config: AggregateConfig<K, V, A, StoreSpec<TableStore<K, A>>> & {
    readonly key: Serde<K>
    readonly expiry: Expiry<K> | undefined
  },
): Operator<K | undefined, V, K, Change<A>> {
  return (context) => {
    const store = context.open(config.store)
    const output = aggregateOutput(context, config, config.key)
    const { add } = config.aggregation
    const sorter = RecordSorter.open(context, config)
    const write: RecordHandler<K | undefined, V> = (record) => {
      const { key, value, timestampMs, headers } = record
      if (key === undefined || value === undefined) {
        context.drop(key === undefined ? 'they have no key' : 'they have no value')
        return
      }
      const row = store.get(key)
      const old = row?.value
      let rowMs = row === undefined ? timestampMs : Math.max(row.timestampMs, timestampMs)
      let updateMs = rowMs
      let state = output.forUpdate(old)
      if (sorter === undefined) state = add(state, value, key)
      else {
        const sorted = sortedRow(key, row)
        if (!sorter.accepts(sorted, timestampMs)) {
          context.drop(outOfOrderReason, undefined, {})
          return
        }
        const retry = (): void => {
          handler(record)
        }
        if (sorter.defer(sorted, value, timestampMs, retry)) return
        rowMs = Math.max(rowMs, sorter.recordMs(sorted))
        updateMs = Math.max(rowMs, sorter.updatedMs(sorted))
        state = sorter.add(sorted, state, value, timestampMs)
      }
      store.put(key, state, rowMs, timestampMs)
      output.send({
        key,
        value: {
          value: output.forEmit(state),
          old: output.needsOld ? old : undefined,
          isLatest: true,
          inputMs: timestampMs,
        },
        timestampMs: updateMs,
        headers,
      })
    }
    const remove = (tombstone: StreamRecord<K, undefined>): void => {
      const row = store.get(tombstone.key)
      const old = output.needsOld ? row?.value : undefined
      sorter?.expire(sortedRow(tombstone.key, row), tombstone.timestampMs)
      store.put(tombstone.key, undefined, tombstone.timestampMs)
      output.send({ ...tombstone, value: { value: undefined, old, isLatest: true } })
    }
    const { expiry } = config
    const handler = expiry ? withExpiry(context, expiry, { store, write, remove }) : write
    return handler
  }
}

/**
 * The output of an aggregation. It copies aggregates where needed, so that user functions never share one with the
 * store.
 */
export interface AggregateOutput<K, A> extends ChangeOutput<K, A> {
  /**
   * Returns the aggregate to pass to the aggregator. This is normally the stored object, so that a growing list is not
   * copied per record. It is a copy if the old value is emitted too, or must survive an aggregator that throws.
   */
  readonly forUpdate: (state: A | undefined) => A | undefined
  /** Returns the aggregate to forward: a copy, because the original stays in the store. */
  readonly forEmit: (state: A | undefined) => A | undefined
}

/**
 * Creates the output of an aggregation. A cogroup input forwards changes immediately, because the table that the inputs
 * share does the caching for all of them.
 */
export function aggregateOutput<K, A>(
  context: OperatorContext<K, Change<A>>,
  config: {
    readonly plan: Pick<MaterializationPlan<unknown, unknown>, 'sendsOld'>
    readonly input: number | undefined
    readonly value: Serde<A>
  },
  key: Serde<K> | undefined,
): AggregateOutput<K, A> {
  const { plan, input, value } = config
  const { send, needsOld } =
    input === undefined
      ? changeOutput(context, plan, key)
      : { send: context.forward, needsOld: plan.sendsOld() || context.isCaching }
  const copy = (state: A | undefined): A | undefined =>
    state === undefined ? undefined : copyWith(value, state)
  const same = (state: A | undefined): A | undefined => state
  return {
    send,
    needsOld,
    forUpdate: context.isForgiving || needsOld ? copy : same,
    forEmit: context.hasChildren ? copy : same,
  }
}
