/**
 * The operators that aggregate a regrouped table (`KTableRepartitionMap` and `KTableAggregate` in Kafka Streams). When
 * a row changes, its old value is subtracted from its group and its new value is added.
 */
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import { registerWrapper, type Serde } from '../../../../../base/serde.ts'
import { ByteReader, ByteWriter } from '../../../../../base/bytes.ts'
import { type Operator, type RecordHandler } from '../operator.ts'
import { type Change, keyOrNone, type StreamRecord } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TableStore } from '../stores/table-store.ts'
import { requireSync, requirePair } from '../topology-error.ts'
import { identityWith } from './foreign-key-join.ts'
import { type Expiry, withExpiry } from './row-expiry.ts'
import { changeOutput, type MaterializationPlan } from './table.ts'

/**
 * Maps each row to its group. A change within one group stays one record. If the row moves to another group, the
 * subtraction from the old group is forwarded first.
 */
export function regroup<K, V, K2, V2>(
  parent: Pick<MaterializationPlan<K, V>, 'isVersioned'>,
  fn: (value: V, key: K) => readonly [K2 | undefined, V2 | undefined],
  keys: Serde<K2>,
): Operator<K, Change<V>, K2, Change<V2>> {
  const identity = identityWith(keys)
  const grouped = (value: V | undefined, key: K): { key: K2; value: V2 } | undefined => {
    if (value === undefined) return undefined
    const [chosen, groupValue] = requirePair(fn(value, copyOf(key)))
    const groupKey = keyOrNone(keys, chosen)
    if (groupKey === undefined || groupValue === undefined) return undefined
    return { key: groupKey, value: groupValue }
  }
  return ({ forward, drop }) =>
    ({ key, value: change, timestampMs, headers }) => {
      const { isLatest } = change
      if (parent.isVersioned && !isLatest) {
        drop()
        return
      }
      const next = grouped(change.value, key)
      const old = grouped(change.old, key)
      if (next && old && identity(next.key) === identity(old.key)) {
        const value = { value: next.value, old: old.value, isLatest }
        forward({ key: next.key, value, timestampMs, headers })
        return
      }
      if (old) {
        const value = { value: undefined, old: old.value, isLatest }
        forward({ key: old.key, value, timestampMs, headers })
      }
      if (next) {
        const value = { value: next.value, old: undefined, isLatest }
        forward({ key: next.key, value, timestampMs, headers })
      }
    }
}

export interface TableAggregation<K, V, A> {
  readonly add: (state: A | undefined, value: V, key: K) => A | undefined
  readonly subtract: (state: A, value: V, key: K) => A | undefined
}

export function aggregateTable<K, V, A>(config: {
  readonly store: StoreSpec<TableStore<K, A>>
  readonly plan: Pick<MaterializationPlan<K, A>, 'sendsOld'>
  readonly key: Serde<K>
  readonly value: Serde<A>
  readonly aggregation: TableAggregation<K, V, A>
  /** Only for a count. */
  readonly expiry: Expiry<K> | undefined
}): Operator<K, Change<V>, K, Change<A>> {
  const { add, subtract } = config.aggregation
  return (context) => {
    const store = context.open(config.store)
    const output = changeOutput(context, config.plan, config.key)
    const write: RecordHandler<K | undefined, Change<V>> = ({
      key,
      value: change,
      timestampMs,
      headers,
    }) => {
      if (key === undefined) return // `regroup` forwards no such record
      const row = store.get(key)
      const old = row?.value
      let state = old === undefined ? undefined : copyWith(config.value, old)
      if (change.old !== undefined && state !== undefined) {
        state = requireSync(subtract(state, change.old, copyOf(key)))
      }
      if (change.value !== undefined) state = requireSync(add(state, change.value, copyOf(key)))
      const isChanged =
        row !== undefined && (change.old !== undefined || change.value !== undefined)
      const timeMs = isChanged ? Math.max(row.timestampMs, timestampMs) : timestampMs
      store.put(key, state, timeMs, timestampMs)
      const sent = state === undefined ? undefined : copyWith(config.value, state)
      const value = { value: sent, old: output.needsOld ? old : undefined, isLatest: true }
      output.send({ key, value, timestampMs: timeMs, headers })
    }
    if (config.expiry === undefined) return write
    // A group with rows must not expire, because they will be subtracted from it.
    const emptyGroups = {
      get: (key: K) => {
        const row = store.get(key)
        return row?.value === 0 ? row : undefined
      },
    }
    const remove = (tombstone: StreamRecord<K, undefined>): void => {
      const old = output.needsOld ? store.get(tombstone.key)?.value : undefined
      store.put(tombstone.key, undefined, tombstone.timestampMs)
      output.send({ ...tombstone, value: { value: undefined, old, isLatest: true } })
    }
    return withExpiry(context, config.expiry, { store: emptyGroups, write, remove })
  }
}

/** A serde for a change's new and old values, used by the repartition topic of a table aggregation. */
export function changeSerde<V>(value: Serde<V>): Serde<Change<V>> {
  const write = (writer: ByteWriter, side: V | undefined): void => {
    const bytes = side === undefined ? undefined : (value.serialize(side) ?? new Uint8Array(0))
    writer.varint(bytes === undefined ? -1 : bytes.length)
    if (bytes !== undefined) writer.bytes(bytes)
  }
  const read = (reader: ByteReader): V | undefined => {
    const length = reader.varint()
    return length < 0 ? undefined : value.deserialize(reader.bytes(length))
  }
  const serde: Serde<Change<V>> = {
    serialize: (change) => {
      const writer = new ByteWriter(32)
      write(writer, change.value)
      write(writer, change.old)
      return writer.finish()
    },
    deserialize: (bytes) => {
      const reader = new ByteReader(bytes ?? new Uint8Array(0))
      return { value: read(reader), old: read(reader), isLatest: true }
    },
  }
  return registerWrapper(serde, value, changeSerde)
}
