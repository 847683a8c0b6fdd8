/** Builds the topology of a golden case by translating its JSON operators to calls of the Streams DSL. */
import {
  type CogroupedKStream,
  type GlobalKTable,
  type KGroupedStream,
  type KGroupedTable,
  type KStream,
  type KTable,
  type Named,
  type SessionWindowedKStream,
  type Stored,
  type WindowedCogroup,
  type WindowedKStream,
} from '../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../src/features/streams/core/topology/builder/windows.ts'
import { type StoreHandle } from '../../../src/features/streams/core/topology/operators/processor.ts'
import { type Topic } from '../../../src/features/streams/core/topology/operators/source-sink.ts'
import { type Topology } from '../../../src/features/streams/core/topology/topology.ts'
import {
  flatMappers,
  functionNamed,
  mappers,
  predicates,
  textOf,
  combiners,
  type Item,
} from './functions.ts'
import { itemSerde } from './item-serde.ts'
import { processorOf, type ProcessorFields } from './processors.ts'

/** An operator in a case. `op` determines its other fields. */
export type CaseOperator = Readonly<Record<string, unknown>> & { readonly op: string }

/** Receives the records that reach `peek` and `foreach`. */
export type PeekListener = (id: string, value: Item, key: Item) => void

type Stream = KStream<Item, Item>
type Table = KTable<Item, Exclude<Item, undefined>>
/** Any DSL object that an ID can refer to. The case determines which of these methods are valid. */
type AnyDslObject = Stream &
  Table &
  KGroupedStream<Item, Item> &
  KGroupedTable<Item, Item> &
  CogroupedKStream<Item, Item> &
  WindowedKStream<Item, Item> &
  SessionWindowedKStream<Item, Item> &
  WindowedCogroup<Item, Item, object> &
  GlobalKTable<Item, Item> &
  StoreHandle<Item, Item>

export function topicOf(name: string): Topic<Item, Item> {
  return { name, key: itemSerde, value: itemSerde }
}

export function buildCase(
  operators: readonly CaseOperator[],
  onPeek: PeekListener,
  builder = new StreamsBuilder(),
): Topology {
  const built = new Map<string, unknown>()
  const lookUp = (id: unknown): AnyDslObject => {
    if (!built.has(String(id)))
      throw new Error(`the case refers to ${String(id)}, which is unknown`)
    return built.get(String(id)) as AnyDslObject
  }
  operators.forEach((operator, index) => {
    const { op, id = `${op}-at-${index}` } = operator
    const build = builders[op]
    if (build === undefined) throw new Error(`the case has an operator ${op}, which is unknown`)
    const result = build({ builder, operator, id: String(id), lookUp, onPeek })
    if (op === 'split') {
      for (const [branch, stream] of Object.entries(result as object)) built.set(branch, stream)
    } else built.set(String(id), result)
  })
  return builder.build()
}

interface BuildContext {
  readonly builder: StreamsBuilder
  readonly operator: CaseOperator
  readonly id: string
  readonly lookUp: (id: unknown) => AnyDslObject
  readonly onPeek: PeekListener
}

const itemSerdes = { key: itemSerde, value: itemSerde }
const requiredSerde = itemSerde as never // table values are never undefined

/** Returns the options of a stateful operator. If the case names no store, the store is named after the operator. */
function stored({ id, operator }: BuildContext): Stored & { readonly value: never } {
  return { name: id, store: storeName(operator['store'] ?? `${id}-store`), value: requiredSerde }
}

function maybeStored({ id, operator }: BuildContext): Named & { readonly value: never } {
  const store = operator['store']
  return {
    name: id,
    value: requiredSerde,
    ...(store === undefined ? {} : { store: storeName(store) }),
  }
}

function withoutValue<T extends object>(options: T): T {
  return { ...options, value: undefined }
}

/** A table's filter may be stored, whereas a stream's takes only a name. */
function filterOptions(step: BuildContext): Named {
  const { type } = from(step).plan as { readonly type: string }
  return type === 'table' ? maybeStored(step) : { name: step.id }
}

function storeName(name: unknown): string {
  return String(name)
}

const fnOf = (step: BuildContext, field = 'fn') => functionNamed(mappers, step.operator[field])
const testOf = (step: BuildContext) => functionNamed(predicates, step.operator['fn'])
const from = ({ lookUp, operator }: BuildContext): AnyDslObject => lookUp(operator['from'])

