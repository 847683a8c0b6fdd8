/**
 * Tests authorization and auditing on simulated brokers, for every way to join a group and every way to auto-create a
 * topic.
 */
import { expect, test } from 'vitest'
import { type ApiName, type Apis } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { type SubtopologySpec } from '../../../src/protocol/core/api/streams-tasks.ts'
import { type Acl } from '../../../src/protocol/core/security/acl.ts'
import { consumerSubscription } from '../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { encodeVersioned } from '../../../src/protocol/kafka/core/versioned.ts'
import { type AuditRecord } from '../../../src/ports/security/audit.ts'
import { type BrokerFixture, withBrokers } from '../log/broker/broker-fixture.ts'

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'auto.create.topics.enable': 'true',
  'offsets.topic.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
}

type Send = <A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
) => Promise<Outcome<Apis[A]['response']>>

interface Secured {
  readonly fixture: BrokerFixture
  /** May read the topic `open` and only describe `pay`. May do everything with topics that begin with `own`. */
  readonly ann: Send
  /** May read all topics. */
  readonly bob: Send
  readonly lines: readonly AuditRecord[]
}

function acl(
  user: string,
  operation: Acl['operation'],
  name: string,
  more: Partial<Acl> = {},
): Acl {
  const allowed = {
    resourceType: 'topic',
    patternType: 'literal',
    host: '*',
    permission: 'allow',
  } as const
  return { ...allowed, principal: `User:${user}`, operation, name, ...more }
}

async function withAuthorizer(work: (secured: Secured) => Promise<void>): Promise<void> {
  const lines: AuditRecord[] = []
  const audit = {
    record: (line: AuditRecord) => lines.push(line),
    close: async () => Promise.resolve(),
  }
  const run = async (fixture: BrokerFixture): Promise<void> => {
    for (const name of ['open', 'pay']) await fixture.topic(name, [1])
    const acls = [
      acl('*', 'read', '*', { resourceType: 'group' }),
      acl('ann', 'read', 'open'),
      acl('ann', 'describe', 'pay'),
      acl('ann', 'all', 'own', { patternType: 'prefixed' }),
      acl('bob', 'read', '*'),
    ]
    await fixture.request(1, 'create-acls', { acls })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
    await fixture.sleep(1000)
    const as =
      (user: string): Send =>
      async (api, request) => {
        const hello = { protocolMin: 1, protocolMax: 1, clientId: `User:${user}`, features: [] }
        return fixture.request(1, api, request, { hello })
      }
    lines.length = 0
    await work({ fixture, ann: as('ann'), bob: as('bob'), lines })
  }
  await withBrokers(1, run, settings, (_, __, ports) => ({ ...ports, openAudit: () => audit }))
}

const joining = { memberId: '', memberEpoch: 0, rebalanceTimeoutMs: 60_000 }

async function joinClassic(
  send: Send,
  groupId: string,
  topic: string,
  memberId = '',
): Promise<Outcome<Apis['join-group']['response']>> {
  const metadata = encodeVersioned(consumerSubscription, 0, {
    topics: [topic],
    ownedPartitions: [],
  })
  return send('join-group', {
    groupId,
    memberId,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata }],
    isMemberIdRequired: false,
    canSkipAssignment: false,
  })
}

async function joinStreams(
  send: Send,
  groupId: string,
  reading: Partial<SubtopologySpec>,
): Promise<Outcome<object>> {
  const part = {
    id: '0',
    sourceTopics: [],
    sourcePatterns: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    changelogTopics: [],
    copartitionGroups: [],
    ...reading,
  }
  return send('streams-group-heartbeat', {
    ...joining,
    groupId,
    topology: { epoch: 0, subtopologies: [part] },
  })
}

type Join = (users: Secured, groupId: string, topic: string) => Promise<Outcome<object>>

