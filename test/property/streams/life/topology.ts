/** Builds the queries of a life as a newcomer would: with no option that the DSL does not require. */
import { z } from 'zod'
import {
  type KStream,
  serde,
  StreamsBuilder,
  topic,
  type Topology,
  windows,
} from '../../../../src/features/streams/sdk/index.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { type Plan, type Query } from './history.ts'

const event = z.object({ id: z.number(), user: z.string(), at: z.coerce.date() })
const latest = z.object({ at: z.coerce.date() })
type Event = z.infer<typeof event>
type Events = KStream<string | undefined, Event>

export const inputTopic = (name: string): TopicHandle<string, Event> =>
  topic(name, { key: serde.string, value: serde.json(event) })
export const outputTopic = (name: string): TopicHandle<string, unknown> =>
  topic(name, { key: serde.string, value: serde.json() })

/** A record of this user only advances time. */
export const nobody = 'nobody'

/** `mayThrow` is called by the functions before a key change, in each operator, and after it. */
export function topologyOf(plan: Plan, mayThrow: () => void): Topology {
  const builder = new StreamsBuilder()
  const time = plan.hasTimeInValue ? { timestamp: ({ at }: Event) => at.getTime() } : {}
  const risky = <T>(result: T): T => {
    mayThrow()
    return result
  }
  const once = <T>(make: () => T): (() => T) => {
    let made: T | undefined
    return () => (made ??= make())
  }
  const [orders, clicks] = ['orders', 'clicks'].map((name) =>
    once(() => builder.stream(inputTopic(name), time).filter(({ user }) => risky(user !== nobody))),
  ) as [() => Events, () => Events]
  const prices = once(() => builder.table(inputTopic('prices'), { store: 'prices', ...time }))

  const resultsOf = (query: Query): KStream<string | undefined, unknown> => {
    const { name: store } = query
    const keyed = (from: Events): Events =>
      query.by === 'key' ? from : from.selectKey(({ user }) => user)
    if (query.kind === 'lookup') {
      const joiner = (order: Event, price?: Event) => risky([order.id, price?.id ?? null])
      const [from, table] = [keyed(orders()), prices()]
      return query.isLeft
        ? from.leftJoin(table, joiner, { name: store })
        : from.join(table, joiner, { name: store })
    }
    if (query.kind === 'pairs') {
      const joiner = (order: Event, click?: Event) => risky([order.id, click?.id ?? null])
      const { withinMs, graceMs } = query
      return keyed(orders()).leftJoin(keyed(clicks()), joiner, { store, withinMs, graceMs })
    }
    const grouped = keyed(query.isMerged ? orders().merge(clicks()) : orders()).groupByKey()
    const append = (ids: readonly number[], { id }: Event) => risky([...ids, id])
    switch (query.kind) {
      case 'count':
        return grouped.count({ store }).toStream()
      case 'sequence':
        return grouped.aggregate(() => [], append, { store }).toStream()
      case 'last':
        return grouped
          .reduce((_, next) => risky(next), { store })
          .toStream()
          .mapValues((last) => last?.id)
      case 'latest-date':
        return grouped
          .aggregate(
            () => ({ at: new Date(0) }),
            (row, { at }) => risky(at > row.at ? { at } : row),
            { store, ...(query.hasSerde && { value: serde.json(latest) }) },
          )
          .toStream()
          .mapValues((row) => Number(row?.at))
      case 'windows': {
        const { sizeMs, advanceMs, graceMs } = query
        return grouped
          .windowedBy(windows.hopping({ sizeMs, advanceMs, graceMs }), { emit: 'on-window-close' })
          .aggregate(() => [], append, { store })
          .toStream((_, { key, startMs }) => `${key} ${startMs}`)
      }
    }
  }
  for (const query of plan.queries) resultsOf(query).peek(mayThrow).to(outputTopic(query.name))
  return builder.build()
}
