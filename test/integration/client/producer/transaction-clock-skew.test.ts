/** Tests the transaction timeout across a coordinator failover between nodes whose wall clocks differ. */
import { expect, test } from 'vitest'
import { transactionsTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { onCluster } from '../cluster-fixture.ts'

const transactionTimeoutMs = 10_000

// Found by seed 5257178412 of the `streams` scenario. A killed process left a transaction open, and the new
// coordinator's clock was 17 s behind the old one's. The transaction stayed open that much longer, and hid all later
// results.
test('an abandoned transaction times out on time under a new coordinator whose clock is behind', async () => {
  await onCluster(
    3,
    async ({ cluster, newClient, sleep, leaderOf }) => {
      await using client = newClient()
      await client.admin.createTopic('ledger', { partitions: 1, replicationFactor: 3 })
      const { machine, ports } = cluster.clientMachine()
      const producer = newClient({}, ports).producer({ transactionalId: 't', transactionTimeoutMs })
      await new Promise<void>((resolve, reject) => {
        const open = producer.transaction(async (transaction) => {
          await transaction.send('ledger', { value: 'half' })
          resolve()
          return new Promise<never>(() => undefined)
        })
        open.catch(reject)
      })
      machine.kill()
      const stableOffset = async (): Promise<number | undefined> => {
        const options = { isolation: 'committed' } as const
        return (await client.admin.listOffsets('ledger', { type: 'latest' }, options))[0]?.offset
      }

      const coordinator = await leaderOf(client, transactionsTopic, 0)
      for (const node of cluster.nodes) if (node !== coordinator) node.machine.wallSkewMs = -50_000
      cluster.stop(coordinator, 'kill')
      await sleep(transactionTimeoutMs / 2)
      expect(await stableOffset()).toBe(0)
      await sleep(transactionTimeoutMs)
      expect(await stableOffset()).toBeGreaterThan(0)
    },
    { wallSkewMsMax: 0, settings: { 'transaction.state.log.num.partitions': '1' } },
  )
})
