/** Tests how long `close` waits for records that a loop has not marked done. */
import { expect, test } from 'vitest'
import { type PortableClient } from '../../../portable-client.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { serde } from '../../../../src/client/serde.ts'
import { onTestCluster, type TestFixture } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }

/**
 * Runs `work` with a member whose partition has the records a to e. `close` closes the member and returns the time
 * taken, in ms.
 */
async function withMember(
  work: (
    consumer: GroupConsumer,
    fixture: TestFixture & {
      readonly close: () => Promise<number>
      readonly client: PortableClient
    },
  ) => Promise<void>,
) {
  await onTestCluster(1, async (fixture) => {
    const client = fixture.newClient()
    await client.admin.createTopic('jobs', { partitions: 1 })
    const producer = client.producer()
    for (const value of ['a', 'b', 'c', 'd', 'e']) await producer.send(jobs, { key: 'k', value })
    const consumer = client.consumer({ group: 'g', from: 'earliest' })
    const close = async (): Promise<number> => {
      const startMs = fixture.nowMs()
      await consumer.close()
      return fixture.nowMs() - startMs
    }
    await work(consumer, { ...fixture, client, close })
    await client.close()
  })
}

test.each(['break', 'throw'])(
  'a sequential loop that exits by %s delays close by at most a second',
  async (how) => {
    await withMember(async (consumer, { client, close }) => {
      const loop = async (): Promise<void> => {
        for await (const record of consumer.subscribe(jobs)) {
          if (record.value === 'c' && how === 'throw') throw new Error('declined')
          if (record.value === 'c') break
          record.done()
        }
      }
      await loop().catch(() => undefined)
      expect(await close()).toBeLessThan(1500)
      for await (const { value } of client.consumer({ group: 'g' }).subscribe(jobs)) {
        expect(value).toBe('c')
        break
      }
    })
  },
)

test('a batch at which a loop exited delays close by at most a second', async () => {
  await withMember(async (consumer, { close }) => {
    for await (const batch of consumer.batches(jobs, { recordCountMax: 2 })) {
      if ([...batch].some(({ value }) => value === 'c')) break
      batch.done()
    }
    expect(await close()).toBeLessThan(1500)
  })
})

test('close stops waiting for a record once its loop exits', async () => {
  await withMember(async (consumer, { close, sleep }) => {
    let closing: Promise<number> | undefined
    for await (const record of consumer.subscribe(jobs)) {
      if (record.value === 'c') {
        closing = close()
        await sleep(5000)
        break
      }
      record.done()
    }
    const closedMs = await closing
    expect(closedMs).toBeGreaterThanOrEqual(5000)
    expect(closedMs).toBeLessThan(6500)
  })
})

test('close waits for concurrently processed records after their loop has exited', async () => {
  await withMember(async (consumer, { client, close, sleep }) => {
    const work: Promise<void>[] = []
    for await (const record of consumer.subscribe(jobs)) {
      const workMs = record.value === 'a' ? 0 : 5000
      work.push(
        sleep(workMs).then(() => {
          record.done()
        }),
      )
      if (record.value === 'c') break
    }
    await work[0]
    expect(await close()).toBeGreaterThan(4000)
    await Promise.all(work)
    for await (const { value } of client.consumer({ group: 'g' }).subscribe(jobs)) {
      expect(value).toBe('d')
      break
    }
  })
})
