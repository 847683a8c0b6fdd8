/** Tests mirroring of committed offsets: fencing of late commits, local resets, retention and older coordinators. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type CommitOffsetsRequest } from '../../../../src/core/api/group-offsets.ts'
import { type Ports } from '../../../../src/engine/ports/ports.ts'
import { type Channel } from '../../../../src/engine/ports/transport.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

/** At least one of these groups has its coordinator on another broker, so its commits cross the network. */
const groups = ['a', 'b', 'c']
const threeShards = { 'offsets.topic.num.partitions': '3' }

async function moveGroups(stage: MirrorFixture, to: number | 'none'): Promise<void> {
  for (const group of groups)
    if (to === 'none') stage.kafka.groups.delete(group)
    else stage.kafka.commit(group, 'orders-0', to)
  for (const group of groups)
    await stage.eventually(async () => (await stage.offsetOf(group)) === to)
}

test('a redelivered mirror commit never changes an offset', async () => {
  await withKafkaSource(
    3,
    async (stage) => {
      const { brokers } = stage
      const deliverAgain = async (expected: number | 'none'): Promise<void> => {
        const requests = brokers.served.flatMap(({ api, request }) =>
          api === 'commit-offsets' ? [request as CommitOffsetsRequest] : [],
        )
        // An operator's reset has an offset and no metadata.
        const mirrorCommits = requests.filter(
          ({ partitions: [first] }) => first?.offset === undefined || first.metadata !== '',
        )
        expect(mirrorCommits.length).toBeGreaterThan(0)
        for (const request of new Map(
          mirrorCommits.map((one) => [JSON.stringify(one), one]),
        ).values()) {
          for (const id of [1, 2, 3]) await brokers.request(id, 'commit-offsets', request)
          expect([request, await stage.offsetOf(request.groupId)]).toEqual([request, expected])
        }
      }
      stage.fill(stage.log(), 10)
      await stage.start()
      await stage.awaitState('caught-up')
      for (const offset of [6, 2, 8, 'none', 4] as const) {
        await moveGroups(stage, offset)
        await brokers.sleep(500)
        await deliverAgain(offset)
      }
      await stage.mirrors.promote()
      for (const shift of [5, -8]) {
        for (const group of groups) await stage.client.admin.groups.resetOffsets(group, { shift })
        await deliverAgain(shift === 5 ? 9 : 1)
      }
    },
    threeShards,
  )
})

test('an offset that an operator set locally survives a restart, until the source’s offset changes', async () => {
  await withKafkaSource(1, async (stage) => {
    const { brokers } = stage
    stage.fill(stage.log(), 10)
    await stage.start()
    await moveGroups(stage, 6)
    await stage.client.admin.groups.resetOffsets('a', { shift: -4 })
    brokers.cluster.stop(brokers.node(1), 'power-loss')
    brokers.cluster.start(brokers.node(1))
    stage.kafka.commit('b', 'orders-0', 7)
    await stage.eventually(async () => (await stage.offsetOf('b')) === 7)
    expect(await stage.offsetOf('a')).toBe(2)
    await moveGroups(stage, 8)
  })
})

test('a mirror topic keeps its offsets when the source deletes the topic and the offsets with it', async () => {
  for (const isOld of [false, true])
    await withKafkaSource(1, async (stage) => {
      const { kafka } = stage
      kafka.isOld = isOld
      stage.fill(stage.log(), 10)
      await stage.start()
      await moveGroups(stage, 6)
      kafka.topics.delete('orders')
      kafka.groups.clear()
      const { differences } = await stage.mirrors.promote({ now: true })
      expect(differences).toContainEqual(
        expect.objectContaining({ kind: 'topic', topic: 'orders' }),
      )
      expect(await stage.offsetOf('a')).toBe(6)
    })
})

test('a promotion restarts the retention period of the mirrored offsets', async () => {
  const retention = {
    'offsets.retention.minutes': '1',
    'offsets.retention.check.interval.ms': '1000',
  }
  await withKafkaSource(
    1,
    async (stage) => {
      stage.fill(stage.log(), 10)
      await stage.start({ syncMs: 5000 })
      await moveGroups(stage, 6)
      await stage.brokers.sleep(50_000)
      await stage.mirrors.promote()
      await stage.brokers.sleep(30_000)
      expect(await stage.offsetOf('a')).toBe(6)
    },
    retention,
  )
})

/** Simulates brokers of an older release, which ignore request fields that they do not know. */
function towardsOlderBrokers(ports: Ports): Ports {
  const connect: Ports['transport']['connect'] = (to) => {
    const channel = ports.transport.connect(to)
    const request = async (...[api, body, options]: Parameters<Channel['request']>) => {
      const { fencesOffsets: _, mirror: __, ...known } = body as Record<string, unknown>
      return channel.request(api, known, options)
    }
    return { ...channel, request: request as Channel['request'] }
  }
  return { ...ports, transport: { ...ports.transport, connect } }
}

test('coordinators of an older release get offsets that move forward, and a promotion reports a rewind that they missed', async () => {
  await withKafkaSource(
    3,
    async (stage) => {
      stage.fill(stage.log(), 10)
      await stage.start()
      await moveGroups(stage, 4)
      await moveGroups(stage, 6)
      for (const group of groups) stage.kafka.commit(group, 'orders-0', 2)
      const { differences } = await stage.mirrors.promote()
      const offsets = await Promise.all(groups.map(async (group) => stage.offsetOf(group)))
      const missed = groups.filter((_, index) => offsets[index] !== 2)
      expect(await stage.offsetOf(present(missed[0], 'a group on an older broker'))).toBe(6)
      expect(differences.map(({ group }) => group)).toEqual(missed)
    },
    threeShards,
    towardsOlderBrokers,
  )
})
