/**
 * The builder's internal view of a stream or table (its plan): the graph node, the serdes and the topics that determine
 * its partitioning. Also holds the argument checks and the repartitioning step that the DSL classes share.
 */
import { formatOf, innermostSerde, type Serde } from '../../../../../base/serde.ts'
import { type Graph, type GraphNode } from '../graph.ts'
import { type Operator } from '../operator.ts'
import { type Present } from '../record.ts'
import { type WindowSource } from '../operators/suppress.ts'
import { type MaterializationPlan, type ValueGetterSupplier } from '../operators/table.ts'
import { type Expiry, expiryOf } from '../operators/row-expiry.ts'
import { type Sorting } from '../operators/record-sorter.ts'
import { historyStore } from '../stores/history.ts'
import { readTopic, writeTopic } from '../operators/source-sink.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TopologyError } from '../topology-error.ts'
import { keySerdeOf, markExact, repartitionSerdeOf } from './store-serdes.ts'

/** A hundred years. */
const ttlMsMax = 3_155_760_000_000

export interface KStreamPlan<K, V> {
  readonly type: 'stream'
  readonly graph: Graph
  readonly node: GraphNode
  /** Undefined after an operator changed the key without supplying a serde. `store-serdes.ts` has the defaults. */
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

interface JoinSide {
  readonly key: Serde<unknown> | undefined
  readonly isRekeyed?: boolean
}

/**
 * Returns the key serde with which a side of a join is repartitioned. Equal keys must have equal bytes on both sides, so
 * a side without a serde adopts that of the other.
 */
export function joinKeySerde(operator: string, own: JoinSide, other: JoinSide): Serde<unknown> {
  const [key, otherKey] = [keySerdeOf(own.key), keySerdeOf(other.key)]
  if (key === keySerdeOf() && own.isRekeyed === true) return otherKey
  if (otherKey === keySerdeOf() && other.isRekeyed === true) return key
  const [format, otherFormat] = [key, otherKey].map((serde) => formatOf(innermostSerde(serde)))
  if (format === undefined || otherFormat === undefined || format === otherFormat) return key
  throw new TopologyError(
    `${operator} would miss matches, because one side writes its keys as ${format} and the other as ${otherFormat}, so equal keys are in different partitions: give both sides the same key serde, with repartition({ name, key }) or the option "key" of the operator that chooses the key`,
  )
}

/** Validates the option `ttlMs`. Returns undefined if it is absent. */
export function checkedExpiry<K>(
  store: string,
  key: Serde<K>,
  options: { readonly ttlMs?: number; readonly ordered?: boolean; readonly historyMs?: number },
): Expiry<K> | undefined {
  const { ttlMs } = options
  if (ttlMs === undefined) return undefined
  if (!Number.isSafeInteger(ttlMs) || ttlMs < 1 || ttlMs > ttlMsMax)
    throw new TopologyError(
      `${store} has ttlMs ${String(ttlMs)}: pass an integer from 1 to ${ttlMsMax} (milliseconds)`,
    )
  if (options.historyMs !== undefined)
    throw new TopologyError(
      `${store} has ttlMs, which a versioned table does not support: remove it or historyMs`,
    )
  if (options.ordered === false)
    throw new TopologyError(
      `${store} has ttlMs, so its rows depend on the order of its records: remove ordered: false`,
    )
  return expiryOf(store, key, ttlMs)
}

/** Validates the option `graceMs`. Returns undefined if the operator applies its records as they arrive. */
export function checkedSorting<K, A>(
  { store, ...aggregate }: Omit<Sorting<K, A>, 'history' | 'graceMs'> & { readonly store: string },
  options: { readonly ordered?: boolean; readonly graceMs?: number | undefined },
): Sorting<K, A> | undefined {
  const { ordered = true, graceMs = 0 } = options
  if (!Number.isSafeInteger(graceMs) || graceMs < 0)
    throw new TopologyError(
      `${store} has graceMs ${String(graceMs)}: pass an integer of at least 0 (milliseconds)`,
    )
  if (!ordered) return undefined
  const history = historyStore(`${store}-recent-records`, aggregate.value)
  return { ...aggregate, history, graceMs }
}

/** A serde that discards the value. A count only needs to know that a value is present. */
export const presenceSerde: Serde<unknown> = markExact<unknown>({
  serialize: () => new Uint8Array(0),
  deserialize: () => true,
})

const lateValueBytesMax = 100_000

/** Like `presenceSerde`, but writes the value if it can. */
function lateValueSerde<V>(serde: Serde<V>): Pick<Serde<V>, 'serialize'> {
  return {
    serialize: (value) => {
      try {
        const bytes = serde.serialize(value)
        if (bytes !== undefined && bytes.length <= lateValueBytesMax) return bytes
      } catch {
        // A count accepts any value.
      }
      return new Uint8Array(0)
    },
  }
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
    /** With `presenceSerde`, writes the values of the records that may be late, for the topic of dropped records. */
    readonly lateValue?: Serde<V> | undefined
  },
): KStreamPlan<K, V> {
  const { graph } = plan
  const { name, operator } = topic
  const key = keySerdeOf(plan.key)
  const value = repartitionSerdeOf(plan.value)
  graph.addInternalTopic({ name, partitionCount: topic.partitionCount }, operator)
  const writerOf = (serde: Pick<Serde<V>, 'serialize'>): Operator<K, V, never, never> => {
    const sink = { name, key, value: serde } as never // the sink and the source use the same serdes
    return writeTopic(`${name}-sink`, () => sink, { needsKey: topic.needsKey })
  }
  const { lateValue } = topic
  graph.add<K, V, never, never>(
    (context) => {
      const write = writerOf(value)(context)
      if (lateValue === undefined) return write
      const writeLate = writerOf(lateValueSerde(lateValue))(context)
      return (record) => {
        if (record.timestampMs < context.stampMs()) writeLate(record)
        else write(record)
      }
    },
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
