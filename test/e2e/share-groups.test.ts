/** Runs the program from the queues guide, and the share group commands, against a real broker. */
import { format } from 'node:util'
import { expect, test, vi } from 'vitest'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { asFiles, snippetsOf } from '../snippets.ts'

test('the guide’s program and the CLI consume a queue, and its share group is described, reset and deleted', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  const cli = async (...args: string[]): ReturnType<typeof sluice> =>
    sluice([...args, '--bootstrap', bootstrap], { input: 'a\nb\nc\n' })

  const printed: string[] = []
  vi.spyOn(console, 'log').mockImplementation((...values: unknown[]) =>
    printed.push(format(...values)),
  )
  const signals = process.listeners('SIGTERM')
  const page = snippetsOf('docs/reference/queue-calls.md')
    .join('\n')
    .replace('127.0.0.1:7092', bootstrap)
  const program = asFiles([page], async ([path = '']) => import(path) as Promise<unknown>)
  await vi.waitFor(() => {
    expect(printed).toEqual(['resized cat.png on attempt 2'])
  }, 60_000)
  process.listeners('SIGTERM').find((listener) => !signals.includes(listener))?.('SIGTERM')
  await program

  await cli('produce', 'jobs', '--partition', '0')
  const share = ['consume', 'jobs', '--share', '--group', 'resize']
  expect(await cli(...share, '--max', '2')).toMatchObject({ status: 0, stdout: 'a\nb\n' })
  const { stdout: table } = await cli('group', 'describe', 'resize')
  expect(table).toMatch(/LAG +IN FLIGHT +RELEASED +REJECTED\njobs +0 +\d +\d +1 +0 +0 +0\n/)
  expect((await cli('why', 'group', 'resize')).stdout).toContain('because it left')
  expect(await cli('group', 'reset-offsets', 'resize', '--to', 'earliest')).toMatchObject({
    status: 0,
  })
  expect((await cli(...share, '--max', '4')).stdout.split('\n').sort()).toEqual([
    '',
    'a',
    'b',
    'c',
    '{"image":"cat.png"}',
  ])
  expect(await cli('group', 'delete', 'resize')).toMatchObject({ status: 0 })
})
