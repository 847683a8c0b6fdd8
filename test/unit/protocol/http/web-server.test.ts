/** `WebServer` on a real socket, with routes that echo their input. A proxy header simulates a remote client. */
import { once } from 'node:events'
import { type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http'
import { request as secureRequest } from 'node:https'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, test, vi } from 'vitest'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { anonymous } from '../../../../src/protocol/core/api/request-context.ts'
import { readPlain } from '../../../../src/protocol/core/security/plain.ts'
import { type AdmissionRules } from '../../../../src/protocol/http/core/admission.ts'
import { openHttpListener } from '../../../../src/protocol/http/http-listener.ts'
import { type RouteFamily } from '../../../../src/protocol/http/routes.ts'
import { ItemBudget } from '../../../../src/protocol/listener/item-budget.ts'
import { WebServer } from '../../../../src/protocol/http/web-server.ts'
import { WebAuthenticator } from '../../../../src/protocol/http/web-authenticator.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { Certificates } from '../../../../src/host/tls/certificates.ts'
import { type ServerTls } from '../../../../src/host/tls/tls-acceptor.ts'
import { type Authenticator } from '../../../../src/ports/security/authenticator.ts'
import { TestCa } from '../../../processes/certificates.ts'

interface TestRequest {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  /** The CA to trust. If set, the request uses TLS. */
  readonly ca?: string
}

interface TestResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

interface WebFixture extends AsyncDisposable {
  readonly port: number
  readonly passwords: Map<string, string>
  /** Each function completes one pending password check of the user `slow`. */
  readonly slowChecks: readonly (() => void)[]
  readonly authenticator: WebAuthenticator
  readonly open: (path: string, testRequest?: TestRequest) => Promise<IncomingMessage>
  readonly call: (path: string, testRequest?: TestRequest) => Promise<TestResponse>
}

const deps = { clock: systemClock(), telemetry: { log: () => undefined } }
const remoteHeaders = { 'x-forwarded-for': '192.0.2.1' }
const basic = (credentials: string): string =>
  `Basic ${Buffer.from(credentials).toString('base64')}`

function family(audience: RouteFamily<unknown>['audience']): RouteFamily<unknown> {
  return {
    audience,
    contentType: `application/${audience}+json`,
    errorBody: ({ code }) => ({ [audience]: code }),
    routes: [
      {
        method: 'POST',
        path: `/${audience}/{name}`,
        bodyBytesMax: 100,
        handle: async ({ params, json }) => Promise.resolve({ json: [params['name'], json()] }),
      },
      {
        method: 'GET',
        path: `/${audience}`,
        handle: async ({ caller }) => Promise.resolve({ json: caller.principal }),
      },
      {
        method: 'GET',
        path: `/${audience}/long/events`,
        handle: async ({ signal }) =>
          Promise.resolve({
            events: async (send) => {
              await send({ event: 'first', json: 'a\nb', id: '7' })
              if (!signal.aborted) await once(signal, 'abort')
            },
          }),
      },
    ],
  }
}

async function serve(
  overrides: Partial<AdmissionRules> = {},
  tls?: ServerTls,
): Promise<WebFixture> {
  const rules = {
    requiresCredentials: false,
    requiresCertificate: false,
    allowsAnonymous: false,
    hasTls: tls !== undefined,
    allowsRemoteAccess: false,
    allowsPlaintextAuth: false,
    hostNames: ['sluice.example.com'],
    ...overrides,
  }
  const passwords = new Map([['ann', 'a:b']])
  const slowChecks: (() => void)[] = []
  const users: Authenticator = {
    mechanisms: [],
    begin: () => undefined,
    beginByPassword: () => ({
      evaluate: async (bytes) => {
        const { username = '', password } = readPlain(bytes) ?? {}
        if (username === 'slow') await new Promise<void>((resolve) => slowChecks.push(resolve))
        return Promise.resolve(
          password !== undefined && passwords.get(username) === password
            ? { ok: true, value: { bytes, principal: `User:${username}` } }
            : reject('SASL_AUTHENTICATION_FAILED', 'wrong'),
        )
      },
    }),
  }
  const keys = new Set(['the-key'])
  const authenticator = new WebAuthenticator({
    clock: deps.clock,
    authenticator: rules.requiresCredentials ? users : undefined,
    consumeKey: (key) => keys.delete(key),
  })
  const server = new WebServer({
    rules,
    authenticator,
    telemetry: deps.telemetry,
    bodyBudget: new ItemBudget(deps.clock, {
      requestCountMax: 250_000,
      inFlightCountMax: 1_000_000,
    }),
    familyOf: async (path) =>
      Promise.resolve(family(path.startsWith('/all') ? 'all' : path === '/page' ? 'page' : 'near')),
    contextOf: () => undefined,
    rejectionOf: () => undefined,
  })
  const { port, close } = await openHttpListener({
    host: '127.0.0.1',
    port: 0,
    whyNotReady: () => undefined,
    metrics: async () => Promise.resolve([]),
    handler: async (testRequest, response) => server.handle(testRequest, response),
    tls: () => tls,
  })
  const open: WebFixture['open'] = async (path, { body, ...options } = {}) =>
    new Promise((resolve, reject) => {
      const send = options.ca === undefined ? request : secureRequest
      send({ host: '127.0.0.1', port, path, agent: false, ...options }, resolve)
        .on('error', reject)
        .end(body)
    })
  const call: WebFixture['call'] = async (path, testRequest) => {
    const response = await open(path, testRequest)
    const { statusCode: status = 0, headers } = response
    return { status, headers, text: (await text(response)).trim() }
  }
  return { port, passwords, slowChecks, authenticator, open, call, [Symbol.asyncDispose]: close }
}

