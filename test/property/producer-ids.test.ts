/** Producer IDs, member IDs and schema IDs are never assigned twice, whatever ID a request claims to have. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Outcome } from '../../src/protocol/core/api/error-code.ts'
import {
  type InitProducerIdRequest,
  type ProducerIdentity,
} from '../../src/protocol/core/api/producer-ids.ts'
import { initProducerId } from '../../src/protocol/kafka/core/apis/transactions.ts'
import { consumerSubscription } from '../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { encodeVersioned } from '../../src/protocol/kafka/core/versioned.ts'
import { runPlan } from '../unit/protocol/kafka/core/run-plan.ts'
import { type BrokerFixture, withBrokers } from '../integration/log/broker/broker-fixture.ts'
import { startCluster } from '../integration/client/start-cluster.ts'

/** Any InitProducerId request. The numbers are small, so that claimed IDs collide with those of other producers. */
const request = fc.record({
  transactionalId: fc.constantFrom(null, null, 'first', 'second'),
  transactionTimeoutMs: fc.constant(60_000),
  producerId: fc.integer({ min: -1, max: 6 }),
  producerEpoch: fc.oneof(fc.integer({ min: -1, max: 3 }), fc.constant(32_767)),
})

test('no two callers get the same producer ID', async () => {
  await fc.assert(
    fc.property(fc.array(request, { minLength: 2, maxLength: 12 }), async (requests) => {
      await withBrokers(1, async (fixture) => {
        await fixture.request(1, 'find-coordinator', {
          type: 'transaction',
          keys: ['first', 'second'],
        })
        await fixture.sleep(1000)
        const owners = new Map<number, string>()
        for (const [index, each] of requests.entries()) {
          const none: Outcome<unknown> = { ok: false, code: 'NOT_READY', message: '' }
          const [initRequest] = runPlan(initProducerId, each, none)
          const outcome = await fixture.request(
            1,
            'init-producer-id',
            initRequest as InitProducerIdRequest,
          )
          if (!outcome.ok) continue
          const { producerId }: ProducerIdentity = outcome.value
          const caller = each.transactionalId ?? `caller ${index}`
          expect(owners.get(producerId) ?? caller).toBe(caller)
          owners.set(producerId, caller)
        }
        const withoutTransactions = requests.filter(
          ({ transactionalId }) => transactionalId === null,
        )
        const served = [...owners.values()].filter((caller) => caller.startsWith('caller'))
        expect(served).toHaveLength(withoutTransactions.length)
      })
    }),
    { numRuns: 30 },
  )
})

interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly instanceId?: string
}

type Join = (
  fixture: BrokerFixture,
  claim: MemberIdentity,
) => Promise<Outcome<{ readonly memberId: string }>>

const joining = { memberEpoch: 0, rebalanceTimeoutMs: 100 }
const classicJoin =
  (isMemberIdRequired: boolean): Join =>
  async (fixture, claim) =>
    fixture.request(1, 'join-group', {
      ...claim,
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 100,
      protocolType: 'consumer',
      protocols: [
        {
          name: 'range',
          metadata: encodeVersioned(consumerSubscription, 1, {
            topics: ['t'],
            ownedPartitions: [],
          }),
        },
      ],
      isMemberIdRequired,
      canSkipAssignment: true,
    })

/** Every way to join a group. The first three join the same group. */
const joins = {
  classic: classicJoin(false),
  'classic in two steps': classicJoin(true),
  consumer: async (fixture, claim) =>
    fixture.request(1, 'consumer-group-heartbeat', { ...claim, ...joining, topicNames: ['t'] }),
  share: async (fixture, { groupId, memberId }) =>
    fixture.request(1, 'share-group-heartbeat', {
      groupId: `share-${groupId}`,
      memberId,
      memberEpoch: 0,
      topicNames: ['t'],
    }),
  streams: async (fixture, { groupId, memberId }) =>
    fixture.request(1, 'streams-group-heartbeat', {
      ...joining,
      groupId: `streams-${groupId}`,
      memberId,
      owned: { active: [], standby: [], warmup: [] },
      topology: { epoch: 0, subtopologies: [reading] },
    }),
} satisfies Readonly<Record<string, Join>>

const reading = {
  id: '0',
  sourceTopics: ['t'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [],
  copartitionGroups: [],
}

// Under KIP-848 a member may choose its ID, so the ID in a request counts as the caller's.
test('a member gets either a fresh ID or the one that it sent, even after a restart', async () => {
  const join = fc.record({
    kind: fc.constantFrom(...Object.entries<Join>(joins)),
    names: fc.option(fc.nat(), { freq: 2 }),
    instance: fc.constantFrom({}, {}, { instanceId: 'one' }),
  })
  const settings = { 'offsets.topic.num.partitions': '1', 'group.initial.rebalance.delay.ms': '0' }
  await withBrokers(
    1,
    async (fixture) => {
      await fixture.topic('t', [1])
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
      const known = ['made up']
      for (const incarnation of [1, 2]) {
        await fixture.sleep(1000)
        const served = new Set<string>()
        for (const [index, each] of (
          await fc.sample(join, { numRuns: 100, seed: incarnation })
        ).entries()) {
          const {
            kind: [name, send],
            names,
            instance,
          } = each
          const memberId = names === null ? '' : (known.at(-1 - (names % 4)) ?? '')
          const outcome = await send(fixture, { groupId: `g${index >> 3}`, memberId, ...instance })
          if (!outcome.ok || (memberId !== '' && outcome.value.memberId === memberId)) continue
          expect(['', ...known], name).not.toContain(outcome.value.memberId)
          known.push(outcome.value.memberId)
          served.add(name)
        }
        expect([...served].sort()).toEqual(Object.keys(joins))
        if (incarnation === 2) break
        fixture.cluster.stop(fixture.node(1), 'kill')
        fixture.cluster.start(fixture.node(1))
        await fixture.until(() => fixture.isRunning(fixture.node(1)))
      }
    },
    settings,
  )
})

// The tests of `features/schemas/core` cover IDs that a request chooses, compaction, and restored logs.
test('no two schemas get the same ID, despite concurrent callers, deletions and a restart', async () => {
  await using cluster = await startCluster(1)
  const { schemas } = cluster.client().admin
  await schemas.configure({ compatibility: 'NONE' })
  const callers = [schemas, cluster.client().admin.schemas]
  const subjects = ['a', 'b', 'c']
  const registration = fc.record({
    caller: fc.constantFrom(...callers),
    subject: fc.constantFrom(...subjects),
    size: fc.integer({ min: 1, max: 20 }),
  })
  const sizesById = new Map<number, number>()
  for (const round of [1, 2, 3, 4]) {
    const sample = await fc.sample(registration, { numRuns: 12, seed: round })
    const all = sample.map(async ({ caller, subject, size }) => {
      const text = JSON.stringify({ type: 'fixed', name: 'F', size })
      const { id } = await caller.register(subject, { type: 'AVRO', text })
      expect(sizesById.get(id) ?? size).toBe(size)
      sizesById.set(id, size)
    })
    await Promise.all(all)
    for (const subject of new Set(sample.map((one) => one.subject)))
      for (const permanent of [false, true]) await schemas.delete(subject, { permanent })
    if (round !== 2) continue
    await cluster.kill(1)
    await cluster.start(1)
  }
  expect(sizesById.size).toBeGreaterThan(20)
})
