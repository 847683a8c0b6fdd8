/** Tests the authorization guards of the schema registry. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { Authorizer } from '../../../../../src/cluster/access/core/authorizer.ts'
import { guards } from '../../../../../src/cluster/access/core/guards/table.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'
import { type Acl } from '../../../../../src/protocol/core/security/acl.ts'

function accessOf(operation: Acl['operation']): Parameters<(typeof guards)['get-schema']>[0] {
  const acl: Acl = {
    principal: 'User:ann',
    host: '*',
    permission: 'allow',
    operation,
    resourceType: 'topic',
    name: 'orders',
    patternType: 'literal',
  }
  const image = { ...emptyImage, acls: emptyImage.acls.set('only', acl) }
  const authorizer = new Authorizer({
    image: () => image,
    superUsers: new Set(),
    allowsIfNoAcl: false,
  })
  return present(authorizer.accessOf('User:ann', '127.0.0.1:1'), 'the permissions of a user')
}

const schema = { type: 'AVRO', text: '"int"', references: [] } as const

test('Write on a topic allows registering its schemas and shared schemas, and nothing else', () => {
  const register = (operation: Acl['operation'], subject: string, more = {}): unknown =>
    guards['register-schema'](accessOf(operation), { subject, schema, normalize: false, ...more })
  for (const subject of ['orders-value', 'orders-key', 'shop/money.proto'])
    expect(register('write', subject)).toBeUndefined()
  expect(register('write', 'bills-value')).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
  expect(register('read', 'orders-value')).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
  expect(register('read', 'shop/money.proto')).toMatchObject({
    code: 'CLUSTER_AUTHORIZATION_FAILED',
  })
  expect(register('write', 'orders-value', { id: 7 })).toMatchObject({
    code: 'CLUSTER_AUTHORIZATION_FAILED',
  })
  const writer = accessOf('write')
  const denied = { ok: false }
  expect(
    guards['delete-schemas'](writer, { subject: 'orders-value', isPermanent: false }),
  ).toMatchObject(denied)
  expect(
    guards['configure-schemas'](writer, { subject: 'orders-value', settings: {}, isForced: false }),
  ).toMatchObject(denied)
  expect(
    guards['configure-schemas'](accessOf('all'), { settings: {}, isForced: false }),
  ).toMatchObject(denied)
  expect(guards['take-over-schemas'](accessOf('all'), { isUndone: true })).toMatchObject(denied)
})

test('Read on a topic allows getting any schema by ID, but listing only visible subjects', () => {
  const reader = accessOf('read')
  expect(guards['get-schema'](reader, { id: 1, asDescriptors: false })).toBeUndefined()
  expect(guards['list-schemas'](reader, { subject: 'bills-value' })).toMatchObject({ ok: false })
  const versions = ['bills-value', 'money', 'orders-value'].map((subject) => ({
    subject,
    version: 1,
    id: 1,
    isDeleted: false,
    schema,
  }))
  const decision = guards['list-schemas'](reader, {})
  expect(decision && 'complete' in decision && decision.complete({ versions })).toEqual({
    versions: versions.slice(1),
  })
})
