/** Tests the authorization of RestoreRecords. */
import { expect, test } from 'vitest'
import {
  Access,
  type AuthorizerOptions,
} from '../../../../../src/cluster/access/core/authorizer.ts'
import {
  type RestoreRecordsRequest,
  restoreRecords,
} from '../../../../../src/features/tiered-storage/core/api/restore-records.ts'
import { AclIndex } from '../../../../../src/protocol/core/security/acl-index.ts'
import { clusterName } from '../../../../../src/protocol/core/security/acl.ts'

const rule = { patternType: 'literal', host: '*', permission: 'allow' } as const
const allTopics = { ...rule, resourceType: 'topic', name: '*' } as const
const cluster = { ...rule, resourceType: 'cluster', name: clusterName } as const
const index = new AclIndex([
  { ...allTopics, principal: 'User:writer', operation: 'write' },
  { ...allTopics, principal: 'User:owner', operation: 'all' },
  { ...allTopics, principal: 'User:operator', operation: 'all' },
  { ...cluster, principal: 'User:operator', operation: 'alter' },
])
const topics = new Map(['orders', '__scheduled'].map((name) => [name, { name }]))
const options = { allowsIfNoAcl: false, image: () => ({ topics }) } as unknown as AuthorizerOptions

test.each([
  ['writer', 'orders', 'TOPIC_AUTHORIZATION_FAILED'],
  ['owner', 'orders', undefined],
  ['owner', '__scheduled', 'CLUSTER_AUTHORIZATION_FAILED'],
  ['operator', '__scheduled', undefined],
])('the error for %s restoring into %s is %s', (user, topicId, code) => {
  const access = new Access({ principal: `User:${user}`, host: '' }, index, options)
  const denial = restoreRecords.permission(access, { topicId } as RestoreRecordsRequest)
  expect(denial && 'code' in denial ? denial.code : denial).toBe(code)
})
