/** Which certificates a node starts with, and which changes it adopts. OpenSSL issues them, as for an operator. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { parseSettings } from '../../../../src/config/parse.ts'
import { NodeHandshakes } from '../../../../src/protocol/grpc/auth/node-handshakes.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { issueCertificate } from '../../../../src/host/tls/issue.ts'
import { openNodeTls } from '../../../../src/host/tls/node-tls.ts'
import { type CertificateOptions, TestCa } from '../../../processes/certificates.ts'
import { freePort } from '../../../processes/free-port.ts'
import { sample } from '../../../sample.ts'

const ca = new TestCa()
const otherCa = new TestCa('other authority')
const text = (path: string): string => readFileSync(path, 'utf8')
const issued = (options: Partial<CertificateOptions> = {}, by = ca): string =>
  text(by.issue('node', { subject: '/CN=node', ...options }))
const validFrom = (inMs: number): string => {
  const authority = { certificate: ca.text, key: text(join(ca.dir, 'ca.key')) }
  // A certificate is backdated by an hour.
  const spec = { name: 'node', hosts: ['127.0.0.1'], nowMs: Date.now() + 3_600_000 + inMs }
  return Object.values(issueCertificate(authority, { ...spec, validMs: 3_600_000 })).join('')
}

/** A certificate from an intermediate CA, and that CA's certificate. */
function chained(): readonly [string, string] {
  const middle = ca.issue('middle', {
    subject: '/CN=middle',
    extensions: ['basicConstraints=CA:TRUE'],
  })
  const leaf = execFileSync(
    'openssl',
    [
      ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'],
      ...['-keyout', '-', '-subj', '/CN=node', '-CA', middle, '-CAkey', middle],
      ...['-addext', 'subjectAltName=IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE'],
    ],
    { encoding: 'utf8', stdio: 'pipe' },
  )
  return [leaf, text(middle).split('-----BEGIN PRIVATE')[0] ?? '']
}

afterAll(() => {
  ca[Symbol.dispose]()
  otherCa[Symbol.dispose]()
})

const mutual = { 'ssl.client.auth': 'required' }
const forClients = {
  listeners: 'CLIENT://127.0.0.1:1,CONTROLLER://127.0.0.1:2,APPS://127.0.0.1:3',
  'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,APPS:SSL',
}

/** A node whose timers run a hundred times as fast. Its peers are down. */
async function nodeWith(keystore: string, values: Readonly<Record<string, string>>, peerCount = 1) {
  const dir = mkdtempSync(join(ca.dir, 'node-'))
  const write = (files: Readonly<Record<string, string>>): void => {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content)
  }
  write({ keystore, truststore: ca.text })
  const all = {
    listeners: 'CLIENT://127.0.0.1:1,CONTROLLER://127.0.0.1:2',
    'listener.security.protocol.map': 'CLIENT:SSL,CONTROLLER:SSL',
    'ssl.keystore.location': join(dir, 'keystore'),
    'ssl.truststore.location': join(dir, 'truststore'),
    ...values,
  }
  const parsed = parseSettings([{ source: 'file', where: 'a test', values: all }])
  if (!parsed.ok) throw new Error(parsed.message)
  const host = systemClock()
  const clock = {
    wallMs: host.wallMs,
    nowMs: () => 100 * host.nowMs(),
    after: (ms: number, work: () => void) => host.after(ms / 100, work),
  }
  const deps = { clock, telemetry: { log: () => undefined } }
  const tls = openNodeTls(parsed.settings, deps)
  const handshakes = new NodeHandshakes({
    ...deps,
    tls,
    nodeId: 1,
    authenticatorFor: () => undefined,
  })
  const peer = { nodeId: 2, listener: 'CLIENT', host: '127.0.0.1', port: await freePort() }
  const context = {
    clusterId: 'cluster',
    isSuperUser: (principal: string) => /^User:CN=(node|next)$/.test(principal),
    peers: () => Array.from({ length: peerCount }, () => peer),
  }
  const [certificates] = tls.stores.keys()
  const stop = new AbortController()
  const running = handshakes.run(context, stop.signal)
  onTestFinished(async () => {
    stop.abort()
    await running
  })
  return {
    write,
    verify: async () => handshakes.verify(context),
    reason: () => handshakes.problems()[0]?.reason,
    presents: (pem: string) => pem.includes(certificates.current().pem.cert.slice(0, 600)),
    caCount: () => certificates.current().pem.ca.length,
  }
}

const polling = { timeout: 20_000, interval: 20 }
const serverOnly = { extensions: ['extendedKeyUsage=serverAuth'] }

