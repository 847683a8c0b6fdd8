/** Tests that each config of consumer groups and streams groups takes effect on a running broker. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

type GroupType = 'consumer' | 'streams'
type Configs = Readonly<Record<string, number>>

const subtopology = {
  id: '0',
  sourceTopics: ['in'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [{ name: 'log', configs: {} }],
  copartitionGroups: [],
}
const joining = {
  consumer: { rebalanceTimeoutMs: 60_000, topicNames: ['in'] },
  streams: { rebalanceTimeoutMs: 60_000, topology: { epoch: 0, subtopologies: [subtopology] } },
}

function valueOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value
}

/** Group `g` on a single broker. Its members send only what Kafka's clients send. */
class Group {
  readonly fixture: BrokerFixture
  readonly #type: GroupType
  readonly #epochs = new Map<string, number>()

  constructor(fixture: BrokerFixture, type: GroupType) {
    this.fixture = fixture
    this.#type = type
  }

  /** Returns the error message, if any. */
  async set(configs: Configs): Promise<string | undefined> {
    const changes = Object.entries(configs).map(([key, value]) => ({ key, value: String(value) }))
    const resources = [{ resource: { type: 'group', name: 'g' } as const, changes }]
    const altered = await this.fixture.request(1, 'alter-configs', {
      resources,
      validateOnly: false,
    })
    await this.fixture.sleep(100)
    return valueOf(altered).resources[0]?.error?.message
  }

  async heartbeat(memberId: string, extra: object = {}): Promise<{ heartbeatIntervalMs: number }> {
    const memberEpoch = this.#epochs.get(memberId) ?? 0
    const fields = { groupId: 'g', memberId, memberEpoch, ...extra }
    const request = { ...fields, ...(memberEpoch === 0 && joining[this.#type]) }
    const api = `${this.#type}-group-heartbeat` as const
    const response = valueOf(await this.fixture.request(1, api, request))
    this.#epochs.set(memberId, response.memberEpoch)
    return response
  }

  async describe() {
    const { groups } = valueOf(
      await this.fixture.request(1, 'describe-groups', { groupIds: ['g'] }),
    )
    return present(groups[0], 'the group')
  }

  async isAssigned(): Promise<boolean> {
    const { epoch, assignmentEpoch } = await this.describe()
    return epoch === assignmentEpoch
  }

  async standbyCount(): Promise<number> {
    const { members } = await this.describe()
    return members.flatMap(({ streams }) => streams?.targetTasks.standby ?? []).length
  }
}

async function withGroup(
  type: GroupType,
  body: (group: Group) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  const start = async (fixture: BrokerFixture): Promise<void> => {
    for (const name of ['in', 'log']) await fixture.topic(name, [1])
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
    await fixture.sleep(1000)
    await body(new Group(fixture, type))
  }
  await withBrokers(1, start, { 'offsets.topic.num.partitions': '1', ...settings })
}

const types = ['consumer', 'streams'] as const

test.each(types)('a %s group uses its heartbeat interval and session timeout', async (type) => {
  await withGroup(type, async (group) => {
    const [heartbeat, session] = [`${type}.heartbeat.interval.ms`, `${type}.session.timeout.ms`]
    expect(await group.set({ [heartbeat]: 30_000 })).toMatch(/at most half .*45000/)
    expect(await group.set({ [heartbeat]: 6000, [session]: 12_000 })).toBeUndefined()
    expect(await group.set({ [session]: 11_000 })).toMatch(/at most half .*11000/)
    expect(await group.heartbeat('a')).toMatchObject({ heartbeatIntervalMs: 6000 })
    await group.fixture.sleep(11_000)
    expect((await group.describe()).members).toHaveLength(1)
    await group.fixture.sleep(2000)
    expect((await group.describe()).members).toHaveLength(0)
  })
})

test.each(types)(
  'a %s group waits for its assignment interval, also in a long poll',
  async (type) => {
    await withGroup(type, async (group) => {
      await group.set({ [`${type}.assignment.interval.ms`]: 4000 })
      await group.heartbeat('a')
      const assignedAtMs = group.fixture.nowMs()
      expect(await group.isAssigned()).toBe(true)
      await group.heartbeat('b')
      expect(await group.isAssigned()).toBe(false)
      await group.heartbeat('a', { waitMsMax: 20_000 })
      expect(Math.abs(group.fixture.nowMs() - assignedAtMs - 4000)).toBeLessThan(200)
      await group.heartbeat('a')
      expect(await group.isAssigned()).toBe(true)
    })
  },
)

test('a streams group delays only its first assignment by the initial rebalance delay', async () => {
  await withGroup('streams', async (group) => {
    await group.set({ 'streams.initial.rebalance.delay.ms': 3000 })
    await group.heartbeat('a')
    await group.fixture.sleep(2000)
    await group.heartbeat('a')
    expect(await group.isAssigned()).toBe(false)
    await group.fixture.sleep(1100)
    await group.heartbeat('a')
    expect(await group.isAssigned()).toBe(true)
    await group.heartbeat('b')
    expect(await group.isAssigned()).toBe(true)
  })
})

test('the standby count follows the node, the group and the application, without a restart', async () => {
  const settings = { 'group.streams.num.standby.replicas': '1' }
  const body = async (group: Group): Promise<void> => {
    for (const id of ['a', 'b', 'c']) await group.heartbeat(id)
    expect(await group.standbyCount()).toBe(1)
    for (const count of [2, 0]) {
      await group.set({ 'streams.num.standby.replicas': count })
      await group.heartbeat('a')
      expect(await group.standbyCount()).toBe(count)
    }
    await group.heartbeat('a', { standbyCount: 1 })
    await group.heartbeat('b')
    expect(await group.standbyCount()).toBe(1)
  }
  await withGroup('streams', body, settings)
})

test('a streams group falls back to the timeouts of consumer groups', async () => {
  const body = async (group: Group): Promise<void> => {
    const ofNode = { heartbeatIntervalMs: 700, sessionTimeoutMs: 20_000 }
    expect(await group.heartbeat('a')).toMatchObject(ofNode)
    await group.set({ 'consumer.session.timeout.ms': 30_000 })
    expect(await group.heartbeat('a')).toMatchObject({ sessionTimeoutMs: 30_000 })
  }
  await withGroup('streams', body, {
    'group.consumer.heartbeat.interval.ms': '700',
    'group.streams.session.timeout.ms': '20000',
  })
})

test('setting a config that has no effect logs a warning', async () => {
  await withGroup('consumer', async (group) => {
    await group.set({ 'share.assignment.interval.ms': 5, 'consumer.assignment.interval.ms': 5 })
    const lines = group.fixture.cluster.telemetry.lines()
    expect(lines.filter(({ event }) => event === 'configs-ignored')).toMatchObject([
      { level: 'warn', fields: { keys: ['share.assignment.interval.ms'] } },
    ])
  })
})
