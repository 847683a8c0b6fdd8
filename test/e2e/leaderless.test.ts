/** When the only replica of a partition is down, commands read the other partitions and report what is missing. */
// @module-tag release
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestCluster } from '../../src/testkit/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'

let running: TestCluster

beforeAll(async () => {
  running = await TestCluster.start({ brokers: 3, ports: 'auto' })
}, 100_000)

afterAll(async () => {
  await running.close()
})

async function cli(...args: readonly string[]): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap], { input: 'a record' })
}

test('consume reads the partitions that have a leader, names the others and fails', async () => {
  await cli('topic', 'create', 'solo', '--partitions', '3', '--replication-factor', '1')
  for (const partition of ['0', '1', '2']) await cli('produce', 'solo', '--partition', partition)
  const described = await cli('topic', 'describe', 'solo', '--json')
  const { partitions } = JSON.parse(described.stdout) as { partitions: { leader: number }[] }
  const partition = partitions.findIndex(({ leader }) => leader === 3)
  expect(partition).toBeGreaterThanOrEqual(0)
  await running.kill(3)

  const { status, stdout, stderr } = await cli('consume', 'solo')
  expect(stdout).toBe('a record\na record\n')
  expect(status).toBe(1)
  expect(stderr).toContain(
    `solo-${partition} has no leader, so its records are missing from the output`,
  )

  const waiting = await cli(
    'consume',
    'solo',
    '--partition',
    String(partition),
    '--follow',
    '--timeout',
    '8s',
  )
  expect(waiting).toMatchObject({ status: 3, stdout: '' })
  expect(waiting.stderr).toContain(`solo-${partition} has no leader, so the command waits for one`)
}, 120_000)
