/**
 * Tests that a leader that cannot commit does not lead while another replica can, whatever else is demoted or down. Each
 * standing fault is paired with each fault that stops a broker's commits.
 */
import { expect, test } from 'vitest'
import { nodeId, type TopicId } from '../../../../src/base/id.ts'
import { type BrokerFixture, withBrokers } from './broker-fixture.ts'
import { sample } from '../../../sample.ts'

const settings = {
  'broker.demotion.enable': 'true',
  'broker.session.timeout.ms': '9000',
  'broker.demotion.recovery.ms': '600000',
  'replica.lag.time.max.ms': '30000',
}
const failoverMsMax = 15_000

type Fault = (fixture: BrokerFixture, id: number) => void

const hang =
  (prefix: string, ms = 600_000): Fault =>
  (fixture, id) => {
    const endAtMs = fixture.nowMs() + ms
    fixture.node(id).machine.disk.extraLatencyMs = (_, path) =>
      path.startsWith(prefix) ? Math.max(0, endAtMs - fixture.nowMs()) : 0
  }

const stoppingFaults: Readonly<Record<string, Fault>> = {
  'a hung log directory': hang('/data'),
  'hung directories': hang('/'),
  'a disk below its reserve': (fixture, id) => {
    const { disk } = fixture.node(id).machine
    disk.capacityBytes = disk.usedBytes() + 512 * 2 ** 20
  },
  'a full disk': (fixture, id) => {
    fixture.node(id).machine.disk.capacityBytes = 0
  },
}

function causeOf(fixture: BrokerFixture, id: number): string | undefined {
  const { cluster } = fixture
  const images = cluster.nodes.flatMap((node) => cluster.partsOf(node)?.metadata.current() ?? [])
  const [newest] = images.sort((left, right) => right.offset - left.offset)
  return newest.brokers.get(nodeId(id))?.demotion?.cause
}

/** Applies a fault under load, and waits for the demotion that it causes. */
async function degrade(fixture: BrokerFixture, id: number, fault: Fault): Promise<void> {
  const topicId = await fixture.topic(`load-${id}`, [id])
  fault(fixture, id)
  while (causeOf(fixture, id) === undefined) {
    await fixture.produce(id, topicId, { timeoutMs: 500 })
    await fixture.sleep(100)
  }
}

async function order(fixture: BrokerFixture, id: number, isDemoted = true): Promise<void> {
  const outcome = await fixture.request(id, 'demote-broker', { brokerId: nodeId(id), isDemoted })
  expect(outcome).toMatchObject({ ok: true })
}

/** After each of these, the broker can still commit. */
const standingFaults: Readonly<
  Record<string, (fixture: BrokerFixture, id: number) => Promise<void>>
> = {
  'demoted by an operator': order,
  'demoted for a slow disk': async (fixture, id) =>
    degrade(fixture, id, () => {
      fixture.node(id).machine.disk.extraLatencyMs = (operation) => (operation === 'sync' ? 100 : 0)
    }),
  'waiting out its delay after a hung disk': async (fixture, id) =>
    degrade(fixture, id, hang('/data', 8000)),
}

/** The IDs of the brokers, with the active controller first. */
function idsOf({ cluster }: BrokerFixture): number[] {
  return cluster.nodes
    .toSorted(
      (left, right) =>
        Number(right.node?.status().isActiveController) -
        Number(left.node?.status().isActiveController),
    )
    .map(({ planned }) => planned.id)
}

/** Creates a topic with one committed record for each assignment. */
async function createTopics(
  fixture: BrokerFixture,
  assignments: readonly (readonly number[])[],
): Promise<ReadonlyMap<string, TopicId>> {
  const topics = new Map<string, TopicId>()
  for (const replicas of assignments) {
    const name = `on-${replicas.join('-')}`
    const topicId = await fixture.topic(name, replicas)
    expect(await fixture.produce(replicas[0], topicId)).toMatchObject({ baseOffset: 0 })
    topics.set(name, topicId)
  }
  return topics
}

/** Writes to every topic for the time that a failover may take. The write after that must be committed. */
async function expectCommits(
  fixture: BrokerFixture,
  topics: ReadonlyMap<string, TopicId>,
): Promise<void> {
  const endAtMs = fixture.nowMs() + failoverMsMax
  const commit = async ([name, topicId]: readonly [string, TopicId]): Promise<string[]> => {
    for (;;) {
      await fixture.sleep(500)
      const isLast = fixture.nowMs() >= endAtMs
      const state = await fixture.describe(name)
      const { error } = await fixture.produce(state.leader ?? 1, topicId, { timeoutMs: 1000 })
      if (isLast) return error === undefined ? [] : [`${name}: ${JSON.stringify(state)}`]
    }
  }
  expect((await Promise.all([...topics].map(commit))).flat()).toEqual([])
}

