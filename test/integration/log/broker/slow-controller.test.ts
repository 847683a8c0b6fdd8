/** Tests broker heartbeats over a slow network. */
import { expect, test } from 'vitest'
import { onCluster } from '../../client/cluster-fixture.ts'

test('brokers stay unfenced while each controller response takes more than a second', async () => {
  const longTimeouts = {
    'broker.session.timeout.ms': '9000',
    'controller.quorum.fetch.timeout.ms': '20000',
    'controller.quorum.request.timeout.ms': '10000',
    'controller.quorum.election.timeout.ms': '10000',
  }
  await onCluster(
    3,
    async ({ cluster, sleep }) => {
      cluster.network.links.delays = { usualMs: 600, slowChance: 0, slowMsMax: 0 }
      const states = new Set<string | undefined>()
      for (let second = 0; second < 60; second++) {
        await sleep(1000)
        for (const { node } of cluster.nodes) states.add(node?.status().broker?.state)
      }
      expect([...states]).toEqual(['running'])
    },
    { settings: longTimeouts },
  )
})
