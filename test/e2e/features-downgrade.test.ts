/** `sluice features downgrade`, and what commands print at a lower feature level. */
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

test('commands mark the job counts that are only upper limits', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
  await using client = cluster.client()
  await client.admin.updateFeatures({ 'metadata.version': 8 }, { mayLower: true })
  const mails = await client.jobs('mails', { partitions: 1 })
  await client
    .producer({ transactionalId: 'sender' })
    .transaction(async (transaction) => mails.addMany(['a', 'b'], { transaction }))
  const run = async (line: string): Promise<string> => {
    const { stdout, stderr } = await sluice([...line.split(' '), '--bootstrap', cluster.bootstrap])
    return `${stdout}${stderr}`.replaceAll(/ +/g, ' ')
  }
  const purge = 'queue purge mails --group mails --dry-run'
  const outputs = [
    ['job counts mails', 'mails 0 <=3 0', 'mails 0 2 0'],
    ['queue list', 'A count with <= may include', 'mails 0 2 0'],
    ['group describe mails', ', <=3 waiting', ', 2 waiting'],
    ['job counts --json', '"approximate":["waiting"]', '"cancelled":0}'],
    [purge, 'discard at most 3 jobs', 'discard 2 jobs'],
    [`${purge} --json`, '"isApproximate":true', '"otherTopics":[]}'],
  ] as const
  for (const [line, approximate] of outputs)
    await expect.poll(async () => run(line), { timeout: 20_000 }).toContain(approximate)
  await client.admin.updateFeatures({ 'metadata.version': 9 })
  for (const [line, , exact] of outputs)
    await expect.poll(async () => run(line), { timeout: 20_000 }).toContain(exact)
}, 120_000)
