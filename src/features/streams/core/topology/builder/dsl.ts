/**
 * The public DSL interfaces: `KStream`, `KTable` and their options. Names and semantics follow Kafka Streams, with
 * `undefined` for null. User functions take the value first, as in `(value, key)` or `(state, value, key)`, and must be
 * synchronous unless the operator's name ends in `Async`.
 *
 * A stateful operator requires a store name, and its internal topics are named after the store. Adding another operator
 * therefore never orphans state. The `name` option identifies an operator in `describe()` and in errors.
 */
import { type OutOfOrder } from '../operators/record-sorter.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { type AsyncFunction, type AsyncOptions } from '../async/async-call.ts'
import { type Processor, type StoreHandle } from '../operators/processor.ts'
import { type TopicSink } from '../operators/source-sink.ts'
import { type Present } from '../record.ts'
import { type GlobalKTablePlan, type KStreamPlan, type KTablePlan } from './plans.ts'
import { type SessionWindow, type TimeWindow } from './windows.ts'

/** Options that every operator accepts. */
export interface Named {
  /** The operator's name in `describe()` and in errors. */
  readonly name?: string
}

/** Serdes for the keys and values that an operator produces. */
export interface NewSerdes<K, V> extends NewValueSerde<V> {
  /** The serde for the new keys in state stores and repartition topics. Default: UTF-8 for strings, otherwise JSON. */
  readonly key?: Serde<K>
}

/** Options of a stateful operator. */
export interface Stored extends Named {
  /** Name of the state store. The operator's internal topics are named after it. */
  readonly store: string
}

/**
 * The window of a stream-stream join. Two records match if they are at most `withinMs` apart, or if
 * the right record is between `beforeMs` earlier and `afterMs` later than the left one.
 */
export type JoinWithin = {
  /** Grace period: how late a record may arrive and still be joined. */
  readonly graceMs: number
} & (
  | { readonly withinMs: number }
  | { readonly withinMs?: undefined; readonly beforeMs: number; readonly afterMs: number }
)

/**
 * Options of a stream-table join. `name` is required if an upstream operator changed the key,
 * because it names the repartition topic.
 */
export interface TableLookup extends Named {
  /**
   * Versioned tables only: how long to buffer each record so that the table can catch up to its
   * timestamp. Requires `store`.
   */
  readonly graceMs?: number
  /** Name of the state store that buffers records during the grace period. */
  readonly store?: string
}

/** The serde for the values that an operator produces, in state stores and repartition topics. */
export interface NewValueSerde<V> extends Named {
  /** The serde for the new values. Default: JSON. */
  readonly value?: Serde<V>
}

/** Options of a join with a global table. */
export interface KeySelector<K, V, KG> {
  /** Returns the key to look up in the global table, or `undefined` for no match. */
  readonly key: (value: Present<V>, key: K) => KG | undefined
}

/** A record stream. Each record is an independent event, not an update of an earlier one. */
export interface KStream<K, V> {
  /** Used by the library to connect operators. Applications do not need it. */
  readonly plan: KStreamPlan<unknown, unknown>

