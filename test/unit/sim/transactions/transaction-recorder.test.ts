/** Tests the transaction recorder and checker together, on a scripted history of a real simulated cluster. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type ProduceResponse } from '../../../../src/protocol/core/api/produce.ts'
import {
  TransactionChecker,
  type TransactionEvent,
} from '../../../sim/scenarios/checker/transaction-checker.ts'
import { ClusterMonitor } from '../../../sim/scenarios/cluster/cluster-monitor.ts'
import { withTransactionRecorder } from '../../../sim/scenarios/transactions/transaction-recorder.ts'
import { wrapRequests } from '../../../sim/scenarios/network/wrap-requests.ts'
import { onCluster } from '../../../integration/client/cluster-fixture.ts'

// Seed 179828510852236 of the scenario `transactions`.
test("a deposed leader may answer a fenced producer's retry with the original offset", async () => {
  // Depending on where the pause falls between two heartbeats, the leader fences itself before it sees the retry.
  let result: unknown
  for (let round = 0; round < 16 && result !== 0; round++)
    result = await retryAtDeposedLeader(round)
  expect(result).toBe(0)
})

/** Returns the offset or the error code that the retry gets. The checker must accept either. */
async function retryAtDeposedLeader(round: number): Promise<unknown> {
  let result: unknown
  const checker = new TransactionChecker()
  const monitor = new ClusterMonitor(({ message }) => expect.fail(message))
  const record = (event: TransactionEvent): void => {
    checker.observe(event)
  }
  await onCluster(
    3,
    async ({ cluster, newClient, leaderOf, sleep }) => {
      let retry: (() => Promise<unknown>) | undefined
      const ports = cluster.clientPorts()
      const recorded = withTransactionRecorder(ports.transport, ports.clock, { record, monitor })
      const transport = wrapRequests(recorded, (channel) => async (api, request, options) => {
        const copy = structuredClone(request)
        if (api === 'produce') retry ??= async () => channel.request(api, copy, options)
        return channel.request(api, request, options)
      })
      const [zombie, successor] = [
        newClient({}, { ...ports, transport }),
        newClient({}, { ...ports, transport: recorded }),
      ]
      await zombie.admin.createTopic('ledger', { partitions: 1 })
      const stale = present((await leaderOf(zombie, 'ledger', 0)).machine.process(), 'a process')
      const fenced = zombie.producer({ transactionalId: 'writer' }).transaction(async (tx) => {
        await tx.send('ledger', { value: 'old' })
        await sleep(round * 70)
        stale.pause()
        await sleep(5000) // Another broker becomes the leader.
        await successor
          .producer({ transactionalId: 'writer' })
          .transaction(async (next) => next.send('ledger', { value: 'new' }))
        const response = present(retry, 'a write')()
        await sleep(10)
        stale.resume()
        const outcome = (await response) as Outcome<ProduceResponse>
        const [produced] = outcome.ok ? outcome.value.partitions : []
        result = produced.error?.code ?? produced.baseOffset
      })
      await expect(fenced).rejects.toMatchObject({ code: 'PRODUCER_FENCED' })
      await Promise.all([zombie.close(), successor.close()])
    },
    { watch: monitor, seed: `deposed/${round}` },
  )
  expect(checker.finish()).toEqual([])
  return result
}
