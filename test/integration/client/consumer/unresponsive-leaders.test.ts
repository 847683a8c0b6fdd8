/**
 * Tests leaders that keep their connections open but send nothing, like a stopped process. Consumers must switch to the
 * new leader.
 */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { startCluster } from '../start-cluster.ts'

test('a consumer that is alone in its client switches from an unresponsive leader to the new one', async () => {
  await using cluster = await startCluster(3)
  const writer = cluster.client()
  await writer.admin.createTopic('silent', { partitions: 1, replicationFactor: 3 })
  const producer = writer.producer()
  await producer.send('silent', { value: utf8('before') })
  const client = cluster.client()
  const reading = client.consumer({ from: 'beginning' }).subscribe('silent')
  expect(await reading.next()).toMatchObject({ value: { offset: 0 } })
  const next = reading.next()
  await cluster.advance(2000) // the consumer is now in a series of empty long polls
  cluster.pause(await cluster.leaderOf('silent'))
  const startMs = cluster.nowMs()
  await producer.send('silent', { value: utf8('after') })
  expect(await next).toMatchObject({ value: { offset: 1 } })
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
  await client.close()
  await writer.close()
})

test('at startup, an unresponsive leader does not block the partitions of other brokers', async () => {
  const settings = { 'broker.session.timeout.ms': 60_000 } // the paused broker stays leader
  await using cluster = await startCluster(3, { settings })
  await using client = cluster.client()
  await client.admin.createTopic('apart', { partitions: 3, replicationFactor: 1 })
  const producer = client.producer()
  for (const partition of [0, 1, 2]) {
    await producer.send('apart', { value: utf8('x'), partition })
  }
  cluster.pause(await cluster.leaderOf('apart'))
  const startMs = cluster.nowMs()
  const read: number[] = []
  for await (const { partition } of client.consumer({ from: 'beginning' }).subscribe('apart')) {
    read.push(partition)
    if (read.length === 2) break
  }
  expect(read.toSorted()).toEqual([1, 2])
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
})

test('the start offset is requested from the new leader when the old one is unresponsive', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('begun', { partitions: 1, replicationFactor: 3 })
  await client.producer().send('begun', { value: utf8('x') })
  cluster.pause(await cluster.leaderOf('begun'))
  const startMs = cluster.nowMs()
  const first = await client.consumer({ from: 'beginning' }).subscribe('begun').next()
  expect(first).toMatchObject({ value: { offset: 0 } })
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
})
