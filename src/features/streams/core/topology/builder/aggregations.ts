/**
 * Adds a stream aggregation to the graph: the operator, its state store and, if an upstream operator changed the key, a
 * repartition topic.
 */
import { copyWith } from '../../../../../base/deep-copy.ts'
import { windowedSerde, type Serde, type Windowed } from '../../../../../base/serde.ts'
import { internalName } from '../../../../../cluster/ownership/core/names.ts'
import { storeNameOf, type GraphNode, type NodeTime } from '../graph.ts'
import { type Operator } from '../operator.ts'
import { aggregate, type AggregateConfig, type Aggregation } from '../operators/aggregate.ts'
import { type Expiry } from '../operators/row-expiry.ts'
import { aggregateSessions } from '../operators/session-windows.ts'
import { aggregateSliding } from '../operators/sliding-windows.ts'
import { type WindowSource } from '../operators/suppress.ts'
import { changeOutput, materializablePlan, type MaterializationPlan } from '../operators/table.ts'
import { aggregateWindows } from '../operators/time-windows.ts'
import { type OutOfOrder } from '../operators/record-sorter.ts'
import { type Change } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { tableStore } from '../stores/table-store.ts'
import { windowStore, type WindowStore } from '../stores/window-store.ts'
import { TopologyError } from '../topology-error.ts'
import {
  type Emit,
  type Expiring,
  type DslFactory,
  type KTable,
  type Ordered,
  type WindowStored,
} from './dsl.ts'
import {
  checkedExpiry,
  checkedSorting,
  presenceSerde,
  addRepartition,
  type KStreamPlan,
} from './plans.ts'
import { keySerdeOf, valueSerdeOf } from './store-serdes.ts'
import { type SessionWindow, type TimeWindow } from './windows.ts'

const dayMs = 86_400_000

/** A grouped stream and the aggregator that applies its records. */
export interface AggregationInput<K, A> {
  readonly plan: KStreamPlan<K, unknown>
  readonly aggregation: Aggregation<K, unknown, A>
  readonly functions: readonly unknown[]
}

interface AggregateOptions<A> extends Partial<WindowStored>, Emit, Ordered, Expiring, OutOfOrder {
  readonly kind: string
  readonly value: Serde<A> | undefined
  readonly window?: TimeWindow | SessionWindow
  readonly merge?: unknown
}

type KeyOf<K, O> = O extends { readonly window: unknown } ? Windowed<K> : K

/**
 * Adds one operator per input. The inputs of a cogroup share one store, and their results are merged into one table.
 */
