/** The TLS configuration of a node's listeners, for incoming and outgoing connections. */
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, expect, test } from 'vitest'
import { parseSettings } from '../../../../src/config/parse.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { type NodeTls, openNodeTls } from '../../../../src/host/tls/node-tls.ts'
import { TestCa } from '../../../processes/certificates.ts'

const ca = new TestCa()
const node = ca.issue('node', { subject: '/CN=node-1' })

afterAll(() => {
  ca[Symbol.dispose]()
})

/** A node in the middle of a migration from plaintext to TLS, when each listener exists twice. */
const migrating = {
  listeners: 'CLIENT://h:1,CONTROLLER://h:2,SECURE://h:3,QUORUM://h:4',
  'listener.security.protocol.map':
    'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SSL,QUORUM:SASL_SSL',
  'controller.listener.names': 'QUORUM,CONTROLLER',
}

function open(values: Readonly<Record<string, string>>): NodeTls {
  const parsed = parseSettings([{ source: 'file', where: 'a test', values }])
  if (!parsed.ok) throw new Error(parsed.message)
  return openNodeTls(parsed.settings, { clock: systemClock(), telemetry: { log: () => undefined } })
}

test('outgoing TLS follows the protocol map, and an unknown listener name means the first controller listener', () => {
  const tls = open({ ...migrating, 'ssl.keystore.location': node })
  const names = ['CLIENT', 'CONTROLLER', 'SECURE', 'QUORUM', 'A_FORMER_NAME', undefined]
  const isEncrypted = names.map((name) => tls.client(name) !== undefined)
  expect(isEncrypted).toEqual([false, false, true, true, true, true])
  expect(names.map((name) => tls.client(name?.toLowerCase()) !== undefined)).toEqual(isEncrypted)
  expect(tls.server('CLIENT')).toBe(undefined)
  expect(tls.server('SECURE')?.clientAuth).toBe('none')
})

test('TLS versions and cipher suites follow the settings', () => {
  const own = { ...migrating, 'ssl.keystore.location': node }
  const allowedBy = (values: Readonly<Record<string, string>>): unknown =>
    open({ ...own, ...values })
      .server('SECURE')
      ?.certificates.current().pem
  expect(allowedBy({ 'ssl.enabled.protocols': 'TLSv1.3' })).toMatchObject({ minVersion: 'TLSv1.3' })
  expect(allowedBy({ 'ssl.enabled.protocols': 'TLSv1.2,TLSv1.1' })).toMatchObject({
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.2',
  })
  const suites = 'TLS_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'
  expect(allowedBy({ 'listener.name.secure.ssl.cipher.suites': suites })).toMatchObject({
    ciphers: 'TLS_AES_256_GCM_SHA384:ECDHE-RSA-AES128-GCM-SHA256',
  })
  expect(() => allowedBy({ 'ssl.enabled.protocols': 'TLSv1' })).toThrow('needs TLSv1.2')
  expect(() => allowedBy({ 'ssl.enabled.protocols': 'TLSv1.2,TLS1.3' })).toThrow(
    "not 'TLSv1.2,TLS1.3'",
  )
  expect(() => allowedBy({ 'ssl.cipher.suites': `${suites},x` })).toThrow('unknown cipher suite x:')
  const older = { 'ssl.cipher.suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' }
  expect(allowedBy(older)).toMatchObject({ maxVersion: 'TLSv1.2' })
  expect(() => allowedBy({ ...older, 'ssl.enabled.protocols': 'TLSv1.3' })).toThrow(
    'no cipher suite for',
  )
  expect(() => allowedBy({ 'ssl.principal.mapping.rules': 'x' })).toThrow(
    'must be a comma-separated list',
  )
})

/** Each access-related TLS setting, with a value, a function that reads its effect, and the expected effect. */
const effects: readonly (readonly [
  string,
  string,
  (tls: NodeTls, listener: string) => unknown,
  unknown,
])[] = [
  ['ssl.client.auth', 'required', (tls, at) => tls.server(at)?.clientAuth, 'required'],
  ['ssl.truststore.location', ca.file, caCount, 1],
  ['ssl.truststore.certificates', ca.text, caCount, 1],
  [
    'ssl.endpoint.identification.algorithm',
    '',
    (tls, at) => tls.client(at)?.verifiesHostname,
    false,
  ],
  [
    'ssl.enabled.protocols',
    'TLSv1.3',
    (tls, at) => tls.server(at)?.certificates.current().pem.minVersion,
    'TLSv1.3',
  ],
  [
    'ssl.cipher.suites',
    'TLS_AES_256_GCM_SHA384',
    (tls, at) => tls.server(at)?.certificates.current().pem.ciphers,
    'TLS_AES_256_GCM_SHA384',
  ],
  [
    'ssl.principal.mapping.rules',
    'RULE:^CN=(.*?),.*$/$1/',
    (tls, at) => tls.server(at)?.mapPrincipal('CN=ann,O=Example'),
    'ann',
  ],
]

function caCount(tls: NodeTls, listener: string): number | undefined {
  return tls.server(listener)?.certificates.current().pem.ca?.length
}

test.each(effects)(
  '%s applies to all listeners, or only to the listener in its prefix',
  (key, value, effectOf, effect) => {
    const affectedListeners = (values: Readonly<Record<string, string>>): readonly string[] => {
      const tls = open({ ...migrating, 'ssl.keystore.location': node, ...values })
      return ['SECURE', 'QUORUM'].filter((listener) => effectOf(tls, listener) === effect)
    }
    expect(
      [{}, { [key]: value }, { [`listener.name.secure.${key}`]: value }].map(affectedListeners),
    ).toEqual([[], ['SECURE', 'QUORUM'], ['SECURE']])
  },
)

test('opening a TLS listener requires a certificate, but connecting to one does not', () => {
  expect(() => open(migrating)).toThrow('set ssl.keystore.location')
  const client = { listeners: 'CLIENT://h:1', 'listener.security.protocol.map': 'CONTROLLER:SSL' }
  expect(open(client).client('CONTROLLER')?.verifiesHostname).toBe(true)
})

test('a certificate and its key may be in separate files', () => {
  const [, certificate = '', key = ''] =
    /^([^]*CERTIFICATE-----)([^]*)$/.exec(readFileSync(node, 'utf8')) ?? []
  writeFileSync(`${node}.crt`, certificate)
  writeFileSync(`${node}.key`, key)
  const own = { ...migrating, 'ssl.keystore.location': `${node}.crt` }
  expect(() => open(own)).toThrow('key')
  const tls = open({ ...own, 'ssl.key.location': `${node}.key` })
  expect(tls.server('SECURE')?.certificates.current().pem.key).toContain('PRIVATE KEY')
})
