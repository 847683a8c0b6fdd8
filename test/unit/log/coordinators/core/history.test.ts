/** Tests the text of group history events, using classic groups whose assignments are in the consumer protocol. */
import { expect, test } from 'vitest'
import { type Group } from '../../../../../src/log/coordinators/core/group/group-state-machine.ts'
import { changesBetween } from '../../../../../src/log/coordinators/core/group/history.ts'
import { consumerAssignment } from '../../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { encodeVersioned } from '../../../../../src/protocol/kafka/core/versioned.ts'
import { CoordinatorFixture } from './coordinator-fixture.ts'

const { topics, rulesOf } = new CoordinatorFixture().view()

/** A classic group after a rebalance, with each member's partitions of `orders`. */
function classic(members: Readonly<Record<string, readonly number[]>>): Group {
  const timeouts = { rebalanceTimeoutMs: 60_000, sessionTimeoutMs: 10_000 }
  return {
    type: 'classic',
    id: 'g',
    protocolType: 'consumer',
    generation: 1,
    changedAtMs: 0,
    members: Object.entries(members).map(([name, partitions]) => ({
      memberId: `${name}-0123456789`,
      clientId: name,
      host: '10.0.0.1',
      ...timeouts,
      metadata: new Uint8Array(),
      assignment: encodeVersioned(consumerAssignment, 1, {
        assignedPartitions: [{ topic: 'orders', partitions }],
      }),
    })),
  }
}

test('a join is reported with the partitions that moved', () => {
  const changes = changesBetween(classic({ a: [0, 1] }), classic({ a: [0], b: [1] }), {
    topics,
    rulesOf,
    removalReason: () => undefined,
  })
  expect(changes.map(({ what }) => what)).toEqual([
    'b 01234567 joined from 10.0.0.1',
    'a 01234567 released orders-1',
    'b 01234567 reads orders-1',
  ])
})

test('a voluntary leave is distinguished from a session timeout', () => {
  const [before, after] = [classic({ a: [0], b: [1], c: [] }), classic({ c: [0, 1] })]
  const removalReason = (id: string): string | undefined =>
    id.startsWith('a-') ? 'it left' : undefined
  const [a, b] = changesBetween(before, after, { topics, rulesOf, removalReason })
  expect(a).toEqual({
    type: 'cause',
    what: 'a 01234567 (orders-0) is no longer a member',
    why: 'it left',
    redacted: { topics: ['orders'], what: 'a 01234567 is no longer a member', why: 'it left' },
  })
  expect(b?.why).toContain('its session timed out')
})
