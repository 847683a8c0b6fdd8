/** Implements `KTable`. Each method adds an operator to the graph and returns the resulting table or stream. */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { checkName, storeNameOf } from '../graph.ts'
import { selectKey } from '../operators/stateless.ts'
import { suppressBuffer, suppress } from '../operators/suppress.ts'
import { regroup } from '../operators/table-aggregate.ts'
import { changesToRecords, deriveTable, derivedPlan, storesOf } from '../operators/table.ts'
import { type Present } from '../record.ts'
import { tableStore } from '../stores/table-store.ts'
import { TopologyError } from '../topology-error.ts'
import {
  type DslFactory,
  type KGroupedTable,
  type KStream,
  type KTable,
  type MaybeStored,
  type Named,
  type NewSerdes,
  type Stored,
} from './dsl.ts'
import { GroupedTable } from './grouped-table.ts'
import { type KTablePlan } from './plans.ts'
import { checkOptions } from './options.ts'
import { keySerdeOf, valueSerdeOf } from './store-serdes.ts'
import { joinTables } from './table-joins.ts'

export class Table<K, V> implements KTable<K, V> {
  readonly plan: KTablePlan<unknown, unknown>
  readonly #plan: KTablePlan<K, V>
  readonly #dsl: DslFactory

  constructor(dsl: DslFactory, plan: KTablePlan<K, V>) {
    this.#dsl = dsl
    this.#plan = plan
    this.plan = plan as unknown as KTablePlan<unknown, unknown> // the serdes would make the type invariant
  }

  filter(test: (value: V, key: K) => boolean, options: MaybeStored<V> = {}): KTable<K, V> {
    const pick = (value: V, key: K): V | undefined => (test(copyOf(value), key) ? value : undefined)
    return this.#derive(pick, ['filter', { value: this.#plan.value, ...options }, test])
  }

  filterNot(test: (value: V, key: K) => boolean, options: MaybeStored<V> = {}): KTable<K, V> {
    const pick = (value: V, key: K): V | undefined => (test(copyOf(value), key) ? undefined : value)
    return this.#derive(pick, ['filterNot', { value: this.#plan.value, ...options }, test])
  }

  mapValues<V2>(
    fn: (value: V, key: K) => V2 | undefined,
    options: MaybeStored<Present<V2>> = {},
  ): KTable<K, Present<V2>> {
    const derive = fn as (value: V, key: K) => Present<V2> | undefined // both types allow the same values
    return this.#derive(derive, ['mapValues', options, fn])
  }

