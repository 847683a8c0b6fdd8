/** Tests the controller's handling of ACLs and SCRAM credentials. */
import { expect, test } from 'vitest'
import { type Acl } from '../../../../../src/protocol/core/security/acl.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

const withAuthorizer = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
} as const
const acl: Acl = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:ann',
  host: '*',
  operation: 'read',
  permission: 'allow',
}
const bytes = Uint8Array.of(1)
const credential = { salt: bytes, storedKey: bytes, serverKey: bytes, iterations: 4096 }

test('ACLs are stored once, and are described and deleted by filter', () => {
  const harness = new ControllerHarness(withAuthorizer)
  const write: Acl = { ...acl, operation: 'write' }
  const invalid: Acl = { ...acl, principal: 'ann' }
  const created = harness.request('create-acls', { acls: [acl, acl, invalid, write] })
  expect(created).toMatchObject({ value: { results: [{}, {}, { error: {} }, {}] } })
  expect(harness.records()).toHaveLength(2)
  expect(harness.request('create-acls', { acls: [acl] })).toMatchObject({ ok: true })
  expect(harness.records()).toHaveLength(0)
  const filter = { resourceType: 'topic', patternType: 'match', name: 'orders' } as const
  const found = harness.request('describe-acls', { filter })
  expect(found).toMatchObject({ value: { acls: { length: 2 } } })
  const removal = { filters: [{ operation: 'read' }, { principal: 'User:ann' }] } as const
  const removed = harness.request('delete-acls', removal)
  expect(removed).toMatchObject({ value: { results: [{ deleted: [acl] }, { deleted: [write] }] } })
  expect(harness.image().acls.size).toBe(0)
})

test('ACL requests are rejected while authorization is disabled', () => {
  const harness = new ControllerHarness()
  expect(harness.request('create-acls', { acls: [acl] })).toMatchObject({
    code: 'SECURITY_DISABLED',
  })
  expect(harness.request('describe-acls', { filter: {} })).toMatchObject({
    code: 'SECURITY_DISABLED',
  })
})

test('the credential changes of one user are atomic', () => {
  const harness = new ControllerHarness()
  const ann = { name: 'ann', mechanism: 'SCRAM-SHA-256' } as const
  const other = { name: 'ann', mechanism: 'SCRAM-SHA-512' } as const
  const alter = (...changes: readonly object[]): unknown =>
    harness.request('alter-users', { changes: changes as never })
  const weak = { ...other, credential: { ...credential, iterations: 1 } }
  expect(alter({ ...ann, credential }, weak)).toMatchObject({
    value: { users: [{ name: 'ann', error: { code: 'UNACCEPTABLE_CREDENTIAL' } }] },
  })
  expect(harness.image().users.size).toBe(0)
  alter({ ...ann, credential }, { ...other, credential })
  expect(harness.request('describe-users', {})).toMatchObject({
    value: { users: [{ name: 'ann', mechanisms: { length: 2 } }] },
  })
  expect(alter(ann, ann)).toMatchObject({
    value: { users: [{ error: { code: 'DUPLICATE_RESOURCE' } }] },
  })
  alter(ann, other)
  expect(harness.image().users.size).toBe(0)
  expect(alter(ann)).toMatchObject({
    value: { users: [{ error: { code: 'RESOURCE_NOT_FOUND' } }] },
  })
})
