/**
 * Waits for metadata changes to propagate to all brokers. The controller responds once a majority of the quorum has a
 * change, but each broker applies it later, from its own replica of the metadata log. A test's next request may go to
 * any broker.
 */
import { type Client } from '../../src/app/sdk/index.ts'
import { requestAnyBroker } from '../../src/client/cluster/request-any-broker.ts'
import { deadlineOf } from '../../src/client/cluster/deadline.ts'
import { until } from '../chaos/until.ts'

const limitMs = 60_000

/** Resolves when every broker except `down` has applied all changes that were acknowledged before the call. */
export async function waitForMetadata(client: Client, down?: number): Promise<void> {
  const cluster = client.connection()
  const { highWatermark } = await client.admin.describeQuorum()
  const { brokers } = await client.admin.describeCluster()
  for (const { id: to } of brokers.filter(({ id }) => id !== down))
    await until(`broker ${to} has the metadata up to ${highWatermark}`, limitMs, async () => {
      const options = { to, deadline: deadlineOf(cluster.ports.clock, {}, limitMs) }
      const { metadataOffset } = await requestAnyBroker(
        cluster,
        'metadata',
        { topics: 'none' },
        options,
      )
      return metadataOffset >= highWatermark || undefined
    })
}

/**
 * Resolves when every broker knows a new topic and its leaders have opened their logs, which happens slightly later.
 */
export async function waitForTopic(client: Client, topic: string): Promise<void> {
  await waitForMetadata(client)
  await client.admin.listOffsets(topic, { type: 'latest' })
}
