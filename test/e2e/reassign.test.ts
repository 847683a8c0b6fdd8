/** Partition reassignment and broker decommissioning, through the CLI and the Kafka protocol. */
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'

/** A broker may apply a change shortly after the controller has acknowledged it. */
const polling = { timeout: 30_000 }

let running: TestCluster
let client: Client

beforeAll(async () => {
  running = await TestCluster.start({ brokers: 4, ports: 'auto' })
  client = new Client({ bootstrap: running.bootstrap, requestTimeoutMs: 60_000 })
}, 100_000)

afterAll(async () => {
  await client.close()
  await running.close()
})

async function cli(args: readonly string[], input = ''): Promise<CommandResult> {
  return sluice(['--bootstrap', running.bootstrap, '--timeout', '60s', ...args], { input })
}

/** Returns the replicas of each partition. The first is the preferred leader. */
async function replicasOf(topic: string): Promise<readonly (readonly number[])[]> {
  const { partitions } = await client.admin.describeTopic(topic)
  return partitions.map(({ replicas }) => replicas)
}

test('a plan balances a topic over four brokers, and is applied while records are produced', async () => {
  const assignments = [0, 1, 2, 3].map(() => [1, 2, 3])
  await client.admin.createTopic('orders', { assignments })
  await using producer = client.producer()
  const sent = Array.from({ length: 100 }, async (_, key) =>
    producer.send('orders', { key: Buffer.from(`${key}`), value: Buffer.from(`${key}`) }),
  )
  const planned = await cli(['reassign', 'plan', '--topics', 'orders', '--json'])
  const plan = JSON.parse(planned.stdout) as { readonly brokers: readonly unknown[] }
  expect(plan.brokers).toEqual([
    { id: 1, replicas: { now: 4, then: 3 }, leaders: { now: 4, then: 1 } },
    { id: 2, replicas: { now: 4, then: 3 }, leaders: { now: 0, then: 1 } },
    { id: 3, replicas: { now: 4, then: 3 }, leaders: { now: 0, then: 1 } },
    { id: 4, replicas: { now: 0, then: 3 }, leaders: { now: 0, then: 1 } },
  ])
  const applied = await cli(['reassign', 'apply', '-', '--wait'], planned.stdout)
  expect(applied).toMatchObject({ status: 0, stdout: '3 of 3 partitions have moved.\n' })
  await Promise.all(sent)
  const leaders = async () => (await replicasOf('orders')).map(([first]) => first).toSorted()
  await expect.poll(leaders, polling).toEqual([1, 2, 3, 4])
  const read = await cli(['consume', 'orders', '--from', 'beginning', '--until', 'end'])
  expect(read.stdout.trim().split('\n')).toHaveLength(100)
  const even = await cli(['reassign', 'plan', '--topics', 'orders'])
  expect(even.stdout).toBe('Replicas and leaders are spread evenly: there is nothing to move.\n')
}, 100_000)

test('a throttle applies to all brokers, overriding their own settings, until it is removed', async () => {
  const key = 'leader.replication.throttled.rate'
  await client.admin.alterConfig({ type: 'broker', name: '2' }, { [key]: '1000' })
  const plan = { partitions: [{ topic: 'orders', partition: 0, replicas: [1, 2, 3] }] }
  const args = ['reassign', 'apply', '-', '--wait', '--throttle', '50MB']
  expect(await cli(args, JSON.stringify(plan))).toMatchObject({ status: 0 })
  const rates = async () => {
    const { stdout } = await cli(['reassign', 'throttle', '--json'])
    return JSON.parse(stdout) as unknown
  }
  const all = (rate: number | null) =>
    [1, 2, 3, 4].map((broker) => ({ broker, sends: rate, fetches: rate }))
  await expect.poll(rates, polling).toEqual(all(50_000_000))
  const lifted = await cli(['reassign', 'throttle', 'none'])
  expect(lifted.stdout).toBe('Reassignments are not throttled.\n')
  await expect.poll(rates, polling).toEqual(all(null))
}, 100_000)

test('KafkaJS reassigns a partition', async () => {
  await client.admin.createTopic('letters', { assignments: [[1, 2, 3]] })
  const kafka = new kafkajs.Kafka({ brokers: [running.bootstrap.split(',')[0] ?? ''] })
  const admin = kafka.admin()
  await admin.connect()
  const partitionAssignment = [{ partition: 0, replicas: [2, 3, 4] }]
  const reassignments = [{ topic: 'letters', partitionAssignment }]
  await admin.alterPartitionReassignments({ topics: reassignments, timeout: 60_000 })
  const topics = [{ topic: 'letters', partitions: [0] }]
  expect(await admin.listPartitionReassignments({ topics })).toHaveProperty('topics')
  await expect.poll(async () => replicasOf('letters'), polling).toEqual([[2, 3, 4]])
  await admin.disconnect()
}, 100_000)

