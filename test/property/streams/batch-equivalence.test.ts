/**
 * Random queries give the result of a batch computation, on 1 to 12 partitions and 1 to 3 instances, with backlogs,
 * kills and restarts. Every third has asynchronous operators. `QUERY_SEEDS=100-400` runs other seeds.
 */
import { expect, test } from 'vitest'
import { type Random, seededRandom } from '../../../src/base/random.ts'
import { TopologyTestDriver } from '../../../src/features/streams/client/test-driver.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { startCluster } from '../../integration/client/start-cluster.ts'
import { collect, startInstance } from '../../integration/features/streams/instances.ts'
import { batchResult, linesOf } from './batch-oracle.ts'
import { textTopic, topologyOf } from './query-topology.ts'
import {
  caseOf,
  endMs,
  type QueryCase,
  randomCase,
  withLoop,
  withSecondTime,
} from './random-query.ts'
import { randomShape, shapes } from './shapes.ts'
import { sample } from '../../sample.ts'

const [first = 1, last = first] = (process.env['QUERY_SEEDS'] ?? '1-8').split('-').map(Number)
const seeds = Array.from({ length: last - first + 1 }, (_, at) => first + at)
const randomShapeCase = (seed: number) => ({
  shape: 'a random shape',
  query: randomShape(seededRandom(seed)),
  seed,
})
const shapeCases = [
  ...Object.entries(shapes).map(([shape, query], at) => ({ shape, query, seed: first + at })),
  ...[...seeds.filter((seed) => seed > 6), 9111].map(randomShapeCase), // 9111 uses a store before and after a call
]

// 52053 has a lookup beside a later time.
test.each(sample([...new Set([...seeds, 52_053])]))(
  'query %i gives the result of a batch computation',
  async (seed) => {
    const random = seededRandom(seed)
    const tree = randomCase(random.fork('query'), seed % 2 === 0)
    let { query } = tree
    if (seed % 2 === 1) query = withLoop(query, random.fork('loop'))
    if (seed % 5 >= 3) query = withSecondTime(query, random.fork('time'))
    await compareOnCluster(
      { ...tree, query },
      seed,
      random,
      1 + random.below(random.chance(0.3) ? 12 : 4),
    )
  },
)

test.each(sample(shapeCases, 4))(
  '$shape gives the result of a batch computation, without a warning: seed $seed',
  async ({ seed, query }) => {
    const random = seededRandom(seed)
    const warnings = await compareOnCluster(
      caseOf(query, random),
      seed,
      random,
      2 + random.below(3),
    )
    expect(warnings.join()).not.toContain('streams-watermarks')
  },
)

/** Returns the warnings of all instances. */
async function compareOnCluster(
  drawn: QueryCase,
  seed: number,
  random: Random,
  partitions: number,
): Promise<readonly string[]> {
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
  const warnings: (readonly string[])[] = []
  const start = () => {
    const instance = startInstance(cluster, topologyOf(drawn, pause), options)
    warnings.push(instance.warnings)
    return instance
  }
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
  await cluster
    .waitUntil(() => {
      const tasks = instances.flatMap((instance) => instance.tasks())
      return (
        tasks.filter(({ lag, watermarkMs }) => lag === 0 && (watermarkMs ?? endMs) === endMs)
          .length === taskCount
      )
    })
    .catch((cause: unknown) => {
      const tasks = instances.flatMap((instance) => instance.tasks())
      throw new Error(`The tasks are stuck: ${JSON.stringify({ ...drawn, options, tasks })}`, {
        cause,
      })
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
  return warnings.flat()
}

// 7130 has a time limit after a table join, and 7158 a call before a repartition without timers.
test.each(sample([...new Set([...seeds, 7130, 7158])], 2))(
  'the test driver gives the result of a batch computation: queries %i',
  async (group) => {
    for (let seed = 4 * group; seed < 4 * group + 4; seed++) {
      const random = seededRandom(seed)
      const tree = randomCase(random, true)
      const drawn = group % 4 === 0 ? { ...tree, query: withSecondTime(tree.query, random) } : tree
      await compareInDriver(drawn, seed)
    }
  },
)

// 9209 has a foreign-key join of a table join, and 9236 a call before its task's own repartition topic.
test.each([...shapeCases, ...[9209, 9236].map(randomShapeCase)])(
  'the test driver gives the result of a batch computation for $shape: seed $seed',
  async ({ seed, query }) => {
    await compareInDriver(caseOf(query, seededRandom(seed)), seed)
  },
)

async function compareInDriver(drawn: QueryCase, seed: number): Promise<void> {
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
