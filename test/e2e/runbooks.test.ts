/**
 * Runs the runbooks for a failed disk, a lost quorum and a full disk from start to end, with the commands on their
 * pages.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { Operator } from '../processes/runbook.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

const polling = { timeout: 60_000 }

async function withClient<T>(
  { bootstrap }: TemporaryCluster,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  await using client = new Client({ bootstrap })
  return await work(client)
}

/** Writes ten records to each of three partitions. */
async function fill(client: Client, topic: string): Promise<void> {
  const producer = client.producer()
  await Promise.all(
    Array.from({ length: 30 }, async (_, index) =>
      producer.send(topic, { partition: index % 3, value: `record ${index}` }),
    ),
  )
}

async function countRecords(running: TemporaryCluster, topic: string): Promise<readonly number[]> {
  return withClient(running, async (client) => {
    const counts = [0, 0, 0]
    for await (const { partition } of client
      .consumer()
      .subscribe(topic, { from: 'beginning', until: 'end' }))
      counts[partition] = (counts[partition] ?? 0) + 1
    return counts
  })
}

describe('on three nodes', () => {
  let running: TemporaryCluster
  let operator: Operator
  let isStarted = false

  beforeEach(async () => {
    if (isStarted) return
    running = await startTemporaryCluster({
      set: [longFetchTimeout, 'offsets.topic.num.partitions=3', 'broker.session.timeout.ms=6000'],
    })
    operator = new Operator(running)
    isStarted = true
  }, 200_000)

  async function stop(): Promise<void> {
    if (!isStarted) return
    isStarted = false
    await operator.close()
    await running[Symbol.asyncDispose]()
  }

  // The tests share a cluster, unless one leaves it in the middle of a runbook.
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await stop()
  }, polling.timeout)

  afterAll(stop, polling.timeout)

  /** Waits until `sluice topic describe` gives this advice. A node that is ready may not be known to all brokers yet. */
  async function untilAdvised(topic: string, advice: string): Promise<void> {
    await expect
      .poll(async () => (await operator.run(['topic', 'describe', topic])).stderr, polling)
      .toContain(advice)
  }

  /** Creates and fills a topic with three replicas, and one with a single replica on each node. */
  async function prepare(replicated: string, single: string): Promise<void> {
    await withClient(running, async (client) => {
      await client.admin.createTopic(replicated, { partitions: 3, replicationFactor: 3 })
      await client.admin.createTopic(single, { assignments: [[1], [2], [3]] })
      for (const topic of [replicated, single]) await fill(client, topic)
      await client.admin.groups.resetOffsets(replicated, 'latest', { topic: replicated })
    })
    for (const topic of [replicated, single])
      expect(await countRecords(running, topic)).toEqual([10, 10, 10])
    await expect.poll(async () => (await operator.run(['doctor'])).status, polling).toBe(0)
  }

  /** Kills a node and replaces its directories with what an empty ext4 volume contains. */
  async function loseDisk(id: number): Promise<void> {
    await operator.kill(id)
    for (const part of ['data', 'metadata']) {
      const path = join(nodeDirOf(running.dir, id), part)
      rmSync(path, { recursive: true })
      mkdirSync(join(path, 'lost+found'), { recursive: true })
    }
  }

  test('replacing a failed disk keeps every record that has another replica', async () => {
    await prepare('orders', 'metrics')
    await loseDisk(3)
    await untilAdvised('metrics', 'metrics-2 has no leader. Start broker 3.')
    expect((await operator.run(['why', 'topic', 'metrics'])).stderr).toContain('Start broker 3.')
    const early = await operator.run(['elect', 'unclean', '--yes'])
    expect([early.status, early.stdout]).toEqual([1, expect.stringContaining('Broker 3 is down')])

    operator.open('disk-failures.md', 'Replace a failed disk')
    expect(await operator.step(1)).toContain(running.status.clusterId)
    await operator.step(2)
    await operator.step(3)
    expect(await operator.step(4)).toContain('The voters are 1, 2, 3.')
    await untilAdvised('metrics', 'sluice elect unclean --topic metrics\n')
    expect((await operator.run(['elect', 'unclean'])).stderr).toContain('Nothing was changed')
    expect(await operator.step(5)).toMatch(/metrics-2 has no leader[^]*1 of 1 partitions/)
    await operator.finish(6)

    expect(await countRecords(running, 'orders')).toEqual([10, 10, 10])
    expect(await countRecords(running, 'metrics')).toEqual([10, 10, 0])
  }, 240_000)

  test(
    'recovering a lost quorum keeps every record of the surviving disk',
    { tags: 'release', timeout: 240_000 },
    async () => {
      await prepare('payments', 'traces')
      await Promise.all([loseDisk(2), loseDisk(3)])
      await operator.kill(1)

      operator.open('recover-lost-quorum.md')
      const lost = ['metrics-1', 'metrics-2', 'traces-1', 'traces-2']
      expect(await operator.step(2, 1)).toMatch(
        /Lost partitions \(no replica is left\): .*traces-1, traces-2\n/,
      )
      const { stdout } = await operator.run([
        'quorum',
        'recover',
        '-c',
        'node-1.properties',
        '--json',
      ])
      expect(JSON.parse(stdout)).toMatchObject({
        lostBrokers: [2, 3],
        lostPartitions: expect.arrayContaining([
          { topic: 'traces', partition: 1, replicas: [2] },
        ]) as unknown,
        incompletePartitions: [],
      })
      await operator.step(3)
      await operator.step(4)
      const notLedBySurvivor = async (): Promise<readonly string[]> =>
        withClient(running, async ({ admin }) => {
          const { topics } = await admin.describeCluster({ topics: 'all' })
          expect(topics.map(({ name }) => name)).toContain('__consumer_offsets')
          return topics.flatMap(({ name, partitions }) =>
            partitions
              .filter(({ leader }) => leader !== 1)
              .map(({ partition }) => `${name}-${partition}`),
          )
        })
      await expect
        .poll(
          async () => (await notLedBySurvivor()).filter((name) => !lost.includes(name)),
          polling,
        )
        .toEqual([])
      await operator.step(5)
      expect(await operator.step(6)).toContain('The voters are 1, 2, 3.')
      await untilAdvised('traces', 'sluice elect unclean --topic traces\n')
      await operator.step(7)
      await operator.finish(8)

      expect(await countRecords(running, 'payments')).toEqual([10, 10, 10])
      expect(await countRecords(running, 'traces')).toEqual([10, 0, 0])
      await withClient(running, async (client) => {
        const { partitions } = await client.admin.groups.describe('payments')
        expect(partitions.map(({ committed }) => committed)).toEqual([10, 10, 10])
        await fill(client, 'payments')
      })
      expect(await countRecords(running, 'payments')).toEqual([20, 20, 20])
    },
  )
})

