/** Writes that pass through a coordinator reach the right topic, although that broker applies metadata late. */
import { describe, expect, test } from 'vitest'
import { type ClusterClient } from '../../../../src/engine/client/client.ts'
import { type ClusterFixture, onCluster } from '../client/cluster-fixture.ts'
import { numbers } from '../streams/app-fixture.ts'

const topic = numbers('t')
const options = { isSplit: true, settings: { 'scheduled.topic.num.partitions': '1' } }

function delay({ cluster }: ClusterFixture, id: number, lagMs: number): void {
  for (const { machine } of cluster.nodes.slice(id - 1, id))
    machine.disk.extraLatencyMs = (operation, path) =>
      operation === 'sync' && !path.startsWith('/data') ? lagMs : 0
}

async function committedValues(client: ClusterClient): Promise<unknown[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const values = []
  for await (const { value } of consumer.subscribe(topic, { until: 'end' })) values.push(value)
  return values
}

// One of the three is the coordinator.
describe.each([1, 2, 3])('while broker %i lags', (id) => {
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
      delay(fixture, id, lagMs)
      if (kind !== 'new') await client.admin.deleteTopic(topic)
      await client.admin.createTopic(topic, elsewhere)
      await producer.transaction(async (tx) => tx.send(topic, { value: 2 }))
      delay(fixture, id, 0)
      await fixture.sleep(15_000)
      expect(await committedValues(client)).toEqual([2])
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
      delay(fixture, id, 5000)
      await client.admin.deleteTopic(topic)
      await client.admin.createTopic(topic, elsewhere)
      await producer.send(topic, { value: 2, delayMs: 10 })
      delay(fixture, id, 0)
      await fixture.sleep(15_000)
      expect(await committedValues(client)).toEqual([2])
    }
    await onCluster(3, run, options)
  })
})
