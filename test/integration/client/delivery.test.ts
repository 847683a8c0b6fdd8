/** Tests order, duplicates and isolation as an application sees them with the SDK's defaults. */
import { expect, test } from 'vitest'
import { type Client } from '../../../src/app/sdk/client.ts'
import { present } from '../../../src/base/assert.ts'
import { serde } from '../../../src/client/serde.ts'
import { topic } from '../../../src/client/topic-handle.ts'
import { TransportFault } from '../../../src/ports/fault.ts'
import { sleep } from '../../../src/runtime/sleep.ts'
import { interceptedClient, startCluster } from './start-cluster.ts'

const orders = topic('orders', { key: serde.string, value: serde.string })
const partitions = [0, 1, 2]

/** Returns the values of each partition. */
async function read(client: Client): Promise<readonly (readonly string[])[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const values = partitions.map((): string[] => [])
  for await (const { partition, value } of consumer.subscribe(orders, { until: 'end' }))
    values[partition]?.push(value)
  return values
}

test.each([1, 2, 3])(
  'each key keeps its partition and its order, without duplicates, through retries and the loss of node %i',
  async (lost) => {
    await using cluster = await startCluster(3)
    let requestCount = 0
    await using client = interceptedClient(cluster, async (api, forward) => {
      if (api !== 'produce') return forward()
      const turn = ++requestCount % 7
      if (turn !== 3 && turn !== 6) return forward()
      if (turn === 6) await forward()
      // Later requests overtake this one meanwhile.
      await sleep(client.connection().ports.clock, 50)
      throw new TransportFault('timeout', 'the request or its response is lost')
    })
    await client.admin.createTopic(orders, { partitions: partitions.length })
    const producer = client.producer({ lingerMs: 0, batchBytesMax: 512 })
    const keys = Array.from('abcdefgh')
    const rounds = Array.from({ length: 40 }, (_, round) => round)
    const sends: Promise<unknown>[] = []
    let before: Awaited<ReturnType<typeof read>> = []
    for (const round of rounds) {
      sends.push(
        ...keys.map(async (key) => producer.send(orders, { key, value: `${key}${round}` })),
      )
      await cluster.advance(20)
      if (round !== 20) continue
      before = await read(cluster.client())
      await cluster.kill(lost)
    }
    await Promise.all(sends)
    const after = await read(cluster.client())
    expect(before.flat()).not.toEqual([])
    expect(after.map((values, at) => values.slice(0, before[at]?.length))).toEqual(before)
    for (const key of keys) {
      const found = after.map((values) => values.filter((value) => value.startsWith(key)))
      expect(found.filter(({ length }) => length > 0)).toEqual([
        rounds.map((round) => `${key}${round}`),
      ])
    }
  },
)

test.each([
  ['request', ['v']],
  ['response', ['v', 'v']],
])(
  'a send whose %s is lost has an unknown outcome, and sending it again stores %j',
  async (lost, stored) => {
    await using cluster = await startCluster(1)
    let isLosing = true
    await using client = interceptedClient(cluster, async (api, forward) => {
      if (api !== 'produce' || !isLosing) return forward()
      if (lost === 'response') await forward()
      throw new TransportFault('timeout', 'no response')
    })
    await client.admin.createTopic(orders, { partitions: partitions.length })
    const producer = client.producer({ deliveryTimeoutMs: 3000 })
    const record = { key: 'k', value: 'v' }
    await expect(producer.send(orders, record)).rejects.toMatchObject({ outcome: 'unknown' })
    isLosing = false
    await producer.send(orders, record)
    expect((await read(client)).flat()).toEqual(stored)
  },
)

test('no leader is elected without a controller majority, and writes resume with one', async () => {
  await using cluster = await startCluster(3)
  const client = cluster.client()
  await client.admin.createTopic(orders, {
    assignments: [
      [1, 2, 3],
      [2, 3, 1],
      [3, 1, 2],
    ],
  })
  await cluster.advance(1000)
  const survivor = present(
    cluster.parts().cluster.nodes.find(({ node }) => node?.status().isActiveController === true),
    'the active controller',
  )
  const lost = [1, 2, 3].filter((id) => id !== survivor.planned.id)
  await Promise.all(lost.map(async (id) => cluster.kill(id)))
  await cluster.advance(15_000)
  const hosted = Array.from(survivor.node?.internals().hosted() ?? [], ({ partition, state }) => [
    partition,
    state.registration()?.leader,
  ])
  expect(Object.fromEntries(hosted)).toEqual({ 0: 1, 1: 2, 2: 3 })
  await cluster.start(lost[0])
  for (const partition of partitions)
    await client.producer().send(orders, { partition, key: 'k', value: 'v' })
  expect(await read(client)).toEqual([['v'], ['v'], ['v']])
})

test('the records and offsets of a transaction take effect together, and a consumer sees only committed records by default', async () => {
  await using cluster = await startCluster(1, {
    settings: { 'transaction.state.log.num.partitions': 1 },
  })
  const client = cluster.client()
  await client.admin.createTopic(orders, { partitions: partitions.length })
  await client.admin.createTopic('in', { partitions: 1 })
  await client.producer().send('in', { value: 'input' })
  const producer = client.producer({ transactionalId: 'copier' })
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const effects: unknown[] = []
  for await (const _ of consumer.batches('in')) {
    const value = effects.length === 0 ? 'aborted' : 'committed'
    const copying = producer.transaction(async (tx) => {
      tx.commitOffsets(consumer)
      for (const partition of partitions) await tx.send(orders, { partition, key: 'k', value })
      if (value === 'aborted') throw new Error(value)
    })
    await (value === 'aborted' ? expect(copying).rejects.toThrow(value) : copying)
    await cluster.advance(200)
    const [{ committed = 0 }] = (await client.admin.groups.describe('g')).partitions
    if (effects.push([committed, await read(client)]) === 2) break
  }
  expect(effects).toEqual([
    [0, [[], [], []]],
    [1, partitions.map(() => ['committed'])],
  ])
})
