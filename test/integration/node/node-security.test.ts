/** Tests the validation of a node's security settings at startup. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../src/base/bytes.ts'
import { environmentLayer, parseSettings } from '../../../src/config/parse.ts'
import { systemPasswords } from '../../../src/host/system/security/system-passwords.ts'
import { type Settings } from '../../../src/config/settings.ts'
import { nodeSecurity } from '../../../src/node/security/node-security.ts'
import { MetadataPublisher } from '../../../src/cluster/raft/metadata-publisher.ts'
import { settingsWith } from '../../golden/controller/controller-harness.ts'

const authorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const
const sasl = {
  'listener.security.protocol.map': ['CLIENT:SASL_PLAINTEXT', 'CONTROLLER:SASL_PLAINTEXT'],
  'sasl.jaas.config': 'X required username="node" password="a \\"b\\"";',
}

/**
 * Returns why a node with these settings does not start, or undefined if it does. `logged` receives the fields of its
 * log entries.
 */
function startError(changes: Partial<Settings>, logged: unknown[] = []): string | undefined {
  try {
    const settings = settingsWith(changes)
    const log = (_level: string, _event: string, fields: unknown): void => void logged.push(fields)
    const ports = { clock: undefined as never, telemetry: { log } as never }
    nodeSecurity({ settings, ports, images: new MetadataPublisher(), isCaughtUp: () => true })
    return undefined
  } catch (cause) {
    return (cause as Error).message
  }
}

test('a node whose requests other nodes would reject does not start, and reports what to change', () => {
  expect(startError({})).toBeUndefined()
  expect(startError(authorizer)).toMatch(/CLIENT \(PLAINTEXT\) they are User:ANONYMOUS: map it/)
  expect(startError({ ...authorizer, ...sasl })).toBeUndefined()
  const superUsers = { 'super.users': 'User:admin; User:node' }
  expect(startError({ ...authorizer, ...sasl, ...superUsers })).toBeUndefined()
  const listed = (names: string): string | undefined =>
    startError({ ...authorizer, ...sasl, 'super.users': names })
  expect(listed('User:node; User:CN=ops,O=Example;')).toBeUndefined()
  expect(startError({ ...sasl, 'sasl.jaas.config': '' })).toMatch(
    /set their credentials in sasl.jaas.config/,
  )
})

test('OAUTHBEARER on one listener needs a JWKS URL and an audience', () => {
  const tokens = { ...sasl, 'listener.name.client.sasl.enabled.mechanisms': ['OAUTHBEARER'] }
  expect(startError(tokens)).toMatch(/needs sasl.oauthbearer.jwks.endpoint.url/)
  const keys = { ...tokens, 'sasl.oauthbearer.jwks.endpoint.url': 'file:///keys.json' }
  expect(startError(keys)).toMatch(/needs sasl.oauthbearer.expected.audience/)
  expect(startError({ ...keys, 'sasl.oauthbearer.expected.audience': ['sluice'] })).toBeUndefined()
})

test('each listener accepts only its own SASL mechanisms', async () => {
  const variables = {
    SLUICE_LISTENERS: 'CLIENT://h:1,OLD_PLAIN://h:2,TOKENS://h:3,CONTROLLER://h:4',
    SLUICE_LISTENER_NAME_OLD_PLAIN_SASL_ENABLED_MECHANISMS: 'PLAIN',
    SLUICE_LISTENER_NAME_TOKENS_SASL_ENABLED_MECHANISMS: 'OAUTHBEARER',
    SLUICE_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL: 'file:///keys.json',
    SLUICE_SASL_OAUTHBEARER_EXPECTED_AUDIENCE: 'sluice',
  }
  const parsed = parseSettings([environmentLayer(variables, []).layer])
  if (!parsed.ok) return expect.fail(parsed.message)
  const { authenticatorOf } = nodeSecurity({
    settings: parsed.settings,
    ports: {
      clock: undefined as never,
      telemetry: { log: () => undefined },
      passwords: systemPasswords,
      tokens: { check: async () => Promise.reject(new Error('unused')) },
    },
    images: new MetadataPublisher(),
    isCaughtUp: () => true,
  })
  const acceptedBy = (listener: string): readonly string[] =>
    ['PLAIN', 'OAUTHBEARER'].filter((name) => authenticatorOf(listener)?.begin(name) !== undefined)
  expect(['CLIENT', 'OLD_PLAIN', 'TOKENS'].map(acceptedBy)).toEqual([
    [],
    ['PLAIN'],
    ['OAUTHBEARER'],
  ])
  const scram = authenticatorOf('TOKENS')?.begin('SCRAM-SHA-256')
  expect(await scram?.evaluate(utf8('n,,n=ann,r=nonce'))).toMatchObject({
    message: expect.stringContaining('only access tokens') as unknown,
  })
})

test.each([
  ['User:', 'must have the form User:NAME'],
  ['User:*', '* is not a wildcard here'],
  ['User:ops*', '* is not a wildcard here'],
  ['User:CN=ops, O=Example', 'no spaces between its parts'],
  ['User:O = Example, CN = ops', 'no spaces between its parts'],
  ['User:CN=*.example.com', undefined],
  ['User:CN=Tkac\\, Adam,OU=ITZ', undefined],
  ['User:a:b', undefined],
])(
  'a node starts with the super user %s, and warns if no caller can have that name',
  (name, expected) => {
    const logged: unknown[] = []
    const settings = { ...authorizer, ...sasl, 'super.users': `User:node;${name}` }
    expect(startError(settings, logged)).toBeUndefined()
    const reason: unknown = expect.stringContaining(expected ?? '')
    expect(logged).toEqual(expected === undefined ? [] : [{ name, reason }])
  },
)