  /** Keeps the records for which `test` returns true. */
  filter(test: (value: V, key: K) => boolean, options?: Named): KStream<K, V>
  /** Drops the records for which `test` returns true. */
  filterNot(test: (value: V, key: K) => boolean, options?: Named): KStream<K, V>
  /** Maps each record to a new `[key, value]` pair. */
  map<K2, V2>(
    fn: (value: V, key: K) => readonly [K2, V2],
    options?: NewSerdes<Present<K2>, V2>,
  ): KStream<K2, V2>
  /** Maps each record to a new value and keeps its key. */
  mapValues<V2>(fn: (value: V, key: K) => V2, options?: NewValueSerde<V2>): KStream<K, V2>
  /** Maps each record to zero or more `[key, value]` pairs. */
  flatMap<K2, V2>(
    fn: (value: V, key: K) => Iterable<readonly [K2, V2]>,
    options?: NewSerdes<Present<K2>, V2>,
  ): KStream<K2, V2>
  /** Maps each record to zero or more values with the same key. */
  flatMapValues<V2>(
    fn: (value: V, key: K) => Iterable<V2>,
    options?: NewValueSerde<V2>,
  ): KStream<K, V2>
  /** Gives each record a new key of the same type. */
  selectKey(fn: (value: V, key: K) => K | undefined, options?: Named): KStream<K | undefined, V>
  /** Gives each record a key of another type. It needs a serde only if the present keys are not strings or JSON. */
  selectKey<K2>(
    fn: (value: V, key: K) => K2,
    options?: Named & { readonly key?: Serde<Present<K2>> },
  ): KStream<K2, V>
  /** Calls `fn` for each record and forwards the record unchanged. */
  peek(fn: (value: V, key: K) => void, options?: Named): KStream<K, V>
  /** Calls `fn` for each record. This is a terminal operation. */
  foreach(fn: (value: V, key: K) => void, options?: Named): void
  /** Like `filter`, with a function that may await. See `mapValuesAsync`. */
  filterAsync(fn: AsyncFunction<K, V, boolean>, options?: AsyncOptions): KStream<K, V>
  /**
   * Like `mapValues`, with a function that may await. Calls run concurrently, and their results keep
   * the order of the input. Commits and watermarks wait for them. A crash repeats uncommitted calls.
   */
  mapValuesAsync<V2>(
    fn: AsyncFunction<K, V, V2>,
    options?: AsyncOptions & NewValueSerde<V2>,
  ): KStream<K, V2>
  /** Like `map`, with a function that may await. See `mapValuesAsync`. */
  mapAsync<K2, V2>(
    fn: AsyncFunction<K, V, readonly [K2, V2]>,
    options?: AsyncOptions & NewSerdes<Present<K2>, V2>,
  ): KStream<K2, V2>
  /** Like `flatMapValues`, with a function that may await. See `mapValuesAsync`. */
  flatMapValuesAsync<V2>(
    fn: AsyncFunction<K, V, Iterable<V2>>,
    options?: AsyncOptions & NewValueSerde<V2>,
  ): KStream<K, V2>
  /** Like `flatMap`, with a function that may await. See `mapValuesAsync`. */
  flatMapAsync<K2, V2>(
    fn: AsyncFunction<K, V, Iterable<readonly [K2, V2]>>,
    options?: AsyncOptions & NewSerdes<Present<K2>, V2>,
  ): KStream<K2, V2>
  /** Like `foreach`, with a function that may await. A task's calls for one key run in order, one at a time. */
  foreachAsync(fn: AsyncFunction<K, V, unknown>, options?: AsyncOptions): void
  /** Routes each record to the first branch whose predicate matches, or to `otherwise`. */
  split<B extends string>(
    branches: Readonly<Record<B, (value: V, key: K) => boolean>>,
    options?: Named,
  ): Readonly<Record<B | 'otherwise', KStream<K, V>>>
  /** Merges two streams into one, in processing order. */
  merge<K2, V2>(other: KStream<K2, V2>, options?: Named): KStream<K | K2, V | V2>
  /** Writes the stream to a repartition topic and reads it back, partitioned by key. */
  repartition(
    options: { readonly name: string; readonly partitions?: number } & NewSerdes<Present<K>, V>,
  ): KStream<K, V>
  /** Writes the records to a topic. Pass a function to choose the topic for each record. */
  to(
    topic:
      | TopicSink<Present<K>, Present<V>>
      | ((value: V, key: K) => TopicSink<Present<K>, Present<V>>),
    options?: Named,
  ): void
  /** Converts the stream to a table. Each record upserts its key; a tombstone deletes it. */
  toTable(
    options?: Named &
      Ordered &
      OutOfOrder &
      Expiring & {
        readonly store?: string
        readonly key?: Serde<Present<K>>
        readonly value?: Serde<Present<V>>
      },
  ): KTable<Present<K>, Present<V>>
  /** Groups the records by their current key, for aggregation. */
  groupByKey(): KGroupedStream<Present<K>, V>
  /** Groups the records by a new key of the same type. */
  groupBy(
    fn: (value: V, key: K) => Present<K> | undefined,
    options?: Named,
  ): KGroupedStream<Present<K>, V>
  /** Groups the records by a key of another type, which needs a serde only if the present keys are not strings or JSON. */
  groupBy<K2>(
    fn: (value: V, key: K) => K2 | undefined,
    options?: NewSerdes<K2, V>,
  ): KGroupedStream<K2, V>

