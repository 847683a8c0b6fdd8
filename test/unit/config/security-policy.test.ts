/** Which configurations need which value of `security.exceptions`. */
import { expect, test } from 'vitest'
import { securityExceptions } from '../../../src/config/formats.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { explainOpenListeners, explainUpgradeChoice } from '../../../src/config/security-policy.ts'
import { validateProtocolMap } from '../../../src/config/security-protocol.ts'
import { type Settings } from '../../../src/config/settings.ts'
import { plaintextCredentialsOf } from '../../../src/features/mirrors/core/plaintext-credentials.ts'

type Values = Readonly<Record<string, string>>

function settingsOf(values: Values): Settings {
  const parsed = parseSettings([{ source: 'file', where: 'node.properties', values }])
  return parsed.ok ? parsed.settings : expect.fail(parsed.message)
}

/** The values of each `security.exceptions=` in a message. */
function linesOf(message = ''): readonly string[] {
  return Array.from(message.matchAll(/security\.exceptions=([\w,-]+)/g), ([, line = '']) => line)
}

const at = (host: string): Values => ({ listeners: `CLIENT://${host}:1,CONTROLLER://${host}:2` })
const protocols = (client: string, controller: string): Values => ({
  'listener.security.protocol.map': `CLIENT:${client},CONTROLLER:${controller}`,
})
const exposed = at('10.0.0.1')
const sasl = protocols('SASL_PLAINTEXT', 'SASL_PLAINTEXT')
const certificates = { ...protocols('SSL', 'SSL'), 'ssl.client.auth': 'required' }
const http = { 'http.listener': '0.0.0.0:3' }
const authorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}
const beside = {
  listeners: 'CLIENT://10.0.0.1:1,CONTROLLER://10.0.0.1:2,SECURE://10.0.0.1:4',
  'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL',
}
const securing = { ...beside, ...http, ...authorizer, 'http.anonymous.enable': 'true' }
const controller = { 'process.roles': 'controller', listeners: 'CONTROLLER://10.0.0.1:2' }
const broker = { 'process.roles': 'broker', listeners: 'CLIENT://10.0.0.1:1' }
const plain = { 'sasl.enabled.mechanisms': 'PLAIN' }

const rows: readonly (readonly [title: string, values: Values, needs: string])[] = [
  ['the defaults', {}, ''],
  ...['localhost', '127.0.3.1', '[::1]'].map((host) => [host, at(host), ''] as const),
  ...['', '0.0.0.0', '[::]', '10.0.0.1', 'node-1', '127.example.com'].map(
    (host) => [`the host '${host}'`, at(host), 'anonymous-clients'] as const,
  ),
  ['an open HTTP port', http, 'anonymous-clients'],
  ['an open dedicated controller', controller, 'anonymous-clients'],
  ['TLS alone', { ...exposed, ...protocols('SSL', 'SSL') }, 'anonymous-clients'],
  ['SCRAM', { ...exposed, ...sasl, ...http }, ''],
  ['an open controller on loopback', protocols('SASL_SSL', 'PLAINTEXT'), 'anonymous-nodes,no-acls'],
  [
    'TLS without certificates for nodes',
    { ...protocols('SASL_SSL', 'SSL'), ...authorizer },
    'anonymous-nodes',
  ],
  [
    'the controller of brokers with SASL',
    { ...controller, ...protocols('SASL_SSL', 'PLAINTEXT') },
    'anonymous-nodes,no-acls',
  ],
  [
    'a broker of an open controller',
    { ...broker, ...protocols('SASL_SSL', 'PLAINTEXT') },
    'anonymous-nodes,no-acls',
  ],
  ['an open inter-broker listener', beside, 'anonymous-clients,anonymous-nodes,no-acls'],
  ['a cluster that is being secured', securing, ''],
  [
    'http.anonymous.enable after the plain client listener has closed',
    { ...protocols('SASL_SSL', 'PLAINTEXT'), ...authorizer, 'http.anonymous.enable': 'true' },
    'anonymous-nodes',
  ],
  ['certificates without super users', certificates, 'no-acls'],
  ['certificates', { ...exposed, ...certificates, 'super.users': 'User:CN=node' }, ''],
  [
    'optional certificates',
    { ...exposed, ...certificates, 'ssl.client.auth': 'requested' },
    'anonymous-clients',
  ],
  ['PLAIN on loopback', { ...sasl, ...plain }, ''],
  ['PLAIN with TLS', { ...exposed, ...protocols('SASL_SSL', 'SASL_SSL'), ...plain }, ''],
  ['PLAIN without TLS', { ...exposed, ...sasl, ...plain }, 'plaintext-credentials'],
  [
    'tokens on one listener without TLS',
    { ...exposed, ...sasl, 'listener.name.client.sasl.enabled.mechanisms': 'OAUTHBEARER' },
    'plaintext-credentials',
  ],
]

