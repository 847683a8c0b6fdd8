/** A stream as the builder knows it: its node in the graph, its serdes and its topics. */
import { type Serde } from '../../../base/serde.ts'
import { type Graph, type GraphNode } from '../graph.ts'
import { type Present } from '../record.ts'
import { type WindowSource } from '../operators/suppress.ts'
import { type TablePlan, type TableView } from '../operators/table.ts'
import { readTopic, writeTopic } from '../operators/topics.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TopologyError } from '../topology-error.ts'

export interface StreamPlan<K, V> {
  readonly type: 'stream'
  readonly graph: Graph
  readonly node: GraphNode
  /** Absent after an operator gave keys of a new type and no serde for them. */
  readonly key: Serde<Present<K>> | undefined
  readonly value: Serde<V> | undefined
  /** Whether keys were changed, so that records may be in another partition than their key asks for. */
  readonly isRekeyed: boolean
  /** The topics whose partitions decide in which task a record is. */
  readonly topics: readonly string[]
}

export interface TableFace<K, V> {
  readonly type: 'table'
  readonly graph: Graph
  /** The node that sends the table's changes. */
  readonly node: GraphNode
  readonly key: Serde<K> | undefined
  readonly value: Serde<V> | undefined
  readonly topics: readonly string[]
  readonly rows: TablePlan<K, V>
  /** How long after its end a window still takes records; absent when the keys are not windows. */
  readonly closesAfterMs: number | undefined
  /** Absent when the keys are not windows, and after a join by foreign key, whose changes arrive through a topic. */
  readonly windows?: WindowSource | undefined
}

export interface GlobalPlan<K, V> {
  readonly type: 'global-table'
  readonly graph: Graph
  readonly view: TableView<K, V>
  readonly store: StoreSpec
  readonly key: Serde<unknown>
}

/** False for what has no serdes, such as a mere name: plain JavaScript may give one. */
export function isTopic(topic: unknown): boolean {
  const given = topic as
    | { readonly name?: unknown; readonly value?: { readonly serialize?: unknown } }
    | undefined
  return typeof given?.name === 'string' && typeof given.value?.serialize === 'function'
}

/** Refuses what is no topic with serdes. */
export function checkTopic(topic: unknown, operator: string): void {
  if (isTopic(topic)) return
  const name = typeof topic === 'string' ? topic : 'orders'
  throw new TopologyError(
    `${operator} needs a topic with its serdes: topic('${name}', { key: serde.string, value: serde.json() })`,
  )
}

/**
 * Refuses to join or merge with what is no stream or table, such as a topic, and with one of another builder,
 * whose records would never come.
 */
export function checkPartner(graph: Graph, partner: unknown, kind: string): void {
  const { plan } = (partner ?? {}) as { readonly plan?: { readonly graph?: Graph } }
  if (plan === undefined) {
    throw new TopologyError(
      `${graph.nameFor(kind)} needs a stream or a table as its other side: ${kind}(builder.table(customers), …)`,
    )
  }
  if (plan.graph === graph) return
  throw new TopologyError(
    `${graph.nameFor(kind)} was given a ${kind === 'merge' ? 'stream' : 'stream or table'} from another StreamsBuilder: create both sides with the same builder`,
  )
}

/** The serde. When it is missing, throws a `TopologyError` that names the operator and says where to give one. */
export function needSerde<T>(
  serde: Serde<T> | undefined,
  operator: string,
  what: 'keys' | 'values',
): Serde<T> {
  if (serde !== undefined) return serde
  const option = what === 'keys' ? 'key' : 'value'
  throw new TopologyError(
    `${operator} has no serde for its ${what}: pass one to the operator that produces them, as in { ${option}: serde.string }`,
  )
}

/** Stands for values that no operator reads: a count only has to know that there is one. */
export const presence: Serde<unknown> = {
  serialize: () => new Uint8Array(0),
  deserialize: () => true,
}

/** Sends a stream through a topic of its own, which puts each record into the partition of its key. */
export function throughTopic<K, V>(
  plan: StreamPlan<K, V>,
  topic: {
    readonly name: string
    readonly operator: string
    readonly partitionCount?: number | undefined
    /** False where records without a key still count. */
    readonly needsKey: boolean
  },
): StreamPlan<K, V> {
  const { graph } = plan
  const { name, operator } = topic
  const key = needSerde(plan.key, operator, 'keys')
  const value = needSerde(plan.value, operator, 'values')
  graph.addInternalTopic({ name, partitionCount: topic.partitionCount }, operator)
  const sink = { name, key, value } as never // the same serdes write and read
  graph.add<K, V, never, never>(
    writeTopic(`${name}-sink`, () => sink, { needsKey: topic.needsKey }),
    {
      name: `${name}-sink`,
      role: { type: 'sink', topic: name, serdes: { key, value } },
      parents: [plan.node],
    },
  )
  const node = readInternal(graph, { name, key, value })
  return { ...plan, node, key, value, isRekeyed: false, topics: [name] }
}

/** Adds the node that reads a topic between two parts of the topology. */
export function readInternal<K, V>(
  graph: Graph,
  topic: { readonly name: string; readonly key: Serde<K>; readonly value: Serde<V> },
): GraphNode {
  const name = `${topic.name}-source`
  // A missing value was written for `undefined`, so the serde never gets it.
  return graph.add(readTopic(name, topic, { isTable: true }), {
    name,
    role: { type: 'source', topic: topic.name, isGlobal: false, serdes: topic },
  })
}
