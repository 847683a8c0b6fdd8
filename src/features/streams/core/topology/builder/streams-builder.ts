/**
 * `StreamsBuilder`, the entry point of the DSL. It reads topics as streams and tables, declares state stores, and
 * offers the Processor API (`addSource`, `addProcessor`, `addSink`).
 */
import { type Serde } from '../../../../../base/serde.ts'
import { checkName, Graph, type GraphNode } from '../graph.ts'
import { process, type Processor, processorTime, type StoreHandle } from '../operators/processor.ts'
import { materializablePlan, tableSource, storesOf } from '../operators/table.ts'
import {
  readTopic,
  timestampExtractorOf,
  writeTopic,
  type TimestampOf,
  type Topic,
  type TopicSink,
} from '../operators/source-sink.ts'
import { type Present } from '../record.ts'
import { keyValueStore } from '../stores/key-value-store.ts'
import { tableStore } from '../stores/table-store.ts'
import { type StoreSpec } from '../stores/store.ts'
import { versionedStore } from '../stores/versioned-store.ts'
import { TopologyError } from '../topology-error.ts'
import { Topology } from '../topology.ts'
import {
  type DslFactory,
  type Expiring,
  type GlobalKTable,
  type KStream,
  type KTable,
  type Named,
} from './dsl.ts'
import { GroupedStream } from './grouped-stream.ts'
import { checkNames, checkOptions } from './options.ts'
import { checkedExpiry, checkTopic } from './plans.ts'
import { keySerdeOf, valueSerdeOf } from './store-serdes.ts'
import { Stream } from './stream.ts'
import { Table } from './table.ts'

const dsl: DslFactory = {
  stream: (plan) => {
    plan.node.serdes = plan
    return new Stream(dsl, plan)
  },
  table: (plan) => {
    plan.node.serdes = plan
    plan.node.table = plan.rows
    return new Table(dsl, plan)
  },
  grouped: (plan) => new GroupedStream(dsl, plan),
}

/**
 * Options of a table that is read from a topic. Without `store`, the table is materialized only if
 * another operator looks up its rows, in a store named after the topic.
 */
export interface TableOptions<K = unknown, V = unknown> extends Named, Expiring {
  /** Name of the state store in which to materialize the table. Required with `historyMs`. */
  readonly store?: string
  /**
   * Makes the table versioned, with this history retention. A join then finds the rows of that
   * period. Default: it finds those that the last 10,000 writes have replaced.
   */
  readonly historyMs?: number
  /** Extracts the event time from a record. A tombstone keeps its record timestamp, except in a table with `() => 0`. */
  readonly timestamp?: TimestampOf<K, V>
}

/** Names the parent nodes of a processor or sink. The parents may be added later. */
export interface From extends Named {
  /** The name of the parent node, or a list of names. */
  readonly from: string | readonly string[]
}

/**
 * Builds a topology with the operators of the Kafka Streams DSL.
 *
 * @example
 * const builder = new StreamsBuilder()
 * builder.stream(lines)
 *   .flatMapValues((line) => line.toLowerCase().split(/\W+/))
 *   .groupBy((word) => word)
 *   .count({ store: 'words' })
 *   .toStream()
 *   .to(topic('word-counts', { key: serde.string, value: serde.int64 }))
 * const topology = builder.build()
 */
export class StreamsBuilder {
  readonly #graph = new Graph()
  readonly #links: { readonly node: GraphNode; readonly from: string }[] = []
  #isBuilt = false

  /**
   * Reads a topic as a stream. `timestamp` extracts the event time, which also determines the
   * processing order across topics (oldest first). Records more than one hour in the future go
   * to the topic of dropped records.
   */
  stream<K, V>(
    topic: Topic<K, V>,
    options: Named & { readonly timestamp?: TimestampOf<K, V> } = {},
  ): KStream<K | undefined, V> {
    checkOptions('stream', options, 'stream')
    const { timestamp } = options
    const name = this.#graph.nameFor('stream', options.name)
    const node = this.#addSourceNode(name, topic, { isTable: false, timestamp })
    const { key, value } = topic
    return dsl.stream<K | undefined, V>({
      type: 'stream',
      graph: this.#graph,
      node,
      key: key as Serde<unknown> as Serde<Exclude<K, undefined>>, // the serde never sees a missing key
      value,
      isRekeyed: false,
      topics: [topic.name],
    })
  }

  /** Reads a topic as a table. Each record upserts its key; a tombstone deletes it. */
  table<K, V>(
    topic: Topic<K, V>,
    options: TableOptions<K, V> = {},
  ): KTable<Present<K>, Present<V>> {
    checkOptions('table', options, 'table')
    const { historyMs, timestamp } = options
    const name = this.#graph.nameFor('table', options.name ?? options.store)
    checkTopic(topic, name)
    const key = topic.key as unknown as Serde<Present<K>> // table keys are never undefined
    const value = topic.value as unknown as Serde<Present<V>> // nor are table values
    if (historyMs !== undefined && options.store === undefined) {
      throw new TopologyError(
        `${name} is versioned and requires a store: table(topic, { store: '${topic.name}-rows', historyMs })`,
      )
    }
    const store = checkName(options.store ?? topic.name, 'a store')
    const expiry = checkedExpiry(store, key, options)
    const rows = materializablePlan({
      rows:
        historyMs === undefined
          ? tableStore(store, key, value)
          : versionedStore(store, { key, value, historyMs }),
      isMaterialized: options.store !== undefined || expiry !== undefined,
      isVersioned: historyMs !== undefined,
    })
    const source = this.#addSourceNode(`${name}-source`, topic, { isTable: true, timestamp })
    const graph = this.#graph
    const node = graph.add(tableSource(rows, key, expiry), {
      name,
      parents: [source],
      stores: () => [...storesOf(rows), ...(expiry ? [expiry.index] : [])],
      time: expiry ? { hasTimers: true } : {},
    })
    const topics = [topic.name]
    const table = { type: 'table', graph, node, key, value, topics, rows } as const
    return dsl.table({ ...table, closesAfterMs: undefined })
  }

