/** Tests the authorization wrapper around request handlers. */
import { expect, test } from 'vitest'
import { offset, partitionIndex, topicId } from '../../../src/base/id.ts'
import { PersistentMap } from '../../../src/base/persistent-map.ts'
import { type Apis, type ApiName } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import {
  localNodePrincipal,
  type RequestContext,
} from '../../../src/protocol/core/api/request-context.ts'
import { emptyImage } from '../../../src/cluster/metadata/core/image/empty.ts'
import { type MetadataImage } from '../../../src/cluster/metadata/core/image/image.ts'
import { type Acl, aclKey } from '../../../src/protocol/core/security/acl.ts'
import { Authorizer } from '../../../src/cluster/access/core/authorizer.ts'
import { type RequestHandler } from '../../../src/ports/request-handler.ts'
import { authorized } from '../../../src/node/listeners/authorized-handler.ts'

const ids = {
  orders: topicId('AAECAwQFBgcICQoLDA0ODw'),
  bills: topicId('EBESExQVFhcYGRobHB0eHw'),
}
const baseAcl: Acl = {
  resourceType: 'topic',
  patternType: 'literal',
  name: 'orders',
  principal: 'User:ann',
  host: '*',
  operation: 'write',
  permission: 'allow',
}

class Fixture {
  readonly handled: unknown[] = []
  image: MetadataImage = emptyImage
  isReady = true
  readonly #responses: { readonly [A in ApiName]?: Apis[A]['response'] }

  constructor(responses: { readonly [A in ApiName]?: Apis[A]['response'] } = {}) {
    this.#responses = responses
    for (const [name, id] of Object.entries(ids)) {
      const { topics, topicIds } = this.image
      this.image = {
        ...this.image,
        topics: topics.set(id, { id, name, partitions: [] }),
        topicIds: topicIds.set(name, id),
      }
    }
  }

  allow(...acls: readonly Partial<Acl>[]): void {
    const full = acls.map((acl) => ({ ...baseAcl, ...acl }))
    this.image = {
      ...this.image,
      acls: full.reduce(
        (map, acl) => map.set(aclKey(acl), acl),
        PersistentMap.empty<string, Acl>(),
      ),
    }
  }

