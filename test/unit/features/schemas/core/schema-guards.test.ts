/** Tests the authorization guards of the schema registry. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { Authorizer } from '../../../../../src/cluster/access/core/authorizer.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'
import { type Acl } from '../../../../../src/protocol/core/security/acl.ts'
import { apis } from '../../../../../src/protocol/core/api/apis.ts'
import { type Permissions } from '../../../../../src/protocol/core/api/guards.ts'

function accessOf(operation: Acl['operation']): Permissions {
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
    apis['register-schema'].permission(accessOf(operation), {
      subject,
      schema,
      normalize: false,
      ...more,
    })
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
    apis['delete-schemas'].permission(writer, { subject: 'orders-value', isPermanent: false }),
  ).toMatchObject(denied)
  expect(
    apis['configure-schemas'].permission(writer, {
      subject: 'orders-value',
      settings: {},
      isForced: false,
    }),
  ).toMatchObject(denied)
  expect(
    apis['configure-schemas'].permission(accessOf('all'), { settings: {}, isForced: false }),
  ).toMatchObject(denied)
  expect(apis['take-over-schemas'].permission(accessOf('all'), { isUndone: true })).toMatchObject(
    denied,
  )
})

test('Read on a topic allows getting any schema by ID, but listing only visible subjects', () => {
  const reader = accessOf('read')
  expect(apis['get-schema'].permission(reader, { id: 1, asDescriptors: false })).toBeUndefined()
  expect(apis['list-schemas'].permission(reader, { subject: 'bills-value' })).toMatchObject({
    ok: false,
  })
  const versions = ['bills-value', 'money', 'orders-value'].map((subject) => ({
    subject,
    version: 1,
    id: 1,
    isDeleted: false,
    schema,
  }))
  const decision = apis['list-schemas'].permission(reader, {})
  expect(decision && 'complete' in decision && decision.complete({ versions })).toEqual({
    versions: versions.slice(1),
  })
})
