/**
 * Waits until a change has reached all brokers. The controller answers when a majority of the quorum has the change, and each
 * broker learns of it from its own copy of the metadata log. The next request may go to any broker.
 */
import { type Client } from '../../src/app/sdk/index.ts'
import { askAnyBroker } from '../../src/engine/client/ask-any-broker.ts'
import { deadlineOf } from '../../src/engine/client/waiting.ts'
import { until } from '../chaos/until.ts'

const limitMs = 60_000

/** Resolves when every broker, but for `down`, knows all changes that were answered before the call. */
export async function untilBrokersKnow(client: Client, down?: number): Promise<void> {
  const cluster = client.connection()
  const { highWatermark } = await client.admin.describeQuorum()
  const { brokers } = await client.admin.describeCluster()
  for (const { id: to } of brokers.filter(({ id }) => id !== down))
    await until(`broker ${to} has the metadata up to ${highWatermark}`, limitMs, async () => {
      const asked = { to, deadline: deadlineOf(cluster.ports.clock, {}, limitMs) }
      const { metadataOffset } = await askAnyBroker(cluster, 'metadata', { topics: 'none' }, asked)
      return metadataOffset >= highWatermark || undefined
    })
}

/** Resolves when every broker knows a new topic, and its leaders have opened their logs, which they do a moment later. */
export async function untilServed(client: Client, topic: string): Promise<void> {
  await untilBrokersKnow(client)
  await client.admin.listOffsets(topic, { type: 'latest' })
}
