/** Tests the controller's handling of AlterPartition and ElectLeaders, and the automatic leader rebalance. */
import { expect, test } from 'vitest'
import {
  brokerEpoch,
  epoch,
  nodeId,
  partitionEpoch,
  partitionIndex,
  topicId,
} from '../../../../../src/base/id.ts'
import { type PartitionAlteration } from '../../../../../src/protocol/core/api/alter-partition.ts'
import { ControllerHarness, idOf } from '../../../../golden/controller/controller-harness.ts'

function withTopic(): ControllerHarness {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2, 3)
  harness.create('t', { assignments: [[1, 2, 3]] })
  return harness
}

function codeOf(
  harness: ControllerHarness,
  changes: Partial<PartitionAlteration>,
  from = 1,
): string {
  const { leaderEpoch, partitionEpoch: present } = harness.partition('t', 0)
  const epochOf = (id: number): number => harness.image().brokers.get(nodeId(id))?.epoch ?? 0
  const outcome = harness.request('alter-partition', {
    brokerId: nodeId(from),
    brokerEpoch: brokerEpoch(epochOf(from)),
    partitions: [
      {
        topicId: harness.image().topicIds.get('t') ?? topicId(idOf('none')),
        partition: partitionIndex(0),
        leaderEpoch,
        partitionEpoch: present,
        newIsr: [1, 2].map((id) => ({
          brokerId: nodeId(id),
          brokerEpoch: brokerEpoch(epochOf(id)),
        })),
        resigns: false,
        ...changes,
      },
    ],
  })
  return outcome.ok ? (outcome.value.partitions[0]?.error?.code ?? 'ok') : outcome.code
}

test('a partition that is listed twice in a request is changed once', () => {
  const harness = withTopic()
  const { leaderEpoch, partitionEpoch: before } = harness.partition('t', 0)
  const memberOf = (id: number): PartitionAlteration['newIsr'][number] => ({
    brokerId: nodeId(id),
    brokerEpoch: brokerEpoch(harness.image().brokers.get(nodeId(id))?.epoch ?? 0),
  })
  const partitions = [2, 3].map((other) => ({
    topicId: harness.image().topicIds.get('t') ?? topicId(idOf('none')),
    partition: partitionIndex(0),
    leaderEpoch,
    partitionEpoch: before,
    newIsr: [1, other].map(memberOf),
    resigns: false,
  }))
  const after = { isr: [1, 2], partitionEpoch: before + 1 }
  expect(harness.request('alter-partition', { ...memberOf(1), partitions })).toMatchObject({
    value: { partitions: [after, { ...after, error: { code: 'INVALID_UPDATE_VERSION' } }] },
  })
  expect(harness.partition('t', 0)).toMatchObject(after)
})

test('only the current leader with the current epochs can change the ISR', () => {
  const harness = withTopic()
  expect(codeOf(harness, {})).toBe('ok')
  expect(codeOf(harness, { partitionEpoch: partitionEpoch(0) })).toBe('INVALID_UPDATE_VERSION')
  expect(codeOf(harness, { partitionEpoch: partitionEpoch(9) })).toBe('NOT_CONTROLLER')
  expect(codeOf(harness, { leaderEpoch: epoch(9) })).toBe('NOT_CONTROLLER')
  expect(codeOf(harness, {}, 2)).toBe('INVALID_REQUEST')
  harness.fence(1)
  expect(codeOf(harness, { leaderEpoch: epoch(0) }, 2)).toBe('FENCED_LEADER_EPOCH')
})

test('an unknown topic and an unknown partition get distinct errors', () => {
  const harness = withTopic()
  expect(codeOf(harness, { topicId: topicId(idOf('none')) })).toBe('UNKNOWN_TOPIC_ID')
  expect(codeOf(harness, { partition: partitionIndex(7) })).toBe('UNKNOWN_TOPIC_OR_PARTITION')
})

