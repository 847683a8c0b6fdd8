/** Tests consumer groups end to end: sharing partitions, members that leave or die, and durable commits. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { serde } from '../../../../src/client/serde.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'

async function fill(client: Client, topic: string, values: readonly string[]): Promise<void> {
  const producer = client.producer()
  for (const [index, value] of values.entries()) {
    await producer.send(topic, { key: utf8(String(index)), value: utf8(value) })
  }
  await producer.close()
}

/** Reads into `seen` until the consumer is closed. */
async function readAll(consumer: GroupConsumer, topic: string, seen: string[]): Promise<void> {
  const texts = { name: topic, key: serde.string, value: serde.string }
  for await (const record of consumer.subscribe(texts)) {
    seen.push(record.value)
    record.done()
  }
}

const numbers = Array.from({ length: 40 }, (_, index) => `v${index}`)

test('two members share a topic, and when one leaves the other resumes where it stopped', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('shared', { partitions: 4 })
  await fill(client, 'shared', numbers)
  const first = client.consumer({ group: 'g', from: 'earliest' })
  const second = client.consumer({ group: 'g', from: 'earliest' })
  const seen: [string[], string[]] = [[], []]
  const reading = [readAll(first, 'shared', seen[0]), readAll(second, 'shared', seen[1])]
  await cluster.waitUntil(() => seen[0].length + seen[1].length === 40)
  await cluster.waitUntil(() => first.assignment().length === 2 && second.assignment().length === 2)
  await first.close()
  await fill(client, 'shared', ['after'])
  await cluster.waitUntil(() => second.assignment().length === 4 && seen[1].includes('after'))
  expect([...seen[0], ...seen[1]].sort()).toEqual([...numbers, 'after'].sort())
  await second.close()
  await Promise.all(reading)
})

test('a member that crashes loses its partitions, and only its uncommitted records are redelivered', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  const network = { isDisconnected: false }
  const doomed = interceptedClient(cluster, async (_api, forward) => {
    if (network.isDisconnected) throw new TransportFault('disconnected', 'the network is down')
    return forward()
  })
  await client.admin.createTopic('shared', { partitions: 4 })
  await fill(client, 'shared', numbers)
  const first = doomed.consumer({ group: 'g', from: 'earliest' })
  const seen: [string[], string[]] = [[], []]
  const reading = readAll(first, 'shared', seen[0])
  await cluster.waitUntil(() => seen[0].length === 40)
  await cluster.advance(1500) // its offsets are committed by now
  const second = client.consumer({ group: 'g', from: 'earliest' })
  const others = readAll(second, 'shared', seen[1])
  await cluster.waitUntil(() => second.assignment().length === 2)
  network.isDisconnected = true
  await cluster.waitUntil(() => second.assignment().length === 4)
  await fill(client, 'shared', ['after'])
  await cluster.waitUntil(() => seen[1].includes('after'))
  expect(seen[1]).toEqual(['after'])
  network.isDisconnected = false
  await Promise.all([doomed.close(), client.close(), reading, others])
})

test("a silent member keeps its partitions for its group's session timeout, not for the broker's 6 s", async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  const network = { isDisconnected: false }
  const doomed = interceptedClient(cluster, async (_api, forward) => {
    if (network.isDisconnected) throw new TransportFault('disconnected', 'the network is down')
    return forward()
  })
  await client.admin.createTopic('shared', { partitions: 4 })
  const session = { 'consumer.session.timeout.ms': '40000' }
  await client.admin.alterConfig({ type: 'group', name: 'g' }, session)
  const first = doomed.consumer({ group: 'g', instanceId: 'first' })
  const second = client.consumer({ group: 'g' })
  const reading = [readAll(first, 'shared', []), readAll(second, 'shared', [])]
  await cluster.waitUntil(() => first.assignment().length === 2 && second.assignment().length === 2)
  network.isDisconnected = true
  await cluster.advance(30_000)
  expect(second.assignment()).toHaveLength(2)
  await cluster.advance(35_000)
  expect(second.assignment()).toHaveLength(4)
  network.isDisconnected = false
  await Promise.all([doomed.close(), client.close(), ...reading])
})

test('a member that dies while its join is being committed keeps no partition', async () => {
  const settings = {
    'broker.session.timeout.ms': 60_000, // the coordinator stays the same
    'group.consumer.session.timeout.ms': 6000,
  }
  await using cluster = await startCluster(3, { settings })
  await using client = cluster.client()
  await client.admin.createTopic('shared', { partitions: 4, replicationFactor: 1 })
  await fill(client, 'shared', numbers)
  const before = client.consumer({ group: 'g', from: 'earliest' })
  await before.subscribe('shared').next()
  await before.close()
  const coordinator = await cluster.leaderOf('__consumer_offsets', 1)
  const others = [1, 2, 3].filter((id) => id !== coordinator)
  let isDead = false
  const doomed = interceptedClient(cluster, async (api, forward) => {
    if (isDead) throw new TransportFault('disconnected', 'the network is down')
    if (api !== 'consumer-group-heartbeat') return forward()
    for (const id of others) cluster.pause(id)
    return forward().finally(() => {
      isDead = true
    })
  })
  const dead = readAll(doomed.consumer({ group: 'g' }), 'shared', [])
  await cluster.waitUntil(() => isDead)
  for (const id of others) cluster.resume(id)
  const next = client.consumer({ group: 'g' })
  const reading = readAll(next, 'shared', [])
  await cluster.waitUntil(() => next.assignment().length === 4)
  await Promise.all([doomed.close(), next.close(), dead, reading])
})

test('an acknowledged commit survives the loss of its coordinator', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('kept', { partitions: 1, replicationFactor: 3 })
  await fill(client, 'kept', numbers)
  const consumer = client.consumer({ group: 'g', from: 'earliest', commitIntervalMs: 60_000 })
  for await (const record of consumer.subscribe('kept')) {
    if (record.offset < 24) continue
    expect(await record.commit()).toBe(true)
    break
  }
  const coordinator = await cluster.leaderOf('__consumer_offsets', 1)
  await cluster.kill(coordinator)
  const topicPartition = { topic: 'kept', partition: 0 }
  expect(consumer.committed(topicPartition)).toBe(25)
  await consumer.close()
  const next = client.consumer({ group: 'g' })
  for await (const record of next.subscribe('kept')) {
    expect(record.offset).toBe(25)
    break
  }
  await cluster.advance(0)
})
