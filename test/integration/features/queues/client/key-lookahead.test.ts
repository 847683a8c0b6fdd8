/** Tests order per key with so many blocked keys that the leader pauses its lookahead. The simulator has too few keys for that. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { RetryAfterError } from '../../../../../src/client/handler/retry-policy.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { startCluster } from '../../../client/start-cluster.ts'
import { jobs, numbers } from './jobs.ts'

const keyCount = 150

let cluster: TestCluster
let client: Client

beforeAll(async () => {
  const settings = { 'share.coordinator.state.topic.num.partitions': 1 }
  cluster = await startCluster(3, { settings })
  client = cluster.client()
})

afterAll(async () => cluster.close())

/** Jobs that take turns among the keys. Each value is the job's offset. */
function backlog(count: number) {
  return numbers(count).map((value) => ({ key: String(Number(value) % keyCount), value }))
}

test('a job behind many keys in a long backoff is reached at about 4,000 jobs per second', async () => {
  const topic = { ...jobs, name: 'behind' }
  await client.admin.createTopic(topic.name, { partitions: 1 })
  await client.admin.queues.setLimits(topic.name, { keyConcurrency: 1 })
  await client.producer().sendMany(topic, [...backlog(8000), { key: 'other', value: '' }])
  const startsMs: number[] = []
  const queue = client.queue(topic, { group: topic.name })
  const running = queue.run(({ key }) => {
    startsMs.push(cluster.nowMs())
    if (key !== 'other') throw new RetryAfterError(3_600_000)
  })
  await cluster.waitUntil(() => startsMs.length > keyCount)
  await Promise.all([queue.close(), running])
  expect(startsMs).toHaveLength(keyCount + 1)
  expect(Math.max(...startsMs) - Math.min(...startsMs)).toBeCloseTo(2000, -3)
})

// With the small lookahead, the leader changes between its two ways of finding keys.
test.each([20_000, 160])(
  'every key keeps its order through retries, pauses and a failover, with a lookahead of %i',
  async (lookahead) => {
    const name = `failover-${lookahead}`
    await client.admin.alterConfig(
      { type: 'group', name },
      { 'sluice.share.key.lookahead': String(lookahead) },
    )
    const [topic, sent] = [{ ...jobs, name }, backlog(1200)]
    await client.admin.createTopic(name, { partitions: 1 })
    await client.admin.queues.setLimits(name, { keyConcurrency: 1 })
    await client.producer({ compression: 'gzip' }).sendMany(topic, sent)
    const done: typeof sent = []
    const busyKeys = new Set<string>()
    let overlapCount = 0
    const queues = numbers(2).map(() => client.queue(topic, { group: name }))
    const runs = queues.map(async (queue) =>
      queue.run(
        async ({ key, value }, { attempt }) => {
          if (busyKeys.has(key)) overlapCount += 1
          busyKeys.add(key)
          await sleep(client.connection().ports.clock, 20)
          busyKeys.delete(key)
          if (attempt === 1 && Number(value) % 7 === 0) throw new RetryAfterError(300)
          done.push({ key, value })
        },
        { concurrency: 32 },
      ),
    )
    await cluster.waitUntil(() => done.length >= 300)
    const leader = await cluster.leaderOf(name)
    await cluster.kill(leader)
    await cluster.waitUntil(() => new Set(done.map(({ value }) => value)).size === sent.length)
    await Promise.all([...queues.map(async (queue) => queue.close()), ...runs])
    await cluster.start(leader)
    // A job whose acknowledgement was lost may run again, but before the next job of its key.
    const byKey = (all: typeof sent) =>
      new Map(
        Array.from(
          Map.groupBy(all, ({ key }) => key),
          ([key, ofKey]) => [key, ofKey.filter(({ value }, at) => value !== ofKey[at - 1]?.value)],
        ),
      )
    expect(byKey(done)).toEqual(byKey(sent))
    expect(overlapCount).toBe(0)
  },
)
