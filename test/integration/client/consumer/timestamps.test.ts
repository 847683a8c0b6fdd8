/** Tests `message.timestamp.type` as producers and consumers see it, and starting a consumer at a timestamp. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { startCluster } from '../start-cluster.ts'

const topic = 'timed'

async function timesOf(client: Client, count: number): Promise<readonly number[]> {
  await using consumer = client.consumer()
  const times: number[] = []
  for await (const record of consumer.subscribe(topic, { from: 'beginning' })) {
    times.push(record.timestampMs)
    if (times.length === count) break
  }
  return times
}

test('LogAppendTime applies from the config change on, is returned to producers, and survives a failover', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic(topic, { partitions: 1, replicationFactor: 3 })
  const producer = client.producer({ compression: 'lz4' })
  const send = async (): Promise<number | undefined> => {
    const value = utf8('x'.repeat(200))
    return (await producer.send(topic, { value, timestampMs: 5 })).logAppendTimeMs
  }
  expect(await send()).toBeUndefined()
  const config = { 'message.timestamp.type': 'LogAppendTime' }
  await admin.alterConfig({ type: 'topic', name: topic }, config)
  let count = 1
  let time = await send()
  for (; time === undefined; count++) {
    await cluster.advance(20) // the leader learns of the change by metadata replay
    time = await send()
  }
  const expected = [...new Array<number>(count).fill(5), time]
  expect(time).toBeGreaterThan(5)
  expect(await timesOf(client, count + 1)).toEqual(expected)
  await cluster.kill(await cluster.leaderOf(topic))
  expect(await timesOf(client, count + 1)).toEqual(expected)
  const found = { partition: 0, offset: count, timestampMs: time }
  expect(await admin.listOffsets(topic, { type: 'at-time', timestampMs: 6 })).toEqual([found])
  expect(await admin.listOffsets(topic, { type: 'max-timestamp' })).toEqual([found])
})

test('a consumer starts at the exact record for a timestamp, even inside a batch, or at the end if there is none', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer({ lingerMs: 5 })
  const times = [1000, 4000, 2000, 5000, 3000]
  const sent = times.map(async (timestampMs) =>
    producer.send(topic, { value: utf8('x'), timestampMs }),
  )
  expect((await Promise.all(sent)).map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4])
  await using consumer = client.consumer()
  const firstFrom = async (timestampMs: number): Promise<number | undefined> => {
    for await (const record of consumer.subscribe(topic, { from: { timestampMs } }))
      return record.offset
    return undefined
  }
  expect([await firstFrom(1001), await firstFrom(4001), await firstFrom(0)]).toEqual([1, 3, 0])
  const received: (number | undefined)[] = []
  const late = firstFrom(6000).then((offset) => received.push(offset))
  while (received.length === 0) await producer.send(topic, { value: utf8('y'), timestampMs: 10 })
  await late
  expect(received[0]).toBeGreaterThanOrEqual(5)
})
