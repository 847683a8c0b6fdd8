/**
 * A setting of Kafka that keeps somebody out works, or the node does not start and names it: by file, by variable, for all
 * listeners or for one of any name.
 */
import { expect, test } from 'vitest'
import { loginMsMaxOf } from '../../../../src/core/config/listener-settings.ts'
import {
  environmentLayer,
  parseSettings,
  type SettingLayer,
} from '../../../../src/core/config/parse.ts'

/** With this file every security setting has something to be about. */
const secured = {
  listeners: 'CLIENT://h:1,SASL_SSL://h:2,MY_NET://h:3,my-lan://h:4,CONTROLLER://h:5',
  'listener.security.protocol.map':
    'CLIENT:SASL_SSL,SASL_SSL:SASL_SSL,MY_NET:SASL_SSL,my-lan:SASL_SSL,CONTROLLER:SASL_SSL',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
}

/** Kafka's keys that say who gets in, as whom, by which mechanism and for how long, each with a value that asks for something. */
const keys: readonly (readonly [key: string, value: string, isOfNode?: true])[] = [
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

/** `works` when the value is in force, `refused` when the message names the key as it was given. */
function fate(layer: SettingLayer, key: string, value: string): string {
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

const places = ['', 'sasl_ssl', 'my_net', 'my-lan', 'client']

test.each(
  keys.flatMap(([key, value, isOfNode]) =>
    (isOfNode ? [''] : places).map((place) => ({
      key: place === '' ? key : `listener.name.${place}.${key}`,
      value,
    })),
  ),
)('$key', ({ key, value }) => {
  const fates = [
    fate(file({ [key]: value }), key, value),
    fate(variables({ [variable(key)]: value }), key, value),
  ]
  expect(fates).toEqual([expect.stringMatching(/^(works|refused)$/), fates[0]])
})

test('Kafka puts the way to log in before the login of a listener', () => {
  const login = 'X required username="a" password="b";'
  const key = 'listener.name.my_net.scram-sha-256.sasl.jaas.config'
  expect(fate(file({ [key]: login }), key, login)).toBe('refused')
  expect(fate(variables({ [variable(key)]: login }), key, login)).toBe('refused')
  const same = { [key]: login, 'sasl.jaas.config': login }
  expect(parseSettings([file({ ...secured, ...same })])).toMatchObject({ ok: true })
})

test('a login counts for as long as its mechanism, its listener or the node says', () => {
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
      loginMsMaxOf(parsed.settings, name, mechanism),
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
])('a misspelt one is refused: %s', (key, meant) => {
  const parsed = parseSettings([file({ ...secured, [key]: 'required' })])
  expect(parsed.ok || parsed.message).toContain(key)
  expect(parsed.ok || parsed.message).toContain(meant)
})

test('one for a listener that no setting names is refused, until the map has that listener', () => {
  const key = 'listener.name.elsewhere.ssl.client.auth'
  expect(fate(variables({ [variable(key)]: 'required' }), key, 'required')).toBe('refused')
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
])('brokers that are to speak %s on a listener with %s start: %s', (asked, mapped, isTaken) => {
  const key = 'security.inter.broker.protocol'
  const values = {
    'inter.broker.listener.name': 'CLIENT',
    'listener.security.protocol.map': `CLIENT:${mapped},CONTROLLER:SSL`,
    [key]: asked,
  }
  const parsed = parseSettings([file(values)])
  expect(parsed.ok || parsed.message).toEqual(isTaken || expect.stringContaining(key))
})

test('a protocol between brokers that a stronger source replaces stops no node', () => {
  const key = 'security.inter.broker.protocol'
  const layers = [variables({ [variable(key)]: 'SSL' }), file({ [key]: 'PLAINTEXT' })]
  expect(parseSettings(layers)).toMatchObject({ settings: { 'inter.broker.listener.name': 'SSL' } })
})

test('what asks for nothing, or for what this node has not, stops no node', () => {
  const plain = {
    'connections.max.reauth.ms': '1000',
    'principal.builder.class': 'com.example.Names',
  }
  expect(parseSettings([file(plain)])).toMatchObject({ ok: true, remarks: [expect.anything()] })
  const idle = {
    'connections.max.reauth.ms': '0',
    'ssl.protocol': 'TLSv1.3',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
    'create.topic.policy.class.name': '',
  }
  expect(parseSettings([file({ ...secured, ...idle })])).toMatchObject({ ok: true })
})

test.each([
  ['sluice.example.com,*', true],
  ['https://sluice.example.com', false],
  ['sluice.example.com:7080', false],
  ['*.example.com', false],
])('a name of the HTTP port is one that a request can have: %s', (names, isTaken) => {
  expect(parseSettings([file({ 'http.host.names': names })]).ok).toBe(isTaken)
})
