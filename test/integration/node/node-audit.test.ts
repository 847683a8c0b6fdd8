/** Tests which requests, denials and failed authentications a node writes to the audit log. */
import { expect, test } from 'vitest'
import { brokerEpoch, incarnationId, nodeId } from '../../../src/base/id.ts'
import { Authorizer } from '../../../src/cluster/access/core/authorizer.ts'
import { Suggestions } from '../../../src/cluster/access/core/suggestions.ts'
import { type RequestContext } from '../../../src/protocol/core/api/request-context.ts'
import { emptyImage } from '../../../src/cluster/metadata/core/image/empty.ts'
import { type Acl } from '../../../src/protocol/core/security/acl.ts'
import { unknownTopic } from '../../../src/protocol/kafka/core/apis/partition-mapping.ts'
import { noTopicId } from '../../../src/protocol/kafka/core/apis/plan.ts'
import { systemClock } from '../../../src/host/system/system-clock.ts'
import {
  authorized,
  type AuthorizationState,
  topicsVisibleTo,
} from '../../../src/node/listeners/authorized-handler.ts'
import { NodeAudit } from '../../../src/node/security/node-audit.ts'
import { type RequestHandler } from '../../../src/ports/request-handler.ts'

const broker = {
  brokerId: nodeId(2),
  brokerEpoch: brokerEpoch(1),
  incarnationId: incarnationId('AAECAwQFBgcICQoLDA0ODw'),
  directoryIds: [],
}
const caller = {
  principal: 'User:ann',
  listener: 'CONTROLLER',
  clientId: 'c',
  peer: '10.0.0.1:99',
  deadlineAtMs: 0,
}

/**
 * Sets up a controller-only node on which only User:node has any permission. Its audit entries go to the process log.
 */
function controller(): {
  readonly audit: NodeAudit
  readonly authority: AuthorizationState
  readonly handler: RequestHandler
  readonly lines: unknown[]
} {
  const lines: unknown[] = []
  const superUsers = new Set(['User:node'])
  const authorizer = new Authorizer({ image: () => emptyImage, superUsers, allowsIfNoAcl: false })
  const authorization = { authorizer, isReady: () => true }
  const audit = new NodeAudit(
    {
      clock: { ...systemClock(), wallMs: () => 0 },
      telemetry: { log: (_level, _event, fields) => lines.push(fields?.['line']) },
      openAudit: () => expect.unreachable('a controller opens no topic'),
    },
    nodeId(1),
    authorization,
    () => false,
  )
  const done: RequestHandler = {
    handle: async () => Promise.resolve({ ok: true, value: {} as never }),
  }
  return {
    audit,
    authority: authorization,
    lines,
    handler: audit.wrap(authorized(done, authorization)),
  }
}

test.each<[string, Partial<RequestContext>, readonly boolean[]]>([
  ['a user', {}, [false]],
  ['a user who poses as a broker', { broker }, [false]],
  ['a super user', { principal: 'User:node' }, [true]],
  ['a broker, which has already audited it', { principal: 'User:node', broker }, []],
])('audits a change requested by %s as expected', async (_who, context, areAllowed) => {
  const { handler, lines } = controller()
  await handler.handle('unregister-broker', { brokerId: nodeId(3) }, { ...caller, ...context })
  expect(lines).toMatchObject(areAllowed.map((isAllowed) => ({ isAllowed, host: caller.peer })))
})

test('a Kafka request for a missing topic without permission is audited, although no handler sees it', () => {
  const { audit, authority: authorization, lines } = controller()
  const none = { idOf: () => undefined, nameOf: () => undefined }
  const names = topicsVisibleTo(none, authorization, audit.lookupDenied)(caller)
  expect(unknownTopic(names, { name: 'pay', topicId: noTopicId }).code).toBe(
    'TOPIC_AUTHORIZATION_FAILED',
  )
  expect(lines).toMatchObject([{ isAllowed: false, host: caller.peer, resource: 'topic pay' }])
})

test('a flood of anonymous HTTP denials is rate-limited, and the next entry counts the skipped ones', () => {
  const { audit, lines } = controller()
  const denial = { route: 'GET /subjects', reason: 'no credentials' }
  for (let count = 0; count < 50_000; count++)
    audit.httpDenied({ ...caller, principal: 'User:ANONYMOUS' }, denial)
  audit.httpDenied(caller, denial)
  expect(lines.length).toBeGreaterThan(1000)
  expect(lines.length).toBeLessThan(5000)
  expect(lines.at(-1)).toMatchObject({ request: 'http', principal: 'User:ann', isAllowed: false })
  expect(JSON.stringify(lines)).toMatch(/\(\d+ earlier denials not recorded\)/)
})

test('a failed authentication is audited', async () => {
  const { audit, lines } = controller()
  const wrong = { ok: false, code: 'SASL_AUTHENTICATION_FAILED', message: 'wrong' } as const
  const begin = () => ({ evaluate: async () => Promise.resolve(wrong) })
  const login = audit
    .wrapAuthenticator({ mechanisms: ['PLAIN'], begin })
    ?.begin('PLAIN', caller.peer)
  expect(await login?.evaluate(new Uint8Array())).toBe(wrong)
  expect(lines).toMatchObject([
    { request: 'login', host: caller.peer, isAllowed: false, reason: 'wrong' },
  ])
})

test('denials yield one single-line suggestion for each ACL that is still missing', async () => {
  const { handler, lines } = controller()
  const groupIds = ['readers', "it's; mine", 'readers', 'granted', 'denied', '*', 'two\nlines']
  await handler.handle('delete-groups', { groupIds }, caller)
  await handler.handle('abort-transaction', { transactionalId: 'pay' }, caller)
  await handler.handle('unregister-broker', { brokerId: nodeId(3) }, caller)
  await handler.handle('delete-groups', { groupIds }, { ...caller, principal: 'User:bob' })
  const entry = {
    resourceType: 'group',
    patternType: 'literal',
    principal: 'User:ann',
    host: '*',
    operation: 'delete',
  } as const
  const acls: readonly Acl[] = [
    { ...entry, name: 'granted', permission: 'allow' },
    { ...entry, name: 'denied', permission: 'deny' },
  ]
  const suggestions = new Suggestions(acls, 'User:ann')
  for (const line of [
    '',
    'null',
    '{"isAllowed":false}',
    ...lines.map((each) => JSON.stringify(each)),
  ])
    suggestions.add(line)
  const start = 'sluice acl add --principal User:ann --operation'
  expect(suggestions.all()).toMatchObject([
    { command: `${start} alter --cluster` },
    { command: `${start} delete --group 'it'\\''s; mine'` },
    { command: `${start} delete --group denied`, isDenied: true },
    { command: `${start} delete --group readers`, isDenied: false, refusalCount: 2 },
    { command: `${start} write --transactional-id pay` },
  ])
})
