/**
 * The graph under construction. Nodes are in the order in which they were made, in which a record also visits
 * the children of a node. Streams and tables are typed interfaces to these nodes.
 */
import { type Operator } from './operator.ts'
import { type BytesRecord } from './record.ts'
import { type SerdePair, type StoreSpec } from './stores/store.ts'
import { checkFunctions, TopologyError } from './topology-error.ts'

export type AnyOperator = Operator<unknown, unknown, unknown, unknown>

/** Whether a node reads a topic, writes one, or does neither. */
export type TopicUse =
  | {
      readonly type: 'source'
      readonly topic: string
      readonly isGlobal: boolean
      readonly serdes: SerdePair
      /** Absent where the time of an event is that of its record. */
      readonly timeOf?: ((record: BytesRecord) => number) | undefined
    }
  | { readonly type: 'operator' }
  /** Without a topic, one is chosen for each record. */
  | {
      readonly type: 'sink'
      readonly topic: string | undefined
      readonly serdes: SerdePair | undefined
    }

export interface GraphNode {
  readonly name: string
  readonly role: TopicUse
  readonly operator: AnyOperator
  readonly children: GraphNode[]
  /** The stores that the node opens. To be called once the topology is complete. */
  readonly stores: () => readonly StoreSpec[]
}

/** A topic between two parts of the topology. Its full name begins with the application's id. */
export interface InternalTopic {
  readonly name: string
  /**
   * Absent: as many partitions as the topics whose records it must meet, or as the largest one that its
   * records come from.
   */
  readonly partitionCount: number | undefined
}

/** Topics whose records of one key must meet: they need the same number of partitions. */
export interface CoPartition {
  readonly operator: string
  readonly topics: readonly string[]
}

export interface NodeOptions {
  readonly name: string
  readonly role?: TopicUse
  readonly parents?: readonly GraphNode[]
  readonly stores?: () => readonly StoreSpec[]
  /** The user's functions, to be checked. */
  readonly functions?: readonly unknown[]
}

export class Graph {
  readonly nodes: GraphNode[] = []
  readonly internalTopics = new Map<string, InternalTopic>()
  readonly coPartitions: CoPartition[] = []
  /** Called once, in this order, when the topology is complete. */
  readonly completions: (() => void)[] = []
  readonly #names = new Set<string>()
  readonly #counts = new Map<string, number>()

  add<K1, V1, K2, V2>(operator: Operator<K1, V1, K2, V2>, options: NodeOptions): GraphNode {
    const { name, role = { type: 'operator' }, stores = () => [] } = options
    if (this.#names.has(name)) {
      throw new TopologyError(
        `two operators are named ${name}: rename one of them, or the store that it is named after`,
      )
    }
    this.#names.add(name)
    checkFunctions(name, options.functions ?? [])
    // Streams and tables check the types of records; the graph knows none.
    const erased = operator as unknown as AnyOperator
    const node: GraphNode = { name, role, operator: erased, children: [], stores }
    for (const parent of options.parents ?? []) parent.children.push(node)
    this.nodes.push(node)
    return node
  }

  /** The given name, or one made of the kind of operator and a number. Nothing that is stored has this name. */
  nameFor(kind: string, given?: string): string {
    if (given !== undefined) return checkName(given, kind)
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
 * The name that a stateful operator gives its store. Nothing is made up when it is missing: a name with a
 * number would move the state as soon as another operator is added.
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
 * Checks a name that becomes part of topics and folders: it may have letters, digits, dots, dashes and
 * underlines.
 */
export function checkName(name: unknown, what: string): string {
  if (typeof name === 'string' && /^[a-zA-Z0-9._-]{1,180}$/.test(name)) return name
  throw new TopologyError(
    `${what} is named ${JSON.stringify(name)}: a name must have 1 to 180 letters, digits, dots, hyphens or underscores`,
  )
}
