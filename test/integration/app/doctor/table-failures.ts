/** The cases of `duty-failures.ts` for Iceberg tables. */
import { type DutyCondition } from '../../../../src/protocol/core/api/health.ts'
import { type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { type Failure, healStore, killLeaderOf, orders, send, setStore } from './failure.ts'

/** Gives `orders` a table with one row. */
async function enableTable(on: MirrorFixture, config: Record<string, string> = {}): Promise<void> {
  await on.client.admin.alterConfig(orders, { 'sluice.iceberg.mode': 'string', ...config })
  await send(on)
  await on.client.admin.tables.flush('orders')
}

async function failWarehouse(on: MirrorFixture): Promise<void> {
  await enableTable(on)
  setStore(on, (_, key) => key.includes('/iceberg/'))
  await send(on)
}

export const tableFailures: Readonly<Record<DutyCondition<'tables'>, readonly Failure[]>> = {
  failing: [
    {
      name: 'the warehouse rejects requests',
      alert: 'TableFailing',
      says: /table of orders is failing: ./,
      provoke: failWarehouse,
      repair: healStore,
    },
  ],
  paused: [
    {
      name: 'a record is invalid',
      alert: 'TablePaused',
      says: /table of orders is paused: .*sluice table resume orders/,
      provoke: async (on) => {
        await enableTable(on, { 'sluice.iceberg.invalid.records': 'pause' })
        await on.client.producer().send('orders', { value: Uint8Array.of(0xff) })
      },
      repair: async ({ client }) => client.admin.tables.resume('orders'),
    },
  ],
  offline: [
    {
      name: 'the partition of the writer has no leader',
      alert: 'TableFailing',
      says: /table of orders is waiting for a partition that has no leader/,
      brokerCount: 3,
      provoke: async (on) => {
        await enableTable(on)
        await killLeaderOf(on, 'orders')
      },
    },
  ],
  behind: [
    {
      name: 'the warehouse has been failing for a long time',
      alert: 'TableLag',
      says: /table of orders is \d+ minutes behind/,
      provoke: async (on) => {
        await failWarehouse(on)
        await on.brokers.sleep(15 * 60_000)
      },
      repair: healStore,
    },
  ],
}
