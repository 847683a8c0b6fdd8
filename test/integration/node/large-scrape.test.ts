/** Tests that a metrics scrape of a broker with many replicas is complete, and lets other work run meanwhile. */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { onCluster } from '../client/cluster-fixture.ts'

const partitionCount = 1100

test('a scrape reports every partition without visiting all of them in one turn of the event loop', async () => {
  const visited = new Set<unknown>()
  let visitedCountMax = 0
  const endTurn = (): void => {
    visitedCountMax = Math.max(visitedCountMax, visited.size)
    visited.clear()
  }
  await onCluster(
    1,
    async ({ cluster, newClient, until }) => {
      await using client = newClient()
      await client.admin.createTopic('wide', { partitions: partitionCount })
      const node = present(cluster.nodes[0]?.node, 'the node')
      await until(
        () =>
          [...node.internals().hosted()].filter(({ state }) => state.leader() !== undefined)
            .length === partitionCount,
      )
      for (const { state } of node.internals().hosted()) {
        const highWatermark = state.highWatermark.bind(state)
        state.highWatermark = () => {
          visited.add(state)
          return highWatermark()
        }
      }
      const metrics = await node.metrics()
      endTurn()
      expect(visitedCountMax).toBeGreaterThan(0)
      expect(visitedCountMax).toBeLessThan(partitionCount)
      for (const name of ['kafka_topic_partition_current_offset', 'kafka_log_log_size']) {
        const samples = metrics.find((metric) => metric.name === name)?.samples ?? []
        expect(
          samples.filter(({ labels }) => labels?.['topic'] === 'wide'),
          name,
        ).toHaveLength(partitionCount)
      }
    },
    { watch: { inspect: endTurn } },
  )
})

test('a scrape reports the lag of a group in every partition of a wide topic', async () => {
  await onCluster(1, async ({ cluster, newClient }) => {
    await using client = newClient()
    await client.admin.createTopic('wide', { partitions: partitionCount })
    await client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'wide' })
    const metrics = await present(cluster.nodes[0]?.node, 'the node').metrics()
    const lags = metrics.find(({ name }) => name === 'kafka_consumergroup_lag')
    expect(lags?.samples).toHaveLength(partitionCount)
  })
})
