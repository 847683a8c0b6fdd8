/**
 * Tests the authorization, auditing and quotas of every operation that gRPC and the Kafka protocol share, both handled
 * locally and forwarded to another broker. Requests are generated from their shapes, so a new operation or resource
 * field is covered automatically.
 */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { clusterId, nodeId, topicId } from '../../../src/base/id.ts'
import { Authorizer } from '../../../src/cluster/access/core/authorizer.ts'
import {
  type ApiName,
  apis,
  apiNames,
  apisOfBrokers,
  operationOf,
} from '../../../src/protocol/core/api/apis.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { localNodePrincipal } from '../../../src/protocol/core/api/request-context.ts'
import { type Kind } from '../../../src/protocol/core/api/shape.ts'
import { quotaResource } from '../../../src/config/client-quotas.ts'
import { emptyImage } from '../../../src/cluster/metadata/core/image/empty.ts'
import { type MetadataImage } from '../../../src/cluster/metadata/core/image/image.ts'
import { type Acl, aclKey, resourceTypes } from '../../../src/protocol/core/security/acl.ts'
import { systemClock } from '../../../src/host/system/system-clock.ts'
import { localTransport } from '../../../src/node/client/local-transport.ts'
import { NodeAudit } from '../../../src/node/security/node-audit.ts'
import { NodeCounters } from '../../../src/node/node-counters.ts'
import { NodeListeners } from '../../../src/node/listeners/node-listeners.ts'
import { type AuditRecord } from '../../../src/ports/security/audit.ts'
import { type ListenOptions, Channel } from '../../../src/ports/transport.ts'

const ids = { open: topicId('AAECAwQFBgcICQoLDA0ODw'), hidden: topicId('EBESExQVFhcYGRobHB0eHw') }
const allow = { patternType: 'literal', host: '*', operation: 'all', permission: 'allow' } as const
/** `ann` may do everything except with resources named `hidden`; `nobody` has no ACL. */
const acls = resourceTypes.flatMap((resourceType): Acl[] => [
  { ...allow, principal: 'User:ann', resourceType, name: '*' },
  { ...allow, principal: 'User:ann', resourceType, name: 'hidden', permission: 'deny' },
])
const image: MetadataImage = {
  ...emptyImage,
  acls: acls.reduce((all, acl) => all.set(aclKey(acl), acl), emptyImage.acls),
  topics: Object.entries(ids).reduce(
    (all, [name, id]) => all.set(id, { id, name, partitions: [] }),
    emptyImage.topics,
  ),
  topicIds: emptyImage.topicIds.set('open', ids.open).set('hidden', ids.hidden),
}

/** String fields that name a topic, group, transactional ID or subject. */
const resourceField =
  /(?:^|\.)(?:\w*topics?|topicNames?|groupIds?|transactionalIds?|subject|names?|keys)$/i

/** Fields whose names match `resourceField`, but which are not authorized as resources. */
const exceptions: Readonly<Record<string, string>> = {
  'register-schema schema.references.name': 'the name inside the schema',
  'look-up-schema schema.references.name': 'the name inside the schema',
  'check-schema schema.references.name': 'the name inside the schema',
  'describe-resources checks.name': 'a user, whose credentials need `alter` on the cluster',
  'get-schema subject': 'only disambiguates an ID, which every user of a topic may resolve',
  'consumer-group-heartbeat owned.topicId': 'only acknowledges an assignment',
  'join-group protocols.name': 'the name of an assignor',
  'describe-configs keys': 'configuration keys',
  'create-topics topics.name': 'create on the cluster allows any name, as in Kafka',
  'change-flows changes.part.jobs.record.topic':
    'authorized for each job by the leader of __scheduled',
  'change-flows changes.record.topic': 'authorized for each job by the leader of __scheduled',
  'change-flows changes.position.topicId': 'must be the topic of that job',
  'change-scheduled topic': 'authorized for each record by the leader of __scheduled',
  'delete-topics expectedIds.name': 'only a condition on an entry of `names`, which is authorized',
  'delete-topics expectedIds.topicId': 'only compared with the ID of that entry',
  'describe-share-offsets topics': 'the response is filtered',
  'share-fetch partitions.acknowledgements.report.job.topicId': 'only the report is dropped',
}