function joinWith(kind: 'join' | 'leftJoin' | 'outerJoin') {
  return (step: BuildContext): unknown => {
    const { operator, id, lookUp } = step
    const joiner = functionNamed(combiners, operator['fn'])
    const structure = ['op', 'id', 'from', 'with', 'fn']
    const given = Object.entries(operator).filter(([name]) => !structure.includes(name))
    const options: Record<string, unknown> = {
      ...Object.fromEntries(given),
      name: id,
      value: itemSerde,
    }
    if (operator['beforeMs'] !== undefined) delete options['withinMs']
    if (operator['withinMs'] !== undefined) options['graceMs'] ??= 0
    const needsStore = ['withinMs', 'foreignKey', 'graceMs'].some((name) => name in operator)
    if (needsStore) options['store'] ??= `${id}-store`
    if (operator['foreignKey'] !== undefined) options['foreignKey'] = fnOf(step, 'foreignKey')
    if (operator['key'] !== undefined) options['key'] = fnOf(step, 'key')
    const stream = from(step)
    return (stream[kind] as unknown as (...args: unknown[]) => unknown)(
      lookUp(operator['with']),
      joiner,
      options,
    )
  }
}

const windowOf = (given: Readonly<Record<string, unknown>>): never => {
  const { type, graceMs = 0, ...lengths } = given
  const build = (windows as unknown as Record<string, (window: object) => unknown>)[String(type)]
  return build?.({ ...lengths, graceMs }) as never // the case determines the window type
}