  toStream(): KStream<K, V | undefined>
  toStream<K2>(
    key: (value: V | undefined, key: K) => K2,
    options?: NewSerdes<Present<K2>, V>,
  ): KStream<K2, V | undefined>
  toStream<K2>(
    key?: (value: V | undefined, key: K) => K2,
    options: NewSerdes<Present<K2>, V> = {},
  ): KStream<K, V | undefined> | KStream<K2, V | undefined> {
    const { graph, node: parent, topics } = this.#plan
    const name = graph.nameFor('toStream', options.name)
    checkOptions(name, options, 'newPairs')
    const value = (options.value ?? this.#plan.value) as Serde<V | undefined> | undefined // the serde never sees a tombstone
    const records = graph.add(changesToRecords<K, V>(), { name, parents: [parent] })
    const stream = { type: 'stream', graph, value, topics } as const
    if (key === undefined) {
      const own = this.#plan.key as Serde<Present<K>> | undefined // table keys are never undefined
      const plan = { ...stream, node: records, key: own, isRekeyed: false }
      return this.#dsl.stream<K, V | undefined>(plan)
    }
    const parents = [records]
    const node = graph.add(selectKey(key), { name: `${name}-key`, parents, functions: [key] })
    const plan = { ...stream, node, key: options.key, isRekeyed: true }
    return this.#dsl.stream<K2, V | undefined>(plan)
  }

  groupBy<K2, V2>(
    fn: (value: V, key: K) => readonly [K2 | undefined, V2 | undefined],
    options: Named & { readonly key?: Serde<K2>; readonly value?: Serde<V2> } = {},
  ): KGroupedTable<K2, V2> {
    const { graph, node: parent, rows } = this.#plan
    const name = graph.nameFor('groupBy', options.name)
    checkOptions(name, options, 'newPairs')
    const key = keySerdeOf(options.key)
    rows.wantOld(true)
    const operator = regroup(rows, fn, key)
    const node = graph.add(operator, { name, parents: [parent], functions: [fn] })
    return new GroupedTable(this.#dsl, { graph, node, key, value: options.value })
  }

  readonly join: KTable<K, V>['join'] = this.#joinAs('join')
  readonly leftJoin: KTable<K, V>['leftJoin'] = this.#joinAs('leftJoin')
  readonly outerJoin: KTable<K, V>['outerJoin'] = this.#joinAs('outerJoin')

  suppress(
    options: Partial<Stored> & {
      readonly until?: 'window-closes' | undefined
      readonly untilMs?: number
      readonly maxRecords?: number
    } = {},
  ): KTable<K, V> {
    const { graph, node: parent, rows, closesAfterMs } = this.#plan
    const store = storeNameOf(graph, 'suppress', options)
    const name = graph.nameFor('suppress', options.name ?? store)
    const isFinal = options.until === 'window-closes'
    checkOptions(name, options, isFinal ? 'finalSuppress' : 'suppress')
    if (isFinal && closesAfterMs === undefined) {
      throw new TopologyError(
        `${name} suppresses until windows close, but its table is not windowed: aggregate with windowedBy(…) first, or use { untilMs }`,
      )
    }
    const waitMs = isFinal ? closesAfterMs : options.untilMs
    if (waitMs === undefined) {
      throw new TopologyError(
        `${name} has no suppression limit: pass { until: 'window-closes' } or { untilMs: 1000 }`,
      )
    }
    const key = keySerdeOf(this.#plan.key)
    const value = valueSerdeOf(this.#plan.value)
    const buffer = suppressBuffer(store, key, value)
    const operator = suppress<K, V>({
      store: buffer,
      key,
      windows: isFinal ? this.#plan.windows : undefined,
      parent: rows,
      timeOf: isFinal
        ? (record) => (record.key as Windowed<unknown>).endMs // the table is windowed, as checked above
        : (record) => record.timestampMs,
      waitMs,
      recordCountMax: isFinal ? Infinity : (options.maxRecords ?? Infinity),
      dropsTombstones: isFinal,
    })
    const { spanMs = Infinity, includesEnd = false } = this.#plan.windows ?? {}
    const delayMs = waitMs + (isFinal ? spanMs + Number(includesEnd) : 0)
    const time = { hasTimers: true, delayMs, needsOrder: !isFinal }
    const node = graph.add(operator, { name, parents: [parent], stores: () => [buffer], time })
    return this.#dsl.table({ ...this.#plan, node })
  }

  #joinAs(kind: 'join' | 'leftJoin' | 'outerJoin'): never {
    const join = (other: never, joiner: never, options: never): unknown =>
      joinTables(this.#dsl, kind, this.#plan, { other, joiner, options })
    return join as never
  }

  #derive<V2>(
    derive: (value: V, key: K) => V2 | undefined,
    call: readonly [
      kind: string,
      options: Named & { readonly store?: string; readonly value?: Serde<V2> | undefined },
      fn: unknown,
    ],
  ): KTable<K, V2> {
    const [kind, options, fn] = call
    const { graph, node: parent, key, rows: parentRows } = this.#plan
    const name = graph.nameFor(kind, options.name ?? options.store)
    checkOptions(name, options, 'derivedTable')
    const isFilter = kind !== 'mapValues'
    const store =
      options.store === undefined
        ? undefined
        : tableStore(
            checkName(options.store, 'a store'),
            keySerdeOf(key),
            valueSerdeOf(options.value),
          )
    const rows = derivedPlan(parentRows, derive, store)
    if (isFilter) graph.completions.push(() => parentRows.wantOld(false))
    const operator = deriveTable({ parent: parentRows, plan: rows, key, derive, isFilter })
    const node = graph.add(operator, {
      name,
      parents: [parent],
      stores: () => storesOf(rows),
      functions: [fn],
    })
    return this.#dsl.table({ ...this.#plan, node, value: options.value, rows })
  }
}