test('a route receives its decoded path parameters and body, and errors use the format of its family', async () => {
  await using server = await serve()
  const post = async (path: string, body: string, headers = {}): Promise<string> => {
    const response = await server.call(path, { method: 'POST', body, headers })
    return `${response.status} ${response.headers['content-type']} ${response.text}`
  }
  expect(await post('/near/a%2Fb%20c', '\uFEFF{"n":1}')).toBe(
    '200 application/near+json ["a/b c",{"n":1}]',
  )
  expect(await post('/all/a', '{')).toBe('400 application/all+json {"all":"INVALID_JSON"}')
  expect(await post('/near/%zz', '')).toContain('404')
  expect(await post('/near', '')).toContain('405')
  expect(await post('/near/a', ' '.repeat(101))).toContain('413')
  expect(await post('/near/a', ' '.repeat(101), { 'transfer-encoding': 'chunked' })).toContain(
    '413',
  )
})

test.each([
  ['/near', {}, 200],
  ['/near', { host: 'localhost:1' }, 200],
  ['/near', { host: '[::1]:1' }, 200],
  ['/all', { host: 'Sluice.Example.com.' }, 200],
  ['/all', { host: 'sluice-0.sluice.default.svc:7080' }, 200],
  ['/near', { host: 'Sluice.Example.com.' }, 403],
  ['/near', { host: 'rebound.example.com' }, 403],
  ['/page', { host: 'rebound.example.com', 'sec-fetch-dest': 'document' }, 403],
  ['/all', { host: '127.0.0.1.example.com' }, 403],
  ['/near', { host: 'localhost:1', origin: 'http://localhost:1' }, 200],
  ['/near', { host: 'localhost:1', origin: 'http://localhost:2' }, 403],
  ['/all', { origin: 'null' }, 403],
  ['/near', { 'sec-fetch-site': 'same-site' }, 403],
  ['/near', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, 403],
  ['/page', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, 200],
  ['/page', { 'sec-fetch-site': 'same-origin', 'sec-fetch-dest': 'iframe' }, 403],
  ['/near', { origin: 'https://proxy.example.com', 'sec-fetch-site': 'same-origin' }, 200],
  ['/near', remoteHeaders, 403],
  ['/near', { ...remoteHeaders, authorization: 'Session made-up' }, 403],
  ['/near', { ...remoteHeaders, authorization: 'Key made-up' }, 403],
  ['/all', remoteHeaders, 200],
  ['/metrics', remoteHeaders, 200],
])('without authentication, %s with %j gets %d', async (path, headers, status) => {
  await using server = await serve()
  expect((await server.call(path, { headers })).status).toBe(status)
})

test('the printed key works once, and its session lasts until it is ended', async () => {
  await using server = await serve()
  const statusWith = async (authorization: string): Promise<number> =>
    (await server.call('/near', { headers: { ...remoteHeaders, authorization } })).status
  expect(await statusWith('Key the-key')).toBe(200)
  expect(await statusWith('Key the-key')).toBe(403)
  const session = `Session ${server.authenticator.createSession('Key the-key', anonymous)}`
  expect(await statusWith(session)).toBe(200)
  server.authenticator.endSession(session)
  expect(await statusWith(session)).toBe(403)
})

