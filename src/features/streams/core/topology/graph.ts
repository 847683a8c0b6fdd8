/**
 * The processor graph while it is being built, like `InternalTopologyBuilder` in Kafka Streams. Nodes are kept in
 * creation order, which is also the order in which a record visits a node's children. `KStream` and `KTable` are typed
 * wrappers around these nodes.
 */
import { type AsyncCall } from './async/async-call.ts'
import { type Operator } from './operator.ts'
import { type BytesRecord } from './record.ts'
import { type SerdePair, type StoreSpec } from './stores/store.ts'
import { checkFunctions, TopologyError } from './topology-error.ts'

export type AnyOperator = Operator<unknown, unknown, unknown, unknown>

/** Whether a node is a source, a sink or an intermediate operator. */
export type NodeRole =
  | {
      readonly type: 'source'
      readonly topic: string
      readonly isGlobal: boolean
      readonly serdes: SerdePair
      /** The timestamp extractor. Absent if the event time is the record timestamp. */
      readonly timeOf?: ((record: BytesRecord) => number) | undefined
      /** The user's function behind `timeOf`. Sources with the same one measure the same time. */
      readonly timestamp?: unknown
    }
  | { readonly type: 'operator' }
  /** `topic` is undefined if the topic is chosen per record. */
  | {
      readonly type: 'sink'
      readonly topic: string | undefined
      readonly serdes: SerdePair | undefined
    }

/** How a node uses event time. `time/time-plan.ts` derives the watermarks from it. */
export interface NodeTime {
  /** True if the operator closes windows or releases records as time passes. */
  readonly hasTimers?: boolean
  /** How far event time may have passed a record's timestamp when the operator forwards it. Default: 0. */
  readonly delayMs?: number
  /** The parents of all sides of a join or cogroup, which share this array and one watermark. */
  readonly sides?: readonly GraphNode[]
  /** The table in which a stream-table join looks up rows. */
  readonly table?: GraphNode
  /** The topic of the global table in which a join looks up rows. */
  readonly globalTopic?: string
  /** True in a table-table join, an ordered aggregation without windows, `toTable` and `suppress` with a time limit, whose updates depend on the order of their input. */
  readonly needsOrder?: boolean
  /** True in an ordered aggregation and `toTable`, whose final rows depend on the order of their input. */
  readonly isOrderedAggregate?: boolean
  /** The store of the recent records of such a node. */
  readonly history?: StoreSpec
  /** The table in which a node of a table-table or foreign-key join looks up rows. */
  readonly reads?: GraphNode
  /** True in a foreign-key join, where a row's next update may have an earlier timestamp. */
  readonly mayGoBack?: boolean
  /** True in a processor that has not declared its delay. */
  readonly isDelayUndeclared?: boolean
  /** True in a sink whose records are still partitioned by their keys, so that each key has one writer. */
  readonly keepsKeys?: boolean
}

export interface GraphNode {
  readonly name: string
  /** The DSL method that added the node, such as `filter`. Absent in the auxiliary nodes of an operator. */
  readonly kind?: string | undefined
  /** Present if the node emits the changes of a table. `store` returns the store that materializes it. */
  table?: { readonly store: () => StoreSpec | undefined }
  /** The serdes of the stream or table that the node emits, as far as they are known. */
  serdes?: { readonly key: object | undefined; readonly value: object | undefined }
  readonly role: NodeRole
  readonly operator: AnyOperator
  readonly children: GraphNode[]
  readonly time: NodeTime
  /** Present in an asynchronous node. Its operator receives each record with the `CallResult` as its value. */
  readonly call?: AsyncCall | undefined
  /** Returns the stores that the node opens. Call it only after the topology is complete. */
  readonly stores: () => readonly StoreSpec[]
}

/** A repartition topic between two subtopologies. Its name in the cluster is prefixed with the application ID. */
export interface InternalTopic {
  readonly name: string
  /** If undefined, the count is that of its co-partitioned topics, or else that of its largest upstream topic. */
  readonly partitionCount: number | undefined
}

/** Topics that must be co-partitioned, and so need the same partition count. */
export interface CopartitionGroup {
  readonly operator: string
  readonly topics: readonly string[]
}

export interface NodeOptions {
  readonly name: string
  readonly role?: NodeRole
  readonly time?: NodeTime
  readonly call?: AsyncCall
  readonly parents?: readonly GraphNode[]
  readonly stores?: () => readonly StoreSpec[]
  /** The user's functions, which `add` validates. */
  readonly functions?: readonly unknown[]
}

export class Graph {
  readonly nodes: GraphNode[] = []
  readonly internalTopics = new Map<string, InternalTopic>()
  readonly coPartitions: CopartitionGroup[] = []
  /** Callbacks that `build` runs once, in this order, after all nodes have been added. */
  readonly completions: (() => void)[] = []
  readonly #names = new Set<string>()
  readonly #kinds = new Map<string, string>()
  readonly #counts = new Map<string, number>()

  add<K1, V1, K2, V2>(operator: Operator<K1, V1, K2, V2>, options: NodeOptions): GraphNode {
    const { name, role = { type: 'operator' }, stores = () => [], time = {}, call } = options
    if (this.#names.has(name)) {
      throw new TopologyError(
        `two operators are named ${name}: rename one of them, or the store that it is named after`,
      )
    }
    this.#names.add(name)
    checkFunctions(name, options.functions ?? [])
    // The DSL interfaces check record types. The graph itself is untyped.
    const erased = operator as unknown as AnyOperator
    const kind = this.#kinds.get(name)
    const node: GraphNode = { name, kind, role, operator: erased, children: [], time, stores, call }
    for (const parent of options.parents ?? []) parent.children.push(node)
    this.nodes.push(node)
    return node
  }

  /** Returns the given name, or generates one such as `filter-2`. Generated names are never persisted. */
  nameFor(kind: string, given?: string): string {
    const name = given === undefined ? this.#generateName(kind) : checkName(given, kind)
    this.#kinds.set(name, kind)
    return name
  }

  #generateName(kind: string): string {
    const count = (this.#counts.get(kind) ?? 0) + 1
    this.#counts.set(kind, count)
    return `${kind}-${count}`
  }

  addInternalTopic(topic: InternalTopic, operator: string): void {
    if (this.internalTopics.has(topic.name)) {
      throw new TopologyError(
        `${operator} would write to the topic ${topic.name}, which belongs to another operator: rename one of them`,
      )
    }
    this.internalTopics.set(topic.name, topic)
  }
}

/**
 * Returns the store name of a stateful operator. Unlike in Kafka Streams, a missing name is an error: a generated name
 * would change when another operator is added, and the state would be orphaned.
 */
export function storeNameOf(
  graph: Graph,
  kind: string,
  options: { readonly name?: string; readonly store?: string },
): string {
  if (options.store !== undefined) return checkName(options.store, `the store of a ${kind}`)
  throw new TopologyError(
    `${graph.nameFor(kind, options.name)} is stateful, but its store has no name: pass a stable name, as in { store: 'orders-${kind}' }`,
  )
}

/**
 * Validates a name that becomes part of topic and directory names. It may contain letters, digits, dots, hyphens and
 * underscores.
 */
export function checkName(name: unknown, what: string): string {
  if (typeof name === 'string' && /^[a-zA-Z0-9._-]{1,180}$/.test(name)) return name
  throw new TopologyError(
    `${what} is named ${JSON.stringify(name)}: a name must have 1 to 180 letters, digits, dots, hyphens or underscores`,
  )
}
