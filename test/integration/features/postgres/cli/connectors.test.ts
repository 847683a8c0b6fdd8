/** What `doctor` makes of a connector's last report. */
import { expect, test } from 'vitest'
import { checkConnectors } from '../../../../../src/features/postgres/admin/check-connectors.ts'
import { entryRecord } from '../../../../../src/features/postgres/sdk/state-topic.ts'
import { TestCluster } from '../../../../../src/testkit/index.ts'

test('a source fails the check unless it reports in time and keeps up', async () => {
  await using cluster = await TestCluster.start({ brokers: 1 })
  const client = cluster.client()
  await client.admin.createTopic('shop.postgres-source', { partitions: 3 })
  for (const [report, isOk, text] of [
    [{}, true, 'is running, with a lag'],
    [{ lagMs: 600_000 }, false, 'behind'],
    [{ reportedAtMs: 0 }, false, 'no longer reports'],
    [{ state: 'stopped' }, false, 'retains WAL'],
    [{ state: 'retrying', error: 'refused' }, false, 'refused'],
    [{ state: 7 }, true, 'cannot be checked'],
  ] as const) {
    const status = { state: 'running', lag: 2048, lagMs: 0, reportedAtMs: Date.now(), ...report }
    await client.producer().send('shop.postgres-source', entryRecord('status', status))
    expect(await checkConnectors(client, 20_000)).toMatchObject([
      { isOk, message: expect.stringContaining(text) as unknown },
    ])
  }
})
