/**
 * Implements `KGroupedStream` and its windowed and cogrouped variants. Each aggregation method delegates to
 * `aggregateInputs`.
 */
import { int64Serde, type Serde, type Windowed } from '../../../base/serde.ts'
import { aggregating, counting, reducing, type Aggregation } from '../operators/aggregate.ts'
import { type Present } from '../record.ts'
import {
  type CogroupedKStream,
  type Emit,
  type Faces,
  type KGroupedStream,
  type KTable,
  type Merge,
  type SessionWindowedKStream,
  type StateStored,
  type Stored,
  type WindowedCogroup,
  type WindowedKStream,
  type WindowStored,
} from './faces.ts'
import { aggregateInputs, type Input } from './aggregations.ts'
import { type StreamPlan } from './plans.ts'
import { checkWindow, type SessionWindow, type TimeWindow } from './windows.ts'

type Window = TimeWindow | SessionWindow

export class GroupedStream<K, V> implements KGroupedStream<K, V> {
  readonly plan: StreamPlan<unknown, unknown>
  readonly #plan: StreamPlan<K, V>
  readonly #faces: Faces

  constructor(faces: Faces, plan: StreamPlan<K, V>) {
    this.#faces = faces
    this.#plan = plan
    this.plan = plan as unknown as StreamPlan<unknown, unknown> // the serdes would make the type invariant
  }

  count(options: Stored): KTable<K, number> {
    const inputs = [inputOf<K, V, number>(this.#plan, counting, [])]
    return aggregateInputs(this.#faces, inputs, { kind: 'count', ...options, value: int64Serde })
  }

  reduce(
    fn: (state: Present<V>, value: Present<V>, key: K) => V,
    options: Partial<Stored> & { readonly value?: Serde<Present<V>> } = {},
  ): KTable<K, Present<V>> {
    const reducer = fn as (state: Present<V>, value: V, key: K) => V // records without a value are dropped
    const inputs = [inputOf<K, V, Present<V>>(this.#plan, reducing(reducer), [fn])]
    const value = options.value ?? (this.#plan.value as Serde<Present<V>> | undefined) // likewise
    return aggregateInputs(this.#faces, inputs, { kind: 'reduce', ...options, value })
  }

  aggregate<A>(
    init: () => A,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
    options: StateStored<A>,
  ): KTable<K, A> {
    const add = fn as (state: A, value: V, key: K) => A | undefined // records without a value are dropped
    const inputs = [inputOf<K, V, A>(this.#plan, aggregating(init, add), [init, fn])]
    return aggregateInputs(this.#faces, inputs, { kind: 'aggregate', ...options })
  }

  windowedBy(window: TimeWindow, options?: Emit): WindowedKStream<K, V>
  windowedBy(window: SessionWindow, options?: Emit): SessionWindowedKStream<K, V>
  windowedBy(
    window: Window,
    options: Emit = {},
  ): WindowedKStream<K, V> & SessionWindowedKStream<K, V> {
    checkWindow(window, options.emit)
    return new WindowedStream(this.#faces, this.#plan, { window, ...options })
  }

  cogroup<A>(fn: (state: A, value: Present<V>, key: K) => A | undefined): CogroupedKStream<K, A> {
    return new CogroupedStream<K, A>(this.#faces, []).cogroup<V>(this, fn)
  }
}

interface InWindow extends Emit {
  readonly window: Window
}

class WindowedStream<K, V> implements WindowedKStream<K, V>, SessionWindowedKStream<K, V> {
  readonly #faces: Faces
  readonly #plan: StreamPlan<K, V>
  readonly #in: InWindow

  constructor(faces: Faces, plan: StreamPlan<K, V>, inWindow: InWindow) {
    this.#faces = faces
    this.#plan = plan
    this.#in = inWindow
  }

  count(options: WindowStored): KTable<Windowed<K>, number> {
    const inputs = [inputOf<K, V, number>(this.#plan, counting, [])]
    const stored = { kind: 'count', ...this.#in, ...options, value: int64Serde }
    return aggregateInputs(this.#faces, inputs, stored)
  }

  reduce(
    fn: (state: Present<V>, value: V) => V,
    options: Partial<WindowStored> & { readonly value?: Serde<Present<V>> } = {},
  ): KTable<Windowed<K>, Present<V>> {
    const inputs = [inputOf<K, V, Present<V>>(this.#plan, reducing(fn), [fn])]
    const value = options.value ?? (this.#plan.value as Serde<Present<V>> | undefined) // the serde never sees a missing value
    return aggregateInputs(this.#faces, inputs, { kind: 'reduce', ...this.#in, ...options, value })
  }

  aggregate<A>(
    init: () => A,
    fn: (state: A, value: V, key: K) => A | undefined,
    options: Partial<WindowStored & StateStored<A> & Merge<K, A>> = {},
  ): KTable<Windowed<K>, A> {
    const { value, merge } = options
    const functions = merge === undefined ? [init, fn] : [init, fn, merge]
    const inputs = [inputOf<K, V, A>(this.#plan, aggregating(init, fn, merge), functions)]
    const stored = { kind: 'aggregate', ...this.#in, ...options, value }
    return aggregateInputs(this.#faces, inputs, stored)
  }
}

/** Creates one input of a cogroup. Creation is deferred until the initializer is known. */
type CogroupInput<K, A> = (init: () => A, merge: Merge<K, A>['merge'] | undefined) => Input<K, A>

class CogroupedStream<K, A> implements CogroupedKStream<K, A> {
  readonly #faces: Faces
  readonly #inputs: readonly CogroupInput<K, A>[]

  constructor(faces: Faces, parts: readonly CogroupInput<K, A>[]) {
    this.#faces = faces
    this.#inputs = parts
  }

  cogroup<V>(
    grouped: KGroupedStream<K, V>,
    fn: (state: A, value: Present<V>, key: K) => A | undefined,
  ): CogroupedKStream<K, A> {
    const add = fn as (state: A, value: V, key: K) => A | undefined // records without a value: see `aggregate`
    const part: CogroupInput<K, A> = (init, merge) =>
      inputOf(grouped.plan as unknown as StreamPlan<K, V>, aggregating(init, add, merge), [
        ...[init, fn],
        ...(merge === undefined ? [] : [merge]),
      ])
    return new CogroupedStream(this.#faces, [...this.#inputs, part])
  }

  aggregate(init: () => A, options: StateStored<A>): KTable<K, A> {
    const inputs = this.#inputs.map((part) => part(init, undefined))
    return aggregateInputs(this.#faces, inputs, { kind: 'cogroup', ...options })
  }

  windowedBy(window: TimeWindow, options?: Emit): WindowedCogroup<K, A, object>
  windowedBy(window: SessionWindow, options?: Emit): WindowedCogroup<K, A, Merge<K, A>>
  windowedBy(window: Window, emit: Emit = {}): WindowedCogroup<K, A, Merge<K, A>> {
    checkWindow(window, emit.emit)
    return {
      aggregate: (init, options) => {
        const merge = (options as Partial<Merge<K, A>>).merge // only session windows have a merger
        const inputs = this.#inputs.map((part) => part(init, merge))
        const stored = { kind: 'cogroup', window, ...emit, ...options }
        return aggregateInputs(this.#faces, inputs, stored)
      },
    }
  }
}

function inputOf<K, V, A>(
  plan: StreamPlan<K, V>,
  aggregation: Aggregation<K, V, A>,
  functions: readonly unknown[],
): Input<K, A> {
  return {
    plan: plan as unknown as StreamPlan<K, unknown>,
    aggregation: aggregation as unknown as Aggregation<K, unknown, A>,
    functions,
  }
}
