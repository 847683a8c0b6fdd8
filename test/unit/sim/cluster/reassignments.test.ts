/** Tests that the simulator's reassignment job leaves a cluster that can converge after the faults. */
import { expect, test } from 'vitest'
import { Reassignments } from '../../../sim/scenarios/cluster/reassignments.ts'
import { JobRunner } from '../../../sim/scenarios/cluster/job-runner.ts'
import { onCluster } from '../../../integration/client/cluster-fixture.ts'

/** Static node settings, as a seed sets them. */
const settings = {
  'leader.replication.throttled.rate': '4000',
  'follower.replication.throttled.rate': '4000',
  'replica.fetch.response.max.bytes': '1024',
}

// Regression test for cluster seeds 10828995468, 10828995680 and 10828995740. If the throttles stay on after healing,
// replication at 4 kB/s misses the one-minute deadline for all replicas to be in sync.
test('stopping the job lets a throttled reassignment finish, even if the first attempts to remove the throttles fail', async () => {
  await onCluster(
    2,
    async ({ cluster, newClient, sleep, leaderOf }) => {
      await using client = newClient()
      const { admin } = client
      await admin.createTopic('orders', { partitions: 1, replicationFactor: 1 })
      await using producer = client.producer({ compression: 'none' })
      for (let count = 0; count < 30; count++)
        await producer.send('orders', { value: 'v'.repeat(10_000) })
      const leader = await leaderOf(client, 'orders', 0)
      const replicas = [leader.planned.id, leader.planned.id === 1 ? 2 : 1]
      await admin.reassignments.start([{ topic: 'orders', partition: 0, replicas }])
      const inSyncCount = async (): Promise<number | undefined> =>
        (await admin.describeTopic('orders')).partitions[0]?.isr.length

      const { machine, ports } = cluster.clientMachine()
      await using operator = newClient({ connectTimeoutMs: 1000 }, ports)
      for (const { host } of cluster.nodes) cluster.network.links.cut(machine.name, host)
      const random = cluster.scheduler.random.fork('reassignments')
      const job = new Reassignments(operator, random, {
        image: () => undefined,
        count: () => undefined,
      })
      const work = new JobRunner(job, { random, pauseMsMax: 0 })
      work.stop()
      const stopped = work.run(cluster.clock)
      await sleep(5000)
      expect(await inSyncCount()).toBe(1)

      cluster.network.links.healAll()
      await stopped
      await sleep(3500) // The fetch in flight may still wait for the 2.5 s that one throttled record costs.
      expect(await inSyncCount()).toBe(2)
    },
    { settings },
  )
})