const builders: Readonly<Record<string, (step: BuildContext) => unknown>> = {
  stream: ({ builder, operator, id }) => {
    const timestamp = operator['timestamp']
    const extract = timestamp === undefined ? undefined : functionNamed(mappers, timestamp)
    return builder.stream(topicOf(String(operator['topic'])), {
      name: id,
      ...(extract && { timestamp: (value, record) => Number(extract(value, record.key)) }),
    })
  },
  table: (step) => {
    const { builder, operator } = step
    const historyMs = operator['historyMs'] as number | undefined
    return builder.table(topicOf(String(operator['topic'])), {
      ...withoutValue(maybeStored(step)),
      ...(historyMs === undefined ? {} : { historyMs }),
    })
  },
  globalTable: (step) =>
    step.builder.globalTable(
      topicOf(String(step.operator['topic'])),
      withoutValue(maybeStored(step)),
    ),
  filter: (step) => from(step).filter(testOf(step), filterOptions(step)),
  filterNot: (step) => from(step).filterNot(testOf(step), filterOptions(step)),
  mapValues: (step) => from(step).mapValues(fnOf(step), maybeStored(step)),
  map: (step) => {
    const [key, value] = [fnOf(step, 'key'), fnOf(step, 'value')]
    const pair = (item: Item, old: Item) => [key(item, old), value(item, old)] as const
    return from(step).map(pair, { name: step.id, ...itemSerdes } as never)
  },
  selectKey: (step) => from(step).selectKey(fnOf(step), { name: step.id }),
  flatMapValues: (step) => {
    const list = functionNamed(flatMappers, step.operator['fn'])
    return from(step).flatMapValues(list, { name: step.id, value: itemSerde })
  },
  flatMap: (step) => {
    const [key, value] = [fnOf(step, 'key'), fnOf(step, 'value')]
    const list = functionNamed(flatMappers, step.operator['fn'])
    const pairs = (item: Item, old: Item) =>
      list(item).map((one) => [key(one, old), value(one, old)] as const)
    return from(step).flatMap(pairs, { name: step.id, ...itemSerdes } as never)
  },
  peek: (step) => {
    const report = (value: Item, key: Item): void => {
      step.onPeek(step.id, value, key)
    }
    return from(step).peek(report, { name: step.id })
  },
  foreach: (step) => {
    const report = (value: Item, key: Item): void => {
      step.onPeek(step.id, value, key)
    }
    from(step).foreach(report, { name: step.id })
  },
  repartition: (step) => from(step).repartition({ name: step.id }),
  merge: (step) => {
    const other: Stream = step.lookUp(step.operator['with'])
    return from(step).merge(other, { name: step.id })
  },
  split: (step) => {
    const branches = step.operator['branches'] as readonly { id: string; fn: string }[]
    const branchTests = Object.fromEntries(
      branches.map(({ id, fn }) => [id, functionNamed(predicates, fn)]),
    )
    const { otherwise, ...rest } = from(step).split(branchTests, { name: step.id })
    const defaultBranch = step.operator['default'] as string | undefined
    return defaultBranch === undefined ? rest : { ...rest, [defaultBranch]: otherwise }
  },
  to: (step) => {
    const { topic, topicFrom } = step.operator
    const chosen = topicFrom === undefined ? undefined : functionNamed(mappers, topicFrom)
    const target = chosen
      ? (value: Item, key: Item) => topicOf(textOf(chosen(value, key)))
      : topicOf(String(topic))
    from(step).to(target, { name: step.id })
  },
  toTable: (step) => from(step).toTable({ ...maybeStored(step), key: requiredSerde }),
  toStream: (step) => {
    if (step.operator['key'] === undefined) return from(step).toStream()
    return from(step).toStream(fnOf(step, 'key'), { key: requiredSerde })
  },
  groupByKey: (step) => from(step).groupByKey(),
  groupBy: (step) => {
    if (step.operator['fn'] !== undefined) {
      return from(step).groupBy(fnOf(step) as never, { name: step.id })
    }
    const [key, value] = [fnOf(step, 'key'), fnOf(step, 'value')]
    const pair = (item: Item, old: Item) => [key(item, old), value(item, old)] as const
    const table: Table = from(step)
    return table.groupBy(pair, { name: step.id, key: itemSerde, value: itemSerde })
  },
  cogroup: ({ operator, lookUp }) => {
    const parts = operator['of'] as readonly { from: string; fn: string }[]
    const [first, ...rest] = parts.map((part) => ({
      grouped: lookUp(part.from),
      fn: functionNamed(combiners, part.fn),
    }))
    let cogroup = first?.grouped.cogroup<Item>(first.fn)
    for (const { grouped, fn } of rest) cogroup = cogroup?.cogroup(grouped, fn)
    return cogroup
  },
  windowedBy: (step) => {
    const isFinal = step.operator['emit'] === 'onWindowClose'
    const window = windowOf(step.operator['window'] as Record<string, unknown>)
    return from(step).windowedBy(window, { emit: isFinal ? 'on-window-close' : 'on-update' })
  },
  count: (step) => from(step).count(withoutValue(retained(step))),
  reduce: (step) => {
    const fn = functionNamed(combiners, step.operator['fn'])
    const undo = step.operator['undo']
    if (undo === undefined) return from(step).reduce(fn, retained(step) as never)
    const grouped: KGroupedTable<Item, Item> = from(step)
    return grouped.reduce(fn, functionNamed(combiners, undo), stored(step))
  },
  aggregate: (step) => {
    const { init, fn, undo, merge } = step.operator
    const start = (): Item => init as Item
    const options = {
      ...retained(step),
      ...(merge === undefined ? {} : { merge: functionNamed(combiners, merge) }),
    }
    const aggregate = (...args: readonly unknown[]): unknown => {
      const grouped = from(step) as unknown as { aggregate: (...all: unknown[]) => unknown }
      return grouped.aggregate(start, ...args, options)
    }
    if (fn === undefined) return aggregate()
    const add = functionNamed(combiners, fn)
    return undo === undefined ? aggregate(add) : aggregate(add, functionNamed(combiners, undo))
  },
  suppress: (step) => {
    const { until, untilMs, maxRecords } = step.operator
    const wait =
      until === undefined
        ? { untilMs: Number(untilMs), maxRecords: Number(maxRecords ?? Infinity) }
        : ({ until: 'window-closes' } as const)
    return from(step).suppress({ ...withoutValue(stored(step)), ...wait })
  },
  join: joinWith('join'),
  leftJoin: joinWith('leftJoin'),
  outerJoin: joinWith('outerJoin'),
  store: ({ builder, id }) => builder.store(id, itemSerdes),
  process: (step) => from(step).process(...processorArguments(step)),
  source: ({ builder, operator, id }) => builder.addSource(id, topicOf(String(operator['topic']))),
  processor: (step) => {
    const [processor, { stores }] = processorArguments(step)
    const parent = String(step.operator['from'])
    return step.builder.addProcessor(step.id, processor, { stores, from: parent })
  },
  sink: ({ builder, operator, id }) =>
    builder.addSink(id, topicOf(String(operator['topic'])) as never, {
      from: String(operator['from']),
    }),
}

function retained(
  step: BuildContext,
): ReturnType<typeof stored> & { readonly retentionMs?: number } {
  const retentionMs = step.operator['retentionMs']
  return {
    ...stored(step),
    ...(retentionMs === undefined ? {} : { retentionMs: Number(retentionMs) }),
  }
}

function processorArguments({
  operator,
  id,
  lookUp,
}: BuildContext): [
  ReturnType<typeof processorOf>,
  { readonly name: string; readonly stores: readonly StoreHandle<Item, Item>[] },
] {
  const store = operator['store'] === undefined ? undefined : lookUp(operator['store'])
  const stores = store === undefined ? [] : [store]
  const options = { name: id, stores, key: requiredSerde, value: itemSerde }
  return [processorOf(String(operator['fn']), store, operator as ProcessorFields), options]
}
