/** The capacities of groups. Members join a simulated broker, which also expires their sessions. */
import { type Outcome } from '../../src/protocol/core/api/error-code.ts'
import { ClassicGroup } from '../../src/log/coordinators/core/group/classic/classic-group.ts'
import { type BrokerFixture, withBrokers } from '../integration/log/broker/broker-fixture.ts'
import { groupSettings } from '../unit/log/coordinators/core/coordinator-fixture.ts'
import { capacity, countOf, times } from './capacity.ts'

const groupId = 'g'
const sessionTimeoutMs = 10_000
const rebalanceTimeoutMs = 1000
export const classicJoin = {
  groupId,
  memberId: '',
  sessionTimeoutMs,
  rebalanceTimeoutMs,
  protocolType: 'connect',
  protocols: [{ name: 'any', metadata: new Uint8Array() }],
  isMemberIdRequired: false,
  canSkipAssignment: false,
}
const subtopology = {
  id: '0',
  sourceTopics: ['t'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [],
  copartitionGroups: [],
}

/** Joins with `memberEpoch` 0, and leaves with -1. */
type Send = (
  fixture: BrokerFixture,
  member: { readonly groupId: string; readonly memberId: string; readonly memberEpoch: number },
) => Promise<Outcome<object>>

const protocols: Readonly<Record<string, Send>> = {
  consumer: async (fixture, member) =>
    fixture.request(1, 'consumer-group-heartbeat', {
      ...member,
      ...(member.memberEpoch === 0 && { topicNames: ['t'], owned: [], rebalanceTimeoutMs }),
    }),
  share: async (fixture, member) =>
    fixture.request(1, 'share-group-heartbeat', { ...member, topicNames: ['t'] }),
  streams: async (fixture, member) =>
    fixture.request(1, 'streams-group-heartbeat', {
      ...member,
      ...(member.memberEpoch === 0 && {
        rebalanceTimeoutMs,
        owned: { active: [], standby: [], warmup: [] },
        topology: { epoch: 0, subtopologies: [subtopology] },
      }),
    }),
  classic: async (fixture, { memberId, memberEpoch }) =>
    memberEpoch === 0
      ? fixture.request(1, 'join-group', classicJoin)
      : fixture.request(1, 'leave-group', { groupId, members: [{ memberId }] }),
}

const members = ([protocol, send]: readonly [string, Send]) =>
  capacity({
    limits: ['group.max.size'],
    title: `members of a ${protocol} group`,
    count: 3,
    ends: ['leave', 'expiry'],
    run: async (count, use) => {
      const settings = {
        'group.max.size': String(count),
        'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
        'group.share.session.timeout.ms': String(sessionTimeoutMs),
        'group.initial.rebalance.delay.ms': '100',
        'offsets.topic.num.partitions': '1',
        'share.coordinator.state.topic.num.partitions': '1',
        'log.level': 'warn',
      }
      const work = async (fixture: BrokerFixture): Promise<void> => {
        await fixture.topic('t', [1])
        await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
        await fixture.sleep(500)
        let joined: readonly string[] = []
        let lastId = 0
        const join = async (): Promise<readonly string[]> => {
          const memberId = `m${++lastId}`
          const outcome = await send(fixture, { groupId, memberId, memberEpoch: 0 })
          if (outcome.ok) return [{ memberId, ...outcome.value }.memberId]
          if (outcome.code === 'GROUP_MAX_SIZE_REACHED') return []
          throw new Error(`${outcome.code}: ${outcome.message}`)
        }
        await use({
          add: async (added) => (joined = (await Promise.all(times(added, join))).flat()).length,
          end: {
            leave: async () => {
              for (const memberId of joined)
                await send(fixture, { groupId, memberId, memberEpoch: -1 })
            },
            expiry: async () => fixture.sleep(sessionTimeoutMs + 1000),
          },
        })
      }
      await withBrokers(1, work, settings)
    },
  })

const pendingMemberIds = capacity({
  limits: ['log/coordinators/core/group/classic/classic-members.ts#pendingCountMax'],
  title: 'member IDs that a classic group has issued',
  ends: ['expiry', 'abandonment'],
  run: async (_, use) => {
    const group = new ClassicGroup(groupId, groupSettings)
    let nowMs = 0
    let lastId = 0
    const join = (memberId: string, newMemberId: string): void => {
      const request = { ...classicJoin, memberId, isMemberIdRequired: true }
      group.join({ request, ticket: 0, clientId: 'c', host: 'h' }, newMemberId, nowMs)
    }
    await use({
      add: (count) => {
        const issued = times(count, () => `m${++lastId}`)
        for (const id of issued) join('', id)
        group.drain()
        // Eviction takes the oldest IDs first. Leaving succeeds only with an ID that is still pending.
        const probed = issued.slice(0, 2).map((memberId) => ({ memberId }))
        const { members: left } = group.leave({ groupId, members: probed }, nowMs)
        return count - countOf(left, ({ error }) => error !== undefined)
      },
      end: {
        expiry: () => {
          group.tick((nowMs += sessionTimeoutMs))
        },
        abandonment: () => undefined,
      },
    })
  },
})

export const groupCapacities = [...Object.entries(protocols).map(members), pendingMemberIds]