export function aggregateInputs<K, A, O extends AggregateOptions<A>>(
  dsl: DslFactory,
  inputs: readonly AggregationInput<K, A>[],
  options: O,
): KTable<KeyOf<K, O>, A> {
  const { kind, window } = options
  const [first] = inputs
  if (first === undefined) throw new TopologyError(`${kind} requires at least one stream`)
  const { graph } = first.plan
  const store = storeNameOf(graph, kind, options)
  const name = graph.nameFor(kind, options.name ?? store)
  const value = valueSerdeOf(options.value)
  const hasOwnState = kind === 'aggregate' || kind === 'cogroup'
  if (window?.type === 'session' && hasOwnState && options.merge === undefined) {
    throw new TopologyError(
      `${name} aggregates session windows and requires a merge function: pass { merge: (state, other) => … }`,
    )
  }
  const isShared = inputs.length > 1
  const streams = partitionedInputs(inputs, { name, store }, options)
  const key = keySerdeOf(streams.find((stream) => stream.key)?.key) as Serde<K> // table keys are never undefined
  const expiry = checkedExpiry(store, key, options)
  const spec =
    window === undefined
      ? unwindowedAggregation(store, key, value, expiry)
      : windowedAggregation(name, { ...options, window, store }, key, value)
  const isOrdered = options.ordered ?? (kind !== 'count' || expiry !== undefined)
  const adders = inputs.map(({ aggregation: { add } }, at) => {
    return { add, value: streams[at]?.value, ignoresValue: kind === 'count' }
  })
  const sorting = checkedSorting(
    { store, key, value, inputs: adders, lifetimeMs: spec.lifetimeMs, ttlMs: expiry?.ttlMs },
    { ordered: isOrdered, graceMs: window?.graceMs ?? options.graceMs },
  )
  const sides = streams.map((stream) => stream.node)
  const nodes = inputs.map(({ aggregation, functions }, at) =>
    graph.add(spec.operator({ aggregation, input: isShared ? at : undefined, sorting }), {
      name: isShared ? `${name}-${at + 1}` : name,
      parents: [(streams[at] as KStreamPlan<K, unknown>).node], // there is one stream per input
      stores: () => [spec.store, ...(expiry ? [expiry.index] : [])],
      functions,
      time: {
        ...spec.time,
        sides,
        ...(sorting && { history: sorting.history }),
        ...(isOrdered && { needsOrder: window === undefined, isOrderedAggregate: true }),
      },
    }),
  )
  const mergeInputs: Operator<unknown, Change<A>, unknown, Change<A>> = (context) =>
    changeOutput(context, spec.rows, spec.key).send
  const node = isShared ? graph.add(mergeInputs, { name, parents: nodes }) : (nodes[0] as GraphNode) // there is at least one input
  const topics = [...new Set(streams.flatMap((stream) => stream.topics))]
  if (isShared) graph.coPartitions.push({ operator: name, topics })
  return dsl.table({
    type: 'table',
    graph,
    node,
    key: spec.key as Serde<KeyOf<K, O>>,
    value,
    topics,
    rows: spec.rows as MaterializationPlan<KeyOf<K, O>, A>,
    closesAfterMs: window && window.graceMs + (window.type === 'session' ? window.gapMs : 0),
    windows: spec.windows,
  })
}

/** Adds a repartition topic for each input whose key has changed. */
function partitionedInputs<K, A>(
  inputs: readonly AggregationInput<K, A>[],
  { name, store }: { readonly name: string; readonly store: string },
  { kind, window, ttlMs }: AggregateOptions<A>,
): readonly KStreamPlan<K, unknown>[] {
  return inputs.map(({ plan }, at) => {
    const topic = internalName(`${store}${inputs.length > 1 ? `-${at + 1}` : ''}`, 'repartition')
    // A count only needs to know whether a value is present.
    const repartitioned = kind === 'count' ? { ...plan, value: presenceSerde } : plan
    const mayDrop = window !== undefined || ttlMs !== undefined
    const lateValue = kind === 'count' && mayDrop ? valueSerdeOf(plan.value) : undefined
    return plan.isRekeyed
      ? addRepartition(repartitioned, { name: topic, operator: name, needsKey: true, lateValue })
      : plan
  })
}

/** An aggregation operator and its store. The result table is keyed by `K` or by `Windowed<K>`. */
interface AggregationSpec<K, A> {
  readonly store: StoreSpec
  /** See `Sorting`. */
  readonly lifetimeMs: number
  readonly windows?: WindowSource
  readonly time?: NodeTime
  readonly key: Serde<unknown>
  readonly rows: MaterializationPlan<never, A>
  readonly operator: (
    own: Pick<AggregateConfig<K, unknown, A, StoreSpec>, 'aggregation' | 'input' | 'sorting'>,
  ) => Operator<K, unknown, unknown, Change<A>>
}

function unwindowedAggregation<K, A>(
  name: string,
  key: Serde<K>,
  value: Serde<A>,
  expiry: Expiry<K> | undefined,
): AggregationSpec<K, A> {
  const store = tableStore(name, key, value)
  const rows = materializablePlan({ rows: store, isMaterialized: true, isVersioned: false })
  return {
    store,
    key: key as Serde<unknown>,
    rows: rows,
    ...(expiry && { time: { hasTimers: true } }),
    lifetimeMs: expiry?.ttlMs ?? Infinity,
    operator: (own) => aggregate({ store, plan: rows, key, value, expiry, ...own }),
  }
}

