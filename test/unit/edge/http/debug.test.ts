/** Profiles of a running process over its HTTP port, for programs on the same machine. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'node:http'
import { expect, test } from 'vitest'
import { openHealthServer } from '../../../../src/edge/http/health-server.ts'

async function serve(isProtected = false): Promise<AsyncDisposable & { readonly port: number }> {
  const server = await openHealthServer({
    host: '127.0.0.1',
    port: 0,
    isProtected,
    whyNotReady: () => undefined,
    metrics: async () => Promise.resolve([]),
  })
  return { port: server.port, [Symbol.asyncDispose]: server.close }
}

/** The heap of a test's own process holds what all earlier files have loaded: its snapshot can take longer than a test may. */
async function serveInNewProcess(): Promise<Disposable & { readonly port: number }> {
  const source = new URL('../../../../src/edge/http/health-server.ts', import.meta.url).href
  const program = `
    import { openHealthServer } from ${JSON.stringify(source)}
    const { port } = await openHealthServer({ host: '127.0.0.1', port: 0, isProtected: false })
    process.stdin.on('end', () => process.exit()).resume()
    process.stdout.write(String(port))`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const port = Number(String(await once(child.stdout, 'data')))
  return { port, [Symbol.dispose]: () => child.kill('SIGKILL') }
}

test('a profile and a heap snapshot are files for the developer tools', async () => {
  using server = await serveInNewProcess()
  const profile = await fetch(`http://127.0.0.1:${server.port}/debug/profile?seconds=1`)
  expect(profile.headers.get('content-disposition')).toMatch(/\.cpuprofile"$/)
  expect(await profile.json()).toHaveProperty('samples')
  const heap = await fetch(`http://127.0.0.1:${server.port}/debug/heap`)
  expect(heap.headers.get('content-disposition')).toMatch(/\.heapsnapshot"$/)
  expect(await heap.json()).toHaveProperty('snapshot')
})

test('a node with passwords or keys gives no heap, also not to its own machine', async () => {
  await using server = await serve(true)
  const heap = await fetch(`http://127.0.0.1:${server.port}/debug/heap`)
  expect(heap.status).toBe(403)
  expect(await heap.text()).toContain('--heapsnapshot-signal')
})

test.each([
  ['/debug/profile?seconds=0', '127.0.0.1', 400],
  ['/debug/profile?seconds=x', '127.0.0.1', 400],
  ['/debug/other', '127.0.0.1', 404],
  ['/debug/heap', 'a-page-that-points-here.example', 403],
])('%s asked of %s is answered with %d', async (path, host, status) => {
  await using server = await serve()
  const answered = await new Promise((resolve, reject) => {
    const asked = request({ port: server.port, host: '127.0.0.1', path, headers: { host } })
    asked.on('error', reject).on('response', (response) => {
      response.resume()
      resolve(response.statusCode)
    })
    asked.end()
  })
  expect(answered).toBe(status)
})