const pairs = Object.keys(standingFaults).flatMap((standing) =>
  Object.keys(stoppingFaults).map((stopping) => [standing, stopping]),
)

test.each(sample(pairs, 2))(
  'a broker that is %s replaces one with %s',
  async (standing, stopping) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const [healthy, demoted, stuck] = idsOf(fixture)
      const topics = await createTopics(fixture, [
        [stuck, healthy, demoted],
        [healthy, stuck, demoted],
        [demoted, stuck, healthy],
        [stuck, demoted],
      ])
      await standingFaults[standing](fixture, demoted)
      await fixture.sleep(10_000)
      stoppingFaults[stopping](fixture, stuck)
      await expectCommits(fixture, topics)
    }
    await withBrokers(3, work, settings)
  },
)

test.each(sample(Object.keys(stoppingFaults)))(
  'a demoted broker that is down does not keep another with %s from being demoted',
  async (stopping) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const [first, second, stuck, dead] = idsOf(fixture)
      const topics = await createTopics(fixture, [[stuck, first, second]])
      await degrade(fixture, dead, hang('/data'))
      fixture.cluster.stop(fixture.node(dead), 'kill')
      await fixture.sleep(10_000)
      stoppingFaults[stopping](fixture, stuck)
      await expectCommits(fixture, topics)
    }
    await withBrokers(5, work, settings)
  },
)

test.each(['a hung log directory', 'a disk below its reserve'])(
  'if most brokers have %s at once, the others take what they can',
  async (stopping) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const [first, second, ...stuck] = idsOf(fixture).toSorted((a, b) => a - b)
      const topics = await createTopics(
        fixture,
        stuck.map((id) => [id, first, second]),
      )
      for (const id of stuck) stoppingFaults[stopping](fixture, id)
      await expectCommits(fixture, topics)
      for (const name of topics.keys()) expect(await fixture.leaderOf(name)).toBe(first)
    }
    await withBrokers(5, work, settings)
  },
)

test('a broker that an operator has demoted gives way when its disk hangs, and stays demoted when it has recovered', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const [healthy, other, stuck] = idsOf(fixture)
    const topics = await createTopics(fixture, [
      [stuck, other],
      [stuck, other, healthy],
    ])
    for (const id of [other, stuck]) await order(fixture, id)
    await fixture.sleep(3000)
    hang('/data', 20_000)(fixture, stuck)
    await expectCommits(fixture, topics)
    expect(causeOf(fixture, stuck)).toBe('hung-disk')
    await order(fixture, stuck)
    expect(causeOf(fixture, stuck)).toBe('hung-disk')
    await fixture.sleep(40_000)
    expect(causeOf(fixture, stuck)).toBe('operator')
  }
  await withBrokers(3, work, { ...settings, 'broker.demotion.recovery.ms': '10000' })
})

test('a precaution leaves a partition of two replicas its failover', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const [, demoted, crashing] = idsOf(fixture)
    const topics = await createTopics(fixture, [[demoted, crashing]])
    await order(fixture, demoted)
    await fixture.sleep(5000)
    expect(await fixture.leaderOf([...topics.keys()][0])).toBe(crashing)
    fixture.cluster.stop(fixture.node(crashing), 'kill')
    await expectCommits(fixture, topics)
  }
  await withBrokers(3, work, settings)
})

test('demoting every broker leaves the metadata at rest', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const topics = await createTopics(fixture, [[1, 2, 3]])
    for (const id of [1, 2, 3]) await order(fixture, id)
    await fixture.sleep(10_000)
    const before = await fixture.describe('on-1-2-3')
    await expectCommits(fixture, topics)
    await fixture.sleep(10_000)
    expect(await fixture.describe('on-1-2-3')).toEqual(before)
  }
  await withBrokers(3, work, settings)
})

test('an isolated leader hands over although one of its followers is demoted', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const [, isolated, healthy, demoted] = idsOf(fixture)
    const topics = await createTopics(fixture, [[isolated, healthy, demoted]])
    await standingFaults['demoted for a slow disk'](fixture, demoted)
    await fixture.sleep(5000)
    for (const id of [healthy, demoted]) {
      fixture.cluster.network.links.cut(fixture.node(isolated).host, fixture.node(id).host)
      fixture.cluster.network.links.cut(fixture.node(id).host, fixture.node(isolated).host)
    }
    await expectCommits(fixture, topics)
  }
  await withBrokers(4, work, settings)
})