test.each(rows)('%s: the line in the error is the one that starts the node', (_, values, needs) => {
  const lines = linesOf(explainOpenListeners(settingsOf(values)))
  expect(lines[0] ?? '').toBe(needs)
  const startsWith = (line: string): boolean =>
    explainOpenListeners(settingsOf({ ...values, 'security.exceptions': line })) === undefined
  expect(lines.filter(startsWith)).toEqual(lines)
  for (const one of needs.split(',').filter(Boolean))
    expect(startsWith(securityExceptions.filter((other) => other !== one).join()), one).toBe(false)
})

test.each([
  [{}, false],
  [protocols('SSL', 'SSL'), false],
  [{ ...protocols('SSL', 'SSL'), 'listener.name.controller.ssl.client.auth': 'required' }, false],
  [{ ...sasl, 'security.exceptions': 'no-acls' }, false],
  [{ ...sasl, ...authorizer, 'security.exceptions': 'no-acls' }, true],
  [sasl, true],
  [certificates, true],
  [{ ...controller, ...sasl }, true],
])('with %j, ACLs are on: %s', (values, isOn) => {
  expect(settingsOf(values)['authorizer.class.name'] !== '').toBe(isOn)
})

test.each([
  [{}, undefined],
  [{ ...sasl, ...authorizer }, undefined],
  [securing, undefined],
  [sasl, 'no-acls'],
  [{ ...sasl, ...authorizer, ...http }, 'public-metrics'],
  [{ ...sasl, ...http }, 'no-acls,public-metrics'],
  [{ ...sasl, 'security.exceptions': 'shared-directories' }, 'no-acls,shared-directories'],
])('an upgrade with %j locks no client out with %s', (values, line) => {
  const choiceWith = (more: Values): string | undefined =>
    explainUpgradeChoice(settingsOf({ ...values, ...more }), [])
  expect(linesOf(choiceWith({}))[0]).toBe(line)
  for (const chosen of [line ?? '', 'none'])
    expect(choiceWith({ 'security.exceptions': chosen })).toBeUndefined()
})

test('a missing protocol is advised to be the strongest one in use', () => {
  const settings = settingsOf({ 'listener.security.protocol.map': 'CLIENT:SASL_SSL' })
  expect(validateProtocolMap(settings, ['CLIENT'])).toMatch(/add CONTROLLER:SASL_SSL$/)
})

test.each([
  ['PLAIN', 'kafka:1', false, '', /password/],
  ['PLAIN', 'localhost:1,kafka:1', false, '', /password/],
  ['PLAIN', 'localhost:1,[::1]:1', false, '', undefined],
  ['PLAIN', 'kafka:1', true, '', undefined],
  ['SCRAM-SHA-256', 'kafka:1', false, '', undefined],
  ['OAUTHBEARER', 'kafka:1', false, 'https://issuer/t', /token/],
  ['OAUTHBEARER', 'kafka:1', true, 'http://issuer/t', /client secret/],
  ['OAUTHBEARER', 'kafka:1', true, 'http://localhost@issuer/t', /client secret/],
  ['OAUTHBEARER', 'kafka:1', true, 'http://[::1]:8/t', undefined],
] as const)(
  'a mirror with %s to %s (TLS: %s) %s reveals %s',
  (...[mechanism, from, hasTls, url, what]) => {
    const login = { mechanism, username: 'ann', password: 'p', tokenUrl: url }
    const found = plaintextCredentialsOf({
      from,
      login,
      ...(hasTls && { tls: { checksHost: true } }),
    })
    expect(found).toEqual(what && expect.stringMatching(what))
  },
)
