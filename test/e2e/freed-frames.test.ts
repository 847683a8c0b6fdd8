/**
 * Brokers free the frames of large requests as soon as the logs evict their records. With a tiny tail cache, that happens
 * while followers and consumers are reading them.
 */
import { expect, test } from 'vitest'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'

const recordCount = 600
/** Batches that are copied out of their frame, that go through the journal, and that bypass it. */
const valueSizes = [100, 9000, 40_000, 70_000, 300_000]

function valueOf(index: number): Buffer {
  return Buffer.alloc(valueSizes[index % valueSizes.length], `${index} `)
}

/** Reads the whole topic, and returns the indexes of the records with a wrong value. */
async function findCorrupt(client: Client): Promise<number[]> {
  const topic = client.topic('frames', { key: serde.string, value: serde.bytes })
  const unseen = new Set(Array.from({ length: recordCount }, (_, index) => index))
  const corrupt: number[] = []
  await using consumer = client.consumer({ from: 'beginning' })
  for await (const batch of consumer.batches(topic)) {
    for (const { key, value } of batch) {
      unseen.delete(Number(key))
      if (!valueOf(Number(key)).equals(value)) corrupt.push(Number(key))
    }
    if (unseen.size === 0) break
  }
  return corrupt
}

test('records stay intact for consumers at the tail and on followers', async () => {
  const set = [longFetchTimeout, 'log.tail.cache.bytes=200000']
  await using running = await startTemporaryCluster({ set })
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('frames', { partitions: 6, replicationFactor: 3 })
  await waitForTopic(client, 'frames')
  const producer = client.producer()
  const produce = async (): Promise<void> => {
    for (let first = 0; first < recordCount; first += 20) {
      const indexes = Array.from({ length: 20 }, (_, index) => first + index)
      await Promise.all(
        indexes.map(async (index) =>
          producer.send('frames', { key: String(index), value: valueOf(index) }),
        ),
      )
    }
  }
  const [atTail] = await Promise.all([findCorrupt(client), produce()])
  expect(atTail).toEqual([])

  const [{ leader }] = (await client.admin.describeTopic('frames')).partitions
  await running.cluster.stop(leader ?? 1)
  expect(await findCorrupt(client)).toEqual([])
}, 200_000)