  /**
   * Reads all partitions of a topic into a table that every task can read in full. Use it for small
   * lookup tables.
   */
  globalTable<K, V>(
    topic: Topic<K, V>,
    options: Named & { readonly store?: string } = {},
  ): GlobalKTable<Present<K>, Present<V>> {
    checkOptions('globalTable', options, 'globalTable')
    const name = this.#graph.nameFor('globalTable', options.name ?? options.store)
    const key = topic.key as unknown as Serde<Present<K>> // table keys are never undefined
    const value = topic.value as unknown as Serde<Present<V>> // nor are table values
    const store = tableStore(checkName(options.store ?? topic.name, 'a store'), key, value)
    const rows = materializablePlan({ rows: store, isMaterialized: true, isVersioned: false })
    const source = this.#addSourceNode(`${name}-source`, topic, { isTable: true, isGlobal: true })
    const stores = (): readonly StoreSpec[] => [store]
    this.#graph.add(tableSource(rows, key), { name, parents: [source], stores })
    const plan = { type: 'global-table', graph: this.#graph, view: rows.view(), store } as const
    return { plan: { ...plan, topic: topic.name, key: key as Serde<unknown> } } // joins only use it to check a null key
  }

  /** Declares a state store for processors. Pass it to `process(…, { stores: [store] })`. Values default to JSON. */
  store<K, V>(
    name: string,
    serdes: { readonly key?: Serde<K>; readonly value?: Serde<V> } = {},
  ): StoreHandle<K, V> {
    const checked = checkName(name, 'a store')
    checkNames(`the store ${checked}`, serdes, ['name', 'key', 'value']) // a topic handle has a name
    return keyValueStore(checked, keySerdeOf(serdes.key), valueSerdeOf(serdes.value))
  }

  /** Adds a source node that reads a topic. Other nodes refer to it by name in `from`. */
  addSource<K, V>(name: string, topic: Topic<K, V>): this {
    this.#addSourceNode(checkName(name, 'a source'), topic, { isTable: false })
    return this
  }

  /** Adds a named processor node. Its children receive records in the order in which they were added. */
  addProcessor<K, V, K2, V2>(
    name: string,
    processor: Processor<K, V, K2, V2>,
    options: From & {
      readonly stores?: readonly Pick<StoreSpec, 'name'>[]
      /** As in `KStream.process`. It matters if the topology reads a topic that the processor's sink writes. */
      readonly delayMsMax?: number
    },
  ): this {
    checkOptions(name, options, 'addProcessor')
    const stores = (options.stores ?? []) as readonly StoreSpec[] // created by `store`
    const operator = process(
      this.#graph.nameFor('process', checkName(name, 'a processor')),
      processor,
      stores,
    )
    const functions = [processor]
    const time = processorTime(name, options.delayMsMax)
    const node = this.#graph.add(operator, { name, stores: () => stores, functions, time })
    return this.#link(node, options)
  }

  /** Adds a sink node that writes to a topic. */
  addSink<K, V>(name: string, topic: TopicSink<Present<K>, Present<V>>, options: From): this {
    checkOptions(name, options, 'addSink')
    const operator = writeTopic<K, V>(checkName(name, 'a sink'), () => topic)
    const role = { type: 'sink', topic: topic.name, serdes: topic } as const
    return this.#link(this.#graph.add(operator, { name, role }), options)
  }

  /** Validates and returns the topology. Throws `TopologyError` if it is invalid. */
  build(): Topology {
    if (!this.#isBuilt) {
      for (const { node, from } of this.#links) {
        const parent = this.#graph.nodes.find(({ name }) => name === from)
        if (parent === undefined) {
          throw new TopologyError(
            `${node.name} has the parent ${from}, but no operator has that name`,
          )
        }
        parent.children.push(node)
      }
      for (const complete of this.#graph.completions) complete()
      this.#isBuilt = true
    }
    return new Topology(this.#graph)
  }

  #link(node: GraphNode, options: From): this {
    const names = typeof options.from === 'string' ? [options.from] : options.from
    for (const from of names) this.#links.push({ node, from })
    return this
  }

  #addSourceNode<K, V>(
    name: string,
    topic: Topic<K, V>,
    options: {
      readonly isTable: boolean
      readonly isGlobal?: boolean
      readonly timestamp?: TimestampOf<K, V> | undefined
    },
  ): GraphNode {
    const { isGlobal = false } = options
    checkTopic(topic, name)
    const timeOf = timestampExtractorOf(topic, options)
    const role = {
      type: 'source',
      topic: topic.name,
      isGlobal,
      timeOf,
      timestamp: options.timestamp,
      serdes: topic,
    } as const
    const functions = options.timestamp === undefined ? [] : [options.timestamp]
    return this.#graph.add(readTopic(name, topic, options), { name, role, functions })
  }
}
