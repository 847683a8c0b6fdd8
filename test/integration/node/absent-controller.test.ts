/**
 * Tests that a node without a quorum majority reports no controller instead of a stale one, however the other voters
 * failed.
 */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { onCluster } from '../client/cluster-fixture.ts'

test.each([
  { how: 'kill', isSplit: false },
  { how: 'power-loss', isSplit: false },
  { how: 'power-loss', isSplit: true },
] as const)(
  'a node reports no controller after $how of two controllers (split roles: $isSplit)',
  async ({ how, isSplit }) => {
    await onCluster(
      isSplit ? 1 : 3,
      async ({ cluster, newClient, sleep }) => {
        const voters = cluster.nodes.slice(-3)
        const survivor = present(
          voters.find(({ node }) => node?.status().quorum.isLeader === false),
          'a follower',
        )
        const queried = isSplit ? present(cluster.nodes[0], 'the broker') : survivor
        await using client = newClient({ bootstrap: [`${queried.host}:7092`] })
        /** The controller ID as the JSON API, the metrics and the CLI report it. */
        const reportedIds = async (): Promise<readonly unknown[]> => {
          const metrics = await queried.node?.metrics()
          const gauge = metrics?.find(({ name }) => name.endsWith('raftmetrics_current_leader'))
          const leaderId = queried.node?.status().quorum.leaderId ?? -1
          const { controllerId = -1 } = await client.admin.describeCluster()
          return [leaderId, gauge?.samples[0]?.value, controllerId]
        }
        const others = voters.filter((one) => one !== survivor)
        for (const node of others) cluster.stop(node, how)
        await sleep(3000)
        for (let count = 0; count < 40; count++) {
          expect(await reportedIds()).toEqual([-1, -1, -1])
          await sleep(250)
        }
        for (const node of others) cluster.start(node)
        await sleep(8000)
        expect(await reportedIds()).not.toContain(-1)
      },
      { isSplit },
    )
  },
)
