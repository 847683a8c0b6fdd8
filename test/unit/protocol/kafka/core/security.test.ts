/** Tests of Kafka's ACL and SCRAM credential APIs. */
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import {
  createAcls,
  deleteAcls,
  describeAcls,
} from '../../../../../src/protocol/kafka/core/apis/admin/acls.ts'
import { alterUserScramCredentials } from '../../../../../src/protocol/kafka/core/apis/admin/users.ts'
import { runPlan } from './run-plan.ts'

const acl = {
  resourceType: 'topic',
  patternType: 'prefixed',
  name: 'or',
  principal: 'User:ann',
  host: '*',
  operation: 'read',
  permission: 'allow',
} as const
const entry = { principal: 'User:ann', host: '*', operation: 3, permissionType: 3 }
const matchAll = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}

test('DescribeAcls groups ACLs by resource, and translates ANY and MATCH filters', () => {
  const write = { ...acl, operation: 'write' } as const
  const outcome = { ok: true, value: { acls: [acl, write] } } as const
  const [operation, response] = runPlan(describeAcls, matchAll, outcome)
  expect(operation).toEqual({ filter: {} })
  const resource = { resourceType: 2, resourceName: 'or', patternType: 4 }
  expect(response).toMatchObject({
    response: { errorCode: 0, resources: [{ ...resource, acls: [entry, { operation: 4 }] }] },
  })
  const match = {
    ...matchAll,
    patternTypeFilter: 2,
    resourceTypeFilter: 2,
    resourceNameFilter: 'o',
  }
  const disabled = reject('SECURITY_DISABLED', 'off')
  const [filter, rejected] = runPlan(describeAcls, match, disabled)
  expect(filter).toEqual({ filter: { resourceType: 'topic', patternType: 'match', name: 'o' } })
  expect(rejected).toMatchObject({ response: { errorCode: 54, resources: [] } })
})

test('ACLs on unsupported resource types are rejected, and the others are created and deleted', () => {
  const creation = { ...entry, resourceType: 2, resourceName: 'or', resourcePatternType: 4 }
  const token = { ...creation, resourceType: 6 }
  const outcome = { ok: true, value: { results: [{}] } } as const
  const [operation, response] = runPlan(createAcls, { creations: [token, creation] }, outcome)
  expect(operation).toEqual({ acls: [acl], takesAnyOperation: true })
  expect(response).toMatchObject({ response: { results: [{ errorCode: 42 }, { errorCode: 0 }] } })
  const deleted = { ok: true, value: { results: [{ deleted: [acl] }] } } as const
  expect(runPlan(deleteAcls, { filters: [matchAll] }, deleted)[1]).toMatchObject({
    response: { filterResults: [{ errorCode: 0, matchingAcls: [entry] }] },
  })
})

test('a salted password is converted to a SCRAM credential and is not forwarded', () => {
  const bytes = { salt: Uint8Array.of(1), saltedPassword: Uint8Array.of(2) }
  const request = {
    deletions: [{ name: 'bob', mechanism: 2 }],
    upsertions: [
      { name: 'ann', mechanism: 1, iterations: 4096, ...bytes },
      { name: 'eve', mechanism: 9, iterations: 4096, ...bytes },
    ],
  }
  const error = { code: 'RESOURCE_NOT_FOUND', message: 'no' } as const
  const outcome = { ok: true, value: { users: [{ name: 'bob', error }, { name: 'ann' }] } } as const
  const [operation, response] = runPlan(alterUserScramCredentials, request, outcome)
  expect(operation).toMatchObject({
    changes: [
      { name: 'bob', mechanism: 'SCRAM-SHA-512' },
      { name: 'ann', mechanism: 'SCRAM-SHA-256', credential: { iterations: 4096 } },
    ],
  })
  expect(JSON.stringify(operation)).not.toContain('saltedPassword')
  expect(response).toMatchObject({
    response: {
      results: [
        { user: 'bob', errorCode: 91 },
        { user: 'ann', errorCode: 0 },
        { user: 'eve', errorCode: 33 },
      ],
    },
  })
})
