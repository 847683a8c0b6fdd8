/** Checks for every API that its administrative changes and authorization failures produce audit events. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../../src/base/id.ts'
import {
  type ApiName,
  apisOfBrokers,
  operationOf,
} from '../../../../../src/protocol/core/api/apis.ts'
import { auditEvents, type AuditEvent } from '../../../../../src/cluster/access/core/audit.ts'
import { arbitraries } from '../../../protocol/grpc/arbitraries.ts'

/** Routine traffic of clients and nodes, which is not audited. */
const notAudited: readonly ApiName[] = [
  ...([
    'produce',
    'init-producer-id',
    'replica-fetch',
    'backup-step',
    'call-table-writer',
  ] as const),
  ...(['consumer-group-heartbeat', 'streams-group-heartbeat', 'heartbeat'] as const),
  ...(['share-group-heartbeat', 'join-group', 'sync-group'] as const),
  ...(['claim-share-state', 'save-share-state', 'reset-share-state'] as const),
  ...(['add-partitions-to-transaction', 'add-offsets-to-transaction', 'end-transaction'] as const),
]
const changing = apisOfBrokers().filter(
  (api) => operationOf(api).isRead !== true && !notAudited.includes(api),
)

const caller = { principal: 'User:ann', peer: '10.0.0.1:99', nameOf: () => 'orders' }
const code = 'TOPIC_AUTHORIZATION_FAILED'
const error = { code, message: 'User:ann lacks it. To grant it, run: x' } as const
const deniedEvent = { isAllowed: false, reason: 'User:ann lacks it' }

function eventsOf(api: ApiName, request: object, response: object): readonly AuditEvent[] {
  const outcome = { ok: true, value: response as never } as const
  return auditEvents({ api, request, outcome, ...caller }, undefined)
}

async function samplesOf(api: ApiName): Promise<readonly (readonly [object, object])[]> {
  const { request, response } = arbitraries[api]
  return fc.sample(fc.tuple<[object, object]>(request, response), { seed: 1, numRuns: 25 })
}

/** Applies `change` to each item of a message's arrays. */
function withItems(message: object, change: (item: object) => object): object {
  const changed = (item: unknown): unknown =>
    typeof item === 'object' && item !== null ? change(item) : item
  const fields = Object.entries(message).map(([name, value]: [string, unknown]) => [
    name,
    Array.isArray(value) ? value.map(changed) : value,
  ])
  return Object.fromEntries(fields) as object
}

/** Turns a client's routine request into an operator's: an offset commit into a reset, and a flow's step into a cancellation. */
function asAdministrative(api: ApiName, request: object): object {
  if (api === 'change-flows') return withItems(request, (item) => ({ ...item, action: 'cancel' }))
  return { ...request, member: undefined, transaction: undefined }
}

test.each(changing)('%s produces audit events for its changes', async (api) => {
  const events = (await samplesOf(api)).flatMap(([request, response]) =>
    eventsOf(
      api,
      asAdministrative(api, request),
      withItems(response, (item) => ({
        ...item,
        error: undefined,
        isDone: true,
        isRepeated: undefined,
      })),
    ),
  )
  expect(events.length).toBeGreaterThan(0)
  for (const event of events) expect(event).toMatchObject({ isAllowed: true, by: 'no authorizer' })
})

test.each(apisOfBrokers())(
  '%s produces an audit event for a denied request and for each denied item',
  async (api) => {
    for (const [request, response] of (await samplesOf(api)).slice(0, 5)) {
      const outcome = { ok: false, ...error } as const
      expect(auditEvents({ api, request, outcome, ...caller }, undefined)).toEqual([deniedEvent])
      const expected: object[] = []
      const deniedResponse = withItems(response, (item) => {
        expected.push(deniedEvent)
        return { ...item, error }
      })
      expect(eventsOf(api, request, deniedResponse).filter(({ isAllowed }) => !isAllowed)).toEqual(
        expected,
      )
    }
  },
)

const [first, second] = [0, 1].map((index) => ({
  topic: 'orders',
  partition: partitionIndex(index),
}))
const failure = { error: { code: 'INVALID_REQUEST', message: '' } }
const offsets = {
  groupId: 'g',
  partitions: [
    { ...first, offset: 5 },
    { ...second, offset: 7 },
  ],
}
const secondOnly = { partitions: [failure, {}] }
const marker = { producerId: 9, isCommit: false, topics: [{ topic: 'orders', partitions: [0, 1] }] }
const acknowledgements = [
  { type: 'accept', first: 0, last: 3 },
  { type: 'discard', first: 4, last: 4, report: {} },
  { type: 'discard', first: 5, last: 9 },
]

test.each<[ApiName, object, object, readonly string[]]>([
  ['commit-offsets', offsets, secondOnly, ['offsets: orders-1 to 7']],
  ['commit-offsets', { ...offsets, member: {} }, secondOnly, []],
  ['commit-offsets', { ...offsets, transaction: {} }, secondOnly, []],
  [
    'delete-offsets',
    { groupId: 'g', partitions: [first, second] },
    secondOnly,
    ['offsets: orders-1 removed'],
  ],
  [
    'share-fetch',
    { groupId: 'g', partitions: [first, second].map((one) => ({ ...one, acknowledgements })) },
    { partitions: [second, { ...first, acknowledgeError: failure.error }] },
    ['cancel the job at orders-1 offset 4', 'purge orders-1 offsets 5 to 9'],
  ],
  ['elect-leaders', {}, secondOnly, ['leader election']],
  ['elect-leaders', {}, { partitions: [failure] }, []],
  [
    'leave-group',
    { members: [{ memberId: 'm' }, { memberId: '', instanceId: 'pod-1' }] },
    { members: [{}, {}] },
    ['pod-1 removed'],
  ],
  [
    'write-transaction-markers',
    { markers: [marker] },
    { failed: [{ ...first, ...failure, producerId: 9 }] },
    ['orders-1: transaction of producer 9 aborted'],
  ],
  [
    'change-scheduled',
    { partition: 0, action: 'cancel', ids: [3, 4] },
    { changes: [{ isDone: false }] },
    [],
  ],
])(
  '%s audits only the part of a request that succeeded (%#)',
  (api, request, response, details) => {
    expect(eventsOf(api, request, response).map(({ detail }) => detail)).toEqual(details)
  },
)

test('the audit of transaction markers reads each failed partition once', () => {
  const partitions = Array.from({ length: 500 }, (_, index) => index)
  let readCount = 0
  const failed = partitions.slice(1).map((partition) => ({
    producerId: 9,
    topic: 'orders',
    get partition() {
      readCount += 1
      return partition
    },
  }))
  const markers = [{ producerId: 9, isCommit: false, topics: [{ topic: 'orders', partitions }] }]
  expect(eventsOf('write-transaction-markers', { markers }, { failed })).toHaveLength(1)
  expect(readCount).toBe(failed.length)
})
