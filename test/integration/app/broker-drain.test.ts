/** Tests the loop of `sluice broker drain` against a cluster that changes while it runs. */
import { expect, test } from 'vitest'
import { drainBroker } from '../../../src/app/cli/commands/cluster/broker-drain.ts'
import { changeReplicationFactor } from '../../../src/app/cli/commands/data/topic.ts'
import { type Shell } from '../../../src/app/cli/shell.ts'
import { type Client } from '../../../src/app/sdk/index.ts'
import { TestCluster } from '../../../src/testkit/index.ts'

const ignore = (): void => undefined
const quietShell = {
  options: {},
  signal: new AbortController().signal,
  note: ignore,
  progress: ignore,
  endProgress: ignore,
  catchInterrupt: ignore,
} as unknown as Shell

test('a drain succeeds although a topic is deleted between its plan and its reassignments', async () => {
  await using cluster = await TestCluster.start({ brokers: 2 })
  await using client = cluster.client()
  const { admin } = client
  for (const name of ['deleted', 'kept']) await admin.createTopic(name, { assignments: [[2]] })
  const start: typeof admin.reassignments.start = async (moves) => {
    if (moves.some(({ topic }) => topic === 'deleted'))
      await admin.deleteTopic('deleted').catch(ignore)
    return admin.reassignments.start(moves)
  }
  const racing = {
    admin: {
      describeCluster: admin.describeCluster.bind(admin),
      alterConfig: admin.alterConfig.bind(admin),
      reassignments: { start },
    },
  } as unknown as Client
  expect(await drainBroker(quietShell, racing, { broker: 2, wait: true, rate: undefined })).toBe(0)
})

test('a lower replication factor, and a drain to fewer replicas, complete after their verification', async () => {
  await using cluster = await TestCluster.start({ brokers: 3 })
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 3, replicationFactor: 3 })
  await using producer = client.producer()
  for (const partition of [0, 1, 2]) await producer.send('t', { value: 'kept', partition })
  await changeReplicationFactor(quietShell, client, { topic: 't', factor: 2 })
  const options = { wait: true, fewerReplicas: true, rate: undefined }
  for (const broker of [3, 2])
    expect(await drainBroker(quietShell, client, { ...options, broker })).toBe(0)
  const { partitions } = await client.admin.describeTopic('t')
  expect(partitions).toMatchObject([0, 1, 2].map(() => ({ replicas: [1], highWatermark: 1 })))
})