const joinMethods: Readonly<Record<string, Join>> = {
  'a consumer': async ({ ann }, groupId, topic) =>
    ann('consumer-group-heartbeat', { ...joining, groupId, topicNames: [topic] }),
  'a share consumer': async ({ ann }, groupId, topic) =>
    ann('share-group-heartbeat', { groupId, memberId: 'm', memberEpoch: 0, topicNames: [topic] }),
  'a streams process': async ({ ann }, groupId, topic) =>
    joinStreams(ann, groupId, { sourceTopics: [topic] }),
  'a streams process with a pattern': async ({ ann }, groupId, topic) =>
    joinStreams(ann, groupId, { sourcePatterns: [`${topic}.*`] }),
  'a classic member among consumers': async ({ ann, bob }, groupId, topic) => {
    await bob('consumer-group-heartbeat', { ...joining, groupId, topicNames: [topic] })
    return joinClassic(ann, groupId, topic)
  },
  'a classic member that comes second': async ({ fixture, ann, bob }, groupId, topic) => {
    const first = await joinClassic(bob, groupId, topic)
    const second = joinClassic(ann, groupId, topic)
    await fixture.sleep(100)
    await joinClassic(bob, groupId, topic, first.ok ? first.value.memberId : '')
    return second
  },
  'a classic member that was there first': async ({ fixture, ann, bob }, groupId, topic) => {
    const first = await joinClassic(ann, groupId, topic)
    expect(first.ok).toBe(true)
    const [second, fromMs] = [joinClassic(bob, groupId, topic), fixture.nowMs()]
    await fixture.sleep(100)
    const again = await joinClassic(ann, groupId, topic, first.ok ? first.value.memberId : '')
    expect((await second).ok).toBe(true)
    expect(
      fixture.nowMs() - fromMs,
      'the other member does not wait for a denied member',
    ).toBeLessThan(1000)
    return again
  },
}

test('a member is assigned no topic that it may not read, however it joins', async () => {
  await withAuthorizer(async (users) => {
    for (const [method, join] of Object.entries(joinMethods)) {
      expect(await join(users, `${method} 1`, 'open'), method).toMatchObject({ ok: true })
      const countBefore = users.lines.length
      expect(await join(users, `${method} 2`, 'pay'), method).toMatchObject({
        code: 'TOPIC_AUTHORIZATION_FAILED',
      })
      expect(users.lines.slice(countBefore), method).toMatchObject([
        { principal: 'User:ann', isAllowed: false },
      ])
    }
  })
})

test('classic members of one user can join as in Kafka, even if they may not read a topic', async () => {
  await withAuthorizer(async ({ fixture, ann }) => {
    const first = await joinClassic(ann, 'g', 'pay')
    const second = joinClassic(ann, 'g', 'pay')
    await fixture.sleep(100)
    const again = await joinClassic(ann, 'g', 'pay', first.ok ? first.value.memberId : '')
    expect([again, await second]).toMatchObject([{ ok: true }, { ok: true }])
  })
})

test('an auto-created topic is audited once, and so is a lookup of a hidden topic', async () => {
  await withAuthorizer(async ({ fixture, ann, lines }) => {
    for (const name of ['own-1', 'own-1', 'hidden']) await ann('metadata', { topics: [name] })
    await joinStreams(ann, 'g', {
      sourceTopics: ['open'],
      changelogTopics: [{ name: 'own-2', configs: {} }],
    })
    await fixture.sleep(1000)
    const created = {
      principal: 'User:ann',
      operation: 'create',
      by: 'User:ann allow all topic own*',
    }
    expect(lines).toMatchObject([
      { ...created, request: 'metadata', resource: 'topic own-1' },
      { isAllowed: false, operation: 'describe', resource: 'topic hidden' },
      { ...created, request: 'streams-group-heartbeat', resource: 'topic own-2' },
    ])
  })
})

test('an auto-creation that is denied is audited', async () => {
  await withAuthorizer(async ({ bob, lines }) => {
    await bob('metadata', { topics: ['open', 'looked-up'], createsNothing: true })
    await bob('metadata', { topics: ['open', 'used'] })
    const rejection = { principal: 'User:bob', isAllowed: false, operation: 'create' }
    expect(lines).toMatchObject([{ ...rejection, resource: 'topic used' }])
  })
})

test('a denied auto-creation does not block the other topics in the request', async () => {
  await withAuthorizer(async ({ fixture, ann }) => {
    await fixture.request(1, 'create-acls', { acls: [acl('ann', 'describe', 'absent')] })
    await fixture.sleep(1000)
    for (const round of ['first request', 'second request']) {
      const outcome = await ann('metadata', { topics: ['absent', 'own-1', 'hidden', 'open'] })
      const results =
        outcome.ok && outcome.value.topics.map(({ name, error }) => [name, error?.code])
      expect(results, round).toEqual([
        ['absent', 'UNKNOWN_TOPIC_OR_PARTITION'],
        ['own-1', undefined],
        ['hidden', 'TOPIC_AUTHORIZATION_FAILED'],
        ['open', undefined],
      ])
    }
  })
})