/** Builds a value with every field set. Resource fields are `open`, except the one at `hiddenPath`. */
function sample(kind: Kind, hiddenPath = '', path = '', found: string[] = []): unknown {
  const inner = (of: Kind, at = path): unknown => sample(of, hiddenPath, at, found)
  const name = path === hiddenPath ? 'hidden' : 'open'
  const isResource =
    kind.is === 'id' ? kind.what === 'a topic ID' : kind.is === 'text' && resourceField.test(path)
  if (isResource) found.push(path)
  if (kind.is === 'text') return path.endsWith('subject') ? `${name}-value` : name
  if (kind.is === 'id') return ids[name]
  if (kind.is === 'number') return Math.max(1, kind.min)
  if (kind.is === 'word') return kind.words[0]
  if (kind.is === 'exactly') return kind.value
  if (kind.is === 'list') return [inner(kind.of)]
  if (kind.is === 'either')
    return inner(present(kind.kinds.find(({ is }) => is === 'list') ?? kind.kinds[0], 'a kind'))
  if (kind.is === 'shape')
    return Object.fromEntries(
      // A schema with an explicit ID is an import, which needs only `alter` on the cluster.
      Object.entries(kind.fields)
        .filter(([key, of]) => key !== 'id' || !('isOptional' in of))
        .map(([key, of]) => [key, inner(of, path === '' ? key : `${path}.${key}`)]),
    )
  const bytes = new Uint8Array(1000)
  const leaves = {
    dictionary: {},
    flag: false,
    real: 1,
    bytes,
    'own-bytes': bytes,
    records: [bytes],
  }
  return (leaves as Readonly<Record<string, unknown>>)[kind.is]
}

const paths = ['local', 'forwarded'] as const

/** Builds a broker's real listeners in front of handlers that record the requests that reach them. */
async function broker(current = image): Promise<{
  readonly send: (
    path: (typeof paths)[number],
    principal: string,
    api: ApiName,
    request: unknown,
  ) => Promise<string>
  readonly handled: string[]
  readonly records: AuditRecord[]
  readonly sleepsMs: number[]
}> {
  const [handled, records, sleepsMs]: [string[], AuditRecord[], number[]] = [[], [], []]
  const real = systemClock()
  const clock: typeof real = {
    ...real,
    after: (ms, callback) => {
      sleepsMs.push(ms)
      return real.after(0, callback)
    },
  }
  const handle = async (api: ApiName, request: unknown): Promise<never> => {
    handled.push(JSON.stringify(request))
    return Promise.resolve({ ok: true, value: sample(apis[api].response) } as never)
  }
  const opened: ListenOptions[] = []
  const ports = {
    clock,
    telemetry: { log: () => undefined },
    openAudit: () => ({ record: (line: AuditRecord) => records.push(line) }),
    listeners: { listen: async (listen: ListenOptions) => Promise.resolve(opened.push(listen)) },
  } as never
  const superUsers = new Set([localNodePrincipal])
  const authorizer = new Authorizer({ image: () => current, superUsers, allowsIfNoAcl: false })
  const authorization = { authorizer, isReady: () => true }
  const part = (): never => ({ handle, hasStarted: () => true }) as never
  const defaults = parseSettings([])
  if (!defaults.ok) throw new Error(defaults.message)
  const listeners = new NodeListeners({
    ports,
    settings: defaults.settings,
    identity: { nodeId: nodeId(1), clusterId: clusterId(ids.open) },
    images: { current: () => current } as never,
    security: { authorization, authenticatorOf: () => undefined },
    audit: new NodeAudit(ports, nodeId(1), authorization, () => false),
    counters: new NodeCounters(clock),
    targets: { broker: part, controller: part, quorum: part, isCaughtUp: () => true },
  })
  for (const [listener, role] of [
    ['CLIENT', 'broker'],
    ['CONTROLLER', 'controller'],
  ] as const)
    await listeners.open({ endpoint: { listener, host: '', port: 0 }, role, protocol: 'PLAINTEXT' })
  const idle = { peer: () => undefined, close: async () => Promise.resolve() }
  const transport = { connect: () => Channel.from(idle, handle) } as never
  return {
    handled,
    records,
    sleepsMs,
    send: async (path, principal, api, request) => {
      const listen = present(opened[apisOfBrokers().includes(api) ? 0 : 1], 'a listener')
      const host = path === 'local' ? 'this node' : 'another broker'
      const channel = localTransport(listen, { transport, clock }).connect({ host } as never)
      const caller = { principal, clientId: 'test', peer: '10.0.0.1:99' }
      const outcome = await channel.request(api, request as never, { timeoutMs: 60_000, caller })
      return JSON.stringify(outcome)
    },
  }
}

/** These APIs list resources, and return only those that the caller may describe. */
const filtered: readonly ApiName[] = ['list-groups', 'list-transactions', 'list-tables']