test('a reassignment to a broker that is down is listed, and can be cancelled', async () => {
  await client.admin.createTopic('parcels', { assignments: [[1, 2, 3]] })
  await running.kill(4)
  const plan = { partitions: [{ topic: 'parcels', partition: 0, replicas: [4, 2, 3] }] }
  const started = await cli(['reassign', 'apply', '-'], JSON.stringify(plan))
  expect(started).toMatchObject({ status: 0, stdout: '1 of 1 partitions are being reassigned.\n' })
  const late = await cli(
    ['reassign', 'apply', '-', '--wait', '--timeout', '1s'],
    JSON.stringify(plan),
  )
  expect(late).toMatchObject({ status: 3, stdout: '' })
  const { stdout } = await cli(['reassign', 'status', '--json'])
  expect(JSON.parse(stdout)).toMatchObject([
    {
      topic: 'parcels',
      partition: 0,
      from: [1, 2, 3],
      to: [4, 2, 3],
      awaitedReplicas: [{ broker: 4 }],
    },
  ])
  expect((await cli(['reassign', 'cancel', 'parcels-0'])).status).toBe(0)
  expect((await cli(['reassign', 'status'])).stdout).toBe('No reassignment is in progress.\n')
  await expect.poll(async () => replicasOf('parcels'), polling).toEqual([[1, 2, 3]])
  const again = await cli(['reassign', 'cancel', 'parcels-0'])
  expect(again).toMatchObject({ status: 1 })
  expect(again.stdout).toMatch(/parcels-0 has no reassignment in progress to cancel/)
  await running.start(4)
}, 100_000)

test('invalid plans, unknown brokers and unknown topics are reported', async () => {
  const mistakes: readonly (readonly [readonly string[], string, number, RegExp])[] = [
    [['apply', '-'], 'no plan', 2, /stdin is not a valid plan\. Expected/],
    [['apply', 'nowhere.json'], '', 1, /Cannot read nowhere\.json/],
    [
      ['apply', '-', '--topics', 'orders'],
      '{}',
      2,
      /--topics and --brokers cannot be used with a plan file/,
    ],
    [
      ['plan', '--brokers', '1,9'],
      '',
      1,
      /Broker 9 does not exist\. Registered brokers: 1, 2, 3, 4/,
    ],
    [['plan', '--topics', 'none'], '', 1, /Topic none does not exist/],
    [
      ['plan', '--topics', 'orders', '--brokers', '1'],
      '',
      1,
      /has 3 replicas, which need 3 brokers, but only 1 can host/,
    ],
    [['cancel', 'orders'], '', 2, /TOPIC-PARTITION/],
    [['throttle', 'fast'], '', 2, /such as 50MB, or none, not 'fast'/],
  ]
  for (const [args, input, status, stderr] of mistakes) {
    const result = await cli(['reassign', ...args], input)
    expect(result).toMatchObject({ status, stdout: '' })
    expect(result.stderr).toMatch(stderr)
  }
}, 100_000)

test('a drained broker gets no new replicas, and is unregistered after it stops', async () => {
  await client.admin.createTopic('stamps', { assignments: [[4, 1, 2]] })
  const drained = await cli(['broker', 'drain', '4'])
  expect(drained.stdout).toBe('Broker 4 is drained: it has no replicas and gets no new ones.\n')
  await client.admin.createTopic('coins', { partitions: 4, replicationFactor: 3 })
  await expect.poll(async () => (await replicasOf('coins')).flat(), polling).not.toContain(4)
  expect((await cli(['broker', 'list'])).stdout).toMatch(/^4 +draining .* 0 +0 /m)
  const tooMany = await cli(['broker', 'drain', '3'])
  expect(tooMany).toMatchObject({ status: 1, stdout: '' })
  expect(tooMany.stderr).toMatch(/3 replicas, which need 3 brokers, but only 2 can host replicas/)
  const leaving = cli(['broker', 'decommission', '4'])
  await running.kill(4)
  expect((await leaving).stdout).toBe('Broker 4 has left the cluster.\n')
  await expect
    .poll(async () => (await client.admin.describeCluster()).brokers, polling)
    .toHaveLength(3)
}, 100_000)