  /** Windowed inner join: joins records of the two streams that have the same key. */
  join<V2, VR>(
    other: KStream<K | undefined, V2>,
    joiner: (value: Present<V>, other: Present<V2>, key: Present<K>) => VR,
    options: Stored & JoinWithin & NewValueSerde<VR>,
  ): KStream<K, VR>
  /** Inner join of each record with the table row that has the same key. */
  join<V2, VR>(
    other: KTable<Present<K>, V2>,
    joiner: (value: Present<V>, row: V2, key: Present<K>) => VR,
    options?: TableLookup & NewValueSerde<VR>,
  ): KStream<K, VR>
  /** Inner join of each record with the global table row that `options.key` selects. */
  join<KG, V2, VR>(
    other: GlobalKTable<KG, V2>,
    joiner: (value: Present<V>, row: V2, key: K) => VR,
    options: KeySelector<K, V, KG> & NewValueSerde<VR>,
  ): KStream<K, VR>

  /** Windowed left join. Also emits unmatched records of this stream when their window closes. */
  leftJoin<V2, VR>(
    other: KStream<K | undefined, V2>,
    joiner: (value: Present<V>, other: Present<V2> | undefined, key: K) => VR,
    options: Stored & JoinWithin & NewValueSerde<VR>,
  ): KStream<K, VR>
  /** Left join with a table. `row` is `undefined` if the table has no row for the key. */
  leftJoin<V2, VR>(
    other: KTable<Present<K>, V2>,
    joiner: (value: Present<V>, row: V2 | undefined, key: K) => VR,
    options?: TableLookup & NewValueSerde<VR>,
  ): KStream<K, VR>
  /** Left join with a global table. `row` is `undefined` if the table has no matching row. */
  leftJoin<KG, V2, VR>(
    other: GlobalKTable<KG, V2>,
    joiner: (value: Present<V>, row: V2 | undefined, key: K) => VR,
    options: KeySelector<K, V, KG> & NewValueSerde<VR>,
  ): KStream<K, VR>

  /** Windowed outer join. Also emits unmatched records of either stream when their window closes. */
  outerJoin<V2, VR>(
    other: KStream<K | undefined, V2>,
    joiner: (value: Present<V> | undefined, other: Present<V2> | undefined, key: K) => VR,
    options: Stored & JoinWithin & NewValueSerde<VR>,
  ): KStream<K, VR>

  /** Runs a custom processor, which can use state stores and schedule punctuations. */
  process<K2 = K, V2 = V>(
    processor: Processor<K, V, K2, V2>,
    options?: NewSerdes<Present<K2>, V2> & {
      readonly stores?: readonly Pick<StoreHandle<never, never>, 'name'>[]
      /**
       * How far the timestamp of a forwarded record may be behind the processor's input, in ms. Later
       * windows and joins wait this much longer. By default, they do not wait, and the application
       * stops with a `TopologyError` if the processor moves a record behind their time. With
       * `Infinity`, they use stream time.
       */
      readonly delayMsMax?: number
    },
  ): KStream<K2, V2>
}

