/** Builds a random query with the library. Its result goes to the topic `out`. */
import {
  type KStream,
  type KTable,
} from '../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../src/features/streams/core/topology/builder/windows.ts'
import { type Topology } from '../../../src/features/streams/core/topology/topology.ts'
import { serde } from '../../../src/client/serde.ts'
import { topic, type TopicHandle } from '../../../src/client/topic-handle.ts'
import {
  digest,
  eventTimes,
  isKept,
  newKeyOf,
  type Query,
  type QueryCase,
  shiftMsMax,
  type WindowQuery,
} from './random-query.ts'

type Texts = KStream<string | undefined, string>

const text = { value: serde.string }
const pair = (one = '', other = ''): string => `${one}+${other}`

export const textTopic = (name: string): TopicHandle<string, string> =>
  topic(name, { key: serde.string, ...text })

/** With `pause`, about half of the operators are followed by an asynchronous one that changes nothing. */
export function topologyOf(
  { query: root, graceMs }: Omit<QueryCase, 'input'>,
  pause?: (ms: number) => Promise<void>,
): Topology {
  const builder = new StreamsBuilder()
  const built = new Map<Query, Texts>()
  const build = (query: Query): Texts => {
    const stream = built.get(query) ?? add(query)
    built.set(query, stream)
    return stream
  }
  const tables = new Map<Query, KTable<string, string>>()
  /** Operators share the table of a query. That of a table join has no store. */
  const tableOf = (query: Query): KTable<string, string> => {
    const table =
      tables.get(query) ??
      (query.type === 'tables'
        ? tableOf(query.from)[query.kind as 'outerJoin'](tableOf(query.other), pair, text)
        : build(query).toTable({ store: `${query.name}-table` }))
    tables.set(query, table)
    return table
  }
  const add = (query: Query): Texts => {
    const stream = buildOperator(query)
    if (pause === undefined || digest(JSON.stringify(query)) % 2 === 0) return stream
    return stream.filterAsync(async (value) => pause(digest(value) % 30).then(() => true))
  }
  const buildOperator = (query: Query): Texts => {
    const { name } = query
    if (query.type === 'source') {
      const { time } = query
      return builder.stream(
        textTopic(name),
        time === undefined
          ? {}
          : { timestamp: (_, { timestampMs }) => eventTimes[time](timestampMs) },
      )
    }
    const from = build(query.from)
    switch (query.type) {
      case 'filter':
        return from.filter((value) => isKept(name, value))
      case 'rekey':
        return from.selectKey((value) => newKeyOf(name, value))
      case 'repartition':
        return from.repartition({ name })
      case 'through':
        from.to(textTopic(name))
        return builder.stream(textTopic(name))
      case 'routed': {
        const { own, otherwise } = from.split({ own: () => true })
        otherwise.to(() => textTopic('out'))
        own.to(textTopic(name))
        return builder.stream(textTopic(name))
      }
      case 'shift':
        return from.process(
          ({ forward }) =>
            (record) => {
              forward({
                ...record,
                timestampMs: record.timestampMs - (digest(record.value) % shiftMsMax),
              })
            },
          { key: serde.string, ...text, delayMsMax: shiftMsMax },
        )
      case 'beside':
        from.to(textTopic('out'))
        return build(query.other)
      case 'process':
        return from.process(
          ({ forward }) =>
            (record) => {
              if (record.timestampMs % 5 !== 1) forward(record)
            },
          { key: serde.string, ...text },
        )
      case 'tables':
        return tableOf(query).toStream()
      case 'foreign': {
        const left = tableOf(query.from)
        const options = {
          store: name,
          foreignKey: (value: string) => newKeyOf(name, value),
          ...text,
        }
        return left[query.kind as 'leftJoin'](tableOf(query.other), pair, options)
          .toStream()
          .filter((value) => value !== undefined)
      }
      case 'limit':
        return from
          .toTable({ store: `${name}-rows` })
          .suppress({ store: name, untilMs: query.untilMs })
          .toStream()
      case 'merge':
        return from.merge(build(query.other))
      case 'running':
        return from
          .groupByKey()
          .aggregate(
            () => '',
            (state, value) => `${digest(state + value)}`,
            { store: name, ...text },
          )
          .toStream()
      case 'lookup':
        return from[query.kind as 'leftJoin'](tableOf(query.other), pair, {
          name,
          ...text,
        })
      case 'join': {
        const { kind, other, beforeMs, afterMs } = query
        return from[kind as 'outerJoin'](build(other), pair, {
          store: name,
          beforeMs,
          afterMs,
          graceMs,
          ...text,
        })
      }
      case 'window':
        return windowed(from, query.other && build(query.other), query, graceMs)
    }
  }
  build(root).to(textTopic('out'))
  return builder.build()
}

function windowed(
  from: Texts,
  second: Texts | undefined,
  { name, kind, sizeMs, isSuppressed }: WindowQuery,
  graceMs: number,
): Texts {
  const window = {
    tumbling: windows.tumbling({ sizeMs, graceMs }),
    hopping: windows.hopping({ sizeMs, advanceMs: sizeMs / 2, graceMs }),
    sliding: windows.sliding({ differenceMs: sizeMs, graceMs }),
    session: windows.session({ gapMs: sizeMs, graceMs }),
  }[kind]
  const emit = isSuppressed ? 'on-update' : 'on-window-close'
  const add = (sum: number, value: string): number => sum + digest(value)
  const stored = {
    store: name,
    value: serde.int64,
    ...(kind === 'session' && { merge: (one: number, other: number) => one + other }),
  }
  const sums =
    second === undefined
      ? from
          .groupByKey()
          .windowedBy(window, { emit })
          .aggregate(() => 0, add, stored)
      : from
          .groupByKey()
          .cogroup(add)
          .cogroup(second.groupByKey(), (sum, value) => add(sum, `other ${value}`))
          .windowedBy(window, { emit })
          .aggregate(() => 0, stored)
  return (isSuppressed ? sums.suppress({ store: `${name}-held`, until: 'window-closes' }) : sums)
    .toStream()
    .map((sum, { key, startMs }) => [key, `${startMs}:${sum}`], { key: serde.string, ...text })
}
