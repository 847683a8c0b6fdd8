/**
 * Checks that every Kafka setting that restricts access is either enforced or fails startup with an error that names
 * it. This holds for config files and environment variables, with or without a listener prefix.
 */
import { expect, test } from 'vitest'
import { maxReauthMsOf } from '../../../src/config/settings/listener-settings.ts'
import { environmentLayer, parseSettings, type SettingLayer } from '../../../src/config/parse.ts'

/** A configuration in which every security setting applies. */
const secured = {
  listeners: 'CLIENT://h:1,SASL_SSL://h:2,MY_NET://h:3,my-lan://h:4,CONTROLLER://h:5',
  'listener.security.protocol.map':
    'CLIENT:SASL_SSL,SASL_SSL:SASL_SSL,MY_NET:SASL_SSL,my-lan:SASL_SSL,CONTROLLER:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}

/**
 * Kafka's keys that control access, principals, SASL mechanisms and session lifetime, each with a non-default value.
 */
const keys: readonly (readonly [key: string, value: string, isNodeOnly?: true])[] = [
  ['ssl.client.auth', 'required'],
  ['ssl.truststore.location', '/x'],
  ['ssl.truststore.certificates', 'x'],
  ['ssl.endpoint.identification.algorithm', ''],
  ['ssl.enabled.protocols', 'TLSv1.3'],
  ['ssl.cipher.suites', 'TLS_AES_256_GCM_SHA384'],
  ['ssl.principal.mapping.rules', 'RULE:^CN=(.*?),.*$/$1/'],
  ['ssl.engine.factory.class', 'com.example.Engine'],
  ['sasl.enabled.mechanisms', 'SCRAM-SHA-512'],
  ['sasl.oauthbearer.expected.issuer', 'https://example.com'],
  ['sasl.jaas.config', 'X required username="a" password="b";'],
  ['sasl.server.callback.handler.class', 'com.example.Users'],
  ['connections.max.reauth.ms', '3600000'],
  ['principal.builder.class', 'com.example.Names'],
  ['authorizer.class.name', '', true],
  ['super.users', 'User:admin', true],
  ['allow.everyone.if.no.acl.found', 'true', true],
  ['create.topic.policy.class.name', 'com.example.Topics', true],
  ['alter.config.policy.class.name', 'com.example.Configs', true],
]

const file = (values: Readonly<Record<string, string>>): SettingLayer => ({
  source: 'file',
  where: 'node.properties',
  values,
})
const variable = (key: string): string => `SLUICE_${key.replaceAll(/[.-]/g, '_').toUpperCase()}`
const variables = (values: Readonly<Record<string, string>>): SettingLayer =>
  environmentLayer(values, []).layer

/** Returns `works` if the value is effective, and `refused` if the error names the key as the user wrote it. */
function outcomeOf(layer: SettingLayer, key: string, value: string): string {
  const parsed = parseSettings([layer, file(secured)])
  if (!parsed.ok) {
    const name = layer.source === 'environment' ? variable(key) : key
    return parsed.message.includes(name) ? 'refused' : parsed.message
  }
  const found = parsed.sourced.find(
    (one) => one.key === key.toLowerCase().replace('my-lan', 'my_lan'),
  )
  return found?.source === layer.source && String(found.value) === value ? 'works' : 'ignored'
}

const listeners = ['', 'sasl_ssl', 'my_net', 'my-lan', 'client']

test.each(
  keys.flatMap(([key, value, isNodeOnly]) =>
    (isNodeOnly ? [''] : listeners).map((listener) => ({
      key: listener === '' ? key : `listener.name.${listener}.${key}`,
      value,
    })),
  ),
)('$key is enforced or rejected', ({ key, value }) => {
  const outcomes = [
    outcomeOf(file({ [key]: value }), key, value),
    outcomeOf(variables({ [variable(key)]: value }), key, value),
  ]
  expect(outcomes).toEqual([expect.stringMatching(/^(works|refused)$/), outcomes[0]])
})

test('a JAAS config with a listener and mechanism prefix is rejected unless it equals the node’s', () => {
  const jaasConfig = 'X required username="a" password="b";'
  const key = 'listener.name.my_net.scram-sha-256.sasl.jaas.config'
  expect(outcomeOf(file({ [key]: jaasConfig }), key, jaasConfig)).toBe('refused')
  expect(outcomeOf(variables({ [variable(key)]: jaasConfig }), key, jaasConfig)).toBe('refused')
  const same = { [key]: jaasConfig, 'sasl.jaas.config': jaasConfig }
  expect(parseSettings([file({ ...secured, ...same })])).toMatchObject({ ok: true })
})

test('the SASL session lifetime comes from the mechanism, then the listener, then the node', () => {
  const key = 'connections.max.reauth.ms'
  const listener = `listener.name.my-net.${key}`
  const plain = `listener.name.my-net.plain.${key}`
  const scram = `listener.name.my-net.scram-sha-256.${key}`
  const parsed = parseSettings([
    variables({ [variable(plain)]: '1', [variable(scram)]: '2' }),
    file({ ...secured, [plain]: '5', [listener]: '3', [key]: '4' }),
  ])
  if (!parsed.ok) return expect.fail(parsed.message)
  const timesOf = (name: string): readonly number[] =>
    ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'].map((mechanism) =>
      maxReauthMsOf(parsed.settings, name, mechanism),
    )
  expect([timesOf('MY_NET'), timesOf('CLIENT')]).toEqual([
    [1, 2, 3],
    [4, 4, 4],
  ])
})

