/** SASL sessions with a limited lifetime over gRPC, tested over real sockets. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { nodeId } from '../../../../../src/base/id.ts'
import { parseSettings } from '../../../../../src/config/parse.ts'
import { type UserCredentials } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { scramMechanisms } from '../../../../../src/protocol/core/security/scram.ts'
import {
  type ClientAuthenticator,
  ScramAuthenticator,
  nodeAuthenticator,
} from '../../../../../src/protocol/grpc/auth/client-authenticator.ts'
import { systemPasswords } from '../../../../../src/host/system/security/system-passwords.ts'
import { newCredential } from '../../../../../src/client/admin/security-admin.ts'
import { NodeAuthenticator } from '../../../../../src/node/security/node-authenticator.ts'
import { type Channel } from '../../../../../src/ports/transport.ts'
import { type Handlers, connect, producedAt, produceOf, serve, hostDeps } from '../fixture.ts'

const password = 'ann’s own'
const credential = await newCredential(systemPasswords, 'SCRAM-SHA-512', {
  password,
  iterations: 4096,
})

/** Opens a listener whose sessions last one minute, and a client. The test advances each side's clock manually. */
async function open(
  authenticator: ClientAuthenticator = new ScramAuthenticator({ username: 'ann', password }),
  credentials: UserCredentials = { 'SCRAM-SHA-512': credential },
): Promise<{
  readonly channel: Channel
  readonly send: () => Promise<string>
  /** Makes a unary call, which leaves no stream open. */
  readonly call: () => Promise<string>
  /** Restarts the listener, which closes all connections. */
  readonly restart: () => Promise<void>
  readonly advance: (ms: number, clientMs?: number) => void
  readonly removeUser: () => void
  readonly authenticationCount: () => number
  readonly [Symbol.asyncDispose]: () => Promise<void>
}> {
  const { clock } = hostDeps
  const elapsedMs = { server: 0, client: 0 }
  let authenticationCount = 0
  let hasUser = true
  const auth = new NodeAuthenticator({
    clock,
    passwords: systemPasswords,
    nodes: undefined,
    user: () => (hasUser ? credentials : undefined),
    awaitUsers: async () => Promise.resolve(true),
  }).accepting([])
  const handlers: Handlers = {
    produce: async () => Promise.resolve(producedAt(5)),
    'unregister-broker': async () => Promise.resolve({ ok: true, value: { brokerId: nodeId(1) } }),
  }
  const options = {
    clock: { ...clock, nowMs: () => clock.nowMs() + elapsedMs.server },
    loginMsMax: () => 60_000,
    authenticator: {
      mechanisms: auth.mechanisms,
      begin: (mechanism: string) => {
        if (mechanism === 'SCRAM-SHA-512') authenticationCount++
        return auth.begin(mechanism)
      },
    },
  }
  let listener = await serve(handlers, options)
  const { port } = listener.endpoint
  const channel = connect(port, {
    clock: { ...clock, nowMs: () => clock.nowMs() + elapsedMs.client },
    authenticator,
  })
  const resultOf = async (requested: Promise<{ ok: boolean; code?: string }>): Promise<string> =>
    requested.then(
      ({ ok, code = '' }) => (ok ? 'done' : code),
      (fault: unknown) => (fault as { readonly code: string }).code,
    )
  return {
    channel,
    send: async () => resultOf(channel.request('produce', produceOf(10), { timeoutMs: 60_000 })),
    call: async () => {
      const request = { brokerId: nodeId(1) }
      return resultOf(channel.request('unregister-broker', request, { timeoutMs: 60_000 }))
    },
    restart: async () => {
      await listener.close({ graceMs: 0 })
      listener = await serve(handlers, { ...options, port })
    },
    advance: (ms, clientMs = ms) => {
      elapsedMs.server += ms
      elapsedMs.client += clientMs
    },
    removeUser: () => {
      hasUser = false
    },
    authenticationCount: () => authenticationCount,
    [Symbol.asyncDispose]: async () => {
      await channel.close()
      await listener.close({ graceMs: 0 })
    },
  }
}

test.each(['INSIDE', 'inside'])(
  'a node authenticates on its listener Inside when another node spells the name %s',
  async (name) => {
    const values = {
      listeners: 'Inside://h:1,CONTROLLER://h:2',
      'listener.security.protocol.map': 'INSIDE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="${password}";`,
    }
    const parsed = parseSettings([{ source: 'file', where: 'a test', values }])
    const authenticator = parsed.ok ? nodeAuthenticator(parsed.settings)(name) : undefined
    await using client = await open(present(authenticator, 'a login'))
    expect(await client.call()).toBe('done')
    expect(client.authenticationCount()).toBe(1)
  },
)

test('a client reauthenticates before its session expires, and its stream stays open', async () => {
  await using client = await open()
  expect(await client.send()).toBe('done')
  client.advance(40_000)
  expect(await client.send()).toBe('done')
  expect(client.authenticationCount()).toBe(1)
  client.advance(9000)
  expect(await Promise.all([client.send(), client.send()])).toEqual(['done', 'done'])
  expect(client.authenticationCount()).toBe(2)
  client.advance(600_000)
  expect(await client.send()).toBe('done')
  expect(client.authenticationCount()).toBe(3)
})

test('a client that misses the expiry is disconnected, and authenticates on a new connection', async () => {
  await using client = await open()
  expect(await client.send()).toBe('done')
  client.advance(60_000, 0)
  expect(await client.send()).toBe('disconnected')
  expect(await client.send()).toBe('done')
})

test('a client whose idle connection was closed authenticates on a new connection', async () => {
  await using client = await open()
  expect(await client.call()).toBe('done')
  await client.restart()
  expect(await client.call()).toBe('done')
})

test('a deleted user loses access at once', async () => {
  await using client = await open()
  expect(await client.send()).toBe('done')
  client.removeUser()
  expect(await client.send()).toBe('disconnected')
  client.advance(1000)
  expect(await client.send()).toBe('SASL_AUTHENTICATION_FAILED')
})

test.each(scramMechanisms)(
  'a %s renewal succeeds after one whose challenge was lost',
  async (mechanism) => {
    const scram = new ScramAuthenticator({ username: 'ann', password })
    let losesChallenge = false
    const authenticate: ClientAuthenticator['authenticate'] = async (exchange, session) =>
      scram.authenticate(async (message) => {
        const result = await exchange(message)
        return result.ok && losesChallenge
          ? { ok: false, code: 'REQUEST_TIMED_OUT', message: '' }
          : result
      }, session)
    const stored = await newCredential(systemPasswords, mechanism, { password, iterations: 4096 })
    await using opened = await open({ authenticate }, { [mechanism]: stored })
    expect(await opened.call()).toBe('done')
    opened.advance(50_000)
    losesChallenge = true
    expect(await opened.call()).toBe('REQUEST_TIMED_OUT')
    losesChallenge = false
    expect(await opened.call()).toBe('done')
  },
)