  async request<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    principal = 'User:ann',
  ): Promise<Outcome<Apis[A]['response']>> {
    const handler: RequestHandler = {
      handle: async (requested, part) => {
        this.handled.push(part)
        return Promise.resolve({ ok: true, value: this.#responses[requested] as never })
      },
    }
    const context: RequestContext = {
      principal,
      listener: 'CLIENT',
      clientId: 'test',
      peer: '10.0.0.1:99',
      deadlineAtMs: 0,
    }
    return authorized(handler, {
      isReady: () => this.isReady,
      authorizer: new Authorizer({
        image: () => this.image,
        superUsers: new Set(['User:admin', localNodePrincipal]),
        allowsIfNoAcl: false,
      }),
    }).handle(api, request, context)
  }
}

const topicPartition = (id: keyof typeof ids): object => ({
  topicId: ids[id],
  partition: partitionIndex(0),
})

test('without an authorizer, the handler is not wrapped', () => {
  const handler: RequestHandler = { handle: async () => Promise.reject(new Error('never')) }
  expect(authorized(handler, undefined)).toBe(handler)
})

test('a produce writes to the authorized partitions, and returns an error for each of the others', async () => {
  const written = { ...topicPartition('orders'), baseOffset: offset(7), logStartOffset: offset(0) }
  const fixture = new Fixture({ produce: { partitions: [written as never] } })
  fixture.allow({})
  const entries = [
    topicPartition('bills'),
    topicPartition('orders'),
    topicPartition('bills'),
  ] as never
  const outcome = await fixture.request('produce', { acks: 'all', partitions: entries })
  expect(fixture.handled).toEqual([{ acks: 'all', partitions: [topicPartition('orders')] }])
  const message =
    'User:ann lacks the permission write on the topic bills. To grant it, run: sluice acl add --principal User:ann --operation write --topic bills'
  const rejected = {
    ...topicPartition('bills'),
    error: { code: 'TOPIC_AUTHORIZATION_FAILED', message },
  }
  expect(outcome).toMatchObject({ ok: true, value: { partitions: [rejected, written, rejected] } })
})

test('a revoked permission applies to the next request', async () => {
  const fixture = new Fixture({ fetch: { partitions: [] } })
  const fetch = { waitMsMax: 0, bytesMin: 1, bytesMax: 1, isolation: 'committed' } as const
  const read = async (): Promise<unknown> =>
    fixture.request('fetch', { ...fetch, partitions: [topicPartition('orders')] as never })
  fixture.allow({ operation: 'read' })
  expect(await read()).toEqual({ ok: true, value: { partitions: [] } })
  fixture.allow()
  expect(await read()).toMatchObject({
    value: { partitions: [{ error: { code: 'TOPIC_AUTHORIZATION_FAILED' } }] },
  })
  expect(fixture.handled).toHaveLength(1)
})

test('topics that a caller may not describe are not listed', async () => {
  const topics = Object.entries(ids).map(([name, id]) => ({ name, id, partitions: [] }))
  const fixture = new Fixture({ metadata: { brokers: [], topics } as never })
  fixture.allow({})
  const names = (outcome: Outcome<Apis['metadata']['response']>): unknown =>
    outcome.ok && outcome.value.topics.map(({ name, error }) => [name, error?.code])
  expect(names(await fixture.request('metadata', { topics: 'all' }))).toEqual([
    ['orders', undefined],
  ])
  expect(names(await fixture.request('metadata', { topics: 'all' }, 'User:admin'))).toHaveLength(2)
  const named = new Fixture({ metadata: { brokers: [], topics: [topics[0]] } as never })
  named.allow({})
  expect(names(await named.request('metadata', { topics: ['bills', 'orders'] }))).toEqual([
    ['bills', 'TOPIC_AUTHORIZATION_FAILED'],
    ['orders', undefined],
  ])
})

test('inter-node APIs need a permission that only super users have', async () => {
  const fixture = new Fixture()
  fixture.allow({ resourceType: 'cluster', name: 'kafka-cluster', operation: 'alter' })
  const apis = ['vote', 'quorum-fetch', 'register-broker', 'replica-fetch', 'alter-partition']
  for (const api of apis as readonly ApiName[]) {
    expect(await fixture.request(api, {})).toMatchObject({
      code: 'CLUSTER_AUTHORIZATION_FAILED',
    })
    expect(await fixture.request(api, {}, 'User:admin')).toMatchObject({ ok: true })
  }
})

test('check-rights reports the caller’s missing permissions without calling the handler', async () => {
  const fixture = new Fixture({ 'check-rights': { results: [{}] } })
  fixture.allow({})
  const write = { operation: 'write', resourceType: 'topic', name: 'orders' } as const
  const read = { operation: 'read', resourceType: 'group', name: 'billing' } as const
  const message =
    'User:ann lacks the permission read on the group billing. To grant it, run: sluice acl add --principal User:ann --operation read --group billing'
  expect(await fixture.request('check-rights', { rights: [read, write] })).toEqual({
    ok: true,
    value: { results: [{ error: { code: 'GROUP_AUTHORIZATION_FAILED', message } }, {}] },
  })
  expect(fixture.handled).toEqual([])
  expect(await fixture.request('check-rights', { rights: [read] }, 'User:admin')).toEqual({
    ok: true,
    value: { results: [{}] },
  })
})

test('a starting node rejects all callers but super users until it has loaded the ACLs', async () => {
  const fixture = new Fixture()
  fixture.isReady = false
  expect(await fixture.request('describe-features', {})).toMatchObject({ code: 'NOT_READY' })
  expect(await fixture.request('describe-features', {}, localNodePrincipal)).toMatchObject({
    ok: true,
  })
})