test.each([
  ['ssl.client.auht', 'ssl.client.auth'],
  ['sasl.oauthbearer.expected.audiance', 'sasl.oauthbearer.expected.audience'],
  ['listener.name.my_nett.ssl.client.auth', 'my_net'],
  ['listener.name.client.ssl.client.auht', ''],
])('a misspelled security key is rejected: %s', (key, suggestion) => {
  const parsed = parseSettings([file({ ...secured, [key]: 'required' })])
  expect(parsed.ok || parsed.message).toContain(key)
  expect(parsed.ok || parsed.message).toContain(suggestion)
})

test('a key for an unknown listener is rejected unless the protocol map has that listener', () => {
  const key = 'listener.name.elsewhere.ssl.client.auth'
  expect(outcomeOf(variables({ [variable(key)]: 'required' }), key, 'required')).toBe('refused')
  const stray = parseSettings([file({ ...secured, [key]: 'required' })])
  expect(stray.ok || stray.message).toMatch(/elsewhere.*listener\.security\.protocol\.map/)
  const mapKey = 'listener.security.protocol.map'
  const known = { ...secured, [mapKey]: `${secured[mapKey]},ELSEWHERE:SSL`, [key]: 'required' }
  expect(parseSettings([file(known)])).toMatchObject({ ok: true })
  const ofBrokers = { 'listener.name.sasl_ssl.ssl.client.auth': 'required' }
  expect(parseSettings([file({ ...secured, ...ofBrokers })])).toMatchObject({ ok: true })
})

test.each([
  ['SSL', 'PLAINTEXT', false],
  ['SASL_SSL', 'SSL', false],
  ['PLAINTEXT', 'SSL', true],
  ['SSL', 'SASL_SSL', true],
  ['SSLL', 'PLAINTEXT', false],
  ['ssl', 'SSL', true],
])('inter-broker protocol %s on a %s listener is accepted: %s', (requested, mapped, isAccepted) => {
  const key = 'security.inter.broker.protocol'
  const values = {
    'inter.broker.listener.name': 'CLIENT',
    'listener.security.protocol.map': `CLIENT:${mapped},CONTROLLER:SSL`,
    [key]: requested,
  }
  const parsed = parseSettings([file(values)])
  expect(parsed.ok || parsed.message).toEqual(isAccepted || expect.stringContaining(key))
})

test('an inter-broker protocol that a higher layer overrides does not prevent startup', () => {
  const key = 'security.inter.broker.protocol'
  const layers = [variables({ [variable(key)]: 'SSL' }), file({ [key]: 'PLAINTEXT' })]
  expect(parseSettings(layers)).toMatchObject({ settings: { 'inter.broker.listener.name': 'SSL' } })
})

test('a security key with its default value, or for an unused feature, does not prevent startup', () => {
  const plain = {
    'connections.max.reauth.ms': '1000',
    'principal.builder.class': 'com.example.Names',
  }
  expect(parseSettings([file(plain)])).toMatchObject({ ok: true, warnings: [expect.anything()] })
  const defaults = {
    'connections.max.reauth.ms': '0',
    'ssl.protocol': 'TLSv1.3',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
    'create.topic.policy.class.name': '',
  }
  expect(parseSettings([file({ ...secured, ...defaults })])).toMatchObject({ ok: true })
})

test.each([
  ['sluice.example.com,*', true],
  ['https://sluice.example.com', false],
  ['sluice.example.com:7080', false],
  ['*.example.com', false],
])('http.host.names accepts only bare host names: %s', (names, isAccepted) => {
  expect(parseSettings([file({ 'http.host.names': names })]).ok).toBe(isAccepted)
})
