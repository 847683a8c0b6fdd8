/**
 * Migrates topics from one Sluice cluster to another and back with `sluice mirror`, over the Kafka protocol with TLS
 * and the SCRAM, PLAIN and OAUTHBEARER mechanisms.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { TestCa } from '../processes/certificates.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const password = 'MARKED secret'
const authority = new TestCa()
const clientCert = authority.issue('client', { subject: '/CN=client' })
const logged: unknown[] = []
const printed: string[] = []
let issuer: Server
let tokenUrl: string
let tokenCount = 0
let isRevoked = false
let source: TemporaryCluster
let sourceClient: Client
let target: TestCluster

beforeAll(async () => {
  const keys = await generateKeyPair('ES256')
  const key = { ...(await exportJWK(keys.publicKey)), alg: 'ES256' }
  issuer = createServer(({ url, headers }, response) => {
    if (url === '/jwks') response.end(JSON.stringify({ keys: [key] }))
    else if (
      isRevoked ||
      headers.authorization !== `Basic ${btoa(`admin:${encodeURIComponent(password)}`)}`
    )
      response.writeHead(401).end(JSON.stringify({ error: `not ${password}` }))
    else {
      tokenCount += 1
      const token = new SignJWT({ sub: 'admin', aud: 'source' }).setProtectedHeader({
        alg: 'ES256',
      })
      token
        .setExpirationTime('5m')
        .sign(keys.privateKey)
        .then(
          (signed) => response.end(JSON.stringify({ access_token: signed, expires_in: 2 })),
          () => response.destroy(),
        )
    }
  })
  await new Promise<void>((resolve) => issuer.listen(0, '127.0.0.1', resolve))
  const origin = `http://127.0.0.1:${(issuer.address() as AddressInfo).port}`
  tokenUrl = `${origin}/token`
  source = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
      `ssl.keystore.location=${authority.issue('node', { subject: '/CN=node' })}`,
      `ssl.truststore.location=${authority.file}`,
      'ssl.client.auth=required',
      'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
      `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
      `sasl.oauthbearer.jwks.endpoint.url=${origin}/jwks`,
      'sasl.oauthbearer.expected.audience=source',
      'connections.max.reauth.ms=2000',
      'offsets.topic.num.partitions=1',
    ],
  })
  const sasl = { username: 'admin', password }
  const tls = { ca: authority.text, cert: readFileSync(clientCert) }
  sourceClient = new Client({ bootstrap: source.bootstrap, tls, sasl })
  const log = (...line: readonly unknown[]): void => {
    logged.push(line)
  }
  const logger = { debug: log, info: log, warn: log, error: log }
  target = await TestCluster.start({ brokers: 1, ports: 'auto', logger })
  await sourceClient.admin.createTopic('orders', {
    config: { 'retention.ms': '123456789', 'compression.type': 'gzip' },
  })
  await sourceClient.admin.users.set('ann', 'hers')
  await sourceClient.admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1_000_000 })
}, 240_000)

afterAll(async () => {
  await sourceClient.close()
  await target.close()
  await source[Symbol.asyncDispose]()
  issuer.close()
  authority[Symbol.dispose]()
})

async function run(...words: readonly string[]): Promise<CommandResult> {
  const result = await sluice([...words, '--bootstrap', target.bootstrap])
  printed.push(result.stdout, result.stderr)
  return result
}

/** Writes a Kafka client properties file for the source cluster, and returns the option that refers to it. */
function from(changes: Readonly<Record<string, string>> = {}): readonly string[] {
  const properties = {
    'bootstrap.servers': source.bootstrap,
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': authority.file,
    'ssl.keystore.location': clientCert,
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.jaas.config': `ScramLoginModule required username="admin" password="${password}";`,
    ...changes,
  }
  const file = join(authority.dir, 'client.properties')
  writeFileSync(
    file,
    Object.entries(properties)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  )
  return ['--from-config', file]
}

function oauthProperties(secret: string): Readonly<Record<string, string>> {
  return {
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': tokenUrl,
    'sasl.jaas.config': `OAuthBearerLoginModule required clientId="admin" clientSecret="${secret}" extension_logicalCluster="lkc-1";`,
  }
}

