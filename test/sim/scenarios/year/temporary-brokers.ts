/**
 * Brokers that join the `year` scenario briefly, each under a new ID and address, as with autoscaling. Whatever a node
 * or a client keeps per broker adds up.
 */
import { nodeId } from '../../../../src/base/id.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type YearCluster } from './year-cluster.ts'

const name = 'temporary'

/** Adds each broker in turn, lets it lead, follow and receive a transaction marker, and removes it again. */
export async function useTemporaryBrokers(
  cluster: YearCluster,
  operator: PortableClient,
): Promise<void> {
  const { admin } = operator
  const ids = cluster.nodes.map(({ planned }) => planned.id)
  for (const broker of cluster.temporaryBrokers) {
    const { id } = broker.planned
    cluster.sim.start(broker)
    await cluster.until(
      `broker ${id}`,
      () => cluster.image().brokers.get(nodeId(id))?.isFenced === false,
    )
    const assignments = ids.flatMap((other) => [
      [id, other],
      [other, id],
    ])
    await admin.createTopic(name, { assignments })
    const producer = operator.producer({ transactionalId: name })
    await producer.transaction(async (transaction) => {
      for (const partition of assignments.keys())
        await transaction.send(name, { partition, value: 'event' })
    })
    await producer.close()
    await admin.deleteTopic(name)
    await cluster.stop(broker, 'shutdown')
    await admin.unregisterBroker(id)
  }
}
