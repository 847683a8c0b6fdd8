/** Clients read their own metadata changes, although one broker applies them late. */
import { expect, test } from 'vitest'
import { StreamsApp } from '../../../../src/engine/streams/streams-app.ts'
import { type ClusterFixture, onCluster } from '../client/cluster-fixture.ts'
import { numbers, topologyOf } from '../streams/app-fixture.ts'

/** Each request goes to a random broker, so `work` is repeated. */
async function withLag(
  work: (client: ReturnType<ClusterFixture['newClient']>, name: string) => Promise<void>,
): Promise<void> {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    for (const { machine } of cluster.nodes.slice(0, 1))
      machine.disk.extraLatencyMs = (operation, path) =>
        operation === 'sync' && !path.startsWith('/data') ? 150 : 0
    for (let round = 0; round < 12; round++) {
      await client.admin.createTopic(`t${round}`, { partitions: 1 })
      await work(client, `t${round}`)
    }
  }
  await onCluster(3, run, { isSplit: true })
}

test('the configuration of a new topic can be described, and shows the last change', async () => {
  await withLag(async ({ admin }, name) => {
    const topic = { type: 'topic', name } as const
    await admin.describeConfig(topic)
    await admin.alterConfig(topic, { 'cleanup.policy': 'compact' })
    const entries = await admin.describeConfig(topic)
    expect(entries.find(({ key }) => key === 'cleanup.policy')?.value).toBe('compact')
  })
})

test('a lookup that creates nothing finds a new topic', async () => {
  await withLag(async ({ admin }, name) => {
    await expect(admin.describeDependents(name)).resolves.toBeDefined()
  })
})

test('a Streams application starts with the topics that it has just created', async () => {
  await withLag(async (client, name) => {
    const topology = topologyOf((builder) =>
      builder.stream(numbers(name)).groupByKey().count({ store: 'counts' }),
    )
    const app = new StreamsApp(client, topology, { applicationId: `${name}-app` })
    await expect(app.start()).resolves.toBeUndefined()
    await app.close()
  })
})
