/** Tests the authorization of DescribeResources. */
import { expect, test } from 'vitest'
import {
  Access,
  type AuthorizerOptions,
} from '../../../../../src/cluster/access/core/authorizer.ts'
import {
  type DescribeResourcesResponse,
  describeResources,
} from '../../../../../src/protocol/core/api/describe-resources.ts'
import { AclIndex } from '../../../../../src/protocol/core/security/acl-index.ts'
import { clusterName } from '../../../../../src/protocol/core/security/acl.ts'

const rule = {
  patternType: 'literal',
  principal: 'User:ann',
  host: '*',
  permission: 'allow',
} as const
const index = new AclIndex([
  { ...rule, resourceType: 'cluster', name: clusterName, operation: 'describe-configs' },
  { ...rule, resourceType: 'topic', name: 'open', operation: 'all' },
])
const accessOf = (principal: string) =>
  new Access({ principal, host: '' }, index, { allowsIfNoAcl: false } as AuthorizerOptions)

test('it requires DescribeConfigs on the cluster, and Alter to check a password', () => {
  const denied = { code: 'CLUSTER_AUTHORIZATION_FAILED' }
  const check = { name: 'bob', mechanism: 'SCRAM-SHA-256', storedKey: new Uint8Array(0) } as const
  expect(describeResources.permission(accessOf('User:bob'), { checks: [] })).toMatchObject(denied)
  expect(describeResources.permission(accessOf('User:ann'), { checks: [check] })).toMatchObject(
    denied,
  )
})

test('it omits the topics and groups that the caller may not describe', () => {
  const open = { resource: { type: 'topic', name: 'open' } }
  const all = {
    topics: [{ name: 'open' }, { name: 'hidden' }],
    configs: [
      open,
      { resource: { type: 'topic', name: 'hidden' } },
      { resource: { type: 'group', name: 'g' } },
    ],
  } as unknown as DescribeResourcesResponse
  const part = describeResources.permission(accessOf('User:ann'), { checks: [] })
  expect(part && 'complete' in part && part.complete(all)).toEqual({
    topics: [{ name: 'open' }],
    configs: [open],
    caller: { principal: 'User:ann', host: '' },
  })
})
