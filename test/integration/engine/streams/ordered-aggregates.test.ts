/** With `ordered`, an aggregate after a key change receives its records in event-time order. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/engine/client/serde.ts'
import { rekeyed, scenario, type Texts, times } from './scenario.ts'

const append = (all: string, value: string): string => `${all} ${value}`.trim()
const stored = { store: 'all', value: serde.string }
const grouped = (from: Texts) => rekeyed(from).groupByKey()
const aggregates = {
  reduce: (from: Texts, ordered: boolean) => grouped(from).reduce(append, { ...stored, ordered }),
  aggregate: (from: Texts, ordered: boolean) =>
    grouped(from).aggregate(() => '', append, { ...stored, ordered }),
  cogroup: (from: Texts, ordered: boolean) => {
    const { even, otherwise } = from.split({ even: (value) => Number(value) % 2 === 0 })
    return grouped(even)
      .cogroup(append)
      .cogroup(grouped(otherwise), append)
      .aggregate(() => '', { ...stored, ordered })
  },
}

test.each(Object.entries(aggregates))(
  'an existing %s applies a backlog in event-time order once it is ordered',
  async (_, aggregate) => {
    await using run = await scenario({ in: 3 })
    const start = (ordered: boolean) =>
      run.start(({ stream }) => aggregate(stream('in'), ordered).toStream())
    await run.write('in', 0, [0])
    const { app } = start(false)
    expect(await run.outputAfter(1000)).toEqual(['0']) // by default, nothing waits
    await app.close()
    for (const partition of times(3))
      await run.write(
        'in',
        partition,
        times(30, 1).filter((ms) => ms % 3 === partition),
      )
    start(true)
    start(true)
    expect((await run.outputAfter(7000)).at(-1)).toBe(times(31).join(' '))
  },
)

test.each(['merge', 'cogroup'])(
  'an ordered %s waits for a topic that is written later',
  async (kind) => {
    await using run = await scenario({ a: 1, b: 1 })
    const options = { ...stored, ordered: true }
    run.start(({ stream }) =>
      (kind === 'merge'
        ? stream('a').merge(stream('b')).groupByKey().reduce(append, options)
        : grouped(stream('a'))
            .cogroup(append)
            .cogroup(stream('b').groupByKey(), append)
            .aggregate(() => '', options)
      ).toStream(),
    )
    for (const ms of [10, 20, 30]) {
      await run.write('a', 0, [ms + 5])
      await run.cluster.advance(600)
      await run.write('b', 0, [ms])
    }
    expect((await run.outputAfter(5000)).at(-1)).toBe('10 15 20 25 30 35')
  },
)
