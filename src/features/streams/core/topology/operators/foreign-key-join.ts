/**
 * The operators of a foreign-key table join (KIP-213). The two tables are partitioned by different keys, so each left
 * row subscribes to the right row that it references, through a subscription topic. The task that owns the right row
 * sends a response through a second topic whenever either row changes.
 *
 * A response carries a hash of the left row that it was created for. If that row has changed in the meantime, the
 * response is stale and is dropped, because a newer one will follow.
 */
import { ByteReader, ByteWriter, concatBytes } from '../../../../../base/bytes.ts'
import { copyOf, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { crc32c } from '../../../../../base/crc32c.ts'
import { registerWrapper, type Serde } from '../../../../../base/serde.ts'
import { type Operator, type OperatorContext } from '../operator.ts'
import { type Change, keyOrNone } from '../record.ts'
import { storeFormat } from '../stores/store-format.ts'
import { textFromBytes } from '../stores/sort-key.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf, identityOf } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { storedKeySerde, type StoreBacking } from '../stores/time-rows.ts'
import { requireSync } from '../topology-error.ts'
import { readOptional, writeOptional } from './record-serde.ts'
import { type MaterializationPlan, type ValueGetterSupplier } from './table.ts'

/**
 * What the right side does with a subscription, like `SubscriptionWrapper.Instruction` in Kafka Streams. `answer`
 * requests a response and `leave` unsubscribes. `answer-if-found` responds only if the right row exists: the left row
 * referenced no other row before, so there is no earlier result to delete.
 */
type Instruction = 'answer' | 'answer-if-found' | 'leave' | 'leave-and-answer'
const instructions: readonly Instruction[] = [
  'answer',
  'answer-if-found',
  'leave',
  'leave-and-answer',
]

export interface Subscription<K> {
  readonly instruction: Instruction
  readonly key: K
  readonly partition: number
  /** A hash of the left row's value. Undefined if the row was deleted. */
  readonly valueHash: number | undefined
}

export interface SubscriptionResponse<V> {
  readonly partition: number
  readonly valueHash: number | undefined
  /** The value of the right row. Undefined if there is no such row. */
  readonly value: V | undefined
}

export interface ForeignKeyJoinConfig<K, V> {
  readonly plan: Pick<MaterializationPlan<K, V>, 'isVersioned'>
  readonly value: Serde<V>
  readonly isLeft: boolean
}

/** Sends subscriptions when a row of the left table changes. */
export function subscribe<K, V, KO>(
  config: ForeignKeyJoinConfig<K, V> & {
    readonly foreignKey: (value: V, key: K) => KO | undefined
    readonly foreignKeySerde: Serde<KO>
  },
): Operator<K, Change<V>, KO | undefined, Subscription<K>> {
  const { isLeft, foreignKey, foreignKeySerde } = config
  const identity = identityWith(foreignKeySerde)
  const foreignKeyOf = (value: V | undefined, key: K): KO | undefined =>
    value === undefined
      ? undefined
      : keyOrNone(foreignKeySerde, requireSync(foreignKey(value, copyOf(key))))
  return ({ forward, drop, partition }) =>
    ({ key, value: change, timestampMs, headers }) => {
      const { value, old } = change
      const isEmptyChange = value === undefined && old === undefined
      if (isEmptyChange || (config.plan.isVersioned && !change.isLatest)) {
        drop()
        return
      }
      const next = foreignKeyOf(copyOf(value), key)
      const last = foreignKeyOf(old, key)
      const valueHash = valueHashOf(config.value, value)
      const send = (rightKey: KO | undefined, instruction: Instruction): void => {
        const subscription = { instruction, key: copyOf(key), partition, valueHash }
        forward({ key: rightKey, value: subscription, timestampMs, headers })
      }
      const hasForeignKeyChanged =
        last !== undefined && (next === undefined || identity(next) !== identity(last))
      if (hasForeignKeyChanged)
        send(last, isLeft || next !== undefined ? 'leave' : 'leave-and-answer')
      if (isLeft) send(next, 'answer')
      else if (next !== undefined) send(next, hasForeignKeyChanged ? 'answer' : 'answer-if-found')
      else if (last === undefined)
        drop(value === undefined ? undefined : 'they have no foreign key')
    }
}

/** The subscription store: the left rows that reference each right row, ordered by foreign key. */
export class SubscriptionStore<K, KO> {
  readonly #key: Serde<K>
  readonly #foreignKey: Serde<KO>
  readonly #rows: OrderedRows<Subscription<K>>

  constructor(open: StoreBacking, key: Serde<K>, foreignKey: Serde<KO>) {
    this.#key = key
    this.#foreignKey = foreignKey
    this.#rows = new OrderedRows(open, subscriptionSerde(defensiveSerde(key)))
  }

  update(rightKey: KO, subscription: Subscription<K>): void {
    const text = this.#prefix(rightKey) + textFromBytes(bytesOf(this.#key, subscription.key))
    if (subscription.instruction.startsWith('leave')) this.#rows.delete(text)
    else this.#rows.set(text, { ...subscription, key: copyOf(subscription.key) })
  }

  /** Iterates over the subscriptions to one right row, ordered by left key. */
  *subscribersOf(rightKey: KO): Iterable<Subscription<K>> {
    const prefix = this.#prefix(rightKey)
    for (const { sortKey, value } of this.#rows.range(prefix)) {
      if (!sortKey.startsWith(prefix)) return
      yield value
    }
  }

  flush(): void {
    this.#rows.flush()
  }

  /** This store is not queryable. The join result has a separate store. */
  readRow(): readonly [] {
    return []
  }

  #prefix(rightKey: KO): string {
    const bytes = bytesOf(this.#foreignKey, rightKey)
    const length = new ByteWriter(4).uint32(bytes.length).finish()
    return textFromBytes(concatBytes([length, bytes]))
  }
}

export function subscriptionStore<K, KO>(
  name: string,
  key: Serde<K>,
  foreignKey: Serde<KO>,
): StoreSpec<SubscriptionStore<K, KO>> {
  const open = (rows: StoreBacking): SubscriptionStore<K, KO> =>
    new SubscriptionStore(rows, storedKeySerde(rows, key), storedKeySerde(rows, foreignKey))
  return {
    name,
    isOrdered: true,
    holds: storeFormat('subscriptions', { key, foreignKey }),
    retentionMs: undefined,
    open,
    written: { key, value: foreignKey },
  }
}

/** Stores the subscriptions to this partition's right rows, and responds to those that request it. */
export function receiveSubscriptions<K, KO, VO>(
  store: StoreSpec<SubscriptionStore<K, KO>>,
  rightTable: ValueGetterSupplier<KO, VO>,
): Operator<KO | undefined, Subscription<K>, K, SubscriptionResponse<VO>> {
  return (context) => {
    const subscribers = context.open(store)
    const { get } = rightTable.open(context)
    return ({ key: rightKey, value: subscription, timestampMs, headers }) => {
      const { instruction, key, partition, valueHash } = subscription
      if (rightKey !== undefined) subscribers.update(rightKey, subscription)
      const right = rightKey === undefined ? undefined : get(rightKey)
      if (right === undefined && valueHash !== undefined && instruction.startsWith('answer'))
        context.misses?.count()
      if (instruction === 'leave' || (instruction === 'answer-if-found' && right === undefined))
        return
      const value = instruction === 'leave-and-answer' ? undefined : right?.value
      const timeMs = Math.max(timestampMs, right?.timestampMs ?? 0)
      context.forward({
        key,
        value: { partition, valueHash, value },
        timestampMs: timeMs,
        headers,
      })
    }
  }
}

/** Sends a response to every subscriber when a row of the right table changes. */
export function propagateRightChanges<K, KO, VO>(
  store: StoreSpec<SubscriptionStore<K, KO>>,
  plan: Pick<MaterializationPlan<KO, VO>, 'isVersioned'>,
): Operator<KO, Change<VO>, K, SubscriptionResponse<VO>> {
  return (context) => {
    const subscribers = context.open(store)
    return ({ key: rightKey, value: change, timestampMs, headers }) => {
      if (plan.isVersioned && !change.isLatest) {
        context.drop()
        return
      }
      for (const { key, partition, valueHash } of subscribers.subscribersOf(rightKey)) {
        const value = { partition, valueHash, value: copyOf(change.value) }
        context.forward({ key: copyOf(key), value, timestampMs, headers })
      }
    }
  }
}

/** Joins each response with the left row that it was created for. Stale responses are dropped. */
export function resolveResponses<K, V, VO, V2>(
  config: ForeignKeyJoinConfig<K, V>,
  rows: ValueGetterSupplier<K, V>,
  joiner: (value: V, right: VO | undefined, key: K) => V2,
): Operator<K, SubscriptionResponse<VO>, K, V2 | undefined> {
  return (context: OperatorContext<K, V2 | undefined>) => {
    const { get } = rows.open(context)
    return ({ key, value: response, timestampMs, headers }) => {
      const row = get(key)
      if (valueHashOf(config.value, row?.value) !== response.valueHash) {
        context.drop()
        return
      }
      const isJoined = row !== undefined && (response.value !== undefined || config.isLeft)
      const value = isJoined
        ? requireSync(joiner(row.value, response.value, copyOf(key)))
        : undefined
      context.forward({ key, value, timestampMs, headers })
    }
  }
}

function valueHashOf<V>(serde: Serde<V>, value: V | undefined): number | undefined {
  const bytes = value === undefined ? undefined : serde.serialize(copyOf(value))
  return bytes === undefined ? undefined : crc32c(bytes)
}

export function subscriptionSerde<K>(key: Serde<K>): Serde<Subscription<K>> {
  const serde: Serde<Subscription<K>> = {
    serialize: (subscription) => {
      const writer = new ByteWriter(32).uint8(instructions.indexOf(subscription.instruction))
      writer.int32(subscription.partition).varint(subscription.valueHash ?? -1)
      return writer.bytes(bytesOf(key, subscription.key)).finish()
    },
    deserialize: (bytes) => {
      const reader = new ByteReader(bytes ?? new Uint8Array(0))
      const instruction = instructions[reader.uint8()] ?? 'leave'
      const partition = reader.int32()
      const valueHash = reader.varint()
      return {
        instruction,
        partition,
        valueHash: valueHash < 0 ? undefined : valueHash,
        key: key.deserialize(reader.bytes(reader.remaining)),
      }
    },
  }
  return registerWrapper(serde, key, subscriptionSerde)
}

export function responseSerde<V>(value: Serde<V>): Serde<SubscriptionResponse<V>> {
  const serde: Serde<SubscriptionResponse<V>> = {
    serialize: (response) => {
      const writer = new ByteWriter(32).int32(response.partition).varint(response.valueHash ?? -1)
      writeOptional(
        writer,
        response.value === undefined ? undefined : value.serialize(response.value),
      )
      return writer.finish()
    },
    deserialize: (bytes) => {
      const reader = new ByteReader(bytes ?? new Uint8Array(0))
      const partition = reader.int32()
      const valueHash = reader.varint()
      const right = readOptional(reader)
      return {
        partition,
        valueHash: valueHash < 0 ? undefined : valueHash,
        value: right === undefined ? undefined : value.deserialize(right),
      }
    },
  }
  return registerWrapper(serde, value, responseSerde)
}

/** Returns a function that maps equal keys to the same value, for use with `===` and `Map`. */
export function identityWith<K>(serde: Serde<K>): (key: K) => unknown {
  return (key) => identityOf(serde, key)
}