function windowedAggregation<K, A>(
  name: string,
  options: WindowStored & Emit & { readonly window: TimeWindow | SessionWindow },
  key: Serde<K>,
  value: Serde<A>,
): AggregationSpec<K, A> {
  const { window } = options
  const isFinal = options.emit === 'on-window-close'
  const isSession = window.type === 'session'
  const spanMs = isSession ? window.gapMs : window.sizeMs
  const retentionMsMin = spanMs + window.graceMs
  const givenMs = options.retentionMs ?? retentionMsMin + dayMs
  if (!(givenMs >= retentionMsMin)) {
    throw new TopologyError(
      `${name} has retentionMs ${givenMs}, which is less than the window size plus the grace period: set retentionMs to at least ${retentionMsMin}`,
    )
  }
  // A new sliding window starts from one that may be older by its length.
  const retentionMs = givenMs + (window.type === 'sliding' ? spanMs : 0)
  const sizeMs = isSession ? undefined : window.sizeMs
  const bucketMs = bucketMsOf(window)
  const config = { name: options.store, key, value, sizeMs, retentionMs, bucketMs, isFinal }
  const store = windowStore({ ...config, starts: alignmentOf(window) })
  const rows = windowPlan(store, { isSession, value })
  const windowed = windowedSerde(key, sizeMs)
  const common = { store, plan: rows, value, isFinal, windowed }
  const includesEnd = isSession || window.type === 'sliding'
  return {
    store,
    windows: { stores: [store], isSession, spanMs: sizeMs ?? 0, includesEnd },
    time: { hasTimers: true, delayMs: isFinal ? retentionMsMin + Number(includesEnd) : 0 },
    key: windowed as Serde<unknown>,
    rows: rows,
    lifetimeMs: retentionMs + 1,
    operator: (own) => {
      const spec = { ...common, ...own }
      const operator =
        window.type === 'session'
          ? aggregateSessions({ ...spec, window })
          : window.type === 'sliding'
            ? aggregateSliding({ ...spec, window })
            : aggregateWindows({ ...spec, window })
      return operator
    },
  }
}

/**
 * Describes the window alignment for the store's format. Equal strings mean equal windows, so the offset is taken
 * modulo the advance.
 */
function alignmentOf(window: TimeWindow | SessionWindow): string | undefined {
  if (window.type === 'session' || window.type === 'sliding') return undefined
  return `every ${window.advanceMs} ms from ${window.offsetMs % window.advanceMs}`
}

/** Returns the time span in which one record can affect windows. One store row covers a span of this length. */
function bucketMsOf(window: TimeWindow | SessionWindow): number {
  switch (window.type) {
    case 'tumbling':
    case 'hopping':
      return window.sizeMs
    case 'sliding':
      return 2 * window.sizeMs + 2
    case 'session':
      return 2 * window.gapMs + window.graceMs + 2
  }
}

/**
 * Returns the plan of a windowed table, which is always materialized. Windows are looked up by start time, and sessions
 * by end time.
 */
function windowPlan<K, A>(
  spec: StoreSpec<WindowStore<K, A>>,
  storeSpec: { readonly isSession: boolean; readonly value: Serde<A> },
): MaterializationPlan<Windowed<K>, A> {
  const { isSession } = storeSpec
  let sendsOld = false
  return {
    store: () => spec,
    sendsOld: () => sendsOld,
    wantOld: () => {
      sendsOld = true
      return true
    },
    isVersioned: false,
    view: () => ({
      stores: () => [spec],
      open: ({ open, pastOf }) => {
        const store = open(spec)
        const past = pastOf(spec)
        const get = ({ key, startMs, endMs }: Windowed<K>) => {
          const row = store.get(key, isSession ? endMs : startMs, past)
          if (row === undefined || (isSession && row.secondaryMs !== startMs)) return undefined
          const value = copyWith(storeSpec.value, row.value)
          return { value, timestampMs: isSession ? endMs : row.secondaryMs }
        }
        return { get, getAsOf: undefined }
      },
    }),
  }
}
