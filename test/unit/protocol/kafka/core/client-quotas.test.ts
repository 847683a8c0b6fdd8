/** Tests of DescribeClientQuotas and AlterClientQuotas. */
import { expect, test } from 'vitest'
import { type ConfigResource } from '../../../../../src/protocol/core/api/cluster-admin.ts'
import {
  alterClientQuotas,
  describeClientQuotas,
} from '../../../../../src/protocol/kafka/core/apis/admin/client-quotas.ts'
import { runPlan } from './run-plan.ts'

const all = 2
const set = { key: 'producer_byte_rate', value: 1, remove: false }
const named = (entityType: string, entityName: string | null): object => ({
  entityType,
  entityName,
})

test('an entity is a user, a client ID, both, or an IP address, and an invalid entity fails individually', () => {
  const entities = [
    [named('client-id', 'c'), named('user', null)],
    [named('ip', '10.0.0.1')],
    [named('client-id', null)],
    [named('ip', null), named('user', 'ann')],
    [named('user', '')],
    [named('user', 'a'), named('user', 'b')],
    [named('group', 'a')],
    [],
  ]
  const entries = entities.map((entity) => ({ entity, ops: [set] }))
  const duplicate = { entity: [named('user', 'ann')], ops: [set, { ...set, remove: true }] }
  const error = { code: 'INVALID_CONFIG', message: 'no' } as const
  const outcome = { ok: true, value: { resources: [{}, { error }, {}] } } as const
  const request = { entries: [...entries, duplicate], validateOnly: true }
  const [operation, response] = runPlan(alterClientQuotas, request, outcome)
  expect(operation).toMatchObject({
    validateOnly: true,
    resources: [
      { resource: { type: 'user', name: '', clientId: 'c' } },
      { resource: { type: 'ip', name: '10.0.0.1' } },
      { resource: { type: 'client', name: '' } },
    ],
  })
  const errorCodes = [0, 42, 0, 42, 42, 42, 42, 42, 42]
  expect(response).toMatchObject({
    response: { entries: errorCodes.map((errorCode) => ({ errorCode })) },
  })
})

const quotaEntities: readonly ConfigResource[] = [
  { type: 'user', name: 'ann' },
  { type: 'user', name: '' },
  { type: 'user', name: 'ann', clientId: 'c' },
  { type: 'client', name: 'c' },
  { type: 'ip', name: '' },
]

/** Returns the indexes in `quotaEntities` that a filter selects, or its error number. */
function selected(
  components: readonly (readonly [entityType: string, matchType: number, match?: string])[],
  strict = false,
): unknown {
  const resources = quotaEntities.map((resource, index) => ({
    resource,
    entries: [{ key: 'q', value: String(index), source: resource.type }],
  }))
  const filter = components.map(([entityType, matchType, match = null]) => ({
    entityType,
    matchType,
    match,
  }))
  const steps = runPlan(
    describeClientQuotas,
    { components: filter, strict },
    {
      ok: true,
      value: { resources },
    },
  )
  const { response } = steps.at(-1) as {
    readonly response: {
      readonly errorCode: number
      readonly entries: readonly { readonly values: readonly { readonly value: number }[] }[] | null
    }
  }
  return response.entries?.map(({ values }) => values[0]?.value) ?? response.errorCode
}

test('a filter selects by type and name, and a strict filter excludes entities with other components', () => {
  expect(selected([])).toEqual([0, 1, 3, 4, 2])
  expect(selected([], true)).toEqual([])
  expect(selected([['user', all]])).toEqual([0, 1, 2])
  expect(selected([['user', all]], true)).toEqual([0, 1])
  expect(selected([['user', 0, 'ann']])).toEqual([0, 2])
  expect(selected([['user', 1]])).toEqual([1])
  expect(selected([['client-id', all]], true)).toEqual([3])
  expect(
    selected([
      ['client-id', 0, 'c'],
      ['user', all],
    ]),
  ).toEqual([2])
  expect(selected([['ip', 1]])).toEqual([4])
})

test('a response lists entity components and quotas in Kafka’s order', () => {
  const keys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage']
  const entries = keys.map((key) => ({ key, value: '1', source: 'user' }))
  const outcome = {
    ok: true,
    value: { resources: [{ resource: quotaEntities[2], entries }] },
  } as const
  const entity = [named('client-id', 'c'), named('user', 'ann')]
  const values = [1, 2, 0].map((index) => ({ key: keys[index] }))
  expect(
    runPlan(describeClientQuotas, { components: [], strict: false }, outcome)[1],
  ).toMatchObject({ response: { entries: [{ entity, values }] } })
})

test('an invalid filter is rejected with the same error as in Kafka', () => {
  expect(selected([['group', all]])).toBe(35)
  expect(
    selected([
      ['user', all],
      ['user', 1],
    ]),
  ).toBe(42)
  expect(selected([['user', 0]])).toBe(42)
  expect(selected([['user', all, 'ann']])).toBe(42)
  expect(selected([['user', 9]])).toBe(42)
  expect(
    selected([
      ['ip', all],
      ['user', all],
    ]),
  ).toBe(42)
})
