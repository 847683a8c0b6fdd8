/**
 * Implements `KGroupedTable`: count, reduce and aggregate over a regrouped table, always through a repartition topic.
 */
import { int64Serde, type Serde } from '../../../../../base/serde.ts'
import { internalName } from '../../../../../cluster/ownership/core/names.ts'
import { storeNameOf, type Graph, type GraphNode } from '../graph.ts'
import { aggregateTable, changeSerde, type TableAggregation } from '../operators/table-aggregate.ts'
import { materializablePlan, storesOf } from '../operators/table.ts'
import { type Present } from '../record.ts'
import { tableStore } from '../stores/table-store.ts'
import { TopologyError } from '../topology-error.ts'
import {
  type DslFactory,
  type Expiring,
  type KGroupedTable,
  type KTable,
  type StateStored,
  type Stored,
} from './dsl.ts'
import { checkedExpiry, presenceSerde, addRepartition } from './plans.ts'
import { checkOptions } from './options.ts'
import { markExact, valueSerdeOf } from './store-serdes.ts'

interface GroupedRows<K, V> {
  readonly graph: Graph
  readonly node: GraphNode
  readonly key: Serde<K>
  readonly value: Serde<V> | undefined
}

export class GroupedTable<K, V> implements KGroupedTable<K, V> {
  readonly #dsl: DslFactory
  readonly #rows: GroupedRows<K, V>

  constructor(dsl: DslFactory, rows: GroupedRows<K, V>) {
    this.#dsl = dsl
    this.#rows = rows
  }

  count(options: Stored & Expiring): KTable<K, number> {
    checkOptions('count', options, 'tableCount')
    const aggregation = {
      add: (state = 0) => state + 1,
      subtract: (state: number) => state - 1,
    }
    const value = presenceSerde as Serde<V> // a count does not read values
    return this.#aggregate('count', { ...options, value: int64Serde }, value, {
      aggregation,
      functions: [],
    })
  }

  reduce(
    add: (state: V, value: V) => V | undefined,
    subtract: (state: V, value: V) => V | undefined,
    options: Partial<Stored> & { readonly value?: Serde<V> } = {},
  ): KTable<K, V> {
    const value = options.value ?? this.#rows.value
    const aggregation: TableAggregation<K, V, V> = {
      add: (state, item) => (state === undefined ? item : add(state, item)),
      subtract,
    }
    return this.#aggregate('reduce', { ...options, value }, value, {
      aggregation,
      functions: [add, subtract],
    })
  }

  aggregate<A>(
    init: () => A,
    add: (state: A, value: V, key: K) => A | undefined,
    subtract: (state: A, value: V, key: K) => A | undefined,
    options: Partial<StateStored<A>> = {},
  ): KTable<K, A> {
    const aggregation: TableAggregation<K, V, A> = {
      add: (state = init(), value, key) => add(state, value, key),
      subtract,
    }
    const functions = [init, add, subtract]
    const stored = { ...options, value: options.value }
    return this.#aggregate('aggregate', stored, this.#rows.value, { aggregation, functions })
  }

  #aggregate<A>(
    kind: string,
    options: Partial<Stored> & Expiring & { readonly value: Serde<A> | undefined },
    inputSerde: Serde<V> | undefined,
    aggregator: {
      readonly aggregation: TableAggregation<K, V, A>
      readonly functions: readonly unknown[]
    },
  ): KTable<K, A> {
    const { graph, node: parent, key } = this.#rows
    const store = storeNameOf(graph, kind, options)
    const name = graph.nameFor(kind, options.name ?? store)
    if (kind !== 'count' && options.ttlMs !== undefined)
      throw new TopologyError(
        `${name} has no option ttlMs, because its rows may still be subtracted: set ttlMs on the table that is grouped, and return undefined from subtract to delete an empty group`,
      )
    if (kind !== 'count') checkOptions(name, options, 'derivedTable')
    const expiry = checkedExpiry(store, key, options)
    const changes = markExact(changeSerde(valueSerdeOf(inputSerde)))
    // An update may move a row to another group, so changes are always repartitioned.
    const stream = addRepartition(
      {
        type: 'stream',
        graph,
        node: parent,
        key: key as Serde<Present<K>>,
        value: changes,
        isRekeyed: true,
        topics: [],
      },
      { name: internalName(store, 'repartition'), operator: name, needsKey: true },
    )
    const value = valueSerdeOf(options.value)
    const spec = tableStore(store, key, value)
    const rows = materializablePlan({ rows: spec, isMaterialized: true, isVersioned: false })
    const operator = aggregateTable({
      store: spec,
      plan: rows,
      key,
      value,
      aggregation: aggregator.aggregation,
      expiry,
    })
    const node = graph.add(operator, {
      name,
      parents: [stream.node],
      stores: () => [...storesOf(rows), ...(expiry ? [expiry.index] : [])],
      ...(expiry && { time: { hasTimers: true } }),
      functions: aggregator.functions,
    })
    const { topics } = stream
    const table = { type: 'table', graph, node, key, value, topics, rows } as const
    return this.#dsl.table({ ...table, closesAfterMs: undefined })
  }
}
