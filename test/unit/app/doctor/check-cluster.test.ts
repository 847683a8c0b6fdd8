/** Tests the cluster health findings of `sluice doctor`. */
import { expect, test } from 'vitest'
import { checkCluster, type ClusterInfo } from '../../../../src/app/doctor/check-cluster.ts'
import {
  brokerEpoch,
  epoch,
  nodeId,
  partitionEpoch,
  partitionIndex,
} from '../../../../src/base/id.ts'

type Brokers = ClusterInfo['metadata']['brokers']
type Partition = ClusterInfo['metadata']['topics'][number]['partitions'][number]

const all = [1, 2, 3].map(nodeId)

function partition(index: number, change: Partial<Partition> = {}): Partition {
  return {
    partition: partitionIndex(index),
    leader: nodeId(1),
    leaderEpoch: epoch(0),
    partitionEpoch: partitionEpoch(0),
    replicas: all,
    isr: all,
    elr: [],
    ...change,
  }
}

function brokers(...fenced: readonly number[]): Brokers {
  return all.map((id) => ({
    id,
    epoch: brokerEpoch(1),
    endpoints: [],
    inControlledShutdown: false,
    isFenced: fenced.includes(id),
  }))
}

function cluster(
  partitions: readonly Partition[],
  changes: Partial<ClusterInfo> = {},
): ClusterInfo {
  return {
    metadata: { brokers: brokers(), topics: [{ name: 'orders', partitions }] },
    quorum: { voters: [] },
    directories: [{ broker: 1, path: '/data', state: 'online' }],
    unresponsive: [],
    hanging: [],
    health: new Map([[1, { duties: [] }]]),
    superUsers: new Map([[1, 'User:admin']]),
    ...changes,
  }
}

test('a healthy cluster passes every check', () => {
  const found = checkCluster(cluster([partition(0)]))
  expect(found.map(({ check, isOk }) => isOk && check)).toEqual([
    'brokers',
    'controller',
    'leaders',
    'replicas',
    'disks',
    'transactions',
    'backups',
  ])
})

test('a super user that no principal can match is reported once, with the affected brokers', () => {
  const settings = ['User:admin;User:*', 'User:admin', 'User:*']
  const superUsers = new Map(settings.map((setting, index) => [index + 1, setting]))
  const failed = checkCluster(cluster([], { superUsers })).filter(({ isOk }) => !isOk)
  expect(failed.map(({ message }) => message)).toEqual([
    expect.stringMatching(/^No principal can match User:\* in super.users.* on broker 1, 3.$/),
  ])
})

test('two replicas on one host are reported, unless one is being removed', () => {
  const shared = brokers().map((one) => (one.id === 3 ? { ...one, machine: nodeId(2) } : one))
  const partitions = [partition(0), partition(1, { removingReplicas: [nodeId(3)] })]
  const metadata = { brokers: shared, topics: [{ name: 'orders', partitions }] }
  const failed = checkCluster(cluster([], { metadata })).filter(({ isOk }) => !isOk)
  expect(failed.map(({ message }) => message)).toEqual([
    expect.stringMatching(/^Two replicas of orders-0 are on the same host.*sluice reassign apply$/),
  ])
})

test('without an active controller, no check that depends on metadata passes', () => {
  const found = checkCluster(cluster([partition(0)], { quorum: undefined }))
  const passed = found
    .filter(({ isOk, isNote }) => isOk && isNote !== true)
    .map(({ check }) => check)
  expect(passed).toEqual(['disks', 'transactions'])
  expect(found[1]?.message).toMatch(/^No controller is active/)
  expect(found[0]?.message).toMatch(
    /^Unknown while no controller is active\. .*: All 3 brokers are up\.$/,
  )
})

const healthy = cluster([partition(0)])

test.each<[string, ClusterInfo, RegExp]>([
  [
    'a broker that is down',
    { ...healthy, metadata: { ...healthy.metadata, brokers: brokers(2) } },
    /Broker 2 is fenced: start it if it is down, or see why: sluice why broker 2$/,
  ],
  [
    'a replica out of sync',
    cluster([partition(0), partition(1, { isr: [nodeId(1)] })]),
    /^Replicas of orders-1 are out of sync/,
  ],
  [
    'a full disk',
    { ...healthy, directories: [{ broker: 3, path: '/data', state: 'full' }] },
    /^\/data of broker 3 is full: free disk space/,
  ],
  [
    'a broker that is unreachable from this host',
    { ...healthy, directories: [], unresponsive: [2] },
    /^Broker 2 is up but does not respond to this host, .*: sluice doctor connect$/,
  ],
  [
    'a hanging transaction',
    { ...healthy, hanging: ['transfers'] },
    /sluice transaction abort transfers$/,
  ],
])('%s fails exactly one check, with advice', (_, state, expected) => {
  const failed = checkCluster(state).filter(({ isOk }) => !isOk)
  expect(failed.map(({ message }) => message)).toEqual([expect.stringMatching(expected)])
})

test('a timeout is not reported as a lost quorum', () => {
  const found = checkCluster({ ...healthy, quorum: undefined, quorumFailure: 'no response' })
  expect(found.filter(({ isOk }) => !isOk).map(({ message }) => message)).toEqual([
    expect.stringMatching(/^The state of the quorum is unknown/),
  ])
})

test.each([
  [[], true],
  [[3], false],
])('with brokers %j down, a replica that is being added passes: %s', (fenced, isOk) => {
  const info = cluster([partition(0, { isr: all.slice(0, 2), addingReplicas: [nodeId(3)] })])
  const found = checkCluster({
    ...info,
    metadata: { ...info.metadata, brokers: brokers(...fenced) },
  })
  expect(found.find(({ check }) => check === 'replicas')).toMatchObject({ isOk })
})

test.each([
  [0, false],
  [13_000, false],
  [15 * 86_400_000, true],
])('a certificate with %i ms left passes: %s', (remainingMs, isOk) => {
  const certificate = { listener: 'CLIENT', store: 'keystore', remainingMs }
  const found = checkCluster({ ...healthy, health: new Map([[1, { duties: [], certificate }]]) })
  expect(found.find(({ check }) => check === 'certificates')).toMatchObject({ isOk })
})

test.each([
  ['operator', [], true, /^Broker 3 is demoted, so it replicates outside the ISR/],
  ['slow-disk', [], false, /remove the cause for which broker 3 is demoted\.$/],
  ['operator', [3], false, /check whether broker 3 is down/],
])('the replicas of a broker demoted as %s, with %j down', (cause, fenced, isOk, message) => {
  const demoted = brokers(...fenced).map((one) =>
    one.id === 3 ? { ...one, demotion: { cause, detail: '' } } : one,
  )
  const topics = [{ name: 'orders', partitions: [partition(0, { isr: all.slice(0, 2) })] }]
  const found = checkCluster(cluster([], { metadata: { brokers: demoted, topics } }))
  expect(found.find(({ check }) => check === 'replicas')).toMatchObject({
    isOk,
    message: expect.stringMatching(message) as unknown,
  })
})