/** Options of a table operator. The result is materialized if `store` is set. */
export interface MaybeStored<V> extends Named {
  /** Name of the state store in which to materialize the result. */
  readonly store?: string
  /** The serde for the resulting values. Default: JSON, except that a filter inherits it. */
  readonly value?: Serde<V>
}

/** A table with one row per key. Each update replaces the row's value. */
export interface KTable<K, V> {
  /** Used by the library to connect operators. Applications do not need it. */
  readonly plan: KTablePlan<unknown, unknown>

  /** Keeps the rows for which `test` returns true. Other rows are deleted from the result. */
  filter(test: (value: V, key: K) => boolean, options?: MaybeStored<V>): KTable<K, V>
  /** Keeps the rows for which `test` returns false. Other rows are deleted from the result. */
  filterNot(test: (value: V, key: K) => boolean, options?: MaybeStored<V>): KTable<K, V>
  /** Maps each row to a new value. Returning `undefined` deletes the row from the result. */
  mapValues<V2>(
    fn: (value: V, key: K) => V2 | undefined,
    options?: MaybeStored<Present<V2>>,
  ): KTable<K, Present<V2>>
  /** Returns the table's updates as a stream. A deleted row has the value `undefined`. */
  toStream(): KStream<K, V | undefined>
  /** Returns the table's updates as a stream, with the keys that `key` returns. */
  toStream<K2>(
    key: (value: V | undefined, key: K) => K2,
    options?: NewSerdes<Present<K2>, V>,
  ): KStream<K2, V | undefined>
  /**
   * Regroups the rows by the `[key, value]` pair that `fn` returns. When a row changes, its old
   * value is subtracted from its previous group.
   */
  groupBy<K2, V2>(
    fn: (value: V, key: K) => readonly [K2 | undefined, V2 | undefined],
    options?: Named & { readonly key?: Serde<K2>; readonly value?: Serde<V2> },
  ): KGroupedTable<K2, V2>

  /** Foreign-key inner join: joins each row with the row of `other` that `foreignKey` selects. */
  join<KO, V2, VR>(
    other: KTable<KO, V2>,
    joiner: (value: V, other: V2, key: K) => VR,
    options: ForeignKey<K, V, KO, VR>,
  ): KTable<K, Present<VR>>
  /** Inner join of the rows that have the same key in both tables. */
  join<V2, VR>(
    other: KTable<K, V2>,
    joiner: (value: V, other: V2, key: K) => VR,
    options?: MaybeStored<Present<VR>>,
  ): KTable<K, Present<VR>>
  /** Foreign-key left join. Also keeps the rows of this table that have no match. */
  leftJoin<KO, V2, VR>(
    other: KTable<KO, V2>,
    joiner: (value: V, other: V2 | undefined, key: K) => VR,
    options: ForeignKey<K, V, KO, VR>,
  ): KTable<K, Present<VR>>
  /** Left join on the primary key. Also keeps the rows of this table that have no match. */
  leftJoin<V2, VR>(
    other: KTable<K, V2>,
    joiner: (value: V, other: V2 | undefined, key: K) => VR,
    options?: MaybeStored<Present<VR>>,
  ): KTable<K, Present<VR>>
  /** Outer join on the primary key. Also keeps the rows of either table that have no match. */
  outerJoin<V2, VR>(
    other: KTable<K, V2>,
    joiner: (value: V | undefined, other: V2 | undefined, key: K) => VR,
    options?: MaybeStored<Present<VR>>,
  ): KTable<K, Present<VR>>

  /**
   * Suppresses intermediate updates. `until: 'window-closes'` emits only the final result of each
   * window. `untilMs` emits a row's latest update that long after its first buffered update, or
   * earlier if more than `maxRecords` rows are buffered. Both follow the watermark, so nothing is
   * emitted while all inputs are quiet, unless the application has `whenIdle: 'follow-clock'`.
   */
  suppress(
    options: Stored &
      (
        | { readonly until: 'window-closes' }
        | { readonly until?: undefined; readonly untilMs: number; readonly maxRecords?: number }
      ),
  ): KTable<K, V>
}