test('with authentication, API routes require credentials, remote clients require TLS, and a password change ends a session', async () => {
  using ca = new TestCa()
  const overrides = [{ path: ca.issue('node', { subject: '/CN=node' }), password: '' }]
  const certificates = new Certificates({ keystore: overrides }, deps)
  const tls = { certificates, clientAuth: 'none', mapPrincipal: (name: string) => name } as const
  await using server = await serve({ requiresCredentials: true }, tls)
  const ann = { authorization: basic('ann:a:b') }

  const anonymous = await server.call('/all')
  expect(anonymous).toMatchObject({ status: 401, text: '{"all":"LOGIN_REQUIRED"}' })
  expect(anonymous.headers['www-authenticate']).toMatch(/^Basic/)
  expect((await server.call('/near', { headers: { authorization: basic('ann:a') } })).status).toBe(
    401,
  )
  expect((await server.call('/near', { headers: { authorization: 'Key the-key' } })).status).toBe(
    401,
  )
  expect((await server.call('/near', { headers: ann })).text).toBe('"User:ann"')
  const headers = { ...ann, ...remoteHeaders }
  expect((await server.call('/near', { headers })).text).toBe('{"near":"TLS_REQUIRED"}')
  expect((await server.call('/near', { headers, ca: ca.text })).text).toBe('"User:ann"')

  const session = {
    authorization: `Session ${server.authenticator.createSession(ann.authorization, 'User:ann')}`,
  }
  expect((await server.call('/near', { headers: session })).text).toBe('"User:ann"')
  server.passwords.set('ann', 'another')
  expect((await server.call('/near', { headers: session })).status).toBe(401)
})

test('if the cluster requires client certificates, local clients need one too', async () => {
  await using server = await serve({ requiresCertificate: true })
  expect((await server.call('/all')).text).toBe('{"all":"CERTIFICATE_REQUIRED"}')
  expect((await server.call('/livez')).status).toBe(200)
})

test('/livez responds despite many streams and idle connections, and the streams stay open', async () => {
  await using server = await serve()
  const streams: IncomingMessage[] = []
  for (let count = 0; count < 70; count++) streams.push(await server.open('/near/long/events'))
  expect(streams.filter(({ statusCode }) => statusCode === 429)).toHaveLength(6)
  const idle = []
  for (let count = 0; count < 600; count++) {
    const socket = connect(server.port, '127.0.0.1').on('error', () => undefined)
    idle.push(socket)
    await once(socket, 'connect')
  }

  expect((await server.call('/livez')).text).toBe('live')
  expect((await server.call('/near')).status).toBe(200)
  expect(String(streams[0]?.read())).toBe('event: first\nid: 7\ndata: "a\\nb"\n\n')
  expect(streams[0]?.destroyed).toBe(false)
  for (const each of [...idle, ...streams]) each.destroy()
})

test('pending password checks and page requests with a missing body do not occupy request slots', async () => {
  await using server = await serve({ requiresCredentials: true })
  const headers = { authorization: basic('slow:wrong') }
  const wrong = Array.from({ length: 130 }, async () => server.call('/near', { headers }))
  await vi.waitUntil(() => server.slowChecks.length === wrong.length, { timeout: 20_000 })
  expect((await server.call('/page', { headers: { 'content-length': '10' } })).status).toBe(200)
  const ann = { authorization: basic('ann:a:b') }
  expect((await server.call('/near', { headers: ann })).status).toBe(200)
  for (const end of server.slowChecks) end()
  expect(new Set((await Promise.all(wrong)).map(({ status }) => status))).toEqual(new Set([401]))
})

test('while failed authentications keep all connections busy, a new connection survives to send its request', async () => {
  await using server = await serve({ requiresCredentials: true })
  const headOf = (credentials: string): string =>
    `GET /near HTTP/1.1\r\nhost: localhost\r\nauthorization: ${basic(credentials)}\r\n\r\n`
  const sockets: Socket[] = []
  const sendWrongPasswords = async (count: number): Promise<void> => {
    const checkCount = server.slowChecks.length + count
    for (let index = 0; index < count; index++) {
      const socket = connect(server.port, '127.0.0.1').on('error', () => undefined)
      socket.write(headOf('slow:wrong'))
      sockets.push(socket)
    }
    await vi.waitUntil(() => server.slowChecks.length === checkCount, { timeout: 20_000 })
  }
  await sendWrongPasswords(511)
  const late = connect(server.port, '127.0.0.1')
  await once(late, 'connect')
  await sendWrongPasswords(1)
  late.write(headOf('ann:a:b'))
  expect(String(await Promise.race([once(late, 'data'), once(late, 'close')]))).toMatch(/ 200 /)
  for (const socket of [late, ...sockets]) socket.destroy()
})
