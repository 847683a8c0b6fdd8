/**
 * Runs the tutorial's unit test and the recipes that need only a cluster. `interop/manual.test.ts` follows the tutorial
 * with real processes, and runs the recipes that need PostgreSQL.
 */
import { EventEmitter, once } from 'node:events'
import { type IncomingMessage, request, type Server } from 'node:http'
import { type AddressInfo } from 'node:net'
import { expect, test, vi } from 'vitest'
import { type Client } from '../../../src/app/sdk/index.ts'
import { TestCluster } from '../../../src/testkit/index.ts'
import { asFiles, importSnippet, snippetsOf } from '../../snippets.ts'

const tutorial = snippetsOf('docs/start/tutorial.md').map((module) =>
  module.replace("from 'node:test'", "from 'vitest'"),
)
await asFiles(tutorial, async (paths) => import(paths.at(-1) ?? '') as Promise<unknown>)

interface Service {
  readonly startService: (
    client: Client,
    handle: (upload: string) => Promise<void>,
    port: number,
  ) => Promise<{ server: Server; working: Promise<void>; stop: () => Promise<void> }>
}

test('a graceful shutdown completes the open request and the running job', async () => {
  const { startService } = await importSnippet<Service>(
    'docs/build/graceful-shutdown.md',
    'service.ts',
  )
  await using cluster = await TestCluster.start({ brokers: 1 })
  const uploads = await cluster.client().jobs<string>('uploads', { version: 1 })
  await uploads.add('running')
  const job = new EventEmitter()
  const started = once(job, 'started')
  const mayFinish = once(job, 'may-finish')
  const handled: string[] = []
  const handle = async (upload: string): Promise<void> => {
    job.emit('started')
    await mayFinish
    handled.push(upload)
  }
  const client = cluster.client()
  const close = vi.spyOn(client, 'close')
  const { server, working, stop } = await startService(client, handle, 0)
  await started
  const { port } = server.address() as AddressInfo
  const open = request({ host: '127.0.0.1', port, method: 'POST' })
  open.write('half ')
  await once(server, 'request')

  const stopping = stop()
  expect(server.listening).toBe(false)
  open.end('sent')
  const [response] = (await once(open, 'response')) as [IncomingMessage]
  expect([response.resume().statusCode, response.headers.connection]).toEqual([202, 'close'])
  await expect.poll(() => close.mock.calls.length, { timeout: 20_000 }).toBe(1)
  job.emit('may-finish')
  await stopping
  expect(handled).toContain('running')
  await working

  // The worker may have stopped before the second upload reached it. The next worker gets only what it left.
  await uploads.add('last')
  const next = uploads.work(({ value }) => handled.push(value))
  await expect
    .poll(() => handled, { timeout: 20_000 })
    .toEqual(expect.arrayContaining(['half sent', 'last']))
  await next.close()
  expect(handled.toSorted()).toEqual(['half sent', 'last', 'running'])
})
