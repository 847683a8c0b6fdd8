/** Ways to make the erasure of deleted records overdue. */
import { type Failure } from './failure.ts'

let finishTransaction: (() => void) | undefined

export const erasureFailures: Readonly<Record<'overdue', readonly Failure[]>> = {
  overdue: [
    {
      name: 'an open transaction keeps a cancelled record from being compacted',
      alert: 'ErasureOverdue',
      says: /still on disk.*broker 1 has about \d+ bytes.*__scheduled-0 is not compacted.*open transaction/,
      settings: { 'log.erasure.delay.ms': '40000' },
      provoke: async ({ client }) => {
        const record = { value: 'x', delayMs: 3_600_000 }
        await new Promise((resolve, reject) => {
          client
            .producer({ transactionalId: 'open' })
            .transaction(async (transaction) => {
              resolve(await transaction.send('orders', record))
              await new Promise<void>((finish) => (finishTransaction = finish))
            })
            .catch(reject)
        })
        await client.admin.scheduled.cancel(
          (await client.producer().send('orders', record)).scheduleId,
        )
      },
      repair: async ({ brokers }) => {
        finishTransaction?.()
        await brokers.sleep(0)
      },
    },
  ],
}