/** A certificate, the reason for its rejection, and whether a listener that only clients use rejects it too. */
const faults: readonly (readonly [string, () => string, RegExp, boolean])[] = [
  ['is only for servers', () => issued(serverOnly), /must include clientAuth/, false],
  [
    'is only for clients',
    () => issued({ extensions: ['extendedKeyUsage=clientAuth'] }),
    /must include serverAuth/,
    true,
  ],
  [
    'may only sign revocation lists',
    () => issued({ extensions: ['keyUsage=cRLSign'] }),
    /keyUsage digitalSignature/,
    true,
  ],
  ['names another host', () => issued({ hosts: 'DNS:elsewhere' }), /host name 127.0.0.1/, true],
  ['has expired', () => issued({ days: -1 }), /has expired/, true],
  ['is not valid yet', () => validFrom(86_400_000), /not valid yet/, true],
  ['lacks its intermediate', () => chained()[0], /chain is incomplete/, true],
  ['is from an unknown CA', () => issued({}, otherCa), /untrusted CA/, true],
  [
    'is not of a super user',
    () => issued({ subject: '/CN=new' }),
    /User:CN=new is not in super.users/,
    false,
  ],
]

test.each(sample(faults, 3))(
  'a certificate that %s neither starts a node nor replaces its certificate',
  async (_, make, reason, breaksClients) => {
    const [good, bad] = [issued(), make()]
    expect(await (await nodeWith(bad, mutual)).verify()).toMatch(reason)
    const node = await nodeWith(good, mutual)
    expect(await node.verify()).toBe(undefined)
    node.write({ keystore: bad })
    await expect.poll(node.reason, polling).toMatch(reason)
    expect(node.presents(good)).toBe(true)
    node.write({ keystore: good })
    await expect.poll(node.reason, polling).toBe(undefined)

    const edge = await nodeWith(good, { ...mutual, ...forClients })
    edge.write({ keystore: bad })
    if (breaksClients) await expect.poll(edge.reason, polling).toMatch(reason)
    await expect.poll(() => edge.presents(breaksClients ? good : bad), polling).toBe(true)
  },
)

test.each<[string, () => string, () => string, Record<string, string>]>([
  ['with its intermediate', issued, () => chained().join(''), mutual],
  ['of another super user', issued, () => issued({ subject: '/CN=next' }), mutual],
  ['for servers only, without client certificates', issued, () => issued(serverOnly), {}],
  [
    'for another host, if names are not verified',
    issued,
    () => issued({ hosts: 'DNS:other' }),
    { 'ssl.endpoint.identification.algorithm': '' },
  ],
  [
    'of any subject, with SASL',
    issued,
    () => issued({ subject: '/CN=new' }),
    { ...mutual, 'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL' },
  ],
  ['that replaces an expired one', () => issued({ days: -1 }), issued, mutual],
  ['as soon as it is valid', issued, () => validFrom(2500), mutual],
  [
    'for clients, from a CA that only they know',
    () => issued({}, otherCa),
    () => issued({}, otherCa),
    forClients,
  ],
])('a node adopts a certificate %s', async (_, before, after, values) => {
  const node = await nodeWith(before(), values)
  const next = after()
  node.write({ keystore: next })
  await expect.poll(() => [node.presents(next), node.reason()], polling).toEqual([true, undefined])
})

test('a truststore without the CA of the certificate is rejected, and does not hold back a renewal', async () => {
  const node = await nodeWith(issued(), {})
  const next = issued()
  node.write({ truststore: otherCa.text, keystore: next })
  await expect.poll(node.reason, polling).toMatch(/untrusted CA/)
  expect(node.presents(next)).toBe(true)
})

test('a node with peers replaces its CA only by way of a truststore with both', async () => {
  const [first, next] = [issued(), issued({}, otherCa)]
  const [node, alone] = [await nodeWith(first, mutual), await nodeWith(first, mutual, 0)]
  for (const each of [node, alone]) each.write({ keystore: next, truststore: otherCa.text })
  await expect.poll(() => alone.presents(next), polling).toBe(true)
  await expect.poll(node.reason, polling).toMatch(/put both CAs into every truststore first/)
  expect(node.presents(first)).toBe(true)
  node.write({ truststore: ca.text + otherCa.text })
  await expect.poll(() => [node.presents(next), node.reason()], polling).toEqual([true, undefined])
  node.write({ truststore: otherCa.text })
  await expect.poll(node.caCount, polling).toBe(1)
})
