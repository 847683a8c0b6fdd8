/** Tests a dedicated controller whose metadata disk hangs. */
import { expect, test } from 'vitest'
import { checkCluster } from '../../../src/app/doctor/check-cluster.ts'
import { gatherCluster } from '../../../src/app/doctor/gather-cluster.ts'
import { present } from '../../../src/base/assert.ts'
import { type Admin } from '../../../src/client/admin/admin.ts'
import { type ClusterNode, type SimCluster } from '../../../src/testkit/sim/sim-cluster.ts'
import { hangDirectory } from '../log/broker/hang-directory.ts'
import { onCluster } from '../client/cluster-fixture.ts'

const isSplit = true

function voterOf(cluster: SimCluster, isActive: boolean): ClusterNode {
  const voters = cluster.nodes.slice(-3)
  return present(
    voters.find(({ node }) => node?.status().isActiveController === isActive),
    'a controller',
  )
}

async function problemsOf(admin: Admin): Promise<readonly string[]> {
  return checkCluster(await gatherCluster(admin)).flatMap(({ isOk, message }) =>
    isOk ? [] : message,
  )
}

test.each([
  { isActive: true, isIdle: true },
  { isActive: true, isIdle: false },
  { isActive: false, isIdle: true },
  { isActive: false, isIdle: false },
])('the controller does not lead, and doctor names its disk: %o', async ({ isActive, isIdle }) => {
  await onCluster(
    1,
    async ({ cluster, newClient, sleep }) => {
      await using client = newClient()
      const { admin } = client
      const hung = voterOf(cluster, isActive)
      hangDirectory(cluster, hung, '/metadata', 40_000)
      if (!isIdle) await admin.createTopic('before')
      await sleep(12_000)
      expect(voterOf(cluster, true)).not.toBe(hung)
      expect(hung.node?.whyNotServing()).toMatch(/^A disk hangs/)
      for (let count = 0; count < 10; count++) {
        expect(await problemsOf(admin)).toEqual([
          expect.stringMatching(`on controller ${hung.planned.id}, \\w+ of /metadata`),
        ])
        await sleep(1000)
      }
      await admin.createTopic('during', { timeoutMs: 1000 })
      await sleep(30_000)
      expect(await problemsOf(admin)).toEqual([])
      expect(hung.node?.whyNotServing()).toBeUndefined()
    },
    { isSplit },
  )
})

test('the controller stays active if the others cannot elect a leader, so that brokers keep serving', async () => {
  await onCluster(
    1,
    async ({ cluster, newClient, sleep }) => {
      await using client = newClient()
      await client.admin.createTopic('t')
      await using producer = client.producer()
      await producer.send('t', { value: 'before' })
      const active = voterOf(cluster, true)
      cluster.stop(voterOf(cluster, false), 'kill')
      hangDirectory(cluster, active, '/metadata', 600_000)
      await sleep(40_000)
      expect(voterOf(cluster, true)).toBe(active)
      expect(await producer.send('t', { value: 'during' })).toMatchObject({ offset: 1 })
      expect(await problemsOf(client.admin)).toEqual([expect.stringContaining('disk hangs')])
    },
    { isSplit },
  )
})
