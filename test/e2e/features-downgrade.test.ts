/** `sluice features downgrade` against a cluster with a transaction whose marker cannot be written. */
import { expect, test } from 'vitest'
import { TestCluster } from '../../src/app/testkit/index.ts'
import { sluice } from '../processes/command.ts'

test('a downgrade warns, even with --quiet, until a node can be rolled back', async () => {
  await using cluster = await TestCluster.start({ brokers: 3, ports: 'auto' })
  await using client = cluster.client()
  const downgrade = async () =>
    sluice([
      'features',
      'downgrade',
      'metadata.version=6',
      '--json',
      '--quiet',
      '--bootstrap',
      cluster.bootstrap,
    ])
  await client.admin.createTopic('orders', { assignments: [[3]] })
  await client.producer({ transactionalId: 'billing' }).transaction(async (tx) => {
    await tx.send('orders', { value: 'a' })
    await cluster.kill(3)
  })
  const unsafe = await downgrade()
  expect([unsafe.status, JSON.parse(unsafe.stdout)]).toEqual([0, { 'metadata.version': 6 }])
  expect(JSON.parse(unsafe.stderr)).toMatchObject({ warning: { code: 'ROLLBACK_UNSAFE' } })
  await cluster.start(3)
  await expect.poll(downgrade, { timeout: 60_000 }).toMatchObject({ status: 0, stderr: '' })
}, 120_000)
