/**
 * Adds stream-stream, stream-table and stream-global-table joins to the graph, with their stores and repartition
 * topics.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { internalName } from '../../../../../cluster/ownership/core/names.ts'
import { checkName, type GraphNode, storeNameOf } from '../graph.ts'
import { joinStore, joinStreams, type JoinWindow } from '../operators/stream-join.ts'
import { joinStreamTable, recordBuffer } from '../operators/stream-table-join.ts'
import { passThrough } from '../operators/stateless.ts'
import { keyOrNone } from '../record.ts'
import { requireSync, TopologyError } from '../topology-error.ts'
import { type KeySelector, type NewValueSerde, type TableLookup } from './dsl.ts'
import {
  checkOtherSide,
  joinKeySerde,
  type GlobalKTablePlan,
  addRepartition,
  type KStreamPlan,
  type KTablePlan,
} from './plans.ts'
import { checkOptions } from './options.ts'
import { keySerdeOf, valueSerdeOf } from './store-serdes.ts'

type JoinKind = 'join' | 'leftJoin' | 'outerJoin'
type Joiner = (one: unknown, other: unknown, key: unknown) => unknown
type Plan = KStreamPlan<unknown, unknown>

/** The options of all join types. Untyped JavaScript may omit any of them, so each join checks those that it needs. */
interface JoinOptions
  extends TableLookup, NewValueSerde<unknown>, Partial<KeySelector<unknown, unknown, unknown>> {
  readonly withinMs?: number
  readonly beforeMs?: number
  readonly afterMs?: number
}

interface Join {
  readonly joiner: Joiner
  readonly options: JoinOptions
}

const optionSets = {
  stream: 'streamJoin',
  table: 'tableLookup',
  'global-table': 'globalLookup',
} as const

/** Dispatches on the type of `other`. The `KStream` overloads have already checked the key and value types. */
export function joinStream(
  kind: JoinKind,
  stream: Plan,
  other: {
    readonly plan: Plan | KTablePlan<unknown, unknown> | GlobalKTablePlan<unknown, unknown>
  },
  join: Join,
): Plan {
  checkOtherSide(stream.graph, other, kind)
  const { plan } = other
  checkOptions(kind, join.options, optionSets[plan.type])
  const { value } = join.options
  switch (plan.type) {
    case 'stream':
      return { ...withStream(kind, stream, plan, join), value }
    case 'table':
      return { ...withTable(kind, stream, plan, join), value }
    case 'global-table':
      return { ...withGlobalTable(kind, stream, plan, join), value }
  }
}

function withGlobalTable(
  kind: JoinKind,
  stream: Plan,
  { view, key: rowKey, topic }: GlobalKTablePlan<unknown, unknown>,
  { joiner, options }: Join,
): Plan {
  const name = stream.graph.nameFor(kind, options.name)
  const keyOf = options.key
  if (typeof keyOf !== 'function') {
    throw new TopologyError(
      `${name} joins a global table and requires a key selector: pass { key: (value, key) => … }`,
    )
  }
  const ownKeyOf = (value: unknown, key: unknown): unknown =>
    keyOrNone(rowKey, requireSync(keyOf(copyOf(value), copyOf(key))))
  const operator = joinStreamTable({
    view,
    keyOf: ownKeyOf,
    joiner,
    isLeft: kind === 'leftJoin',
    isGlobal: true,
  })
  const functions = [joiner, keyOf]
  const time = { globalTopic: topic }
  return {
    ...stream,
    node: stream.graph.add(operator, { name, parents: [stream.node], functions, time }),
  }
}

function withTable(
  kind: JoinKind,
  stream: Plan,
  table: KTablePlan<unknown, unknown>,
  { joiner, options }: Join,
): Plan {
  const { graph } = stream
  const name = graph.nameFor(kind, options.name ?? options.store)
  const isLeft = kind === 'leftJoin'
  const topicName = options.name ?? options.store
  if (stream.isRekeyed && topicName === undefined) {
    throw new TopologyError(
      `${name} follows a key-changing operator and requires a name for its repartition topic, as in ${kind}(table, joiner, { name: 'with-customer' })`,
    )
  }
  const key = joinKeySerde(name, stream, table)
  const plan = stream.isRekeyed
    ? addRepartition(
        { ...stream, key },
        {
          name: internalName(String(topicName), 'repartition'),
          operator: name,
          needsKey: !isLeft,
        },
      )
    : stream
  const view = table.rows.view()
  const lookup = { view, keyOf: (_: unknown, key: unknown) => key, joiner, isLeft }
  const buffer = options.graceMs === undefined ? undefined : bufferOf(name, plan, table, options)
  const stores = () => [...view.stores(), ...(buffer === undefined ? [] : [buffer.store])]
  const operator = joinStreamTable(lookup, buffer)
  const time = { table: table.node, hasTimers: buffer !== undefined, delayMs: buffer?.graceMs ?? 0 }
  const functions = [joiner]
  const node = graph.add(operator, { name, parents: [plan.node], stores, functions, time })
  graph.coPartitions.push({ operator: name, topics: [...plan.topics, ...table.topics] })
  return { ...plan, node }
}

