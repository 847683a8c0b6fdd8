/** Streams stores. One application resumes from its state directory, and the other from its changelogs. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type * as Streams from '../../../src/features/streams/sdk/index.ts'
import {
  type Context,
  type Feature,
  fillTopic,
  valuesOf,
  waitUntil,
  writtenAtMs,
} from '../feature.ts'

type Input = readonly [topic: string, key: string, value: string, second: number]

const applications = ['on-disk', 'in-memory']

const firstInputs: readonly Input[] = [
  ['customers', 'ann', 'Oslo', 0],
  ['orders', 'o1', 'ann', 0],
  ['clicks', 'ann', 'x', 1],
  ['clicks', 'ann', 'y', 2],
  ['visits', 'bob', 'z', 3],
]
const firstResults = ['count 2', 'window 2', 'session 2', 'sliding 2', 'foreign ann Oslo']

/** Each of the later results needs a row that the release stored. */
const laterInputs: readonly Input[] = [
  ['customers', 'ann', 'Rome', 4],
  ['clicks', 'ann', 'z', 5],
  ['visits', 'ann', 'v', 6],
  ['visits', 'eve', 'w', 200],
]
const laterResults = [
  'count 3',
  'window 3',
  'session 3',
  'sliding 3',
  'foreign ann Rome',
  'join x v',
  'join y v',
  'suppressed bob 1',
]

function topologyOf({ StreamsBuilder, serde, topic, windows }: typeof Streams, output: string) {
  const value = serde.string
  const named = (name: string) => topic(name, { key: serde.string, value })
  const emit = <K, V>(label: string, results: Streams.KStream<K, V>): void => {
    results
      .filter((result) => result !== undefined)
      .map((result) => [label, `${label} ${String(result)}`], { key: value, value })
      .to(named(output))
  }
  const builder = new StreamsBuilder()
  const clicks = builder.stream(named('clicks'))
  const visits = builder.stream(named('visits'))
  const minute = { sizeMs: 60_000, graceMs: 60_000 }
  const byKey = clicks.groupByKey()
  emit('count', byKey.count({ store: 'count' }).toStream())
  emit('window', byKey.windowedBy(windows.tumbling(minute)).count({ store: 'window' }).toStream())
  emit(
    'sliding',
    byKey
      .windowedBy(windows.sliding({ differenceMs: 60_000, graceMs: 600_000 }))
      .count({ store: 'sliding' })
      .toStream(),
  )
  emit(
    'session',
    byKey
      .windowedBy(windows.session({ gapMs: 60_000, graceMs: 600_000 }))
      .count({ store: 'session' })
      .toStream(),
  )
  const pair = (left: string, right: string): string => `${left} ${right}`
  emit('join', clicks.join(visits, pair, { store: 'join', withinMs: 60_000, graceMs: 600_000 }))
  const closed = visits
    .groupByKey()
    .windowedBy(windows.tumbling(minute))
    .count({ store: 'visits' })
    .suppress({ store: 'suppressed', until: 'window-closes' })
  emit(
    'suppressed',
    closed.toStream().mapValues((count, { key }) => `${key} ${count}`),
  )
  const customers = builder.table(named('customers'), { store: 'customers' })
  const orders = builder.table(named('orders'), { store: 'orders' })
  emit(
    'foreign',
    orders
      .join(customers, pair, { store: 'foreign', foreignKey: (name) => name, value })
      .toStream(),
  )
  return builder.build()
}

async function runUntil(
  context: Context,
  inputs: readonly Input[],
  results: readonly string[],
): Promise<void> {
  const { client, dir } = context
  const library = await context.loadStreams()
  await using producer = client.producer()
  for (const [topic, key, value, second] of inputs)
    await producer.send(topic, { key, value, timestampMs: writtenAtMs - 600_000 + second * 1000 })
  const runs = applications.map(async (applicationId) => {
    await using app = new library.StreamsApp(client, topologyOf(library, applicationId), {
      applicationId,
      guarantee: 'exactly-once',
      ...(applicationId === 'on-disk' && { stateDir: join(dir, 'streams') }),
    })
    await app.start()
    for (const result of results)
      await Promise.race([
        app.finished,
        waitUntil(`${applicationId} emits ${result}`, async () =>
          (await valuesOf(context, applicationId)).includes(result),
        ),
      ])
  })
  await Promise.all(runs)
}

export const streams: Feature = {
  name: 'Streams stores',
  level: 2,
  isBackedUp: true,
  async write(context) {
    for (const topic of [...applications, ...new Set(firstInputs.map(([name]) => name))])
      await fillTopic(context, topic, [])
    await runUntil(context, firstInputs, firstResults)
  },
  async check(context) {
    await runUntil(context, laterInputs, laterResults)
    for (const output of applications) {
      const counts = (await valuesOf(context, output)).filter(
        (value) => value?.startsWith('count') === true,
      )
      assert.deepEqual(counts, ['count 1', 'count 2', 'count 3'])
    }
    assert.deepEqual(
      context.warnings.filter((event) => event.startsWith('streams-stores')),
      [],
    )
  },
}
