/** Tests a mirror's token requests and a node's key requests against an HTTPS issuer with a private CA. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { type AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { textOf } from '../../../../../src/base/bytes.ts'
import { type SourceCredentials } from '../../../../../src/protocol/core/api/mirror-state.ts'
import { bearerMessage } from '../../../../../src/protocol/core/security/bearer.ts'
import { kafkaConnector } from '../../../../../src/features/mirrors/host/source-connection.ts'
import { JwtValidator } from '../../../../../src/host/system/security/jwt-validator.ts'
import { systemClock } from '../../../../../src/host/system/system-clock.ts'
import { settingsWith } from '../../../../golden/controller/controller-harness.ts'
import { TestCa } from '../../../../processes/certificates.ts'

const ca = new TestCa()
const pem = readFileSync(ca.issue('issuer', { subject: '/CN=issuer' }))
let respond: (client: string) => readonly [status: number, body: unknown]
let requestCount = 0
let nowMs = 0
const issuer = createServer({ cert: pem, key: pem }, ({ headers }, response) => {
  requestCount += 1
  const [status, body] = respond(atob(headers.authorization?.slice('Basic '.length) ?? ''))
  response.writeHead(status).end(JSON.stringify(body))
})
await once(issuer.listen(0, '127.0.0.1'), 'listening')
const url = `https://127.0.0.1:${(issuer.address() as AddressInfo).port}/`
const clock = { ...systemClock(), nowMs: () => nowMs, wallMs: () => nowMs }
const untrusting: SourceCredentials = {
  mechanism: 'OAUTHBEARER',
  username: 'ann',
  password: 'MARKED+=',
  tokenUrl: url,
}
const login = { ...untrusting, tokenCa: ca.text }

beforeEach(() => {
  requestCount = 0
  nowMs = 0
  respond = () => [200, { access_token: `t${requestCount}`, expires_in: 100 }]
})

afterAll(() => {
  issuer.close()
  ca[Symbol.dispose]()
})

test.each([
  [{ access_token: 't', expires_in: 100 }, 80_000],
  [{ access_token: 't', expires_in: '100' }, 80_000],
  [{ access_token: `h.${btoa('{"exp":50}')}.s`, expires_in: 100 }, 40_000],
  [{ access_token: 't' }, 48_000],
])('connections share the token of %j for %i ms', async (body, ms) => {
  respond = () => [200, body]
  const { token } = kafkaConnector(clock)
  await Promise.all([token(login), token({ ...login })])
  nowMs = ms - 1
  await token(login)
  expect(requestCount).toBe(1)
  nowMs = ms
  await token(login)
  expect(requestCount).toBe(2)
})

test('other credentials never get a cached token', async () => {
  const { token } = kafkaConnector(clock)
  for (const change of [{}, { password: 'b' }, { username: 'b' }, { scope: 'b' }])
    await token({ ...login, ...change })
  expect(requestCount).toBe(4)
})

test('while the source rejects every token, one is requested every 15 s', async () => {
  const { token } = kafkaConnector(clock)
  for (; nowMs <= 30_000; nowMs += 500) (await token(login)).onRejected()
  expect(requestCount).toBe(3)
})

test('during an outage of the issuer, a token is used until it expires and requests back off', async () => {
  const { token } = kafkaConnector(clock)
  await token(login)
  respond = () => [503, {}]
  for (nowMs = 80_000; nowMs < 100_000; nowMs += 500) expect((await token(login)).value).toBe('t1')
  expect(requestCount).toBe(5)
  await expect(token(login)).rejects.toThrow(/temporarily unavailable \(status 503\)/)
  respond = () => [200, { access_token: 'new' }]
  nowMs += 5000
  expect((await token(login)).value).toBe('new')
})

test.each(['ann:MARKED%2B%3D', 'ann:MARKED+='])('an issuer may expect %s', async (expected) => {
  respond = (client) => (client === expected ? [200, { access_token: 't' }] : [401, {}])
  expect((await kafkaConnector(clock).token(login)).value).toBe('t')
})

test.each([
  [400, { error: 'invalid_scope' }, /rejected the client ann \(status 400\) with invalid_scope/],
  [401, { error: 'not MARKED+=' }, /\(status 401\): check the client ID, secret and scope$/],
  [302, null, /\(status 302\): check its URL$/],
  [429, {}, /temporarily unavailable/],
  [200, 'a login page', /returned no token$/],
])('the response %i %j is explained without the secret', async (status, body, message) => {
  respond = () => [status, body]
  await expect(kafkaConnector(clock).token(login)).rejects.toThrow(message)
})

test('a mirror sends nothing to an issuer whose CA it does not trust, and names the option', async () => {
  await expect(kafkaConnector(clock).token(untrusting)).rejects.toThrow(/ssl.truststore.location/)
  expect(requestCount).toBe(0)
})

test('SASL extensions follow the token', () => {
  expect(textOf(bearerMessage('t', [{ name: 'logicalCluster', value: 'lkc-1' }]))).toBe(
    'n,,\u0001auth=Bearer t\u0001logicalCluster=lkc-1\u0001\u0001',
  )
})

test.each([
  [`ssl.truststore.location="${ca.file}"`, true, /^$/],
  ['', false, /token-keys-missing.*set ssl.truststore.location/],
  ['ssl.truststore.location="absent.pem"', false, /jaas-option-ignored.*absent.pem/],
])('a node trusts the issuer through the JAAS truststore: case %#', async (option, ok, log) => {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const keys = [await exportJWK(publicKey)]
  respond = () => [200, { keys }]
  const claims = new SignJWT({ sub: 'ann' }).setProtectedHeader({ alg: 'ES256' })
  const logged: unknown[] = []
  const settings = settingsWith({
    'sasl.oauthbearer.jwks.endpoint.url': url,
    'sasl.jaas.config': `ScramLoginModule required username="a" password="b" ${option};`,
  })
  const validator = new JwtValidator(settings, {
    clock,
    telemetry: { log: (_, event, fields) => logged.push(event, ...Object.values(fields ?? {})) },
  })
  const outcome = await validator.check(await claims.setExpirationTime('1h').sign(privateKey))
  expect([outcome.ok, logged.map(String).join()]).toEqual([ok, expect.stringMatching(log)])
})
