/** Implements `KStream`. Each method adds an operator to the graph and returns the resulting stream or table. */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { internalName } from '../../../../../cluster/ownership/core/names.ts'
import {
  type AsyncFunction,
  type AsyncOptions,
  type AsyncCall,
  type CallResult,
} from '../async/async-call.ts'
import { checkName, type Graph, type GraphNode } from '../graph.ts'
import { type Operator } from '../operator.ts'
import { type Present } from '../record.ts'
import { process, type Processor, processorTime } from '../operators/processor.ts'
import * as stateless from '../operators/stateless.ts'
import { materializablePlan, tableSource } from '../operators/table.ts'
import { writeTopic, type TopicSink } from '../operators/source-sink.ts'
import { type StoreSpec } from '../stores/store.ts'
import { tableStore } from '../stores/table-store.ts'
import { requireSync, TopologyError } from '../topology-error.ts'
import {
  type DslFactory,
  type Expiring,
  type KGroupedStream,
  type KStream,
  type KTable,
  type NewValueSerde,
  type Named,
  type Ordered,
  type NewSerdes,
} from './dsl.ts'
import {
  checkedExpiry,
  checkedSorting,
  checkOtherSide,
  checkTopic,
  isTopic,
  addRepartition,
  type KStreamPlan,
} from './plans.ts'
import { type OutOfOrder } from '../operators/record-sorter.ts'
import { checkNames, checkOptions, type OptionSet } from './options.ts'
import { inheritedKeySerde, keySerdeOf, valueSerdeOf } from './store-serdes.ts'
import { joinStream } from './stream-joins.ts'
import { flatMap, flatMapValues, forEach, map, mapValues } from '../operators/stateless.ts'

type PlanChanges<K, V> = Partial<Pick<KStreamPlan<K, V>, 'key' | 'value' | 'isRekeyed'>>

/** The other stateless operators take only a name. */
const optionSets: Readonly<Record<string, OptionSet>> = {
  map: 'newPairs',
  flatMap: 'newPairs',
  mapValues: 'newValues',
  flatMapValues: 'newValues',
  selectKey: 'newKeys',
  groupBy: 'newPairs',
}

const concurrencyMax = 10_000
const timeoutMsMax = 3_600_000
const serdeOptions: Readonly<Partial<Record<AsyncKind, readonly string[]>>> = {
  mapAsync: ['key', 'value'],
  flatMapAsync: ['key', 'value'],
  mapValuesAsync: ['value'],
  flatMapValuesAsync: ['value'],
}

const resultOf = ({ result }: CallResult): never => result as never // the DSL interfaces check its type

const operators = {
  mapAsync: map(resultOf),
  mapValuesAsync: mapValues(resultOf),
  flatMapAsync: flatMap(resultOf),
  flatMapValuesAsync: flatMapValues(resultOf),
  foreachAsync: forEach(() => undefined),
  filterAsync:
    ({ forward }) =>
    (record) => {
      if (record.value.result === true) forward({ ...record, value: record.value.input })
    },
} satisfies Record<string, Operator<unknown, CallResult, unknown, unknown>>

type AsyncKind = keyof typeof operators

export class Stream<K, V> implements KStream<K, V> {
  readonly plan: KStreamPlan<unknown, unknown>
  readonly #plan: KStreamPlan<K, V>
  readonly #dsl: DslFactory

  constructor(dsl: DslFactory, plan: KStreamPlan<K, V>) {
    this.#dsl = dsl
    this.#plan = plan
    this.plan = plan as unknown as KStreamPlan<unknown, unknown> // the serdes would make the type invariant
  }

  filter(test: (value: V, key: K) => boolean, options: Named = {}): KStream<K, V> {
    return this.#addOperator(stateless.filter(test), ['filter', options, test], this.#plan)
  }

