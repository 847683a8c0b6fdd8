/** Tests when a client closes its channel to a broker. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type Transport, Channel } from '../../../../src/ports/transport.ts'
import { type ClusterFixture, onCluster } from '../cluster-fixture.ts'

test('the channel to an unregistered broker is closed once its last request has ended', async () => {
  const check = async ({ cluster, newClient, sleep }: ClusterFixture): Promise<void> => {
    const closed: string[] = []
    const ports = cluster.clientPorts()
    const connect: Transport['connect'] = (to) => {
      const channel = ports.transport.connect(to)
      const close = async (): Promise<void> => {
        closed.push(to.host)
        await channel.close()
      }
      return Channel.from({ peer: channel.peer, close }, async (api, request, options) => {
        const outcome = await channel.request(api, request, options)
        if (options.timeoutMs === 12_345) await sleep(10_000)
        return outcome
      })
    }
    const transport = { ...ports.transport, connect }
    const client = newClient({ bootstrap: 'node-1:7092' }, { ...ports, transport })
    const view = client.connection()
    await view.refresh({ atMs: Infinity })
    const slow = view.request(nodeId(2), 'metadata', { topics: 'none' }, { timeoutMs: 12_345 })
    await sleep(100)
    const removed = present(cluster.nodes[1], 'broker 2')
    await removed.node?.shutdown()
    cluster.stop(removed, 'kill')
    await client.admin.unregisterBroker(2)
    await sleep(1000)
    await view.refresh({ atMs: Infinity })
    expect([view.cache.brokers.map(({ id }) => id), closed]).toEqual([[1], []])
    await slow
    await view.refresh({ atMs: Infinity })
    expect(closed).toEqual(['node-2'])
  }
  await onCluster(2, check, { isSplit: true })
})
