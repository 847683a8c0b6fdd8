/** The debug routes behind the HTTP port's checks. `test/e2e/route-access.test.ts` takes a heap snapshot of a real node. */
import { request } from 'node:http'
import { afterAll, expect, test } from 'vitest'
import { debugRoutes } from '../../../../src/protocol/http/debug.ts'
import { openHttpListener } from '../../../../src/protocol/http/http-listener.ts'
import { ItemBudget } from '../../../../src/protocol/listener/item-budget.ts'
import { WebServer } from '../../../../src/protocol/http/web-server.ts'
import { WebAuthenticator } from '../../../../src/protocol/http/web-authenticator.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'

const server = new WebServer({
  rules: {
    requiresCredentials: false,
    requiresCertificate: false,
    allowsAnonymous: false,
    hasTls: false,
    allowsRemoteAccess: true,
    allowsPlaintextAuth: false,
    hostNames: ['sluice.example.com'],
  },
  authenticator: new WebAuthenticator({
    clock: systemClock(),
    authenticator: undefined,
    consumeKey: () => true,
  }),
  telemetry: { log: () => undefined },
  bodyBudget: new ItemBudget(systemClock(), {
    requestCountMax: 250_000,
    inFlightCountMax: 1_000_000,
  }),
  familyOf: async () => Promise.resolve(debugRoutes),
  contextOf: () => ({
    requireOnCluster: async () => Promise.resolve(),
    secretInHeap: () => 'keys',
  }),
  rejectionOf: () => undefined,
})
const { port, close } = await openHttpListener({
  host: '127.0.0.1',
  port: 0,
  whyNotReady: () => undefined,
  metrics: async () => Promise.resolve([]),
  handler: async (outgoing, response) => server.handle(outgoing, response),
})

afterAll(close)

test('a CPU profile is returned as a DevTools file, and only one runs at a time', async () => {
  const take = async (): Promise<Response> =>
    fetch(`http://127.0.0.1:${port}/debug/profile?seconds=1`)
  const [profile, other] = (await Promise.all([take(), take()])).toSorted(
    (left, right) => left.status - right.status,
  )
  expect(other?.status).toBe(429)
  expect(profile?.headers.get('content-disposition')).toMatch(/\.cpuprofile"$/)
  expect(await profile?.json()).toHaveProperty('samples')
  await expect.poll(async () => (await take()).status, { timeout: 60_000 }).toBe(200)
})

test('a heap that may contain a secret is denied to local callers too', async () => {
  const heap = await fetch(`http://127.0.0.1:${port}/debug/heap`)
  expect(heap.status).toBe(403)
  expect(await heap.text()).toContain('--heapsnapshot-signal')
})

test.each([
  ['/debug/profile?seconds=0', {}, 400],
  ['/debug/profile?seconds=x', {}, 400],
  ['/debug/other', {}, 404],
  ['/debug/profile', { host: 'a-page-that-points-here.example' }, 403],
  ['/debug/profile', { host: 'sluice.example.com' }, 403],
  ['/debug/profile', { 'sec-fetch-site': 'cross-site' }, 403],
  ['/debug/profile', { via: '1.1 proxy', authorization: 'Key printed' }, 403],
])('%s with %j gets %d', async (path, headers, status) => {
  const actualStatus = await new Promise((resolve, reject) => {
    const outgoing = request({ port, host: '127.0.0.1', path, headers })
    outgoing.on('error', reject).on('response', (response) => {
      response.resume()
      resolve(response.statusCode)
    })
    outgoing.end()
  })
  expect(actualStatus).toBe(status)
})