test(
  'a misconfigured source is rejected with advice on what to change',
  { tags: 'release' },
  async () => {
    const wrong = [
      [
        { 'sasl.jaas.config': 'M required username="admin" password="MARKED not";' },
        /rejected the credentials of admin \(SCRAM-SHA-512\)/,
      ],
      [
        { 'sasl.jaas.config': 'M required username="admin" password="MARKED' },
        /sasl.jaas.config is malformed/,
      ],
      [
        oauthProperties('MARKED not'),
        /token endpoint of the source rejected the client admin \(status 401\)/,
      ],
      [{ 'sasl.mechanism': 'GSSAPI' }, /cannot authenticate with GSSAPI/],
      [{ 'security.protocol': 'PLAINTEXT' }, /if it expects TLS, set security.protocol/],
      [{ 'security.protocol': 'SSL' }, /if it requires authentication, set security.protocol/],
      [{ 'ssl.keystore.location': '' }, /requires a client certificate/],
      [{ 'ssl.truststore.location': '' }, /signed by an untrusted CA/],
    ] as const
    for (const [changes, why] of wrong) {
      const { status, stderr } = await run(
        'mirror',
        'start',
        ...from(changes),
        '--topics',
        'orders',
      )
      expect([status === 0, stderr]).toEqual([false, expect.stringMatching(why)])
    }
    const impossible = await run('doctor', 'migrate', ...from(), '--except', 'a;b')
    expect(impossible.stderr).toContain('No topic can match a;b')
    const itself = await run('mirror', 'start', '--from', target.bootstrap, '--topics', '.*')
    expect(itself.stderr).toContain('is this cluster itself')
    expect((await run('mirror', 'status')).stdout).toBe('There is no mirror.\n')
  },
)

test('a topic migrates with its group under every SASL mechanism, and migrates back', async () => {
  const doctor = await run('doctor', 'migrate', ...from())
  expect(doctor.stdout).toMatch(/^ok +The source has 1 topics with 1 partitions/)
  expect(doctor.stdout).toMatch(
    /BAD +Kafka does not export passwords. Set a password in this cluster for: ann/,
  )
  const quotas = 'Quotas are not copied: 1, the first of user ann.'
  expect(doctor.stdout).toContain(quotas)
  const producer = sourceClient.producer()
  const mechanisms = [{}, { 'sasl.mechanism': 'PLAIN' }, oauthProperties(password)]
  for (const [index, properties] of mechanisms.entries()) {
    const started = await run('mirror', 'start', ...from(properties), '--topics', 'ord.*')
    expect(started.stdout).toContain(': orders.')
    expect(started.stderr).toContain(quotas)
    expect(started.stderr).toMatch(
      /metadata log now holds the source's .* and TLS key in clear text/,
    )
    await producer.send('orders', { value: `old ${index}` })
    const caughtUp = new RegExp(`orders +caught-up +${index + 1} +0 +0`)
    await expect
      .poll(async () => (await run('mirror', 'status')).stdout, { timeout: 60_000 })
      .toMatch(caughtUp)
  }
  await expect
    .poll(async () => (await run('mirror', 'status')).stderr, { timeout: 60_000 })
    .toContain(quotas)
  expect(JSON.stringify(logged)).toContain(quotas)
  const countBefore = tokenCount
  await expect.poll(() => tokenCount, { timeout: 60_000 }).toBeGreaterThan(countBefore)
  // The token endpoint rejects the running mirror's credentials, and echoes the password in its response.
  isRevoked = true
  const statusNotes = async (): Promise<string> => (await run('mirror', 'status')).stderr
  await expect.poll(statusNotes, { timeout: 60_000 }).toContain('rejected the client admin')
  await expect.poll(() => JSON.stringify(logged), { timeout: 60_000 }).toContain('"mirror-waits"')
  isRevoked = false
  await expect.poll(statusNotes, { timeout: 60_000 }).not.toContain('rejected the client admin')
  await sourceClient.admin.groups.resetOffsets('billing', { offset: 2 }, { topic: 'orders' })
  expect(
    (await sluice(['produce', 'orders', '--bootstrap', target.bootstrap], { input: 'early\n' }))
      .stderr,
  ).toContain('read-only mirror')
  await run('metadata', 'tree')
  await run('mirror', 'status', '--json')

  const promoted = await run('mirror', 'promote')
  expect([promoted.status, promoted.stdout]).toEqual([
    0,
    expect.stringMatching(/^Promoted: orders. Nothing was left behind/),
  ])
  expect(promoted.stdout).toContain(quotas)
  await sluice(['produce', 'orders', '--bootstrap', target.bootstrap], { input: 'new\n' })
  expect((await run('consume', 'orders', '--group', 'billing', '--max', '2')).stdout).toBe(
    'old 2\nnew\n',
  )
  expect((await run('metadata', 'cat', '/configs/topic/orders')).stdout).toContain('123456789')
  expect(JSON.stringify([printed, logged])).not.toContain('MARKED')

  await sourceClient.admin.deleteTopic('orders')
  await sourceClient.admin.mirrors.start({ from: target.bootstrap, topics: 'orders' })
  const back = await sourceClient.admin.mirrors.promote()
  expect(back.topics[0]?.partitions).toMatchObject([{ endOffset: 5, sourceEndOffset: 5 }])
  expect(
    (await sourceClient.admin.groups.describe('billing')).partitions[0]?.committed,
  ).toBeGreaterThanOrEqual(5)
})
