/** Tests mirroring of committed offsets: fencing of late commits, local resets and retention. */
import { expect, test } from 'vitest'
import { type CommitOffsetsRequest } from '../../../../src/protocol/core/api/group-offsets.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

/** At least one of these groups has its coordinator on another broker, so its commits cross the network. */
const groups = ['a', 'b', 'c']
const threeShards = { 'offsets.topic.num.partitions': '3' }

async function moveGroups(fixture: MirrorFixture, to: number | 'none'): Promise<void> {
  for (const group of groups)
    if (to === 'none') fixture.kafka.groups.delete(group)
    else fixture.kafka.commit(group, 'orders-0', to)
  for (const group of groups)
    await fixture.eventually(async () => (await fixture.offsetOf(group)) === to)
}

test('a redelivered mirror commit never changes an offset', async () => {
  await withKafkaSource(
    3,
    async (fixture) => {
      const { brokers } = fixture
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
          expect([request, await fixture.offsetOf(request.groupId)]).toEqual([request, expected])
        }
      }
      fixture.fill(fixture.log(), 10)
      await fixture.start()
      await fixture.awaitState('caught-up')
      for (const offset of [6, 2, 8, 'none', 4] as const) {
        await moveGroups(fixture, offset)
        await brokers.sleep(500)
        await deliverAgain(offset)
      }
      await fixture.mirrors.promote()
      for (const shift of [5, -8]) {
        for (const group of groups) await fixture.client.admin.groups.resetOffsets(group, { shift })
        await deliverAgain(shift === 5 ? 9 : 1)
      }
    },
    threeShards,
  )
})

test('an offset that an operator set locally survives a restart, until the source’s offset changes', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { brokers } = fixture
    fixture.fill(fixture.log(), 10)
    await fixture.start()
    await moveGroups(fixture, 6)
    await fixture.client.admin.groups.resetOffsets('a', { shift: -4 })
    brokers.cluster.stop(brokers.node(1), 'power-loss')
    brokers.cluster.start(brokers.node(1))
    fixture.kafka.commit('b', 'orders-0', 7)
    await fixture.eventually(async () => (await fixture.offsetOf('b')) === 7)
    expect(await fixture.offsetOf('a')).toBe(2)
    await moveGroups(fixture, 8)
  })
})

test('a mirror topic keeps its offsets when the source deletes the topic and the offsets with it', async () => {
  for (const isOld of [false, true])
    await withKafkaSource(1, async (fixture) => {
      const { kafka } = fixture
      kafka.isOld = isOld
      fixture.fill(fixture.log(), 10)
      await fixture.start()
      await moveGroups(fixture, 6)
      kafka.topics.delete('orders')
      kafka.groups.clear()
      const { differences } = await fixture.mirrors.promote({ now: true })
      expect(differences).toContainEqual(
        expect.objectContaining({ kind: 'topic', topic: 'orders' }),
      )
      expect(await fixture.offsetOf('a')).toBe(6)
    })
})

test('a promotion restarts the retention period of the mirrored offsets', async () => {
  const retention = {
    'offsets.retention.minutes': '1',
    'offsets.retention.check.interval.ms': '1000',
  }
  await withKafkaSource(
    1,
    async (fixture) => {
      fixture.fill(fixture.log(), 10)
      await fixture.start({ syncMs: 5000 })
      await moveGroups(fixture, 6)
      await fixture.brokers.sleep(50_000)
      await fixture.mirrors.promote()
      await fixture.brokers.sleep(30_000)
      expect(await fixture.offsetOf('a')).toBe(6)
    },
    retention,
  )
})