/** Options of a foreign-key join between two tables. */
export interface ForeignKey<K, V, KO, VR> extends Stored {
  /** Returns the key of the matching row in the other table, or `undefined` for no match. */
  readonly foreignKey: (value: V, key: K) => KO | undefined
  /** The serde for the joined values. Default: JSON. */
  readonly value?: Serde<Present<VR>>
}

/** A fully replicated table: every task can read all of its rows. */
export interface GlobalKTable<K, V> {
  /** Used by the library to connect operators. Applications do not need it. */
  readonly plan: GlobalKTablePlan<K, V>
}

/** Options of an aggregation whose aggregate has another type than its values. */
export interface StateStored<A> extends Stored {
  /** The serde for the aggregate. Default: JSON. */
  readonly value?: Serde<A>
}

/** Options of an aggregation whose result may depend on the order of its records. */
export interface Ordered {
  /**
   * Applies the records in event-time order. After a key change or a merge, results wait for the
   * slowest partition. A record that is too far out of order is late. Pass `false` if the order
   * cannot matter, as in a sum. Ignored with `time: 'stream-time'`. Default: true.
   */
  readonly ordered?: boolean
}

/** Options of a table or aggregation whose rows may expire. */
export interface Expiring {
  /** Deletes a row, and emits a tombstone, once event time is this far past its timestamp. Default: never. */
  readonly ttlMs?: number
}

/** Options of a windowed aggregation. */
export interface WindowStored extends Stored {
  /**
   * How long a window remains queryable, measured against the newest window. Default: the window
   * size (or session gap) plus the grace period plus one day. Sliding windows remain for another
   * `differenceMs`.
   */
  readonly retentionMs?: number
}

/** The emit strategy of a windowed aggregation. */
export interface Emit {
  /**
   * `on-update` (the default) emits every update. `on-window-close` emits one final result per
   * window, when the watermark reaches the window end plus the grace period. That takes a later
   * record with any key, unless the application has `whenIdle: 'follow-clock'`.
   */
  readonly emit?: 'on-update' | 'on-window-close'
}

/** A stream that is grouped by key, ready for aggregation. */
export interface KGroupedStream<K, V> {
  /** Used by the library to connect operators. Applications do not need it. */
  readonly plan: KStreamPlan<unknown, unknown>

  /** Counts the records of each key. With `ttlMs`, it applies them in event-time order, like `reduce`. */
  count(options: Stored & Expiring & OutOfOrder): KTable<K, number>
  /** Combines the values of each key with `fn`. The first value is the initial result. */
  reduce(
    fn: (state: Present<V>, value: Present<V>, key: K) => V,
    options: Stored & Ordered & OutOfOrder & Expiring & { readonly value?: Serde<Present<V>> },
  ): KTable<K, Present<V>>
  /**
   * Aggregates the values of each key, starting from `init()`. `fn` returns the new aggregate, or
   * `undefined` to delete the row.
   */
  aggregate<A>(
    init: () => A,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
    options: StateStored<A> & Ordered & OutOfOrder & Expiring,
  ): KTable<K, A>
  /** Groups the records of each key into tumbling, hopping or sliding windows. */
  windowedBy(window: TimeWindow, options?: Emit): WindowedKStream<K, V>
  /** Groups the records of each key into session windows. */
  windowedBy(window: SessionWindow, options?: Emit): SessionWindowedKStream<K, V>
  /** Starts a cogroup: one aggregation over several grouped streams. */
  cogroup<A>(fn: (state: A, value: Present<V>, key: K) => A | undefined): CogroupedKStream<K, A>
}

