/**
 * The builder's internal view of a stream or table (its plan): the graph node, the serdes and the topics that determine
 * its partitioning. Also holds the argument checks and the repartitioning step that the DSL classes share.
 */
import { type Serde } from '../../../base/serde.ts'
import { type Graph, type GraphNode } from '../graph.ts'
import { type Present } from '../record.ts'
import { type WindowSource } from '../operators/suppress.ts'
import { type MaterializationPlan, type ValueGetterSupplier } from '../operators/table.ts'
import { readTopic, writeTopic } from '../operators/source-sink.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TopologyError } from '../topology-error.ts'

export interface KStreamPlan<K, V> {
  readonly type: 'stream'
  readonly graph: Graph
  readonly node: GraphNode
  /** Undefined after an operator changed the key type without supplying a serde. */
  readonly key: Serde<Present<K>> | undefined
  readonly value: Serde<V> | undefined
  /** True if an operator may have changed the key, so that key-based operators must repartition first. */
  readonly isRekeyed: boolean
  /** The topics whose partitioning determines which task receives a record. */
  readonly topics: readonly string[]
}

export interface KTablePlan<K, V> {
  readonly type: 'table'
  readonly graph: Graph
  /** The node that emits the table's changes. */
  readonly node: GraphNode
  readonly key: Serde<K> | undefined
  readonly value: Serde<V> | undefined
  readonly topics: readonly string[]
  readonly rows: MaterializationPlan<K, V>
  /** How long after its end a window still accepts records. Undefined if the table is not windowed. */
  readonly closesAfterMs: number | undefined
  /** Undefined if the table is not windowed, and after a foreign-key join, whose changes arrive through a topic. */
  readonly windows?: WindowSource | undefined
}

export interface GlobalKTablePlan<K, V> {
  readonly type: 'global-table'
  readonly graph: Graph
  readonly view: ValueGetterSupplier<K, V>
  readonly store: StoreSpec
  readonly topic: string
  readonly key: Serde<unknown>
}

/** True for a topic with serdes. Untyped JavaScript may pass something else, such as a bare topic name. */
export function isTopic(topic: unknown): boolean {
  const given = topic as
    | { readonly name?: unknown; readonly value?: { readonly serialize?: unknown } }
    | undefined
  return typeof given?.name === 'string' && typeof given.value?.serialize === 'function'
}

/** Throws unless `topic` is a topic with serdes. */
export function checkTopic(topic: unknown, operator: string): void {
  if (isTopic(topic)) return
  const name = typeof topic === 'string' ? topic : 'orders'
  throw new TopologyError(
    `${operator} needs a topic with its serdes: topic('${name}', { key: serde.string, value: serde.json() })`,
  )
}

/**
 * Throws unless the other side of a join or merge is a stream or table from the same builder. Records from another
 * builder would never arrive.
 */
export function checkOtherSide(graph: Graph, other: unknown, kind: string): void {
  const { plan } = (other ?? {}) as { readonly plan?: { readonly graph?: Graph } }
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

/** Returns the serde. If it is missing, throws a `TopologyError` that names the operator and the option to set. */
export function requireSerde<T>(
  serde: Serde<T> | undefined,
  operator: string,
  side: 'keys' | 'values',
): Serde<T> {
  if (serde !== undefined) return serde
  const option = side === 'keys' ? 'key' : 'value'
  throw new TopologyError(
    `${operator} has no serde for its ${side}: pass one to the operator that produces them, as in { ${option}: serde.string }`,
  )
}

/** A serde that discards the value. A count only needs to know that a value is present. */
export const presenceSerde: Serde<unknown> = {
  serialize: () => new Uint8Array(0),
  deserialize: () => true,
}

/** Routes a stream through a new repartition topic, which partitions the records by key. */
export function addRepartition<K, V>(
  plan: KStreamPlan<K, V>,
  topic: {
    readonly name: string
    readonly operator: string
    readonly partitionCount?: number | undefined
    /** False if records without a key must be kept, as for a left join. */
    readonly needsKey: boolean
  },
): KStreamPlan<K, V> {
  const { graph } = plan
  const { name, operator } = topic
  const key = requireSerde(plan.key, operator, 'keys')
  const value = requireSerde(plan.value, operator, 'values')
  graph.addInternalTopic({ name, partitionCount: topic.partitionCount }, operator)
  const sink = { name, key, value } as never // the sink and the source use the same serdes
  graph.add<K, V, never, never>(
    writeTopic(`${name}-sink`, () => sink, { needsKey: topic.needsKey }),
    {
      name: `${name}-sink`,
      role: { type: 'sink', topic: name, serdes: { key, value } },
      parents: [plan.node],
    },
  )
  const node = addInternalSource(graph, { name, key, value })
  return { ...plan, node, key, value, isRekeyed: false, topics: [name] }
}

/** Adds the source node of an internal topic. */
export function addInternalSource<K, V>(
  graph: Graph,
  topic: { readonly name: string; readonly key: Serde<K>; readonly value: Serde<V> },
): GraphNode {
  const name = `${topic.name}-source`
  // `undefined` was written as a null value, so the serde must not deserialize it.
  return graph.add(readTopic(name, topic, { isTable: true }), {
    name,
    role: { type: 'source', topic: topic.name, isGlobal: false, serdes: topic },
  })
}
