import fc from 'fast-check'
import { expect, test } from 'vitest'
import { type ApiName } from '../../../../src/core/api/apis.ts'
import { apisOfBrokers, operationOf } from '../../../../src/core/api/operations.ts'
import { auditEvents } from '../../../../src/core/access/audit.ts'
import { arbitraries } from '../../edge/grpc/arbitraries.ts'

/** The daily work of programs: it leaves no trace. */
const everyday: readonly ApiName[] = [
  ...(['produce', 'init-producer-id', 'commit-offsets', 'replica-fetch'] as const),
  ...(['consumer-group-heartbeat', 'streams-group-heartbeat', 'heartbeat'] as const),
  ...(['share-group-heartbeat', 'share-fetch'] as const),
  ...(['claim-share-state', 'save-share-state', 'reset-share-state'] as const),
  ...(['join-group', 'sync-group', 'leave-group'] as const),
  ...(['add-partitions-to-transaction', 'add-offsets-to-transaction'] as const),
  ...(['end-transaction', 'write-transaction-markers'] as const),
]
const changing = apisOfBrokers().filter(
  (api) => operationOf(api).isRead !== true && !everyday.includes(api),
)

test.each(changing)('%s leaves a trace of everything that it changes', (api) => {
  const caller = { principal: 'User:ann', peer: '10.0.0.1:99', nameOf: () => 'orders' }
  let eventCount = 0
  fc.assert(
    fc.property(arbitraries[api].request as fc.Arbitrary<never>, (request) => {
      const done = { ok: true, value: {} as never } as const
      const events = auditEvents({ api, request, outcome: done, ...caller }, undefined)
      eventCount += events.length
      for (const event of events)
        expect(event).toMatchObject({ isAllowed: true, by: 'no authorizer' })
      const code = 'CLUSTER_AUTHORIZATION_FAILED'
      const refusal = { ok: false, code, message: 'User:ann lacks it. This grants it: x' } as const
      const refused = auditEvents({ api, request, outcome: refusal, ...caller }, undefined)
      expect(refused).toEqual([{ isAllowed: false, reason: 'User:ann lacks it' }])
    }),
    { numRuns: 20 },
  )
  expect(eventCount).toBeGreaterThan(0)
})