test(
  'a node that starts on a full disk serves reads, and accepts writes after a topic is deleted',
  { tags: 'release', timeout: 240_000 },
  async ({ skip }) => {
    const disk = mkdtempSync(join(tmpdir(), 'sluice-disk-'))
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => {
      rmSync(disk, { recursive: true, force: true })
    })
    if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=256m', 'tmpfs', disk]).status !== 0)
      skip('mounting a small tmpfs requires root')
    cleanup.defer(() => {
      spawnSync('umount', ['-l', disk])
    })
    const set = [
      `log.dirs=${disk}/data`,
      `metadata.log.dir=${disk}/metadata`,
      'log.dir.reserve.bytes=36000000',
      'log.dir.ballast.bytes=4194304',
    ]
    const running = cleanup.use(await startTemporaryCluster({ nodeCount: 1, set }))
    const operator = new Operator(running)
    await withClient(running, async (client) => {
      for (const topic of ['clicks', 'debug-events'])
        await client.admin.createTopic(topic, { partitions: 3 })
      await fill(client, 'clicks')
      const producer = client.producer({ compression: 'none' })
      for (let count = 0; count < 50; count++)
        await producer.send('debug-events', { partition: 0, value: new Uint8Array(900_000) })
    })
    expect(await countRecords(running, 'clicks')).toEqual([10, 10, 10])
    await running.cluster.stop(1)
    spawnSync('dd', ['if=/dev/zero', `of=${disk}/another-program`, 'bs=64k'])
    await running.cluster.start(1)
    expect(await countRecords(running, 'clicks')).toEqual([10, 10, 10])

    operator.open('disk-failures.md', 'Recover from a full disk')
    expect(await operator.step(1)).toMatch(/\bfull\b/)
    await operator.step(2)
    await operator.finish(3)

    await withClient(running, async (client) => fill(client, 'clicks'))
    expect(await countRecords(running, 'clicks')).toEqual([20, 20, 20])
  },
)
