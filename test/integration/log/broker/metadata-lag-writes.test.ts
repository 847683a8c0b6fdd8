/** Writes that pass through a coordinator reach the right topic, although that broker applies metadata late. */
import { describe, expect, test } from 'vitest'
import { type PortableClient } from '../../../portable-client.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'
import { numbers } from '../../features/streams/app-fixture.ts'
import { delayMetadata } from './delay-metadata.ts'
import { sample } from '../../../sample.ts'

const topic = numbers('t')
const options = { isSplit: true, settings: { 'scheduled.topic.num.partitions': '1' } }

async function committedValues(client: PortableClient): Promise<unknown[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const values = []
  for await (const { value } of consumer.subscribe(topic, { until: 'end' })) values.push(value)
  return values
}

// One of the three is the coordinator.
describe.each(sample([1, 2, 3], 2))('while broker %i lags', (id) => {
  const elsewhere = { assignments: [[(id % 3) + 1]] }

  test.each([
    ['new', 150],
    ['recreated', 600],
    ['recreated', 5000],
  ])('a transaction on a %s topic becomes visible, with a lag of %i ms', async (kind, lagMs) => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      await using producer = client.producer({ transactionalId: 'x' })
      const first = kind === 'new' ? numbers('other') : topic
      await client.admin.createTopic(first, { assignments: [[id]] })
      await producer.transaction(async (tx) => tx.send(first, { value: 1 }))
      await fixture.sleep(3000)
      delayMetadata(fixture, id, lagMs)
      if (kind !== 'new') await client.admin.deleteTopic(topic)
      await client.admin.createTopic(topic, elsewhere)
      await producer.transaction(async (tx) => tx.send(topic, { value: 2 }))
      delayMetadata(fixture, id, 0)
      await fixture.sleep(15_000)
      expect(await committedValues(client)).toEqual([2])
    }
    await onCluster(3, run, options)
  })

  test.each([
    ['earliest', 1500],
    ['latest', 1500],
  ] as const)(
    'a group from %s gets each record of a recreated topic once, with a lag of %i ms',
    async (from, lagMs) => {
      const run = async (fixture: ClusterFixture): Promise<void> => {
        await using client = fixture.newClient()
        await using producer = client.producer()
        await using other = fixture.newClient()
        await client.admin.createTopic(topic, elsewhere)
        const values: unknown[] = []
        const consumer = other.consumer({ group: 'g', from })
        const running = consumer.run(topic, ({ value }) => void values.push(value))
        await fixture.sleep(5000)
        await producer.send(topic, { value: 1 })
        await fixture.sleep(1000)
        delayMetadata(fixture, id, lagMs)
        await client.admin.deleteTopic(topic)
        await client.admin.createTopic(topic, elsewhere)
        for (const value of [2, 3]) await producer.send(topic, { value })
        await fixture.sleep(15_000)
        await consumer.close()
        await running
        expect(values).toEqual([1, 2, 3])
      }
      await onCluster(3, run, options)
    },
  )

  test('the offsets of a deleted topic are neither returned nor committed', async () => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      const view = client.connection()
      const { id: topicId } = await client.admin.createTopic(topic, elsewhere)
      await client.admin.groups.resetOffsets('g', 'latest', { topic: 't' })
      const partitions = [{ topicId, partition: 0, offset: 7, metadata: '' }]
      const everywhere = async (api: string, body: object): Promise<object[]> => {
        const request = { groupId: 'g', ...body } as never
        const outcomes = await Promise.all(
          [1, 2, 3].map(async (to) =>
            view.requestAt(view.addressOfBroker(to), api as 'fetch-offsets', request, {
              timeoutMs: 1000,
            }),
          ),
        )
        return outcomes
          .flatMap((one) => (one.ok ? one.value.partitions : []))
          .filter(({ error }) => !error)
      }
      const served = async (): Promise<object[]> => [
        ...(await everywhere('commit-offsets', { partitions })),
        ...(await everywhere('fetch-offsets', { partitions: 'all', isStableRequired: false })),
      ]
      expect(await served()).toHaveLength(2)
      delayMetadata(fixture, id, 5000)
      await client.admin.deleteTopic(topic)
      expect(await served()).toEqual([])
    }
    await onCluster(3, run, options)
  })

  test('a change of a group config returns once the broker has applied it', async () => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      delayMetadata(fixture, id, 600)
      await client.admin.alterConfig(
        { type: 'group', name: 'g' },
        { 'share.auto.offset.reset': 'earliest' },
      )
      const configs = fixture.cluster.nodes[id - 1]?.node?.internals().metadata.current().configs
      expect([...(configs?.values() ?? [])]).toContainEqual({
        'share.auto.offset.reset': 'earliest',
      })
    }
    await onCluster(3, run, options)
  })

  test('a scheduled record for a recreated topic is delivered', async () => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      await using other = fixture.newClient()
      await using producer = other.producer()
      await client.admin.createTopic(topic, elsewhere)
      await producer.send(topic, { value: 1, delayMs: 10 })
      await fixture.sleep(1000)
      delayMetadata(fixture, id, 5000)
      await client.admin.deleteTopic(topic)
      await client.admin.createTopic(topic, elsewhere)
      await producer.send(topic, { value: 2, delayMs: 10 })
      delayMetadata(fixture, id, 0)
      await fixture.sleep(15_000)
      expect(await committedValues(client)).toEqual([2])
    }
    await onCluster(3, run, options)
  })
})
