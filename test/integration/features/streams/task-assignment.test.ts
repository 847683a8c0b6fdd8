/** Task assignment: state-aware placement, warm-up tasks, and a group that consumers have used. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type ClientPorts } from '../../../../src/client/cluster/cluster-view.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { onCluster } from '../../client/cluster-fixture.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { trackCounts, createTopics, wordCount, writeLines } from './word-count.ts'

const options = { applicationId: 'words' }
const words = Array.from({ length: 40 }, (_, index) => `w${index}`)

async function typeOf(client: Pick<Client, 'admin'>): Promise<string> {
  return (await client.admin.groups.describe('words')).type
}

/** Returns the IDs of an application's stateful tasks. */
function statefulTasksOf(app: StreamsApp): readonly string[] {
  return app.taskIds().filter((id) => id.startsWith('1_'))
}

test('restarted processes get the tasks whose stores are on their disks', async () => {
  await onCluster(1, async ({ cluster, newClient, sleep, until }) => {
    const client = newClient()
    await createTopics(client)
    const newest = trackCounts(client)
    // Only two processes: with more, the join order could move stores this small.
    const disks = [1, 2].map(() => cluster.clientPorts().stores)
    const start = async (disk: number): Promise<StreamsApp> => {
      const stores = disks[disk]
      const ports: Partial<ClientPorts> = stores === undefined ? {} : { stores }
      const persistent = { ...options, stateDir: `/state-${disk}` }
      const app = new StreamsApp(newClient({}, ports), wordCount(), persistent)
      await app.start()
      return app
    }
    const apps = [await start(0), await start(1)]
    await until(() => apps.every((app) => app.taskIds().length === 4))
    await writeLines(client, words)
    await until(() => words.every((word) => newest.get(word) === 1))
    await sleep(2000)
    const before = apps.map(statefulTasksOf)
    expect(before.flat().sort()).toEqual(['1_0', '1_1', '1_2', '1_3'])
    expect(await typeOf(client)).toBe('streams')
    for (const app of apps) await app.close()
    const again = await Promise.all([start(0), start(1)])
    await until(() => again.every((app) => app.taskIds().length === 4))
    expect(again.map((app) => [...statefulTasksOf(app)].sort())).toEqual(
      before.map((ids) => [...ids].sort()),
    )
    await writeLines(client, words)
    await until(() => words.every((word) => newest.get(word) === 2))
    for (const app of again) await app.close()
    await client.close()
  })
})

test('a process warms up large stores before taking over their tasks, and reports the reason', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('lines', { partitions: 2 })
  await client.admin.createTopic('counts', { partitions: 1 })
  const keys = Array.from({ length: 24_000 }, (_, index) => `k${index}`)
  const lines = Array.from({ length: 24 }, (_, at) => keys.slice(at * 1000, at * 1000 + 1000))
  await writeLines(
    client,
    lines.map((line) => line.join(' ')),
  )
  const first = new StreamsApp(client, wordCount(), options)
  await first.start()
  const isDone = (): boolean =>
    first.metrics().every(({ lag }) => lag === 0) &&
    first.metrics().reduce((sum, { recordCount }) => sum + recordCount, 0) >= 24_024
  await cluster.waitUntil(isDone)
  await cluster.advance(35_000) // a process fetches its changelog end offsets every 30 seconds
  const reasons: string[] = []
  const second = new StreamsApp(cluster.client({ clientId: 'second' }), wordCount(), {
    ...options,
    onEvent: ({ assigned, reason }) => reasons.push(`${assigned.join(' ')}: ${reason}`),
  })
  await second.start()
  await cluster.waitUntil(() => second.metrics().some(({ state }) => state === 'standby'))
  await cluster.waitUntil(
    () => statefulTasksOf(second).length === 1 && statefulTasksOf(first).length === 1,
  )
  expect(reasons.at(-1)).toMatch(/^1_[01]: this process has caught up with 1_[01]$/)
  const events = await client.admin.explain({ type: 'group', name: 'words' })
  expect(events.map(({ what }) => what).join('\n')).toMatch(
    /second .* has caught up with the state stores of 1_/,
  )
  await second.close()
  await first.close()
})

test('a process is rejected while its group has consumers, and takes the group over once it is empty', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await createTopics(client)
  const newest = trackCounts(client)
  const first = new StreamsApp(client, wordCount(), options)
  await first.start()
  await first.close()
  const consumer = cluster.client().consumer({ group: 'words' })
  const reading = consumer.subscribe('words-tasks').next()
  await cluster.waitUntil(() => consumer.assignment().length === 8)
  await expect(new StreamsApp(client, wordCount(), options).start()).rejects.toThrow(
    'Stop all of them first',
  )
  await consumer.close()
  await reading
  expect(await typeOf(client)).toBe('consumer')
  const second = new StreamsApp(client, wordCount(), options)
  await second.start()
  await writeLines(client, words)
  await cluster.waitUntil(() => words.every((word) => newest.get(word) === 1))
  expect(await typeOf(client)).toBe('streams')
  await second.close()
})