function bufferOf(
  name: string,
  plan: Plan,
  table: KTablePlan<unknown, unknown>,
  options: TableLookup,
): { readonly store: ReturnType<typeof recordBuffer>; readonly graceMs: number } {
  const { graceMs = 0, store } = options
  if (!table.rows.isVersioned) {
    throw new TopologyError(
      `${name} has graceMs ${graceMs}, which requires a versioned table: create the table with { store, historyMs }`,
    )
  }
  if (store === undefined) {
    throw new TopologyError(
      `${name} buffers records for its grace period and requires a store: pass { store: '…' }`,
    )
  }
  const key: Serde<unknown> = keySerdeOf(plan.key)
  const value = valueSerdeOf(plan.value)
  return { store: recordBuffer(checkName(store, 'a store'), key, value), graceMs }
}

function withStream(kind: JoinKind, left: Plan, right: Plan, { joiner, options }: Join): Plan {
  const { graph } = left
  const store = storeNameOf(graph, kind, options)
  const name = graph.nameFor(kind, options.name ?? store)
  const window = windowOf(name, options)
  const keepsUnmatchedLeft = kind !== 'join'
  const keepsUnmatchedRight = kind === 'outerJoin'
  const repartitionIfNeeded = (plan: Plan, side: string, needsKey: boolean): Plan => {
    const topic = {
      name: internalName(`${store}-${side}`, 'repartition'),
      operator: name,
      needsKey,
    }
    const key = joinKeySerde(name, plan, side === 'left' ? right : left)
    return plan.isRekeyed ? addRepartition({ ...plan, key }, topic) : plan
  }
  const one = repartitionIfNeeded(left, 'left', !keepsUnmatchedLeft)
  const other = left === right ? one : repartitionIfNeeded(right, 'right', !keepsUnmatchedRight)
  const storeOf = (plan: Plan, side: string, keepsUnmatched: boolean) =>
    joinStore<unknown, unknown>(`${store}-${side}`, window, {
      key: keySerdeOf(plan.key),
      value: valueSerdeOf(plan.value),
      keepsUnmatched,
    })
  const leftStore = storeOf(one, 'left', keepsUnmatchedLeft)
  const rightStore = storeOf(other, 'right', keepsUnmatchedRight)
  const stores = () => [leftStore, rightStore]
  const functions = [joiner]
  const time = { hasTimers: true, delayMs: delayMsOf(kind, window), sides: [one.node, other.node] }
  const addSide = (plan: Plan, side: 'left' | 'right'): GraphNode => {
    const isLeft = side === 'left'
    const { beforeMs, afterMs, graceMs } = window
    const operator = joinStreams<unknown, unknown, unknown, unknown>({
      own: isLeft ? leftStore : rightStore,
      other: isLeft ? rightStore : leftStore,
      window: isLeft ? window : { beforeMs: afterMs, afterMs: beforeMs, graceMs },
      joiner: isLeft ? joiner : (value, otherValue, key) => joiner(otherValue, value, key),
      isLeft,
      otherName: `${name}-${isLeft ? 'right' : 'left'}`,
      keepsUnmatched: isLeft ? keepsUnmatchedLeft : keepsUnmatchedRight,
    })
    return graph.add(operator, {
      name: `${name}-${side}`,
      parents: [plan.node],
      stores,
      functions,
      time,
    })
  }
  const parents = [addSide(one, 'left'), addSide(other, 'right')]
  const node = graph.add(passThrough(), { name, parents })
  const topics = [...new Set([...one.topics, ...other.topics])]
  graph.coPartitions.push({ operator: name, topics })
  const key = one.key ?? other.key
  return { type: 'stream', graph, node, key, value: undefined, isRekeyed: false, topics }
}

/** Returns how long a join holds an unmatched record. */
function delayMsOf(kind: JoinKind, { beforeMs, afterMs, graceMs }: JoinWindow): number {
  if (kind === 'join') return 0
  return Math.max(afterMs, kind === 'outerJoin' ? beforeMs : 0) + graceMs + 1
}

function windowOf(name: string, options: JoinOptions): JoinWindow {
  if (options.withinMs !== undefined && (options.beforeMs ?? options.afterMs) !== undefined)
    throw new TopologyError(`${name} has two windows: pass withinMs, or beforeMs and afterMs`)
  const checked = (field: keyof JoinWindow, value: number | undefined): number => {
    if (value !== undefined && Number.isSafeInteger(value) && value >= 0) return value
    throw new TopologyError(
      `${name} has ${field} ${String(value)}: the join window (withinMs) and grace period (graceMs) must be integers, in milliseconds`,
    )
  }
  return {
    beforeMs: checked('beforeMs', options.withinMs ?? options.beforeMs),
    afterMs: checked('afterMs', options.withinMs ?? options.afterMs),
    graceMs: checked('graceMs', options.graceMs),
  }
}
