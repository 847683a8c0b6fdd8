/** Distance alone is no fault. */
import { expect, test } from 'vitest'
import { onCluster } from '../client/cluster-fixture.ts'
import { sample } from '../../sample.ts'

test.each(sample([150, 30, 2]))(
  'round trips of %i ms cause no election and no ISR change',
  async (roundTripMs) => {
    await onCluster(
      3,
      async ({ cluster, newClient, sleep, nowMs }) => {
        cluster.network.links.delays = { usualMs: roundTripMs / 2, slowChance: 0, slowMsMax: 0 }
        const client = newClient()
        const quorumEpochs = () =>
          cluster.nodes.map((node) => cluster.partsOf(node)?.quorum.leadership().epoch)
        const before = quorumEpochs()
        await client.admin.createTopic('orders', { partitions: 3, replicationFactor: 3 })
        const producer = client.producer()
        for (const endMs = nowMs() + 60_000; nowMs() < endMs;) {
          await sleep(400)
          await Promise.all(
            [0, 1, 2].map(async (partition) => producer.send('orders', { partition, value: 'x' })),
          )
        }
        await sleep(30_000)
        expect(before[0]).toBeGreaterThan(0)
        expect(quorumEpochs()).toEqual(before)
        const epochs = cluster.nodes.flatMap((node) =>
          [...(cluster.partsOf(node)?.hosted() ?? [])].map(
            ({ state }) => state.registration()?.partitionEpoch,
          ),
        )
        expect(epochs).toEqual(Array.from({ length: 9 }, () => 0))
        await client.close()
      },
      { settings: { 'broker.demotion.enable': 'true' } },
    )
  },
)
