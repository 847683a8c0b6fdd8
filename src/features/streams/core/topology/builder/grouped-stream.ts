/**
 * Implements `KGroupedStream` and its windowed and cogrouped variants. Each aggregation method delegates to
 * `aggregateInputs`.
 */
import { int64Serde, type Serde, type Windowed } from '../../../../../base/serde.ts'
import { aggregating, counting, reducing, type Aggregation } from '../operators/aggregate.ts'
import { type Present } from '../record.ts'
import {
  type CogroupedKStream,
  type Emit,
  type DslFactory,
  type KGroupedStream,
  type KTable,
  type Merge,
  type SessionWindowedKStream,
  type StateStored,
  type Stored,
  type WindowedCogroup,
  type WindowedKStream,
  type WindowStored,
} from './dsl.ts'
import { aggregateInputs, type AggregationInput } from './aggregations.ts'
import { checkOptions, type OptionSet } from './options.ts'
import { type KStreamPlan } from './plans.ts'
import { checkWindow, type SessionWindow, type TimeWindow } from './windows.ts'

type Window = TimeWindow | SessionWindow

export class GroupedStream<K, V> implements KGroupedStream<K, V> {
  readonly plan: KStreamPlan<unknown, unknown>
  readonly #plan: KStreamPlan<K, V>
  readonly #dsl: DslFactory

  constructor(dsl: DslFactory, plan: KStreamPlan<K, V>) {
    this.#dsl = dsl
    this.#plan = plan
    this.plan = plan as unknown as KStreamPlan<unknown, unknown> // the serdes would make the type invariant
  }