test.each(
  sample([
    ['no other is demoted', false],
    ['one of them is demoted', true],
  ]),
)(
  'a leader that is cut off only from its followers hands over for as long as that lasts, if %s',
  async (_, isFollowerDemoted) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const [, , isolated, first, second] = idsOf(fixture)
      const topics = await createTopics(fixture, [[isolated, first, second]])
      const [name] = topics.keys()
      if (isFollowerDemoted) await order(fixture, second)
      await fixture.sleep(5000)
      for (const id of [first, second])
        fixture.cluster.network.links.cut(fixture.node(isolated).host, fixture.node(id).host)
      await expectCommits(fixture, topics)
      const before = await fixture.describe(name)
      await fixture.sleep(15_000)
      expect(await fixture.describe(name)).toEqual(before)
      expect([isolated, first].map((id) => causeOf(fixture, id))).toEqual(['slow-link', undefined])
    }
    await withBrokers(5, work, { ...settings, 'broker.demotion.recovery.ms': '5000' })
  },
)

function cut(fixture: BrokerFixture, id: number, others: readonly number[]): void {
  for (const other of others) {
    fixture.cluster.network.links.cut(fixture.node(id).host, fixture.node(other).host)
    fixture.cluster.network.links.cut(fixture.node(other).host, fixture.node(id).host)
  }
}

function quorumEpochOf({ cluster }: BrokerFixture): number {
  return Math.max(
    ...cluster.nodes.map((node) => cluster.partsOf(node)?.quorum.leadership().epoch ?? 0),
  )
}

test(
  'an active controller that is cut off only from its followers hands over',
  { tags: 'release' },
  async () => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const ids = idsOf(fixture)
      const followers = ids.slice(3)
      const topics = await createTopics(fixture, [[ids[0], ...followers]])
      await fixture.sleep(5000)
      cut(fixture, ids[0], followers)
      await expectCommits(fixture, topics)
      const state = async () => [
        await fixture.describe([...topics.keys()][0]),
        quorumEpochOf(fixture),
      ]
      const before = await state()
      await fixture.sleep(30_000)
      expect(await state()).toEqual(before)
    }
    await withBrokers(5, work, settings)
  },
)

test('the active controller stays for two dead hosts, and for one broker that is cut off', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const [active, , , first, second] = idsOf(fixture)
    await createTopics(fixture, [[active, first, second]])
    const epoch = quorumEpochOf(fixture)
    cut(fixture, active, [first])
    await fixture.sleep(12_000)
    for (const id of [first, second]) fixture.cluster.stop(fixture.node(id), 'power-loss')
    await fixture.sleep(12_000)
    expect(quorumEpochOf(fixture)).toBe(epoch)
  }
  await withBrokers(5, work, settings)
})

test('the active controller stays for brokers that have just started, and take a moment to connect to it', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { cluster } = fixture
    const ids = [4, 5]
    await createTopics(fixture, [ids])
    for (const id of ids) cluster.stop(fixture.node(id), 'kill')
    // They then start by asking a voter that no longer leads.
    await cluster.partsOf(fixture.node(idsOf(fixture)[0]))?.quorum.resign()
    await fixture.sleep(4000)
    const epoch = quorumEpochOf(fixture)
    cut(fixture, idsOf(fixture)[0], ids)
    for (const id of ids) cluster.start(fixture.node(id))
    await fixture.sleep(900)
    cluster.network.links.healAll()
    await fixture.until(() => ids.every((id) => fixture.isRunning(fixture.node(id))))
    expect(quorumEpochOf(fixture)).toBe(epoch)
  }
  await withBrokers({ brokerCount: 5, voterCount: 3 }, work, settings)
})

test('the elections end if every voter is cut off from two brokers', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const ring = [1, 2, 3, 4, 5]
    await createTopics(fixture, [ring])
    const first = quorumEpochOf(fixture)
    for (const id of ring) cut(fixture, id, [((id + 1) % 5) + 1])
    await fixture.sleep(40_000)
    const last = quorumEpochOf(fixture)
    expect(last).toBeGreaterThan(first)
    await fixture.sleep(30_000)
    expect(quorumEpochOf(fixture)).toBe(last)
  }
  await withBrokers(5, work, settings)
})