  filterNot(test: (value: V, key: K) => boolean, options: Named = {}): KStream<K, V> {
    return this.#addOperator(
      stateless.filter(test, false),
      ['filterNot', options, test],
      this.#plan,
    )
  }

  map<K2, V2>(
    fn: (value: V, key: K) => readonly [K2, V2],
    options: NewSerdes<Present<K2>, V2> = {},
  ): KStream<K2, V2> {
    const { key, value } = options
    return this.#addOperator(stateless.map(fn), ['map', options, fn], {
      key,
      value,
      isRekeyed: true,
    })
  }

  mapValues<V2>(fn: (value: V, key: K) => V2, options: NewValueSerde<V2> = {}): KStream<K, V2> {
    const { key, isRekeyed } = this.#plan
    const serdes = { key, value: options.value, isRekeyed }
    return this.#addOperator(stateless.mapValues(fn), ['mapValues', options, fn], serdes)
  }

  flatMap<K2, V2>(
    fn: (value: V, key: K) => Iterable<readonly [K2, V2]>,
    options: NewSerdes<Present<K2>, V2> = {},
  ): KStream<K2, V2> {
    const { key, value } = options
    const serdes = { key, value, isRekeyed: true }
    return this.#addOperator(stateless.flatMap(fn), ['flatMap', options, fn], serdes)
  }

  flatMapValues<V2>(
    fn: (value: V, key: K) => Iterable<V2>,
    options: NewValueSerde<V2> = {},
  ): KStream<K, V2> {
    const { key, isRekeyed } = this.#plan
    const serdes = { key, value: options.value, isRekeyed }
    return this.#addOperator(stateless.flatMapValues(fn), ['flatMapValues', options, fn], serdes)
  }

  selectKey<K2>(
    fn: (value: V, key: K) => K2,
    options: Named & { readonly key?: Serde<Present<K2>> } = {},
  ): KStream<K2, V> {
    const { value } = this.#plan
    const key = options.key ?? inheritedKeySerde(this.#plan.key as Serde<Present<K2>> | undefined)
    const serdes = { key, value, isRekeyed: true }
    return this.#addOperator(stateless.selectKey(fn), ['selectKey', options, fn], serdes)
  }

  peek(fn: (value: V, key: K) => void, options: Named = {}): KStream<K, V> {
    return this.#addOperator(stateless.peek(fn), ['peek', options, fn], this.#plan)
  }

  foreach(fn: (value: V, key: K) => void, options: Named = {}): void {
    this.#addOperator(stateless.forEach(fn), ['foreach', options, fn], {})
  }

  filterAsync(fn: AsyncFunction<K, V, boolean>, options: AsyncOptions = {}): KStream<K, V> {
    return this.#addAsync('filterAsync', fn, options, this.#plan)
  }

  mapValuesAsync<V2>(
    fn: AsyncFunction<K, V, V2>,
    options: AsyncOptions & NewValueSerde<V2> = {},
  ): KStream<K, V2> {
    return this.#addAsync('mapValuesAsync', fn, options, { ...this.#plan, value: options.value })
  }

  mapAsync<K2, V2>(
    fn: AsyncFunction<K, V, readonly [K2, V2]>,
    options: AsyncOptions & NewSerdes<Present<K2>, V2> = {},
  ): KStream<K2, V2> {
    return this.#addAsync('mapAsync', fn, options, { ...options, isRekeyed: true })
  }

  flatMapValuesAsync<V2>(
    fn: AsyncFunction<K, V, Iterable<V2>>,
    options: AsyncOptions & NewValueSerde<V2> = {},
  ): KStream<K, V2> {
    return this.#addAsync('flatMapValuesAsync', fn, options, {
      ...this.#plan,
      value: options.value,
    })
  }

  flatMapAsync<K2, V2>(
    fn: AsyncFunction<K, V, Iterable<readonly [K2, V2]>>,
    options: AsyncOptions & NewSerdes<Present<K2>, V2> = {},
  ): KStream<K2, V2> {
    return this.#addAsync('flatMapAsync', fn, options, { ...options, isRekeyed: true })
  }

  foreachAsync(fn: AsyncFunction<K, V, unknown>, options: AsyncOptions = {}): void {
    this.#addAsync('foreachAsync', fn, options, {})
  }

  split<B extends string>(
    branches: Readonly<Record<B, (value: V, key: K) => boolean>>,
    options: Named = {},
  ): Readonly<Record<B | 'otherwise', KStream<K, V>>> {
    const { graph } = this.#plan
    const name = graph.nameFor('split', options.name)
    checkOptions(name, options, 'named')
    const predicates = Object.entries<(value: V, key: K) => boolean>(branches)
    const numbered = predicates.find(([branch]) => /^\d+$/.test(branch))
    if (numbered !== undefined) {
      throw new TopologyError(
        `${name} has a branch named ${numbered[0]}, but JavaScript reorders numeric keys: use a non-numeric name`,
      )
    }
    const children = predicates.map(([branch, test]) => [`${name}-${branch}`, test] as const)
    const operator = stateless.split(children, `${name}-otherwise`)
    const functions = predicates.map(([, test]) => test)
    const node = graph.add(operator, { name, parents: [this.#plan.node], functions })
    const streams = [...predicates.map(([branch]) => branch), 'otherwise'].map((branch) => {
      const parents = [node]
      const child = graph.add(stateless.passThrough<K, V>(), { name: `${name}-${branch}`, parents })
      return [branch, this.#dsl.stream({ ...this.#plan, node: child })] as const
    })
    return Object.fromEntries(streams) as Record<B | 'otherwise', KStream<K, V>> // there is one stream per branch
  }

  merge<K2, V2>(other: KStream<K2, V2>, options: Named = {}): KStream<K | K2, V | V2> {
    const { graph, node, key, value, isRekeyed, topics } = this.plan
    checkOtherSide(graph, other, 'merge')
    checkOptions('merge', options, 'named')
    const parents = [node, other.plan.node]
    const merged = graph.add(stateless.passThrough<K, V>(), {
      name: graph.nameFor('merge', options.name),
      parents,
    })
    return this.#dsl.stream({
      ...this.plan,
      node: merged,
      key: key ?? other.plan.key,
      value: value ?? other.plan.value,
      isRekeyed: isRekeyed || other.plan.isRekeyed,
      topics: [...new Set([...topics, ...other.plan.topics])],
    }) as KStream<K | K2, V | V2>
  }

  repartition(
    options: { readonly name: string; readonly partitions?: number } & NewSerdes<Present<K>, V>,
  ): KStream<K, V> {
    const { key, value } = this.#plan
    const { name, partitions = 1 } = (options as Partial<typeof options> | undefined) ?? {}
    const operator = checkName(name, 'a repartition topic')
    checkOptions(operator, options, 'repartition')
    if (!Number.isSafeInteger(partitions) || partitions < 1) {
      throw new TopologyError(
        `${operator} has partitions ${String(partitions)}: pass an integer of at least 1, or omit it to derive the partition count`,
      )
    }
    const plan = { ...this.#plan, key: options.key ?? key, value: options.value ?? value }
    const topic = { name: internalName(operator, 'repartition'), operator, needsKey: true }
    return this.#dsl.stream(addRepartition(plan, { ...topic, partitionCount: options.partitions }))
  }

  to(
    topic:
      | TopicSink<Present<K>, Present<V>>
      | ((value: V, key: K) => TopicSink<Present<K>, Present<V>>),
    options: Named = {},
  ): void {
    const { graph, node } = this.#plan
    const isDynamic = typeof topic === 'function'
    const name = graph.nameFor('to', options.name)
    checkOptions(name, options, 'named')
    if (!isDynamic) checkTopic(topic, name)
    const topicOf = (value: V, key: K): TopicSink<Present<K>, Present<V>> => {
      if (!isDynamic) return topic
      const chosen = requireSync(topic(copyOf(value), copyOf(key)))
      if (isTopic(chosen)) return chosen
      throw new TypeError(
        `its function returned ${JSON.stringify(chosen)}, which is not a topic: return topic('orders', { key: serde.string, value: serde.json() })`,
      )
    }
    graph.add(writeTopic(name, topicOf, { isChosen: isDynamic }), {
      name,
      role: {
        type: 'sink',
        topic: isDynamic ? undefined : topic.name,
        serdes: isDynamic ? undefined : topic,
      },
      parents: [node],
      functions: isDynamic ? [topic] : [],
      time: { keepsKeys: !this.#plan.isRekeyed },
    })
  }

  toTable(
    options: Named &
      Ordered &
      OutOfOrder &
      Expiring & {
        readonly store?: string
        readonly key?: Serde<Present<K>>
        readonly value?: Serde<Present<V>>
      } = {},
  ): KTable<Present<K>, Present<V>> {
    const { graph } = this.#plan
    const name = graph.nameFor('toTable', options.name)
    checkOptions(name, options, 'toTable')
    const given = options.store ?? options.name ?? `${this.#plan.topics.join('-')}-table`
    const store = checkName(given, 'the store of a toTable')
    const key = keySerdeOf(options.key ?? this.#plan.key)
    const own = this.#plan.value as Serde<Present<V>> | undefined // the serde never sees a tombstone
    const value = valueSerdeOf(options.value ?? own)
    const stream = { ...this.#plan, key, value: (own ?? value) as Serde<V> }
    const topic = { name: internalName(store, 'repartition'), operator: name, needsKey: true }
    const plan = stream.isRekeyed ? addRepartition(stream, topic) : stream
    const expiry = checkedExpiry(store, key, options)
    const rows = materializablePlan({
      rows: tableStore(store, key, value),
      isMaterialized: options.store !== undefined || expiry !== undefined,
      isVersioned: false,
    })
    const lifetimeMs = expiry?.ttlMs ?? Infinity
    const sorting = checkedSorting({ store, key, value, inputs: [], lifetimeMs }, options)
    const source = tableSource(rows, plan.key, expiry, sorting) as Operator<K, V, Present<K>, never> // same key and value types
    const time = sorting && { needsOrder: true, isOrderedAggregate: true, history: sorting.history }
    const stores = (): StoreSpec[] =>
      [rows.store(), expiry?.index].filter((spec) => spec !== undefined)
    const node = graph.add(source, {
      name,
      parents: [plan.node],
      stores,
      time: { ...time, ...(expiry && { hasTimers: true }) },
    })
    const { topics } = plan
    const table = { type: 'table', graph, node, key: plan.key, value, topics, rows } as const
    return this.#dsl.table({ ...table, closesAfterMs: undefined })
  }

  groupByKey(options?: never): KGroupedStream<Present<K>, V> {
    checkNames('groupByKey', options, [])
    const plan = this.#plan as KStreamPlan<Present<K>, V> // aggregations drop records without a key
    return this.#dsl.grouped(plan)
  }

  groupBy<K2>(
    fn: (value: V, key: K) => K2 | undefined,
    options: NewSerdes<K2, V> = {},
  ): KGroupedStream<K2, V> {
    const { value = this.#plan.value } = options
    const key = options.key ?? inheritedKeySerde(this.#plan.key as Serde<K2> | undefined)
    const serdes = { key: key as Serde<Present<K2 | undefined>>, value, isRekeyed: true }
    const stream = this.#addOperator(stateless.selectKey(fn), ['groupBy', options, fn], serdes)
    const plan = stream.plan as KStreamPlan<K2, V> // aggregations drop records without a key
    return this.#dsl.grouped(plan)
  }

  // The `KStream` overloads check which arguments go together. The implementation only inspects the arguments it
  // receives.
  readonly join: KStream<K, V>['join'] = this.#joinAs('join')
  readonly leftJoin: KStream<K, V>['leftJoin'] = this.#joinAs('leftJoin')
  readonly outerJoin: KStream<K, V>['outerJoin'] = this.#joinAs('outerJoin')

  process<K2 = K, V2 = V>(
    processor: Processor<K, V, K2, V2>,
    options: NewSerdes<Present<K2>, V2> & {
      readonly stores?: readonly Pick<StoreSpec, 'name'>[]
      readonly delayMsMax?: number
    } = {},
  ): KStream<K2, V2> {
    const { graph, node: parent } = this.#plan
    const name = graph.nameFor('process', options.name)
    checkOptions(name, options, 'process')
    const stores = (options.stores ?? []) as readonly StoreSpec[] // created by `builder.store`
    const operator = process(name, processor, stores)
    const functions = [processor]
    const time = processorTime(name, options.delayMsMax)
    const node = graph.add(operator, {
      name,
      parents: [parent],
      stores: () => stores,
      functions,
      time,
    })
    const { key, value } = options
    return this.#dsl.stream({ ...this.#plan, node, key, value, isRekeyed: true })
  }

  #joinAs(kind: 'join' | 'leftJoin' | 'outerJoin'): never {
    const join = (other: never, joiner: never, options?: object): unknown =>
      this.#dsl.stream(joinStream(kind, this.plan, other, { joiner, options: options ?? {} }))
    return join as never
  }

  #addAsync<K2, V2>(
    kind: AsyncKind,
    fn: unknown,
    options: AsyncOptions,
    { key, value, isRekeyed = false }: PlanChanges<K2, V2>,
  ): KStream<K2, V2> {
    const node = addAsyncNode(this.#plan, kind, fn, options)
    return this.#dsl.stream({ ...this.#plan, node, key, value, isRekeyed })
  }

  #addOperator<K2, V2>(
    operator: Operator<K, V, K2, V2>,
    call: readonly [kind: string, options: Named, fn: unknown],
    changes: PlanChanges<K2, V2>,
  ): KStream<K2, V2> {
    const [kind, options, fn] = call
    const { graph, node: parent, topics } = this.#plan
    const name = graph.nameFor(kind, options.name)
    checkOptions(name, options, optionSets[kind] ?? 'named')
    const node = graph.add(operator, { name, parents: [parent], functions: [fn] })
    const { key, value, isRekeyed = false } = changes
    return this.#dsl.stream({ type: 'stream', graph, node, key, value, isRekeyed, topics })
  }
}

/**
 * Adds the asynchronous operators of `KStream` to the graph. Each is a call, which the runtime makes, followed by the
 * synchronous operator of the same name, which applies the call's result.
 */
function addAsyncNode(
  { graph, node }: { readonly graph: Graph; readonly node: GraphNode },
  kind: AsyncKind,
  fn: unknown,
  options: AsyncOptions,
): GraphNode {
  const name = graph.nameFor(kind, options.name)
  const { concurrency = 16, timeoutMs = 30_000 } = options
  if (typeof fn !== 'function')
    throw new TopologyError(
      `${name} needs a function, got ${String(fn)}: async (value, key, { signal }) => …`,
    )
  const optionNames = ['name', 'concurrency', 'timeoutMs', 'retry', ...(serdeOptions[kind] ?? [])]
  const unknown = Object.keys(options).find((option) => !optionNames.includes(option))
  if (unknown !== undefined)
    throw new TopologyError(
      `${name} has no option ${unknown}: it takes ${optionNames.join(', ')}. Failed records go to onError of StreamsApp`,
    )
  checkRange(name, 'concurrency', concurrency, concurrencyMax)
  checkRange(name, 'timeoutMs', timeoutMs, timeoutMsMax)
  const call = {
    ...options,
    name,
    concurrency,
    timeoutMs,
    fn: fn as AsyncCall['fn'],
    ordersByKey: kind === 'foreachAsync',
  }
  return graph.add<unknown, CallResult, unknown, unknown>(operators[kind], {
    name,
    parents: [node],
    call,
  })
}

function checkRange(operator: string, option: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw new TopologyError(
    `${operator} has ${option} ${String(value)}: pass an integer from 1 to ${max}`,
  )
}
