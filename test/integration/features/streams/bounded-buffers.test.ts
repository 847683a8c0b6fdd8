/** What waits inside an application does not grow with the backlog. The operators count it, and not the metrics. */
import { expect, test } from 'vitest'
import { textTopic } from '../../../property/streams/query-topology.ts'
import {
  counted,
  type Definition,
  rekeyed,
  scenario,
  type Texts,
  through,
  times,
} from './scenario.ts'

const count = 2500
const later = (ms: number) => ({ timestamp: (value: string) => Number(value) + ms })
const discard = (from: Texts): Texts => from.filter(() => false)

/** Each case emits one result for each record of `from`, or for each `weight` records. */
const cases: Record<
  string,
  { weight?: number; define: (from: Texts, dsl: Parameters<Definition>[0]) => Texts }
> = {
  'windows after a topic that the topology writes': {
    weight: 100,
    define: (from, { stream }) => counted(through(from, stream)),
  },
  'windows after a topic whose other writer is idle': {
    weight: 100,
    define: (from, { stream }) => {
      stream('empty').to(textTopic('middle'))
      return counted(through(from, stream))
    },
  },
  'windows beside an unrelated long delay': {
    weight: 100,
    define: (from, { stream }) => {
      stream('empty')
        .process(() => () => undefined, { delayMsMax: 1e8 })
        .to(textTopic('rows'))
      discard(stream('rows'))
      return counted(through(from, stream))
    },
  },
  'a lookup after a topic that the topology writes': {
    define: (from, { stream, builder }) =>
      through(from, stream).leftJoin(builder.table(textTopic('rows')), String),
  },
  'a lookup beside a time that is far behind': {
    define: (from, { builder }) => {
      counted(discard(builder.stream(textTopic('in'), later(-50_000))))
      return from.leftJoin(builder.table(textTopic('rows')), String)
    },
  },
  'a lookup of its own aggregate beside a second time': {
    define: (from, { builder }) => {
      counted(discard(builder.stream(textTopic('in'), later(20))))
      return from.leftJoin(rekeyed(discard(from)).groupByKey().count({ store: 'own' }), String)
    },
  },
}

test.each(Object.entries(cases))('the input waits for %s', async (_, { define, weight = 1 }) => {
  await using run = await scenario({ in: 1, middle: 1, rows: 1, empty: 1 })
  await run.write('in', 0, times(count + 1, 100_000))
  await run.write('rows', 0, [100_000, 100_000 + count + 1])
  let [heldCount, heldCountMax] = [0, 0]
  const enter = (): void => {
    heldCountMax = Math.max(heldCountMax, ++heldCount)
  }
  run.start((dsl) => define(dsl.stream('in').peek(enter), dsl).peek(() => (heldCount -= weight)), {
    guarantee: 'exactly-once',
    cachedBytesMax: 100_000,
  })
  await run.cluster.waitUntil(() => run.output.length >= count / weight)
  expect(heldCountMax).toBeLessThan(1000)
})

test('a reader that cannot advance slows its writer down, but does not stop it', async () => {
  await using run = await scenario({ in: 1, middle: 1, rows: 1 })
  await run.write('in', 0, times(count, 100))
  let readCount = 0
  run.start(
    ({ stream, builder }) =>
      through(
        stream('in').peek(() => readCount++),
        stream,
      ).leftJoin(builder.table(textTopic('rows')), String),
    { cachedBytesMax: 100_000, idlePartitionMs: 600_000 },
  )
  await run.cluster.advance(8000)
  const before = readCount
  await run.cluster.advance(12_000)
  expect(readCount).toBeGreaterThan(before)
  expect(readCount).toBeLessThan(count)
})
