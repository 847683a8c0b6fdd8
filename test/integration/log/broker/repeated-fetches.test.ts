/** A consumer repeats its fetch on one connection, and the broker skips the partitions that have not changed. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { type PartitionFetched } from '../../../../src/protocol/core/api/fetch.ts'
import { type BrokerFixture, offsetsOf, withBrokers } from './broker-fixture.ts'

interface Position {
  readonly topicId: TopicId
  next: number
  end: number
}

async function positionsOf(fixture: BrokerFixture, replicas: number[]): Promise<Position[]> {
  const positions: Position[] = []
  for (const name of ['a', 'b', 'c', 'd', 'e'])
    positions.push({ topicId: await fixture.topic(name, replicas), next: 0, end: 0 })
  return positions
}

async function fetchAll(
  fixture: BrokerFixture,
  positions: readonly Position[],
  waitMsMax = 20_000,
): Promise<readonly PartitionFetched[]> {
  const partitions = positions.map(({ topicId, next }) => ({
    topicId,
    partition: partitionIndex(0),
    fetchOffset: offset(next),
    bytesMax: 1_000_000,
  }))
  const limits = { waitMsMax, bytesMin: 1, bytesMax: 1_000_000 }
  const outcome = await fixture.request(1, 'fetch', {
    ...limits,
    isolation: 'committed',
    partitions,
  })
  return present(outcome.ok ? outcome.value : undefined, 'a response').partitions
}

test('every fetch returns exactly the records after its positions, without waiting for its deadline', async () => {
  await withBrokers(3, async (fixture) => {
    const random = seededRandom(1)
    const all = await positionsOf(fixture, [1, 2, 3])
    const produce = async (position: Position): Promise<void> => {
      await fixture.produce(1, position.topicId)
      position.end += 1
    }
    const pick = (from: Position[]): Position => present(from[random.below(from.length)], 'one')
    let positions = all
    for (let round = 0; round < 400; round++) {
      if (random.chance(0.03)) positions = all.filter(() => random.chance(0.8)).toReversed()
      if (positions.length === 0) positions = all
      while (random.chance(0.3)) await produce(pick(all))
      const sought = pick(all)
      if (random.chance(0.1)) sought.next = random.below(sought.end + 1)
      const startMs = fixture.nowMs()
      const fetching = fetchAll(fixture, positions)
      if (positions.every(({ next, end }) => next === end)) {
        await fixture.sleep(2)
        await produce(pick(positions))
      }
      const behind = positions.filter(({ next, end }) => next < end)
      expect((await fetching).map((one) => [one.topicId, offsetsOf(one)])).toEqual(
        behind.map(({ topicId, next, end }) => [
          topicId,
          Array.from({ length: end - next }, (_, index) => next + index),
        ]),
      )
      expect(fixture.nowMs() - startMs).toBeLessThan(1000)
      // A consumer that dropped a response repeats its positions.
      for (const position of behind) if (random.chance(0.9)) position.next = position.end
    }
  })
})

test('most fetches do not look at an idle partition, but one that expires does', async () => {
  await withBrokers(1, async (fixture) => {
    const positions = await positionsOf(fixture, [1])
    const busy = present(positions[0], 'a position')
    const idle = present(fixture.replica(1, 'e'), 'a replica').state
    const checkEpoch = idle.checkEpoch.bind(idle)
    let checkCount = 0
    idle.checkEpoch = (leaderEpoch) => {
      checkCount += 1
      return checkEpoch(leaderEpoch)
    }
    for (; busy.next < 100; busy.next++) {
      const fetching = fetchAll(fixture, positions)
      await fixture.produce(1, busy.topicId)
      expect(await fetching).toHaveLength(1)
    }
    expect(checkCount).toBeLessThan(25)
    idle.checkEpoch = () => 'FENCED_LEADER_EPOCH'
    expect(await fetchAll(fixture, positions, 5)).toMatchObject([
      { error: { code: 'FENCED_LEADER_EPOCH' } },
    ])
  })
})