  count(options: Stored): KTable<K, number> {
    checkOptions('count', options, 'count')
    const inputs = [inputOf<K, V, number>(this.#plan, counting, [])]
    return aggregateInputs(this.#dsl, inputs, { kind: 'count', ...options, value: int64Serde })
  }

  reduce(
    fn: (state: Present<V>, value: Present<V>, key: K) => V,
    options: Partial<Stored> & { readonly value?: Serde<Present<V>> } = {},
  ): KTable<K, Present<V>> {
    checkOptions('reduce', options, 'aggregate')
    const reducer = fn as (state: Present<V>, value: V, key: K) => V // records without a value are dropped
    const inputs = [inputOf<K, V, Present<V>>(this.#plan, reducing(reducer), [fn])]
    const value = options.value ?? (this.#plan.value as Serde<Present<V>> | undefined) // likewise
    return aggregateInputs(this.#dsl, inputs, { kind: 'reduce', ...options, value })
  }

  aggregate<A>(
    init: () => A,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
    options: StateStored<A>,
  ): KTable<K, A> {
    checkOptions('aggregate', options, 'aggregate')
    const add = fn as (state: A, value: V, key: K) => A | undefined // records without a value are dropped
    const inputs = [inputOf<K, V, A>(this.#plan, aggregating(init, add), [init, fn])]
    return aggregateInputs(this.#dsl, inputs, {
      kind: 'aggregate',
      ...options,
      value: options.value,
    })
  }

  windowedBy(window: TimeWindow, options?: Emit): WindowedKStream<K, V>
  windowedBy(window: SessionWindow, options?: Emit): SessionWindowedKStream<K, V>
  windowedBy(
    window: Window,
    options: Emit = {},
  ): WindowedKStream<K, V> & SessionWindowedKStream<K, V> {
    checkWindow(window, options)
    return new WindowedStream(this.#dsl, this.#plan, { window, ...options })
  }

  cogroup<A>(fn: (state: A, value: Present<V>, key: K) => A | undefined): CogroupedKStream<K, A> {
    return new CogroupedStream<K, A>(this.#dsl, []).cogroup<V>(this, fn)
  }
}

interface Windowing extends Emit {
  readonly window: Window
}

class WindowedStream<K, V> implements WindowedKStream<K, V>, SessionWindowedKStream<K, V> {
  readonly #dsl: DslFactory
  readonly #plan: KStreamPlan<K, V>
  readonly #windowing: Windowing

  constructor(dsl: DslFactory, plan: KStreamPlan<K, V>, windowing: Windowing) {
    this.#dsl = dsl
    this.#plan = plan
    this.#windowing = windowing
  }

  count(options: WindowStored): KTable<Windowed<K>, number> {
    checkOptions('count', options, 'windowedCount')
    const inputs = [inputOf<K, V, number>(this.#plan, counting, [])]
    const stored = { kind: 'count', ...this.#windowing, ...options, value: int64Serde }
    return aggregateInputs(this.#dsl, inputs, stored)
  }

  reduce(
    fn: (state: Present<V>, value: V) => V,
    options: Partial<WindowStored> & { readonly value?: Serde<Present<V>> } = {},
  ): KTable<Windowed<K>, Present<V>> {
    checkOptions('reduce', options, 'windowedAggregate')
    const inputs = [inputOf<K, V, Present<V>>(this.#plan, reducing(fn), [fn])]
    const value = options.value ?? (this.#plan.value as Serde<Present<V>> | undefined) // the serde never sees a missing value
    return aggregateInputs(this.#dsl, inputs, {
      kind: 'reduce',
      ...this.#windowing,
      ...options,
      value,
    })
  }

  aggregate<A>(
    init: () => A,
    fn: (state: A, value: V, key: K) => A | undefined,
    options: Partial<WindowStored & StateStored<A> & Merge<K, A>> = {},
  ): KTable<Windowed<K>, A> {
    checkOptions('aggregate', options, optionSetOf(this.#windowing.window))
    const { value, merge } = options
    const functions = merge === undefined ? [init, fn] : [init, fn, merge]
    const inputs = [inputOf<K, V, A>(this.#plan, aggregating(init, fn, merge), functions)]
    const stored = { kind: 'aggregate', ...this.#windowing, ...options, value }
    return aggregateInputs(this.#dsl, inputs, stored)
  }
}

/** Creates one input of a cogroup. Creation is deferred until the initializer is known. */
type CogroupInput<K, A> = (
  init: () => A,
  merge: Merge<K, A>['merge'] | undefined,
) => AggregationInput<K, A>

class CogroupedStream<K, A> implements CogroupedKStream<K, A> {
  readonly #dsl: DslFactory
  readonly #inputs: readonly CogroupInput<K, A>[]

  constructor(dsl: DslFactory, parts: readonly CogroupInput<K, A>[]) {
    this.#dsl = dsl
    this.#inputs = parts
  }

  cogroup<V>(
    grouped: KGroupedStream<K, V>,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
  ): CogroupedKStream<K, A> {
    const add = fn as (state: A, value: V, key: K) => A | undefined // records without a value: see `aggregate`
    const createInput: CogroupInput<K, A> = (init, merge) =>
      inputOf(grouped.plan as unknown as KStreamPlan<K, V>, aggregating(init, add, merge), [
        ...[init, fn],
        ...(merge === undefined ? [] : [merge]),
      ])
    return new CogroupedStream(this.#dsl, [...this.#inputs, createInput])
  }

  aggregate(init: () => A, options: StateStored<A>): KTable<K, A> {
    checkOptions('aggregate', options, 'aggregate')
    const inputs = this.#inputs.map((createInput) => createInput(init, undefined))
    return aggregateInputs(this.#dsl, inputs, { kind: 'cogroup', ...options, value: options.value })
  }

  windowedBy(window: TimeWindow, options?: Emit): WindowedCogroup<K, A, object>
  windowedBy(window: SessionWindow, options?: Emit): WindowedCogroup<K, A, Merge<K, A>>
  windowedBy(window: Window, emit: Emit = {}): WindowedCogroup<K, A, Merge<K, A>> {
    checkWindow(window, emit)
    return {
      aggregate: (init, options) => {
        checkOptions('aggregate', options, optionSetOf(window))
        const merge = (options as Partial<Merge<K, A>>).merge // only session windows have a merger
        const inputs = this.#inputs.map((createInput) => createInput(init, merge))
        const stored = { kind: 'cogroup', window, ...emit, ...options, value: options.value }
        return aggregateInputs(this.#dsl, inputs, stored)
      },
    }
  }
}

function optionSetOf({ type }: Window): OptionSet {
  return type === 'session' ? 'sessionAggregate' : 'windowedAggregate'
}

function inputOf<K, V, A>(
  plan: KStreamPlan<K, V>,
  aggregation: Aggregation<K, V, A>,
  functions: readonly unknown[],
): AggregationInput<K, A> {
  return {
    plan: plan as unknown as KStreamPlan<K, unknown>,
    aggregation: aggregation as unknown as Aggregation<K, unknown, A>,
    functions,
  }
}
