/** The keys of an issuer of access tokens, while it changes them and while it is away. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, test } from 'vitest'
import { AccessTokens } from '../../../../src/edge/system/access-tokens.ts'
import { systemClock } from '../../../../src/edge/system/system-clock.ts'
import { settingsWith } from '../../../golden/controller/clerk.ts'

async function keyOf(kid: string): Promise<{ readonly published: object; readonly token: string }> {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const claims = new SignJWT({ sub: 'ann' }).setProtectedHeader({ alg: 'ES256', kid })
  const token = await claims.setExpirationTime('1h').sign(privateKey)
  return { published: { ...(await exportJWK(publicKey)), kid }, token }
}

test('the last keys count while their issuer is away, and a new key as soon as it is back', async () => {
  const [old, fresh] = [await keyOf('old'), await keyOf('fresh')]
  let keys: readonly object[] | undefined = [old.published]
  let askedCount = 0
  let nowMs = 0
  await using issuer = createServer((_, response) => {
    askedCount += 1
    response.writeHead(keys === undefined ? 503 : 200).end(JSON.stringify({ keys }))
  }).listen(0, '127.0.0.1')
  await once(issuer, 'listening')
  const url = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}/keys`
  const tokens = new AccessTokens(settingsWith({ 'sasl.oauthbearer.jwks.endpoint.url': url }), {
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
  expect(askedCount).toBe(1)

  keys = undefined
  nowMs += 60_000
  expect([await check(fresh), await check(old), await check(fresh)]).toEqual([
    'NOT_READY',
    'ann',
    'NOT_READY',
  ])
  expect(askedCount).toBe(2)
  nowMs += 2 * 3_600_000
  expect([await check(old), await check(fresh)]).toEqual(['ann', 'NOT_READY'])

  keys = [fresh.published]
  nowMs += 60_000
  expect([await check(fresh), await check(old)]).toEqual(['ann', 'SASL_AUTHENTICATION_FAILED'])
})
