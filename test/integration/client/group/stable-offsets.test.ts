/** Tests that fetching stable offsets waits for a transaction that has pending offsets (KIP-447). */
import { expect, test } from 'vitest'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { type CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { readStableOffsets } from '../../../../src/client/group/stable-offsets.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'

const transactionEndsAfterMs = 500

test('the fetch is retried until the transaction ends, and returns the offset that it committed', async () => {
  const scheduler = new SimScheduler({ seed: 1, host: openSimHost() })
  await scheduler.run(async () => {
    const { clock } = new SimMachine(scheduler, 'client').start().ports
    const endsAtMs = clock.nowMs() + transactionEndsAfterMs
    const pending = { partition: 0, error: { code: 'UNSTABLE_OFFSET_COMMIT', message: 'pending' } }
    const committed = { partition: 0, offset: 42 }
    const coordinator = {
      key: 'billing',
      request: async () => {
        const partitions = [clock.nowMs() < endsAtMs ? pending : committed]
        return Promise.resolve({ ok: true, value: { partitions } })
      },
    } as unknown as CoordinatorClient
    const options = { clock, signal: new AbortController().signal, isAwaited: () => true }
    expect(await readStableOffsets(coordinator, options)).toEqual([committed])
  })
})
