/** Queue workers in separate processes: one is killed, and the next one exits normally. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

/** The lock lasts an hour, so only a closed connection can release the record. The program never closes its client. */
const program = `
  import { Client } from '${new URL('../../src/app/sdk/index.ts', import.meta.url).href}'
  const client = new Client({ bootstrap: process.argv[1] })
  const queue = client.queue('jobs', { group: 'g', lockMs: 3_600_000 })
  await queue.run(async (_, { attempt }) => {
    console.log('try ' + attempt)
    await (attempt === 1 ? new Promise(() => {}) : queue.close())
  })`

test('a killed worker’s record is redelivered to the next worker, which exits once its queue is closed', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  await using client = new Client({ bootstrap })
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.producer().send('jobs', { value: 'one' })
  const ends: unknown[] = []
  for (const isKilled of [true, false]) {
    const worker = spawn(process.execPath, ['--input-type=module', '-e', program, bootstrap], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => {
      worker.kill('SIGKILL')
    })
    const closed = once(worker, 'close')
    const line = String(await once(worker.stdout, 'data'))
    if (isKilled) worker.kill('SIGKILL')
    ends.push([line, await closed])
  }
  expect(ends).toEqual([
    ['try 1\n', [null, 'SIGKILL']],
    ['try 2\n', [0, null]],
  ])
  expect((await client.admin.groups.describe('g')).partitions).toMatchObject([{ lag: 0 }])
})
