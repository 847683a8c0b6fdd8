/** JWT validation while the issuer rotates its keys or is unreachable. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, test } from 'vitest'
import { type Settings } from '../../../../src/config/settings.ts'
import { JwtValidator } from '../../../../src/host/system/security/jwt-validator.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { settingsWith } from '../../../golden/controller/controller-harness.ts'

async function keyOf(kid: string): Promise<{ readonly published: object; readonly token: string }> {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const claims = new SignJWT({ sub: 'ann' }).setProtectedHeader({ alg: 'ES256', kid })
  const token = await claims.setExpirationTime('1h').sign(privateKey)
  return { published: { ...(await exportJWK(publicKey)), kid }, token }
}

test('cached keys stay valid while the issuer is down, and a new key is accepted once it is back', async () => {
  const [old, fresh] = [await keyOf('old'), await keyOf('fresh')]
  let keys: readonly object[] | undefined = [old.published]
  let fetchCount = 0
  let nowMs = 0
  await using issuer = createServer((_, response) => {
    fetchCount += 1
    response.writeHead(keys === undefined ? 503 : 200).end(JSON.stringify({ keys }))
  }).listen(0, '127.0.0.1')
  await once(issuer, 'listening')
  const url = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}/keys`
  const tokens = new JwtValidator(settingsWith({ 'sasl.oauthbearer.jwks.endpoint.url': url }), {
    clock: { ...systemClock(), nowMs: () => nowMs },
    telemetry: { log: () => undefined },
  })
  const check = async ({ token }: { readonly token: string }): Promise<string> => {
    const outcome = await tokens.check(token)
    return outcome.ok ? outcome.value.name : outcome.code
  }
  expect(await Promise.all([old, old, fresh].map(check))).toEqual([
    'ann',
    'ann',
    'SASL_AUTHENTICATION_FAILED',
  ])
  expect(fetchCount).toBe(1)

  keys = undefined
  nowMs += 60_000
  expect([await check(fresh), await check(old), await check(fresh)]).toEqual([
    'NOT_READY',
    'ann',
    'NOT_READY',
  ])
  expect(fetchCount).toBe(2)
  nowMs += 2 * 3_600_000
  expect([await check(old), await check(fresh)]).toEqual(['ann', 'NOT_READY'])

  keys = [fresh.published]
  nowMs += 60_000
  expect([await check(fresh), await check(old)]).toEqual(['ann', 'SASL_AUTHENTICATION_FAILED'])
})

const rejected = 'SASL_AUTHENTICATION_FAILED'

// With the default settings, the token authenticates ann both times.
test.each<[Partial<Settings>, first: string, later: string]>([
  [{}, 'ann', 'ann'],
  [{ 'sasl.oauthbearer.expected.issuer': 'https://other.example' }, rejected, rejected],
  [{ 'sasl.oauthbearer.expected.audience': ['others'] }, rejected, rejected],
  [{ 'sasl.oauthbearer.sub.claim.name': 'email' }, 'ann@example.com', 'ann@example.com'],
  [{ 'sasl.oauthbearer.clock.skew.seconds': 0 }, rejected, rejected],
  [{ 'sasl.oauthbearer.jwks.endpoint.refresh.ms': 1000 }, 'ann', rejected],
])(
  'with %j a token that has just expired gives %s, and %s after its key is revoked',
  async (settings, ...expected) => {
    const { publicKey, privateKey } = await generateKeyPair('ES256')
    const token = await new SignJWT({
      sub: 'ann',
      email: 'ann@example.com',
      iss: 'https://issuer.example',
      aud: 'sluice',
      exp: 990,
    })
      .setProtectedHeader({ alg: 'ES256' })
      .sign(privateKey)
    let keys = [await exportJWK(publicKey)]
    let nowMs = 0
    await using issuer = createServer((_, response) =>
      response.end(JSON.stringify({ keys })),
    ).listen(0, '127.0.0.1')
    await once(issuer, 'listening')
    const url = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}/keys`
    const tokens = new JwtValidator(
      settingsWith({ ...settings, 'sasl.oauthbearer.jwks.endpoint.url': url }),
      {
        clock: { ...systemClock(), nowMs: () => nowMs, wallMs: () => 1_000_000 },
        telemetry: { log: () => undefined },
      },
    )
    const first = await tokens.check(token)
    keys = []
    nowMs += 2000
    const outcomes = [first, await tokens.check(token)]
    expect(outcomes.map((one) => (one.ok ? one.value.name : one.code))).toEqual(expected)
  },
)
