/** Workers of a queue in processes of their own: one that is killed, and one that ends. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

/** The lock lasts an hour, so only the end of the connection can free the record. The client is never closed. */
const program = `
  import { Client } from '${new URL('../../src/app/sdk/index.ts', import.meta.url).href}'
  const client = new Client({ bootstrap: process.argv[1] })
  const queue = client.queue('jobs', { group: 'g', lockMs: 3_600_000 })
  await queue.run(async (_, { attempt }) => {
    console.log('try ' + attempt)
    await (attempt === 1 ? new Promise(() => {}) : queue.close())
  })`

test('the record of a killed worker goes to the next one, whose process ends once its queue is closed', async () => {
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