test('a replica with a stale broker epoch cannot join the ISR', () => {
  const harness = withTopic()
  harness.alterIsr('t', 0, { isr: [1, 3] })
  const stale = harness.image().brokers.get(nodeId(2))?.epoch ?? brokerEpoch(0)
  harness.register(2)
  harness.heartbeat(2)
  const leader = harness.image().brokers.get(nodeId(1))?.epoch ?? brokerEpoch(0)
  const newIsr = [
    { brokerId: nodeId(1), brokerEpoch: leader },
    { brokerId: nodeId(2), brokerEpoch: stale },
  ]
  expect(codeOf(harness, { newIsr })).toBe('INELIGIBLE_REPLICA')
  expect(codeOf(harness, {})).toBe('ok')
})

test('the response carries the new partition state, and a repeated request writes nothing', () => {
  const harness = withTopic()
  expect(harness.alterIsr('t', 0, { isr: [1, 2] })).toMatchObject({
    value: { partitions: [{ leader: 1, leaderEpoch: 0, isr: [1, 2], partitionEpoch: 1 }] },
  })
  harness.alterIsr('t', 0, { isr: [1, 2] })
  expect(harness.records()).toEqual([])
})

test('a preferred election succeeds only if it is needed and the preferred replica is in the ISR', () => {
  const harness = withTopic()
  harness.register(1)
  harness.heartbeat(1)
  const elect = (topic: string): unknown =>
    harness.request('elect-leaders', { partitions: [{ topic, partition: partitionIndex(0) }] })
  const failed = (code: string): object => ({ value: { partitions: [{ error: { code } }] } })
  expect(elect('x')).toMatchObject(failed('UNKNOWN_TOPIC_OR_PARTITION'))
  expect(elect('t')).toMatchObject(failed('PREFERRED_LEADER_NOT_AVAILABLE'))
  expect(harness.request('elect-leaders', {})).toMatchObject(
    failed('PREFERRED_LEADER_NOT_AVAILABLE'),
  )
  expect(harness.request('elect-leaders', { isUnclean: true })).toMatchObject({
    value: { partitions: [] },
  })
  harness.alterIsr('t', 0, { isr: [1, 2, 3] })
  expect(elect('t')).toEqual({ ok: true, value: { partitions: [{ topic: 't', partition: 0 }] } })
  expect(harness.partition('t', 0).leader).toBe(1)
  expect(elect('t')).toMatchObject(failed('ELECTION_NOT_NEEDED'))
  expect(harness.request('elect-leaders', {})).toEqual({ ok: true, value: { partitions: [] } })
})

test('a requested unclean election gives a leaderless partition an out-of-sync leader', () => {
  const harness = withTopic()
  harness.configure({ type: 'topic', name: 't' }, 'min.insync.replicas', '1')
  harness.alterIsr('t', 0, { isr: [1] })
  for (const id of [1, 2, 3]) harness.fence(id)
  expect(harness.partition('t', 0).leader).toBeUndefined()
  const elect = () => harness.request('elect-leaders', { isUnclean: true })
  expect(elect()).toMatchObject({
    value: { partitions: [{ error: { code: 'LEADER_NOT_AVAILABLE' } }] },
  })
  harness.register(3)
  harness.heartbeat(3)
  expect(harness.partition('t', 0).leader).toBeUndefined()
  expect(elect()).toEqual({ ok: true, value: { partitions: [{ topic: 't', partition: 0 }] } })
  expect(harness.partition('t', 0).leader).toBe(3)
  expect(elect()).toEqual({ ok: true, value: { partitions: [] } })
})

test('automatic rebalance returns leadership only to a stable broker', () => {
  const harness = withTopic()
  harness.register(1)
  harness.heartbeat(1)
  harness.alterIsr('t', 0, { isr: [1, 2, 3] })
  harness.unstable.add(nodeId(1))
  expect(harness.rebalance()).toMatchObject({ value: { movedCount: 0, waitingCount: 1 } })
  harness.unstable.clear()
  expect(harness.rebalance()).toMatchObject({ value: { movedCount: 1, waitingCount: 0 } })
  expect(harness.rebalance()).toMatchObject({ value: { movedCount: 0, waitingCount: 0 } })
})
