/**
 * Checks that the work of an idle node, and the work of one change, do not grow with the objects that the node stores.
 * Work is counted as simulated events plus the entries of all maps and sets that are iterated.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Client } from '../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../src/testkit/index.ts'
import { present } from '../../../src/base/assert.ts'
import { type TopicId } from '../../../src/base/id.ts'
import { PersistentMap } from '../../../src/base/persistent-map.ts'
import { SimScheduler } from '../../../src/testkit/sim/runtime/sim-scheduler.ts'
import {
  aclSettings,
  addGroup,
  addShareGroup,
  addTransactionalId,
  numberedAcl,
} from '../../bench/stored-objects.ts'
import { startCluster } from '../client/start-cluster.ts'
import { SimObjectStore } from '../../../src/features/tiered-storage/sim/sim-object-store.ts'

const fewCount = 2
const manyCount = 100 * fewCount
/** Longer than the interval of every periodic loop, except the scans that the settings below make rare. */
const idleMs = 11 * 60_000
const dayMs = 86_400_000

let cluster: TestCluster
let client: Client
let topicId: TopicId

beforeAll(async () => {
  const settings = {
    ...aclSettings,
    // A metadata snapshot writes all ACLs and quotas, but only if something has changed.
    'metadata.log.max.snapshot.interval.ms': dayMs,
    // All IDs are checked a hundred times in these periods. The whole test takes less than a hundredth.
    'producer.id.expiration.ms': 24 * dayMs,
    'transactional.id.expiration.ms': 24 * dayMs,
  }
  cluster = await startCluster(1, { settings })
  client = cluster.client()
  await client.admin.createTopic('empty', { partitions: 1 })
  await client.admin.createTopic('records', { partitions: 1 })
  const image = cluster.parts().cluster.nodes[0]?.node?.internals().metadata.current()
  topicId = present(image?.topicIds.get('empty'), 'the topic')
})
afterAll(async () => cluster.close())

const kinds: Record<string, (index: number) => Promise<unknown>> = {
  'transactional IDs': async (index) => addTransactionalId(client, `id-${index}`),
  'producer IDs': async (index) => {
    await using producer = client.producer({ lingerMs: 0 })
    await producer.send('records', { value: String(index) })
  },
  'consumer groups': async (index) => addGroup(client, `group-${index}`, topicId),
  ACLs: async (index) => {
    await client.admin.acls.add([numberedAcl(index), numberedAcl(-1 - index)])
    await client.admin.acls.remove(numberedAcl(-1 - index))
  },
  quotas: async (index) =>
    client.admin.quotas.set({ user: `user-${index}` }, { producer_byte_rate: 1e6 }),
  'scheduled records': async () => {
    await using producer = client.producer({ lingerMs: 0, idempotent: false })
    await producer.send('records', { value: 'a', deliverAtMs: cluster.nowMs() + dayMs })
  },
  // Last, because they are unloaded after five simulated minutes, which would count as work of a later case.
  'share groups': async (index) =>
    addShareGroup(client, `share-${index}`, { name: 'empty', id: topicId }),
}

test.each(Object.entries(kinds))('work does not grow with the number of %s', async (_name, add) => {
  let count = 0
  const measureWith = async (total: number) => {
    while (count < total) await add(count++)
    await cluster.advance(idleMs) // finishes the work that the additions have caused
    const idle = await workOf(async () => {
      cluster.parts().cluster.nodes[0]?.node?.whyNotServing()
      await cluster.advance(idleMs)
    })
    return { idle, change: await workOf(async () => add(count++)) }
  }
  const few = await measureWith(fewCount)
  const many = await measureWith(manyCount)
  // One visit of each added object would exceed this.
  const growthMax = (manyCount - fewCount) / 2
  expect.soft(many.idle - few.idle).toBeLessThan(growthMax)
  expect.soft(many.change - few.change).toBeLessThan(growthMax)
})

test.each([
  { name: 'a node without peers', nodeCount: 1, topicCount: 1 },
  { name: 'nodes without partitions', nodeCount: 3, topicCount: 0 },
])('follower crash detection does not wake $name', async ({ nodeCount, topicCount }) => {
  const eventCountWith = async (isEnabled: boolean): Promise<number> => {
    const settings = { 'controller.crash.evidence.enable': isEnabled }
    await using idle = await startCluster(nodeCount, { settings })
    if (topicCount > 0) await idle.client().admin.createTopic('empty', { partitions: 1 })
    const { scheduler } = idle.parts().cluster
    if (!(scheduler instanceof SimScheduler)) throw new Error('the clock is not virtual')
    const before = scheduler.eventCount()
    for (let second = 0; second < 10; second++) await idle.advance(1000)
    return scheduler.eventCount() - before
  }
  // One node that polls would add more than 60 events.
  expect((await eventCountWith(true)) - (await eventCountWith(false))).toBeLessThan(30)
})

test('the backup of unchanged groups does not grow with their number, and a change is still uploaded', async () => {
  const intervalMs = 5000
  const settings = {
    'remote.log.storage.url': 's3://bucket',
    'remote.log.upload.interval.ms': intervalMs,
  }
  await using tiered = await startCluster(1, { settings })
  await using owner = tiered.client()
  const config = { 'remote.storage.enable': 'true' }
  await owner.admin.createTopic('tiered', { partitions: 1, config })
  const { id } = await owner.admin.describeTopic('tiered')
  let count = 0
  const idleWorkWith = async (total: number): Promise<number> => {
    for (; count < total; count++) {
      await addGroup(owner, `group-${count}`, id)
      await addShareGroup(owner, `share-${count}`, { name: 'tiered', id })
    }
    await tiered.advance(3 * intervalMs)
    const stored = [...tiered.parts().cluster.find(SimObjectStore).objects.values()]
    const text = stored.map((bytes) => new TextDecoder().decode(bytes)).join('')
    expect(text).toContain(`"group-${total - 1}"`)
    expect(text).toContain(`"share-${total - 1}"`)
    // Every twelfth run rewrites unchanged offsets, which can affect only one of two consecutive periods.
    const measure = async () => workOf(async () => tiered.advance(2 * intervalMs), tiered)
    return Math.min(await measure(), await measure())
  }
  const few = await idleWorkWith(fewCount)
  expect((await idleWorkWith(fewCount + 50)) - few).toBeLessThan(50)
})

async function workOf(run: () => Promise<unknown>, on = cluster): Promise<number> {
  const { scheduler } = on.parts().cluster
  if (!(scheduler instanceof SimScheduler)) throw new Error('the clock is not virtual')
  let work = -scheduler.eventCount()
  const iterators = [Symbol.iterator, 'keys', 'values', 'entries', 'forEach']
  const originals = [
    ...[Map.prototype, Set.prototype].flatMap((owner) =>
      iterators.map((name) => ({ owner, name })),
    ),
    { owner: PersistentMap.prototype, name: 'entries' },
  ].map(({ owner, name }) => ({ owner, name, method: Reflect.get(owner, name) as () => unknown }))
  for (const { owner, name, method } of originals)
    Reflect.set(owner, name, function (this: { readonly size: number }, ...args: []) {
      work += this.size
      return method.apply(this, args)
    })
  try {
    await run()
  } finally {
    for (const { owner, name, method } of originals) Reflect.set(owner, name, method)
  }
  return work + scheduler.eventCount()
}
