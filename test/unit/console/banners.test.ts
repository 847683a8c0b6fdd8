/** Tests that one cause gives one banner on the overview, with the findings that the doctor really produces. */
import { expect, test } from 'vitest'
import { type ClusterInfo, doctorViewOf } from '../../../src/app/doctor/check-cluster.ts'
import { bannersOf, type Health } from '../../../src/console/banners.ts'
import { type StuckDiagnosis } from '../../../src/protocol/http/core/views.ts'

interface State {
  readonly down?: readonly number[]
  readonly silent?: readonly number[]
  readonly outOfSync?: readonly number[]
  readonly hasController?: false
  readonly info?: Partial<ClusterInfo>
  readonly groups?: Health['groups']
}

const backedUp = {
  duties: [{ duty: 'backups', problems: [] }],
  restorePoint: { ageMs: 0, topicCount: 1, omittedTopicCount: 0, lacksCredentials: false },
}

/** Three nodes, with one partition on all of them and one only on broker 3. */
function healthOf(state: State): Health {
  const { down = [], silent = [], outOfSync = [], hasController = true, groups = [] } = state
  const ids = [1, 2, 3]
  const isr = ids.filter((id) => !down.includes(id) && !outOfSync.includes(id))
  const alone = down.includes(3) ? { isr: [], elr: [3] } : { leader: 3, isr: [3], elr: [] }
  const partitions = [
    { partition: 0, leaderEpoch: 1, leader: 1, replicas: ids, isr, elr: [] },
    { partition: 1, leaderEpoch: 1, replicas: [3], ...alone },
  ]
  const voters = ids.map((nodeId) => ({ nodeId, lagMs: down.includes(nodeId) ? 60_000 : 0 }))
  const info = {
    metadata: {
      brokers: ids.map((id) => ({ id, isFenced: down.includes(id) })),
      topics: [{ name: 'orders', partitions }],
    },
    quorum: hasController ? { voters } : undefined,
    directories: [],
    unresponsive: silent,
    hanging: down.length + silent.length > 0 ? undefined : [],
    superUsers: new Map(),
    health: new Map(
      ids
        .filter((id) => !down.includes(id))
        .map((id) => [id, silent.includes(id) ? 'unresponsive' : backedUp]),
    ),
    ...state.info,
  } as unknown as ClusterInfo
  return {
    findings: doctorViewOf(info).findings,
    brokers: ids.map((id) => ({ id, state: down.includes(id) ? 'fenced' : 'running' })),
    groups,
    node: { hasController, unresponsiveBrokers: silent, unreachableBrokers: silent },
  }
}

function stuck(
  group: string,
  cause: StuckDiagnosis['cause'],
  offset = 5,
): Health['groups'][number] {
  const stuck = { cause, message: cause, topic: 'orders', partition: 0, offset }
  return { group, memberCount: cause === 'no-members' ? 0 : 1, stuck }
}

const full = { directories: [{ broker: 1, path: '/data', state: 'full' }] } as const

test.each<[string, State, readonly string[]]>([
  ['nothing', {}, ['healthy']],
  [
    'inactive groups with lag',
    { groups: [stuck('a', 'no-members'), stuck('b', 'no-members')] },
    ['healthy'],
  ],
  ['a broker that was just killed', { silent: [3] }, ['outage']],
  ['a broker that is down', { down: [3] }, ['outage']],
  ['a lost quorum', { silent: [2, 3], hasController: false }, ['outage']],
  [
    'an outage that stops groups',
    { down: [3], groups: [stuck('a', 'no-leader'), stuck('b', 'no-leader')] },
    ['outage a b'],
  ],
  [
    'an outage and a bad record',
    { down: [3], groups: [stuck('a', 'record')] },
    ['outage', 'stuck a'],
  ],
  ['an outage and a full disk', { down: [3], info: full }, ['outage', 'finding']],
  ['an outage and a slow follower', { down: [3], outOfSync: [2] }, ['outage', 'finding']],
  ['a slow follower', { outOfSync: [2] }, ['finding']],
  [
    'one bad record for two groups',
    { groups: [stuck('a', 'record'), stuck('b', 'record')] },
    ['stuck a b'],
  ],
  [
    'two bad records',
    { groups: [stuck('a', 'record'), stuck('b', 'record', 6)] },
    ['stuck a', 'stuck b'],
  ],
  [
    'a long transaction that blocks groups',
    {
      info: { hanging: ['pay'] },
      groups: [stuck('a', 'transaction'), stuck('b', 'transaction', 6)],
    },
    ['finding a b'],
  ],
])('%s', (_, state, expected) => {
  const health = healthOf(state)
  // The fixture's partition with one replica always gets a note.
  const banners = bannersOf(health).filter(({ message }) => !message.includes('only one replica'))
  expect(banners.map(({ kind, groups }) => [kind, ...groups].join(' '))).toEqual(expected)
  // No finding is lost, except that the headline replaces the one about fenced brokers.
  const shown = banners.flatMap(({ message, details }) => [message, ...details])
  const failed = health.findings?.filter(({ ok, check }) => !ok && check !== 'brokers') ?? []
  expect(shown).toEqual(expect.arrayContaining(failed.map(({ message }) => message)))
})

test('without findings, an outage is still reported and the cluster is never called healthy', () => {
  expect(bannersOf({ ...healthOf({}), findings: undefined })).toEqual([])
  expect(bannersOf({ ...healthOf({ down: [2, 3] }), findings: undefined })).toMatchObject([
    { message: 'Brokers 2, 3 are down.' },
  ])
})

test('a broker that responds without its groups is not called unresponsive', () => {
  const node = { hasController: false, unresponsiveBrokers: [1, 2], unreachableBrokers: [2] }
  const [banner] = bannersOf({ ...healthOf({ down: [3] }), node })
  expect(banner?.message).toMatch(/Broker 3 is down\. Broker 2 is not responding\.$/)
  expect(banner?.details).toContain('Groups may be missing or stale.')
})
