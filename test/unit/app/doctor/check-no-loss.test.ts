/** Tests `sluice doctor --no-loss`, which looks for settings and states in which a topic or group can lose records. */
import { expect, test } from 'vitest'
import { checkNoLoss, type NoLossInfo } from '../../../../src/app/doctor/check-no-loss.ts'

const dayMs = 24 * 3_600_000

const settings = {
  'min.insync.replicas': '-1',
  'unclean.leader.election.enable': 'false',
  flush: 'ack',
  'cleanup.policy': 'delete',
  'retention.ms': String(7 * dayMs),
  'retention.bytes': '-1',
}

const read = { partition: 0, start: 100, end: 200, committed: 190, recentOffset: 150 }

const group = {
  name: 'billing',
  partitions: [read],
  offsetsReplicaCount: 3,
  offsetsRetentionMs: Infinity,
}

const safe: NoLossInfo = {
  topic: 'orders',
  replicaCount: 3,
  outOfSync: [],
  brokersOutOfSync: [],
  config: new Map(Object.entries(settings)),
  group,
}

const withSetting = (key: string, value: string): NoLossInfo => {
  return { ...safe, config: new Map(Object.entries({ ...settings, [key]: value })) }
}

const withGroup = (changes: Partial<NonNullable<NoLossInfo['group']>>): NoLossInfo => {
  return { ...safe, group: { ...group, ...changes } }
}

test('the defaults of a three-node cluster pass', () => {
  expect(checkNoLoss(safe).filter(({ isOk }) => !isOk)).toEqual([])
})

test('the unlimited retention of a Kafka client passes', () => {
  const findings = checkNoLoss(withSetting('retention.bytes', String(Number.MAX_SAFE_INTEGER)))
  expect(findings.filter(({ isOk }) => !isOk)).toEqual([])
})

test.each<[string, NoLossInfo, string, RegExp]>([
  [
    'a replication factor of 2',
    { ...withSetting('min.insync.replicas', '2'), replicaCount: 2 },
    'replication-factor',
    /only 2 replicas. To add replicas: sluice topic alter \w+ --replication-factor 3/,
  ],
  [
    'an out-of-sync replica',
    { ...safe, outOfSync: [1, 4], brokersOutOfSync: [3] },
    'in-sync',
    /orders-1,4 are out of sync: start broker 3 /,
  ],
  [
    'a minimum ISR of 1',
    withSetting('min.insync.replicas', '1'),
    'min.insync.replicas',
    /sluice config set topic orders min\.insync\.replicas=2$/,
  ],
  [
    'unclean leader election',
    withSetting('unclean.leader.election.enable', 'true'),
    'unclean.leader.election.enable',
    /enable=false$/,
  ],
  ['interval flushing', withSetting('flush', 'interval'), 'flush', /flush=ack$/],
  [
    'size-based retention',
    withSetting('retention.bytes', '1000'),
    'retention.bytes',
    /more than 1000 bytes loses its oldest records.*retention\.bytes=-1$/,
  ],
  [
    'a group that is falling behind retention',
    withGroup({ partitions: [{ ...read, committed: 120 }] }),
    'retention.ms',
    /more than half of the retention time \(7 days\) on orders-0/,
  ],
  [
    'a group that has missed records',
    withGroup({ partitions: [{ ...read, committed: 50 }] }),
    'retention.ms',
    /missed records of orders-0/,
  ],
  [
    'a partition without a commit',
    withGroup({ partitions: [{ partition: 2, start: 0, end: 9, recentOffset: 0 }] }),
    'auto.offset.reset',
    /no committed offset for orders-2.*from: 'earliest'/,
  ],
  [
    'offset retention shorter than record retention',
    withGroup({ offsetsRetentionMs: dayMs }),
    'offsets.retention.minutes',
    /after 24 hours of inactivity.*remove offsets\.retention\.minutes/,
  ],
  [
    'an unreplicated offsets topic',
    withGroup({ offsetsReplicaCount: 1 }),
    'offsets.topic.replication.factor',
    /only 1 replica: start more brokers/,
  ],
])('%s fails exactly one check, which says what to change', (_, state, check, expected) => {
  const failed = checkNoLoss(state).filter(({ isOk }) => !isOk)
  expect(failed).toEqual([
    { isOk: false, check, message: expect.stringMatching(expected) as unknown },
  ])
})
