/**
 * Random queries give the result of a batch computation, on 1 to 12 partitions and 1 to 3 instances, with backlogs,
 * kills and restarts. Every third has asynchronous operators. `QUERY_SEEDS=100-400` runs other seeds.
 */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { TopologyTestDriver } from '../../../src/engine/streams/test-driver.ts'
import { sleep } from '../../../src/engine/runtime/sleep.ts'
import { startCluster } from '../../integration/engine/client/start-cluster.ts'
import { collect, startInstance } from '../../integration/engine/streams/instances.ts'
import { batchResult, linesOf } from './batch-oracle.ts'
import { textTopic, topologyOf } from './query-topology.ts'
import { randomCase, withLoop } from './random-query.ts'

const [first = 1, last = first] = (process.env['QUERY_SEEDS'] ?? '1-8').split('-').map(Number)
const seeds = Array.from({ length: last - first + 1 }, (_, at) => first + at)
/** A record at this time closes all windows of the others. Results from half of it on are not compared. */
const endMs = 100_000_000

test.each(seeds)('query %i gives the result of a batch computation', async (seed) => {
  const random = seededRandom(seed)
  const tree = randomCase(random.fork('query'), seed % 2 === 0)
  const drawn =
    seed % 2 === 0 ? tree : { ...tree, query: withLoop(tree.query, random.fork('loop')) }
  const partitions = 1 + random.below(random.chance(0.3) ? 12 : 4)
  await using cluster = await startCluster(1, { seed: `query ${seed}` })
  await using client = cluster.client()
  const { subtopologies, internalTopics } = topologyOf(drawn)
  for (const name of subtopologies.flatMap(({ sourceTopics }) => sourceTopics))
    if (!internalTopics.some((each) => each.name === name))
      await client.admin.createTopic(name, { partitions })
  await client.admin.createTopic('out', { partitions: 1 })
  const producer = client.producer()
  const write = async (from: number, to: number): Promise<void> => {
    for (const [name, rows] of drawn.input) {
      const part = rows.filter(
        ({ value }) => Number(value.slice(1)) >= from && Number(value.slice(1)) < to,
      )
      await producer.sendMany(
        textTopic(name),
        part.map(({ key, value, timeMs }) => ({ key, value, timestampMs: timeMs })),
      )
    }
    await producer.flush()
  }
  const options = {
    guarantee: 'exactly-once',
    commitIntervalMs: 100 + random.below(900),
    ...(random.chance(0.3) && { cachedBytesMax: 20_000 }), // makes the leading tasks wait
  } as const
  const { clock } = client.connection().ports
  const pause = seed % 3 === 0 ? async (ms: number) => sleep(clock, ms) : undefined
  const start = () => startInstance(cluster, topologyOf(drawn, pause), options)
  const output = collect(client, textTopic('out'))
  const cut = random.below(120)
  await write(0, cut)
  let instances = Array.from({ length: 1 + random.below(3) }, start)
  await cluster.advance(random.below(7000))
  // An outage leaves a second backlog, also in partitions that were idle.
  for (const instance of instances) instance.kill()
  await write(cut, Infinity)
  for (const name of drawn.input.keys())
    await producer.send(textTopic(name), { key: 'end', value: 'end', timestampMs: endMs })
  instances = instances.map(start)
  for (let faultCount = random.below(4); faultCount > 0; faultCount--) {
    await cluster.advance(random.below(4000))
    const victim = instances.shift()
    if (random.chance(0.7)) victim?.kill()
    else await victim?.app.close()
    instances.push(start())
  }
  const taskCount = subtopologies.length * partitions
  await cluster.waitUntil(() => {
    const tasks = instances.flatMap((instance) => instance.tasks())
    return (
      tasks.filter(({ lag, watermarkMs }) => lag === 0 && (watermarkMs ?? endMs) === endMs)
        .length === taskCount
    )
  })
  const found = () =>
    linesOf(
      output.flatMap(({ key, value, timestampMs: timeMs }) =>
        timeMs < endMs / 2 ? { key, value, timeMs } : [],
      ),
    )
  const expected = linesOf(batchResult(drawn.query, drawn.input))
  await cluster.waitUntil(() => found().length >= expected.length).catch(() => undefined) // the comparison reports it
  for (const { app } of instances) await app.close()
  await cluster.advance(100)
  expect(found(), JSON.stringify({ ...drawn, partitions, options })).toEqual(expected)
  expect(output.flatMap(({ headers }) => headers)).toEqual([])
})

// 7130 has a time limit after a table join, and 7158 a call before a repartition without timers.
test.each([...new Set([...seeds, 7130, 7158])])(
  'the test driver gives the result of a batch computation: queries %i',
  async (group) => {
    for (let seed = 4 * group; seed < 4 * group + 4; seed++) {
      const drawn = randomCase(seededRandom(seed), true)
      const driver = new TopologyTestDriver(
        topologyOf(drawn, seed % 4 === 0 ? async () => Promise.resolve() : undefined),
        { whenIdle: 'follow-clock' },
      )
      const rows = [...drawn.input].flatMap(([name, own]) => own.map((row) => ({ name, ...row })))
      rows.sort((one, other) => Number(one.value.slice(1)) - Number(other.value.slice(1)))
      for (const { name, key, value, timeMs } of rows)
        driver.pipe(textTopic(name), { key, value, timestampMs: timeMs })
      await driver.settle()
      driver.advanceWallClock(endMs)
      await driver.settle()
      const found = driver
        .read(textTopic('out'))
        .map((record) => ({ ...record, timeMs: record.timestampMs }))
      expect(linesOf(found), JSON.stringify(drawn)).toEqual(
        linesOf(batchResult(drawn.query, drawn.input)),
      )
    }
  },
)
