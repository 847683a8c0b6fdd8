import { expect, test } from 'vitest'
import { type Settings } from '../../../../src/core/config/settings.ts'
import { nodeSecurity } from '../../../../src/engine/node/node-security.ts'
import { MetadataPublisher } from '../../../../src/engine/quorum/metadata-publisher.ts'
import { settingsWith } from '../../../golden/controller/clerk.ts'

const authorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const
const sasl = {
  'listener.security.protocol.map': ['CLIENT:SASL_PLAINTEXT', 'CONTROLLER:SASL_PLAINTEXT'],
  'sasl.jaas.config': 'X required username="node" password="a \\"b\\"";',
}

/** Why a node with these settings does not start; undefined when it does. */
function refusalOf(changes: Partial<Settings>): string | undefined {
  try {
    const settings = settingsWith(changes)
    const ports = { clock: undefined as never }
    nodeSecurity({ settings, ports, images: new MetadataPublisher(), isPresent: () => true })
    return undefined
  } catch (cause) {
    return (cause as Error).message
  }
}

test('a node whose requests others would refuse does not start, and says what to change', () => {
  expect(refusalOf({})).toBeUndefined()
  expect(refusalOf(authorizer)).toMatch(/CLIENT \(PLAINTEXT\) they are User:ANONYMOUS: give it/)
  expect(refusalOf({ ...authorizer, ...sasl })).toMatch(/add User:node to super.users/)
  const superUsers = { 'super.users': 'User:admin; User:node' }
  expect(refusalOf({ ...authorizer, ...sasl, ...superUsers })).toBeUndefined()
  const listed = (names: string): string | undefined =>
    refusalOf({ ...authorizer, ...sasl, 'super.users': names })
  expect(listed('User:node,User:ops')).toMatch(/semicolons: User:node;User:ops\./)
  expect(listed('User:node;ops')).toMatch(/takes User:NAME, .* not ops/)
  expect(listed('User:node; User:CN=ops,O=Example;')).toBeUndefined()
  expect(refusalOf({ ...sasl, 'sasl.jaas.config': '' })).toMatch(/sasl.jaas.config has to say/)
  expect(refusalOf({ ...sasl, 'sasl.jaas.config': 'X required;' })).toMatch(/names no user/)
  expect(refusalOf({ 'sasl.enabled.mechanisms': ['GSSAPI'] })).toMatch(/not 'GSSAPI'/)
})

test.each([
  ['User:', 'A principal is User:NAME'],
  ['User:*', '* stands for nobody'],
  ['User:ops*', '* stands for nobody'],
  ['user:ops', 'takes User:NAME'],
  ['Group:ops', 'takes User:NAME'],
  ['User:CN=ops, O=Example', 'without blanks'],
  ['User:O = Example, CN = ops', 'without blanks'],
  ['User:CN=*.example.com', undefined],
  ['User:CN=Tkac\\, Adam,OU=ITZ', undefined],
  ['User:a:b', undefined],
])('the super user %s is refused if no caller can have that name', (name, words) => {
  const refusal = refusalOf({ ...authorizer, ...sasl, 'super.users': `User:node;${name}` })
  expect(refusal).toEqual(words === undefined ? undefined : expect.stringContaining(words))
})