test.each(paths)('without an ACL every %s operation is denied and audited', async (path) => {
  const wrong: string[] = []
  for (const api of apiNames.filter((name) => name !== 'describe-features')) {
    const { send, records } = await broker()
    const response = await send(path, 'User:nobody', api, sample(apis[api].request))
    const isAudited = records.length > 0 && records.every(({ isAllowed }) => !isAllowed)
    const isDenied = response.includes('AUTHORIZATION_FAILED') && isAudited
    if (filtered.includes(api) ? response.includes('open') : !isDenied) wrong.push(api)
  }
  expect(wrong).toEqual([])
})

/** Cluster operations may name topics too, but need only their cluster ACL, as in Kafka. */
function isOnCluster(api: ApiName): boolean {
  const resources = new Set<string>()
  const access = {
    denial: (_: string, { type }: { readonly type: string }) => void resources.add(type),
    isScheduledTopic: () => false,
    denialByTopicId: () => void resources.add('topic'),
    mayOnAny: () => true,
    mayCreate: () => false,
    denialToCreate: () => undefined,
  }
  const decision = operationOf(api).permission(access as never, sample(apis[api].request) as never)
  return decision === undefined && resources.size === 1 && resources.has('cluster')
}

test.each(paths)('every resource that a %s request names is authorized', async (path) => {
  const wrong: string[] = []
  let count = 0
  for (const api of apiNames.filter((name) => name.includes('schema') || !isOnCluster(name))) {
    const fields: string[] = []
    const allowed = sample(apis[api].request, '', '', fields)
    expect(await (await broker()).send(path, 'User:ann', api, allowed), api).not.toContain('AUTHOR')
    for (const field of fields.filter((each) => !(`${api} ${each}` in exceptions))) {
      const { send, handled, records } = await broker()
      const response = await send(path, 'User:ann', api, sample(apis[api].request, field))
      const hasPassed = handled.some((one) => one.includes('hidden') || one.includes(ids.hidden))
      const isAudited = records.some(
        (one) => !one.isAllowed && String(one.resource).endsWith(' hidden'),
      )
      if (hasPassed || !response.includes('AUTHORIZATION_FAILED') || !isAudited)
        wrong.push(`${api} ${field}`)
      count += 1
    }
  }
  expect(wrong).toEqual([])
  expect(count).toBeGreaterThan(50)
})

test('a report about a job of a topic that the caller may not read is dropped', () => {
  const superUsers = new Set<string>()
  const authorizer = new Authorizer({ image: () => image, superUsers, allowsIfNoAcl: false })
  const access = present(authorizer.accessOf('User:ann', '10.0.0.1:99'), 'the ACLs of a user')
  const field = 'partitions.acknowledgements.report.job.topicId'
  const request = sample(apis['share-fetch'].request, field) as never
  const decision = operationOf('share-fetch').permission(access, request)
  expect(decision).toHaveProperty('request.partitions.0.acknowledgements.0.type', 'accept')
  expect(decision).not.toHaveProperty('request.partitions.0.acknowledgements.0.report')
})

test('a streams group does not show the topics of its topology to a caller who may not describe them', () => {
  const superUsers = new Set<string>()
  const authorizer = new Authorizer({ image: () => image, superUsers, allowsIfNoAcl: false })
  const access = present(authorizer.accessOf('User:ann', '10.0.0.1:99'), 'the ACLs of a user')
  const decision = operationOf('describe-groups').permission(access, { groupIds: ['open'] })
  const { response } = apis['describe-groups']
  const { groups } = sample(response, 'groups.topology.subtopologies.sourceTopics') as never
  const streams = { groups: [{ ...(groups[0] as object), type: 'streams' }] } as never
  const shown = decision !== undefined && 'complete' in decision && decision.complete(streams)
  expect(shown).toMatchObject({ groups: [{ error: { code: 'TOPIC_AUTHORIZATION_FAILED' } }] })
  expect(shown).not.toHaveProperty('groups.0.topology')
})

test.each(
  paths.flatMap((path) => [
    [path, 'produce', 'producer_byte_rate'] as const,
    [path, 'fetch', 'consumer_byte_rate'] as const,
    [path, 'share-fetch', 'consumer_byte_rate'] as const,
  ]),
)('a %s %s is throttled by %s, unless the node itself sends it', async (path, api, quota) => {
  const everyUser = quotaResource({ type: 'user', name: '' })
  const quotas = image.quotas.set(everyUser, { [quota]: '100' })
  const { send, sleepsMs } = await broker({ ...image, quotas })
  await send(path, localNodePrincipal, api, sample(apis[api].request))
  expect(sleepsMs).toEqual([])
  await send(path, 'User:ann', api, sample(apis[api].request))
  expect(Math.max(...sleepsMs)).toBeGreaterThan(5000)
})
