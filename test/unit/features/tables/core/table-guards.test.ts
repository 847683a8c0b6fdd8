/** Tests that a table has the ACLs of its topic. */
import { expect, test } from 'vitest'
import {
  Access,
  type AuthorizerOptions,
} from '../../../../../src/cluster/access/core/authorizer.ts'
import { AclIndex } from '../../../../../src/protocol/core/security/acl-index.ts'
import { apis } from '../../../../../src/protocol/core/api/apis.ts'

const operations = ['describe', 'read', 'write', 'alter', 'delete'] as const
const rule = {
  patternType: 'literal',
  host: '*',
  permission: 'allow',
  resourceType: 'topic',
  name: 'orders',
} as const
const index = new AclIndex(
  operations.map((operation) => ({ ...rule, principal: `User:${operation}`, operation })),
)
const options = {
  allowsIfNoAcl: false,
  image: () => ({ topics: new Map() }),
} as unknown as AuthorizerOptions
const accessOf = (user: string): Access =>
  new Access({ principal: `User:${user}`, host: '' }, index, options)

test.each([
  ['describe', apis['describe-tables'].permission, operations],
  ['load', apis['load-table'].permission, ['read']],
  ['flush', apis['alter-table'].permission, ['read']],
  ['resume', apis['alter-table'].permission, ['alter']],
  ['erase', apis['alter-table'].permission, ['delete']],
  ['rebuild', apis['alter-table'].permission, ['delete']],
  ['delete', apis['alter-table'].permission, ['delete']],
])('%s needs a permission on the topic, also once it is deleted', (action, guard, expected) => {
  const allowed = (name: string): readonly string[] =>
    operations.filter((user) => guard(accessOf(user), { name, action } as never) === undefined)
  expect([
    allowed('orders'),
    allowed('orders@ID'),
    allowed('payroll'),
    allowed('payroll@orders'),
  ]).toEqual([expected, expected, [], []])
})

test.each([apis['list-tables'].permission, apis['describe-tables'].permission])(
  'a listing omits the tables whose topics the caller may not describe',
  (guard) => {
    const tables = [{ topic: 'orders' }, { topic: 'payroll' }]
    const part = guard(accessOf('read'), {})
    expect(part && 'complete' in part && part.complete({ tables } as never)).toEqual({
      tables: [tables[0]],
    })
  },
)
