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
} from '../../../src/core/topology/builder/faces.ts'
import { StreamsBuilder } from '../../../src/core/topology/builder/streams-builder.ts'
import { windows } from '../../../src/core/topology/builder/windows.ts'
import { type StoreHandle } from '../../../src/core/topology/operators/processor.ts'
import { type Topic } from '../../../src/core/topology/operators/topics.ts'
import { type Topology } from '../../../src/core/topology/topology.ts'
import { lists, named, ofRecord, tests, textOf, twoIntoOne, type Item } from './functions.ts'
import { itemSerde } from './item-serde.ts'
import { processorOf, type ProcessorFields } from './processors.ts'

/** An operator in a case. `op` determines its other fields. */
export type CaseOperator = Readonly<Record<string, unknown>> & { readonly op: string }

/** Receives the records that reach `peek` and `foreach`. */
export type Seen = (id: string, value: Item, key: Item) => void

type Stream = KStream<Item, Item>
type Table = KTable<Item, Exclude<Item, undefined>>
/** Any DSL object that an ID can refer to. The case determines which of these methods are valid. */
type Anything = Stream &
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
  seen: Seen,
  builder = new StreamsBuilder(),
): Topology {
  const made = new Map<string, unknown>()
  const found = (id: unknown): Anything => {
    if (!made.has(String(id))) throw new Error(`the case refers to ${String(id)}, which is unknown`)
    return made.get(String(id)) as Anything
  }
  operators.forEach((operator, index) => {
    const { op, id = `${op}-at-${index}` } = operator
    const make = makers[op]
    if (make === undefined) throw new Error(`the case has an operator ${op}, which is unknown`)
    const result = make({ builder, operator, id: String(id), found, seen })
    if (op === 'split') {
      for (const [branch, stream] of Object.entries(result as object)) made.set(branch, stream)
    } else made.set(String(id), result)
  })
  return builder.build()
}

interface Making {
  readonly builder: StreamsBuilder
  readonly operator: CaseOperator
  readonly id: string
  readonly found: (id: unknown) => Anything
  readonly seen: Seen
}

const both = { key: itemSerde, value: itemSerde }
const present = itemSerde as never // table values are never undefined

/** Returns the options of a stateful operator. If the case names no store, the store is named after the operator. */
function stored({ id, operator }: Making): Stored & { readonly value: never } {
  return { name: id, store: storeName(operator['store'] ?? `${id}-store`), value: present }
}

function maybeStored({ id, operator }: Making): Named & { readonly value: never } {
  const store = operator['store']
  return { name: id, value: present, ...(store === undefined ? {} : { store: storeName(store) }) }
}

function storeName(name: unknown): string {
  return String(name)
}

const fnOf = (making: Making, field = 'fn') => named(ofRecord, making.operator[field])
const testOf = (making: Making) => named(tests, making.operator['fn'])
const from = ({ found, operator }: Making): Anything => found(operator['from'])

function joinWith(kind: 'join' | 'leftJoin' | 'outerJoin') {
  return (making: Making): unknown => {
    const { operator, id, found } = making
    const joiner = named(twoIntoOne, operator['fn'])
    const options = { ...operator, name: id, value: itemSerde } as Record<string, unknown>
    delete options['fn']
    if (operator['beforeMs'] !== undefined) delete options['withinMs']
    if (operator['withinMs'] !== undefined) options['graceMs'] ??= 0
    const needsStore = ['withinMs', 'foreignKey', 'graceMs'].some((name) => name in operator)
    if (needsStore) options['store'] ??= `${id}-store`
    if (operator['foreignKey'] !== undefined) options['foreignKey'] = fnOf(making, 'foreignKey')
    if (operator['key'] !== undefined) options['key'] = fnOf(making, 'key')
    const stream = from(making)
    return (stream[kind] as unknown as (...args: unknown[]) => unknown)(
      found(operator['with']),
      joiner,
      options,
    )
  }
}

