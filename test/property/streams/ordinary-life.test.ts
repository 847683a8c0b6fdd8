/**
 * An application with default options lives through quiet partitions, delayed records, a fast clock, exceptions, kills and
 * stops. Each record is in the batch result or in the topic of dropped records, and one that was on time is in the result.
 * `LIFE_SEEDS=100-400` runs other seeds.
 */
import { expect, test } from 'vitest'
import { type TestCluster } from '../../../src/app/testkit/index.ts'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { StreamsBuilder } from '../../../src/core/topology/builder/streams-builder.ts'
import { windows } from '../../../src/core/topology/builder/windows.ts'
import { type Topology } from '../../../src/core/topology/topology.ts'
import { serde } from '../../../src/engine/client/serde.ts'
import { startCluster } from '../../integration/engine/client/start-cluster.ts'
import {
  collect,
  droppedRecords,
  type Instance,
  startInstance,
} from '../../integration/engine/streams/instances.ts'
import { textTopic } from './query-topology.ts'

const [first = 1, last = first] = (process.env['LIFE_SEEDS'] ?? '1-4').split('-').map(Number)
const seeds = Array.from({ length: last - first + 1 }, (_, at) => first + at)
const sizeMs = 5000
const aheadMsMax = 60_000
const text = { key: serde.string, value: serde.string }

/** The value of a record is `USER.NUMBER`. */
interface Sent {
  readonly topic: string
  readonly partition: number
  readonly key: string
  readonly value: string
  readonly timeMs: number
  readonly clock: 'right' | 'behind' | 'fast'
}

const userOf = (value: string): string => value.split('.')[0] ?? ''

/** `failing` holds the values at which a function throws once. */
function topologyOf(failing: Set<string>): Topology {
  const builder = new StreamsBuilder()
  const orders = builder.stream(textTopic('orders'))
  const all = orders.merge(builder.stream(textTopic('clicks'))).peek((value) => {
    if (failing.delete(value)) throw new Error('a bug')
  })
  const byUser = all.groupBy(userOf, text)
  byUser
    .reduce((_, next) => next, { store: 'last' })
    .toStream()
    .to(textTopic('applied'))
  byUser
    .windowedBy(windows.tumbling({ sizeMs, graceMs: 500 }), { emit: 'on-window-close' })
    .reduce((values, value) => `${values} ${value}`, { store: 'windows' })
    .toStream((_, { key, startMs }) => `${key} ${startMs}`)
    .to(textTopic('closed'))
  orders
    .leftJoin(builder.table(textTopic('prices')), (value, price) => `${value} ${price}`, {
      name: 'priced',
    })
    .to(textTopic('priced'))
  return builder.build()
}

/** Runs the application while it writes the input, and returns that input. */
async function live(cluster: TestCluster, random: Random, partitions: number): Promise<Sent[]> {
  const producer = cluster.client().producer()
  const sent: Sent[] = []
  const failing = new Set<string>()
  const start = (): Instance => startInstance(cluster, topologyOf(failing))
  let instances = Array.from({ length: 1 + random.below(2) }, start)
  const send = async (topic: string, clock: Sent['clock'], offsetMs = 0): Promise<void> => {
    const [key, value] = [`k${random.below(6)}`, `u${random.below(3)}.${sent.length}`]
    const timeMs = Math.floor(cluster.nowMs()) + offsetMs
    if (random.chance(0.01)) failing.add(value)
    const { partition } = await producer.send(textTopic(topic), { key, value, timestampMs: timeMs })
    sent.push({ topic, partition, key, value, timeMs, clock })
    await cluster.advance(20 + random.below(random.chance(0.2) ? 4000 : 100))
  }
  const restartFailed = (): void => {
    instances = instances.map((instance) => {
      try {
        instance.tasks()
        return instance
      } catch (error) {
        expect(String(error)).toContain('a bug')
        return start()
      }
    })
  }
  for (let step = 0; step < 80; step++) {
    const topic = random.chance(0.5) ? 'orders' : 'clicks'
    const draw = random.below(100)
    if (draw < 60) await send(topic, 'right')
    else if (draw < 76) await send('prices', 'right')
    else if (draw < 90) await send(topic, 'behind', -random.below(15_000))
    else if (draw < 93) await send('clicks', 'fast', 2000 + random.below(aheadMsMax - 2000))
    else if (draw < 96) {
      for (const { app } of instances.splice(0)) await app.close()
      await cluster.advance(random.below(120_000))
    } else {
      instances.shift()?.kill()
      instances.push(start())
    }
    restartFailed()
  }
  instances.push(start())
  await cluster.advance(aheadMsMax + 2 * sizeMs)
  restartFailed()
  failing.clear()
  for (let partition = 0; partition < partitions; partition++)
    await producer.send(textTopic('clicks'), { partition, value: 'end' })
  await cluster.advance(20_000)
  for (const { tasks } of instances) expect(tasks().filter(({ lag }) => lag > 0)).toEqual([])
  return sent
}

