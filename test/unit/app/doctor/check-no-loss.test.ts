import { expect, test } from 'vitest'
import { checkNoLoss, type NoLossFacts } from '../../../../src/app/doctor/check-no-loss.ts'

const dayMs = 24 * 3_600_000

const settings = {
  'min.insync.replicas': '-1',
  'unclean.leader.election.enable': 'false',
  flush: 'ack',
  'cleanup.policy': 'delete',
  'retention.ms': String(7 * dayMs),
  'retention.bytes': '-1',
}

const read = { partition: 0, start: 100, end: 200, committed: 190, youngFrom: 150 }

const group = {
  name: 'billing',
  partitions: [read],
  offsetsReplicaCount: 3,
  offsetsRetentionMs: 7 * dayMs,
}

const sound: NoLossFacts = {
  topic: 'orders',
  replicaCount: 3,
  outOfSync: [],
  brokersOutOfSync: [],
  config: new Map(Object.entries(settings)),
  group,
}

const withSetting = (key: string, value: string): NoLossFacts => {
  return { ...sound, config: new Map(Object.entries({ ...settings, [key]: value })) }
}

const withGroup = (changes: Partial<NonNullable<NoLossFacts['group']>>): NoLossFacts => {
  return { ...sound, group: { ...group, ...changes } }
}

test('the defaults of a cluster of three lose nothing', () => {
  expect(checkNoLoss(sound).filter(({ isOk }) => !isOk)).toEqual([])
})

test.each<[string, NoLossFacts, string, RegExp]>([
  [
    'a second copy alone',
    { ...withSetting('min.insync.replicas', '2'), replicaCount: 2 },
    'replication-factor',
    /only 2 replicas: recreate it with --replication-factor 3/,
  ],
  [
    'a replica that is away',
    { ...sound, outOfSync: [1, 4], brokersOutOfSync: [3] },
    'in-sync',
    /orders-1,4 are out of sync: start broker 3 /,
  ],
  [
    'an acknowledgement of one broker',
    withSetting('min.insync.replicas', '1'),
    'min.insync.replicas',
    /sluice config set topic orders min\.insync\.replicas=2$/,
  ],
  [
    'unclean elections',
    withSetting('unclean.leader.election.enable', 'true'),
    'unclean.leader.election.enable',
    /enable=false$/,
  ],
  ['a late sync', withSetting('flush', 'interval'), 'flush', /flush=ack$/],
  [
    'a limit of size',
    withSetting('retention.bytes', '1000'),
    'retention.bytes',
    /more than 1000 bytes loses its oldest records.*retention\.bytes=-1$/,
  ],
  [
    'a group that is too slow',
    withGroup({ partitions: [{ ...read, committed: 120 }] }),
    'retention.ms',
    /more than half of the retention time \(7 days\) on orders-0/,
  ],
  [
    'a group that was too slow',
    withGroup({ partitions: [{ ...read, committed: 50 }] }),
    'retention.ms',
    /missed records of orders-0/,
  ],
  [
    'a partition without a commit',
    withGroup({ partitions: [{ partition: 2, start: 0, end: 9, youngFrom: 0 }] }),
    'auto.offset.reset',
    /no committed offset for orders-2.*from: 'earliest'/,
  ],
  [
    'offsets that are forgotten before the records',
    withGroup({ offsetsRetentionMs: dayMs }),
    'offsets.retention.minutes',
    /after 24 hours of inactivity.*offsets\.retention\.minutes=10080/,
  ],
  [
    'offsets on one broker',
    withGroup({ offsetsReplicaCount: 1 }),
    'offsets.topic.replication.factor',
    /only 1 replica: start more brokers/,
  ],
])('%s is the one line that fails, and says what to change', (_, facts, check, says) => {
  const failed = checkNoLoss(facts).filter(({ isOk }) => !isOk)
  expect(failed).toEqual([{ isOk: false, check, message: expect.stringMatching(says) as unknown }])
})
