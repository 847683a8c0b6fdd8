/**
 * OAUTHBEARER authentication against a real node, with the test as the token issuer. Covers the SDK, the CLI, HTTP and
 * Kafka clients, whose connections must outlive their tokens.
 */
import { createServer, type Server } from 'node:http'
import { type AddressInfo } from 'node:net'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Producer } from '@platformatic/kafka'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, type SluiceError } from '../../src/app/sdk/index.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

type KeyPair = Awaited<ReturnType<typeof generateKeyPair>>

let keys: KeyPair
let untrustedKeys: KeyPair
let issuer: Server
let running: TemporaryCluster

beforeAll(async () => {
  ;[keys, untrustedKeys] = await Promise.all([generateKeyPair('RS256'), generateKeyPair('RS256')])
  const key = { ...(await exportJWK(keys.publicKey)), kid: 'one', alg: 'RS256' }
  issuer = createServer((_, response) => {
    response.setHeader('content-type', 'application/json')
    response.end(JSON.stringify({ keys: [key] }))
  })
  await new Promise<void>((resolve) => issuer.listen(0, '127.0.0.1', resolve))
  const { port } = issuer.address() as AddressInfo
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'listener.name.client.sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER',
      'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="top secret";',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin;User:ann',
      `sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:${port}/jwks`,
      'sasl.oauthbearer.expected.issuer=https://issuer.example',
      'sasl.oauthbearer.expected.audience=sluice',
      'sasl.oauthbearer.clock.skew.seconds=0',
    ],
  })
  await using client = clientOf(await tokenFor('ann'))
  await client.admin.createTopic('orders')
})

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  issuer.close()
})

interface Claims {
  readonly seconds?: number
  readonly audience?: string
  readonly issuer?: string
  readonly by?: KeyPair
}

async function tokenFor(
  name: string,
  {
    seconds = 300,
    audience = 'sluice',
    issuer: by = 'https://issuer.example',
    by: pair = keys,
  }: Claims = {},
): Promise<string> {
  return new SignJWT({ sub: name })
    .setProtectedHeader({ alg: 'RS256', kid: 'one' })
    .setIssuer(by)
    .setAudience(audience)
    .setExpirationTime(Math.floor(Date.now() / 1000) + seconds)
    .sign(pair.privateKey)
}

function clientOf(token: string | (() => Promise<string>)): Client {
  return new Client({ bootstrap: running.bootstrap, sasl: { token } })
}

async function codeWith(token: string | (() => Promise<string>)): Promise<string> {
  await using client = clientOf(token)
  try {
    await client.admin.describeTopic('orders')
    return 'done'
  } catch (cause) {
    return (cause as SluiceError).code
  }
}

test('a token authenticates its subject, unless it is expired, forged, or has the wrong audience or issuer', async () => {
  expect(await codeWith(await tokenFor('ann'))).toBe('done')
  expect(await codeWith(await tokenFor('bob'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  const wrong = [
    await tokenFor('ann', { seconds: -5 }),
    await tokenFor('ann', { audience: 'others' }),
    await tokenFor('ann', { issuer: 'https://other.example' }),
    await tokenFor('ann', { by: untrustedKeys }),
    'nonsense',
  ]
  for (const token of wrong) expect(await codeWith(token)).toBe('SASL_AUTHENTICATION_FAILED')
  expect(await codeWith(async () => Promise.reject(new Error('no issuer')))).toBe(
    'SASL_AUTHENTICATION_FAILED',
  )
})

test('over HTTP, a token has the ACLs of its subject, and its session expires with it', async () => {
  const api = `http://${running.status.nodes[0]?.http ?? ''}/api/v1`
  const statusWith = async (authorization: string): Promise<number> =>
    (await fetch(`${api}/topics/orders`, { headers: { authorization } })).status
  expect(await statusWith(`Bearer ${await tokenFor('ann')}`)).toBe(200)
  expect(await statusWith(`Bearer ${await tokenFor('bob')}`)).toBe(403)
  expect(await statusWith(`Bearer ${await tokenFor('ann', { by: untrustedKeys })}`)).toBe(401)
  expect(await statusWith(`Bearer ${await tokenFor('ann', { seconds: -5 })}`)).toBe(401)

  const headers = { authorization: `Bearer ${await tokenFor('ann', { seconds: 6 })}` }
  const created = await fetch(`${api}/session`, { method: 'POST', headers })
  const session = `Session ${((await created.json()) as { token: string }).token}`
  expect(await statusWith(session)).toBe(200)
  await expect.poll(async () => statusWith(session), { timeout: 60_000, interval: 500 }).toBe(401)
})

test('a command reads its token from a file', async () => {
  const file = join(running.dir, 'token')
  writeFileSync(file, await tokenFor('ann'))
  const { stdout } = await sluice([
    'topic',
    'list',
    '--bootstrap',
    running.bootstrap,
    '--token-file',
    file,
  ])
  expect(stdout).toContain('orders')
})

test('connections of all clients outlive their tokens', { tags: 'release' }, async () => {
  const tokenCounts = [0, 0, 0]
  const shortLived = (of: number) => async (): Promise<string> => {
    tokenCounts[of] = (tokenCounts[of] ?? 0) + 1
    return tokenFor('ann', { seconds: 5 })
  }
  const brokers = running.bootstrap.split(',')
  const kafka = new Kafka({
    brokers,
    logLevel: logLevel.NOTHING,
    sasl: {
      mechanism: 'oauthbearer',
      oauthBearerProvider: async () => ({ value: await shortLived(0)() }),
    },
  })
  const other = new Producer({
    clientId: 'other',
    bootstrapBrokers: brokers,
    sasl: { mechanism: 'OAUTHBEARER', token: shortLived(1) },
  })
  await using client = clientOf(shortLived(2))
  const [own, kafkajs] = [client.producer(), kafka.producer()]
  await kafkajs.connect()
  await other.send({ messages: [{ topic: 'orders', value: Buffer.from('first') }] })
  const first = [...tokenCounts]
  let count = 1
  while (tokenCounts.some((tokenCount, of) => tokenCount <= (first[of] ?? 0))) {
    await own.send('orders', { value: 'own' })
    await kafkajs.send({ topic: 'orders', messages: [{ value: 'kafkajs' }] })
    await other.send({ messages: [{ topic: 'orders', value: Buffer.from('other') }] })
    count += 3
  }
  await kafkajs.disconnect()
  await other.close()
  await using reader = clientOf(await tokenFor('ann'))
  let readCount = 0
  for await (const _ of reader.consumer().subscribe('orders', { from: 'beginning', until: 'end' }))
    readCount += 1
  expect(readCount).toBe(count)
})