test.each(seeds)('each record is in the batch result or kept as dropped: seed %i', async (seed) => {
  const random = seededRandom(seed)
  await using cluster = await startCluster(1, { seed: `life ${seed}` })
  await using client = cluster.client()
  const partitions = 1 + random.below(4)
  for (const name of ['orders', 'clicks', 'prices'])
    await client.admin.createTopic(name, { partitions })
  const [applied = [], closed = [], priced = []] = await Promise.all(
    ['applied', 'closed', 'priced'].map(async (name) => {
      await client.admin.createTopic(name, { partitions: 1 })
      return collect(client, textTopic(name))
    }),
  )
  const sent = await live(cluster, random, partitions)
  const dropped = await droppedRecords(client)
  const droppedBy = (operator: string): readonly unknown[] =>
    dropped.filter((each) => each['operator'] === operator).map((each) => each['value'])
  const events = sent.filter(({ topic }) => topic !== 'prices')
  // In a backlog, a time that was once in the future cannot be told from a right one.
  const isOnTime = (one: Sent, at: number): boolean =>
    one.clock === 'right' &&
    events
      .slice(0, at)
      .every((other) => other.partition !== one.partition || other.timeMs <= one.timeMs)
  const onTime = events.filter(isOnTime).map(({ value }) => value)

  for (const user of ['u0', 'u1', 'u2'])
    expect(applied.findLast(({ key }) => key === user)?.value).toBe(
      events
        .filter(({ value }) => userOf(value) === user)
        .toSorted((one, other) => one.timeMs - other.timeMs)
        .at(-1)?.value,
    )

  const late = droppedBy('windows')
  expect(onTime.filter((value) => late.includes(value))).toEqual([])
  const counted = events.filter(({ value }) => !late.includes(value))
  expect(late).toHaveLength(events.length - counted.length)
  expect(new Set(closed.map(({ key }) => key)).size).toBe(closed.length)
  expect(
    closed.flatMap(({ key, value }) => value.split(' ').map((each) => `${key} ${each}`)).toSorted(),
  ).toEqual(
    counted
      .map(({ value, timeMs }) => `${userOf(value)} ${timeMs - (timeMs % sizeMs)} ${value}`)
      .toSorted(),
  )

  const unjoined = droppedBy('priced')
  expect(onTime.filter((value) => unjoined.includes(value))).toEqual([])
  const orders = events.filter(({ topic }) => topic === 'orders')
  const joined = orders.filter(({ value }) => !unjoined.includes(value))
  expect(unjoined).toHaveLength(orders.length - joined.length)
  const priceOf = ({ key, timeMs }: Sent): string | undefined =>
    sent.findLast((row) => row.topic === 'prices' && row.key === key && row.timeMs <= timeMs)?.value
  expect(priced.map(({ value }) => value).toSorted()).toEqual(
    joined.map((order) => `${order.value} ${priceOf(order)}`).toSorted(),
  )
})