const windowOf = (given: Readonly<Record<string, unknown>>): never => {
  const { type, graceMs = 0, ...lengths } = given
  const make = (windows as unknown as Record<string, (window: object) => unknown>)[String(type)]
  return make?.({ ...lengths, graceMs }) as never // the case determines the window type
}

const makers: Readonly<Record<string, (making: Making) => unknown>> = {
  stream: ({ builder, operator, id }) => {
    const timestamp = operator['timestamp']
    const extract = timestamp === undefined ? undefined : named(ofRecord, timestamp)
    return builder.stream(topicOf(String(operator['topic'])), {
      name: id,
      ...(extract && { timestamp: (value, record) => Number(extract(value, record.key)) }),
    })
  },
  table: (making) => {
    const { builder, operator } = making
    const historyMs = operator['historyMs'] as number | undefined
    return builder.table(topicOf(String(operator['topic'])), {
      ...maybeStored(making),
      ...(historyMs === undefined ? {} : { historyMs }),
    })
  },
  globalTable: (making) =>
    making.builder.globalTable(topicOf(String(making.operator['topic'])), maybeStored(making)),
  filter: (making) => from(making).filter(testOf(making), maybeStored(making)),
  filterNot: (making) => from(making).filterNot(testOf(making), maybeStored(making)),
  mapValues: (making) => from(making).mapValues(fnOf(making), maybeStored(making)),
  map: (making) => {
    const [key, value] = [fnOf(making, 'key'), fnOf(making, 'value')]
    const pair = (item: Item, old: Item) => [key(item, old), value(item, old)] as const
    return from(making).map(pair, { name: making.id, ...both } as never)
  },
  selectKey: (making) => from(making).selectKey(fnOf(making), { name: making.id }),
  flatMapValues: (making) => {
    const list = named(lists, making.operator['fn'])
    return from(making).flatMapValues(list, { name: making.id, value: itemSerde })
  },
  flatMap: (making) => {
    const [key, value] = [fnOf(making, 'key'), fnOf(making, 'value')]
    const list = named(lists, making.operator['fn'])
    const pairs = (item: Item, old: Item) =>
      list(item).map((one) => [key(one, old), value(one, old)] as const)
    return from(making).flatMap(pairs, { name: making.id, ...both } as never)
  },
  peek: (making) => {
    const look = (value: Item, key: Item): void => {
      making.seen(making.id, value, key)
    }
    return from(making).peek(look, { name: making.id })
  },
  foreach: (making) => {
    const look = (value: Item, key: Item): void => {
      making.seen(making.id, value, key)
    }
    from(making).foreach(look, { name: making.id })
  },
  repartition: (making) => from(making).repartition({ name: making.id }),
  merge: (making) => {
    const other: Stream = making.found(making.operator['with'])
    return from(making).merge(other, { name: making.id })
  },
  split: (making) => {
    const branches = making.operator['branches'] as readonly { id: string; fn: string }[]
    const branchTests = Object.fromEntries(branches.map(({ id, fn }) => [id, named(tests, fn)]))
    const { otherwise, ...rest } = from(making).split(branchTests, { name: making.id })
    const standard = making.operator['default'] as string | undefined
    return standard === undefined ? rest : { ...rest, [standard]: otherwise }
  },
  to: (making) => {
    const { topic, topicFrom } = making.operator
    const chosen = topicFrom === undefined ? undefined : named(ofRecord, topicFrom)
    const target = chosen
      ? (value: Item, key: Item) => topicOf(textOf(chosen(value, key)))
      : topicOf(String(topic))
    from(making).to(target, { name: making.id })
  },
  toTable: (making) => from(making).toTable({ ...maybeStored(making), key: present }),
  toStream: (making) => {
    if (making.operator['key'] === undefined) return from(making).toStream()
    return from(making).toStream(fnOf(making, 'key'), { key: present })
  },
  groupByKey: (making) => from(making).groupByKey(),
  groupBy: (making) => {
    if (making.operator['fn'] !== undefined) {
      return from(making).groupBy(fnOf(making) as never, { name: making.id })
    }
    const [key, value] = [fnOf(making, 'key'), fnOf(making, 'value')]
    const pair = (item: Item, old: Item) => [key(item, old), value(item, old)] as const
    const table: Table = from(making)
    return table.groupBy(pair, { name: making.id, key: itemSerde, value: itemSerde })
  },
  cogroup: ({ operator, found }) => {
    const parts = operator['of'] as readonly { from: string; fn: string }[]
    const [first, ...rest] = parts.map((part) => ({
      grouped: found(part.from),
      fn: named(twoIntoOne, part.fn),
    }))
    let cogroup = first?.grouped.cogroup<Item>(first.fn)
    for (const { grouped, fn } of rest) cogroup = cogroup?.cogroup(grouped, fn)
    return cogroup
  },
  windowedBy: (making) => {
    const isFinal = making.operator['emit'] === 'onWindowClose'
    const window = windowOf(making.operator['window'] as Record<string, unknown>)
    return from(making).windowedBy(window, { emit: isFinal ? 'on-window-close' : 'on-update' })
  },
  count: (making) => from(making).count({ ...retained(making) }),
  reduce: (making) => {
    const fn = named(twoIntoOne, making.operator['fn'])
    const undo = making.operator['undo']
    if (undo === undefined) return from(making).reduce(fn, retained(making) as never)
    const grouped: KGroupedTable<Item, Item> = from(making)
    return grouped.reduce(fn, named(twoIntoOne, undo), stored(making))
  },
  aggregate: (making) => {
    const { init, fn, undo, merge } = making.operator
    const start = (): Item => init as Item
    const options = {
      ...retained(making),
      ...(merge === undefined ? {} : { merge: named(twoIntoOne, merge) }),
    }
    const aggregate = (...args: readonly unknown[]): unknown => {
      const grouped = from(making) as unknown as { aggregate: (...all: unknown[]) => unknown }
      return grouped.aggregate(start, ...args, options)
    }
    if (fn === undefined) return aggregate()
    const add = named(twoIntoOne, fn)
    return undo === undefined ? aggregate(add) : aggregate(add, named(twoIntoOne, undo))
  },
  suppress: (making) => {
    const { until, untilMs, maxRecords } = making.operator
    const wait =
      until === undefined
        ? { untilMs: Number(untilMs), maxRecords: Number(maxRecords ?? Infinity) }
        : ({ until: 'window-closes' } as const)
    return from(making).suppress({ ...stored(making), ...wait })
  },
  join: joinWith('join'),
  leftJoin: joinWith('leftJoin'),
  outerJoin: joinWith('outerJoin'),
  store: ({ builder, id }) => builder.store(id, both),
  process: (making) => from(making).process(...processing(making)),
  source: ({ builder, operator, id }) => builder.addSource(id, topicOf(String(operator['topic']))),
  processor: (making) => {
    const [processor, options] = processing(making)
    const above = String(making.operator['from'])
    return making.builder.addProcessor(making.id, processor, { ...options, from: above })
  },
  sink: ({ builder, operator, id }) =>
    builder.addSink(id, topicOf(String(operator['topic'])) as never, {
      from: String(operator['from']),
    }),
}

function retained(making: Making): ReturnType<typeof stored> & { readonly retentionMs?: number } {
  const retentionMs = making.operator['retentionMs']
  return {
    ...stored(making),
    ...(retentionMs === undefined ? {} : { retentionMs: Number(retentionMs) }),
  }
}

function processing({
  operator,
  id,
  found,
}: Making): [
  ReturnType<typeof processorOf>,
  { readonly name: string; readonly stores: readonly StoreHandle<Item, Item>[] },
] {
  const store = operator['store'] === undefined ? undefined : found(operator['store'])
  const stores = store === undefined ? [] : [store]
  const options = { name: id, stores, key: present, value: itemSerde }
  return [processorOf(String(operator['fn']), store, operator as ProcessorFields), options]
}
