/** Tests that a client's rack changes where a Streams task reads, but not its results. */
import { expect, test } from 'vitest'
import { type FetchResponse } from '../../../../src/protocol/core/api/fetch.ts'
import { rackAwareSelector } from '../../../../src/config/settings/replication-settings.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'
import { interceptedTransport } from '../../client/start-cluster.ts'

const strings = (name: string) => topic(name, { key: serde.string, value: serde.string })
const [prices, orders, clicks] = [strings('prices'), strings('orders'), strings('clicks')]

async function joinWithLaggingFollower(on: ClusterFixture): Promise<void> {
  let isFollowerLagging = false
  const redirected = new Set<string>()
  const { transport } = on.cluster.clientPorts()
  // Holding back a follower's records has the same effect as a high watermark that has not reached it yet.
  const lagging: typeof transport = {
    ...transport,
    connect: (to) =>
      interceptedTransport(transport, async (api, forward) => {
        const outcome = await forward()
        if (api !== 'fetch' || !outcome.ok) return outcome
        const { partitions } = outcome.value as FetchResponse
        for (const { topicId, preferredReadReplica } of partitions)
          if (preferredReadReplica !== undefined) redirected.add(topicId)
        if (to.host === 'node-2' && isFollowerLagging) await on.sleep(1500)
        return outcome
      }).connect(to),
  }
  await using writer = on.newClient()
  await using client = on.newClient({ rack: 'b' }, { transport: lagging })
  await writer.admin.createTopic(orders, { assignments: [[1]] })
  for (const input of [prices, clicks])
    await writer.admin.createTopic(input, { assignments: [[1, 2]] })
  const seen: string[] = []
  const builder = new StreamsBuilder()
  builder
    .stream(orders)
    .join(builder.table(prices, { store: 'prices' }), (order, price) => `${order} at ${price}`)
    .foreach((line) => seen.push(line))
  builder.stream(clicks).foreach(() => undefined)
  await using app = new StreamsApp(client, builder.build(), { applicationId: 'billing' })
  const producer = writer.producer({ lingerMs: 0 })
  await producer.send(prices, { key: 'tea', value: '1' })
  await producer.send(clicks, { key: 'tea', value: 'click' })
  await producer.send(orders, { key: 'tea', value: 'first' })
  await app.start()
  await on.until(() => seen.length === 1)
  await on.sleep(1000)
  isFollowerLagging = true
  await producer.send(prices, { key: 'tea', value: '2' })
  await on.sleep(100)
  await producer.send(orders, { key: 'tea', value: 'second' })
  await on.until(() => seen.length === 2)
  expect(seen).toEqual(['first at 1', 'second at 2'])
  // A task with one input has no order to decide.
  expect(redirected).toContain((await writer.admin.describeTopic(clicks)).id)
}

test('a join sees every earlier table row, although the follower in its rack lags', async () => {
  const settings = {
    'replica.selector.class': rackAwareSelector,
    'transaction.state.log.num.partitions': '1',
  }
  await onCluster(2, joinWithLaggingFollower, { isSplit: true, racks: ['a', 'b'], settings })
})
