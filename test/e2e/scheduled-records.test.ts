/**
 * Scheduled records on a real node: `sluice produce --delay`, the `queue`, `scheduled` and `dlq` commands, and the
 * programs in the guide.
 */
import { format } from 'node:util'
import { expect, test, vi } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { asFiles, snippetsOf } from '../snippets.ts'

test('scheduled records can be sent, listed, delivered early, deleted and retried', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  const cli = async (...args: string[]): ReturnType<typeof sluice> =>
    sluice([...args, '--bootstrap', bootstrap], { input: 'call ann\ncall bob\n' })
  await using client = new Client({ bootstrap })
  const { admin } = client

  const printed: string[] = []
  vi.spyOn(console, 'log').mockImplementation((...values: unknown[]) =>
    printed.push(format(...values)),
  )
  const [example = ''] = snippetsOf('docs/build/scheduled-records.md')
  const page = example.replace('127.0.0.1:7092', bootstrap)
  await asFiles([page], async ([path = '']) => import(path) as Promise<unknown>)
  expect(printed).toEqual(['true', 'your tea is ready'])

  await admin.createTopic('calls', { partitions: 1 })
  expect(await cli('produce', 'calls', '--delay', '30d')).toMatchObject({ status: 0 })
  const { stdout } = await cli('scheduled', 'list', 'calls')
  expect(stdout).toContain('calls has 2 scheduled records.')
  const [ann = '', bob = ''] = stdout.match(/^\d+-\d+(?= .* call )/gm) ?? []
  expect((await cli('scheduled', 'deliver', 'calls', ann)).stdout).toBe('1 record due now.\n')
  const first = await client.consumer({ from: 'earliest' }).subscribe('calls').next()
  expect(first.value).toMatchObject({ value: new TextEncoder().encode('call ann') })
  const late = await cli('scheduled', 'cancel', 'calls', ann, bob)
  expect(late).toMatchObject({ status: 1, stdout: '1 record cancelled.\n' })
  expect(late.stderr).toContain('1 of 2 IDs not found')

  // `dlq` does not affect scheduled records, but `scheduled` does.
  expect(await cli('produce', 'calls', '--delay', '30d')).toMatchObject({ status: 0 })
  const listed = JSON.parse((await cli('scheduled', 'list', 'calls', '--json')).stdout) as {
    records: { scheduleId: string }[]
  }
  const [one = '', other = ''] = listed.records.map(({ scheduleId }) => scheduleId)
  expect(await cli('dlq', 'delete', 'calls', one)).toMatchObject({ status: 1 })
  expect(await cli('dlq', 'retry', 'calls', other)).toMatchObject({ status: 1 })
  expect((await cli('scheduled', 'cancel', 'calls', one)).stdout).toBe('1 record cancelled.\n')
  expect((await cli('scheduled', 'deliver', 'calls', other)).stdout).toBe('1 record due now.\n')

  // The delay must outlast the topic deletion even on a busy host. A record of a deleted topic cannot be delivered
  // early.
  await client.producer().send('calls', { value: 'too late', delayMs: 8000 })
  await admin.deleteTopic('calls')
  await vi.waitFor(async () => {
    expect(await admin.scheduled.counts()).toMatchObject([{ waitingCount: 0, deadCount: 1 }])
  }, 60_000)
  expect(JSON.parse((await cli('dlq', 'list', 'calls', '--json')).stdout)).toMatchObject({
    count: 1,
    records: [{ value: 'too late' }],
    reasons: [{ reason: 'the topic calls was deleted' }],
  })
  const unconfirmed = await cli('dlq', 'delete', 'calls', '--all')
  expect(unconfirmed.stderr).toContain('This deletes 1 dead-letter record of calls: add --yes.')
  await admin.createTopic('calls')
  expect((await cli('dlq', 'retry', 'calls', '--all')).stdout).toBe('1 record sent again.\n')
})