/** A stream that is grouped by key and window, ready for aggregation. */
export interface WindowedKStream<K, V> {
  /** Counts the records of each key and window. */
  count(options: WindowStored): KTable<Windowed<K>, number>
  /** Combines the values of each key and window with `fn`. The first value is the initial result. */
  reduce(
    fn: (state: Present<V>, value: V) => V,
    options: WindowStored & Ordered & { readonly value?: Serde<Present<V>> },
  ): KTable<Windowed<K>, Present<V>>
  /** Aggregates the values of each key and window, starting from `init()`. */
  aggregate<A>(
    init: () => A,
    fn: (state: A, value: V, key: K) => A | undefined,
    options: WindowStored & Ordered & StateStored<A>,
  ): KTable<Windowed<K>, A>
}

/** A stream that is grouped by key and session, ready for aggregation. */
export interface SessionWindowedKStream<K, V> extends Omit<WindowedKStream<K, V>, 'aggregate'> {
  /** Aggregates the values of each session, starting from `init()`. Requires `options.merge`. */
  aggregate<A>(
    init: () => A,
    fn: (state: A, value: V, key: K) => A | undefined,
    options: WindowStored & Ordered & StateStored<A> & Merge<K, A>,
  ): KTable<Windowed<K>, A>
}

/** Options of an aggregation over session windows. */
export interface Merge<K, A> {
  /** Combines the aggregates of two sessions when a record merges them. */
  readonly merge: (state: A, other: A, key: K) => A
}

/** Several grouped streams that update one aggregate per key. */
export interface CogroupedKStream<K, A> {
  /** Adds another grouped stream, with its aggregator. */
  cogroup<V>(
    grouped: KGroupedStream<K, V>,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
  ): CogroupedKStream<K, A>
  /** Aggregates all of the streams into one table, starting each key from `init()`. */
  aggregate(init: () => A, options: StateStored<A> & Ordered & OutOfOrder & Expiring): KTable<K, A>
  /** Groups the records of each key into tumbling, hopping or sliding windows. */
  windowedBy(window: TimeWindow, options?: Emit): WindowedCogroup<K, A, object>
  /** Groups the records of each key into session windows. */
  windowedBy(window: SessionWindow, options?: Emit): WindowedCogroup<K, A, Merge<K, A>>
}

/** A cogroup that is grouped by key and window, ready for aggregation. */
export interface WindowedCogroup<K, A, M> {
  /** Aggregates all of the streams per key and window. Session windows require `options.merge`. */
  aggregate(
    init: () => A,
    options: WindowStored & Ordered & StateStored<A> & M,
  ): KTable<Windowed<K>, A>
}

/** A regrouped table, ready for aggregation. */
export interface KGroupedTable<K, V> {
  /** Counts the rows in each group. With `ttlMs`, a group expires once its count has been 0 for that long. */
  count(options: Stored & Expiring): KTable<K, number>
  /** Combines the values in each group. `add` applies a row's new value; `subtract` removes its old one. */
  reduce(
    add: (state: V, value: V) => V | undefined,
    subtract: (state: V, value: V) => V | undefined,
    options: Stored & { readonly value?: Serde<V> },
  ): KTable<K, V>
  /**
   * Aggregates each group, starting from `init()`. `add` applies a row's new value; `subtract`
   * removes its old one.
   */
  aggregate<A>(
    init: () => A,
    add: (state: A, value: V, key: K) => A | undefined,
    subtract: (state: A, value: V, key: K) => A | undefined,
    options: StateStored<A>,
  ): KTable<K, A>
}

/**
 * Creates the DSL objects. Their classes refer to each other, so each receives this factory instead of importing the
 * rest.
 */
export interface DslFactory {
  readonly stream: <K, V>(plan: KStreamPlan<K, V>) => KStream<K, V>
  readonly table: <K, V>(plan: KTablePlan<K, V>) => KTable<K, V>
  readonly grouped: <K, V>(plan: KStreamPlan<K, V>) => KGroupedStream<K, V>
}
