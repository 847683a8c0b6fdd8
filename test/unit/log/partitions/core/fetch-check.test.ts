/** Tests the validation of follower positions, and truncation by leader epoch. */
import { expect, test } from 'vitest'
import { brokerEpoch, epoch, nodeId, offset } from '../../../../../src/base/id.ts'
import {
  checkReplicaFetch,
  isStillAccepted,
  planTruncation,
  type FetchVerdict,
} from '../../../../../src/log/partitions/core/fetch-check.ts'
import { firstBrokerEpoch, OffsetLog, positionOf, PartitionFixture } from './partition-fixture.ts'

/** Broker 1 leads epoch 7. Its log has epoch 3 from offset 0 and epoch 5 from offset 100, and ends at 150. */
function leading(): PartitionFixture {
  const fixture = new PartitionFixture()
  fixture.log.append(100, 3)
  fixture.log.append(50, 5)
  fixture.log.flush()
  fixture.image({ leaderEpoch: 7 })
  return fixture
}

function check(
  fixture: PartitionFixture,
  given: Parameters<typeof positionOf>[0],
  from = 2,
): FetchVerdict {
  return checkReplicaFetch(fixture.partition, fixture.log, {
    position: positionOf({ leaderEpoch: 7, ...given }),
    fetcher: { replicaId: nodeId(from), brokerEpoch: firstBrokerEpoch(from) },
  })
}

test('a follower whose log is a prefix is served', () => {
  const fixture = leading()
  expect(check(fixture, { fetchOffset: 150, lastFetchedEpoch: 5 })).toEqual({ type: 'serve' })
  expect(check(fixture, { fetchOffset: 60, lastFetchedEpoch: 3 })).toEqual({ type: 'serve' })
  expect(check(fixture, { fetchOffset: 0 })).toEqual({ type: 'serve' })
})

test('a follower with an epoch that the leader lacks diverges at the closest smaller epoch', () => {
  expect(check(leading(), { fetchOffset: 170, lastFetchedEpoch: 6 })).toEqual({
    type: 'diverging',
    epoch: 5,
    endOffset: 150,
  })
})

test('a follower with more records of an epoch than the leader diverges at the end of that epoch', () => {
  expect(check(leading(), { fetchOffset: 120, lastFetchedEpoch: 3 })).toEqual({
    type: 'diverging',
    epoch: 3,
    endOffset: 100,
  })
})

test('a follower whose epochs all precede the leader’s diverges at the log start offset', () => {
  expect(check(leading(), { fetchOffset: 20, lastFetchedEpoch: 1 })).toEqual({
    type: 'diverging',
    epoch: 1,
    endOffset: 0,
  })
})

test('a position outside the log is out of range', () => {
  const fixture = new PartitionFixture()
  fixture.log.restartAt(40)
  fixture.image({ leaderEpoch: 7 })
  const rejected = { type: 'refuse', code: 'OFFSET_OUT_OF_RANGE' }
  expect(check(fixture, { fetchOffset: 39, lastFetchedEpoch: 2 })).toMatchObject(rejected)
  expect(check(fixture, { fetchOffset: 41 })).toMatchObject(rejected)
  expect(check(fixture, { fetchOffset: 40, lastFetchedEpoch: 2 })).toEqual({ type: 'serve' })
})

test('an older leader epoch is fenced, and a newer one waits for the metadata', () => {
  const fixture = leading()
  expect(check(fixture, { leaderEpoch: 6 })).toMatchObject({ code: 'FENCED_LEADER_EPOCH' })
  expect(check(fixture, { leaderEpoch: 8 })).toEqual({ type: 'later' })
})

test('a fetch from an unknown replica waits for the metadata', () => {
  expect(check(leading(), { fetchOffset: 0 }, 9)).toEqual({ type: 'later' })
})

test('a stale broker epoch is fenced', () => {
  const fixture = leading()
  fixture.acknowledge(2, 150, brokerEpoch(500))
  expect(check(fixture, { fetchOffset: 150, lastFetchedEpoch: 5 })).toMatchObject({
    code: 'FENCED_REPLICA',
  })
})

test('a broker that is not the leader rejects follower fetches', () => {
  const fixture = new PartitionFixture(2)
  fixture.image({ leaderEpoch: 7 })
  expect(check(fixture, {}, 3)).toMatchObject({ code: 'NOT_LEADER_OR_FOLLOWER' })
})

test('a follower truncates to the smaller of the two end offsets of the diverging epoch', () => {
  const log = new OffsetLog()
  log.append(80, 3)
  log.append(40, 4)
  expect(planTruncation(log, { epoch: epoch(3), endOffset: offset(100) })).toBe(80)
  expect(planTruncation(log, { epoch: epoch(3), endOffset: offset(60) })).toBe(60)
  expect(planTruncation(log, { epoch: epoch(5), endOffset: offset(100) })).toBe(100)
  expect(planTruncation(log, { epoch: epoch(2), endOffset: offset(50) })).toBe(0)
})

test('repeated truncation over several epochs stops where both logs agree', () => {
  const fixture = leading()
  const log = new OffsetLog()
  log.append(90, 3)
  log.append(30, 4)
  log.append(30, 6)
  for (let step = 0; step < 5; step++) {
    const lastFetchedEpoch = log.lastEpoch()
    const verdict = check(fixture, {
      fetchOffset: log.endOffset(),
      ...(lastFetchedEpoch !== undefined && { lastFetchedEpoch }),
    })
    if (verdict.type !== 'diverging') break
    log.truncateTo(planTruncation(log, verdict))
  }
  expect(log.endOffset()).toBe(90)
})

// Simulator seed 1071, scenario `cluster`: the replica reset its log while the leader was adding it to the ISR.
test('an accepted position of an empty log is not rejected later', () => {
  const fixture = leading()
  fixture.partition.leader()?.followerFetched({
    brokerId: nodeId(2),
    brokerEpoch: firstBrokerEpoch(2),
    durableOffset: offset(60),
    logStartOffset: offset(60),
    highWatermark: offset(60),
    nowMs: 0,
  })
  fixture.image({ leaderEpoch: 7, partitionEpoch: 2, isr: [1, 3] })
  expect(check(fixture, { fetchOffset: 60 })).toEqual({ type: 'serve' })
  expect(check(fixture, { fetchOffset: 70 })).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
})

test('an empty log must start at the leader’s log start offset, unless the replica is electable', () => {
  const fixture = leading()
  expect(check(fixture, { fetchOffset: 60 })).toEqual({ type: 'serve' })
  fixture.image({ leaderEpoch: 7, partitionEpoch: 2, isr: [1, 3] })
  expect(check(fixture, { fetchOffset: 60 })).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
  expect(check(fixture, { fetchOffset: 0 })).toEqual({ type: 'serve' })
  expect(check(fixture, { fetchOffset: 0, lastFetchedEpoch: 4 })).toMatchObject({
    code: 'OFFSET_OUT_OF_RANGE',
  })
})

test('a position that is still accepted would pass validation again, after any change of the leader’s state', () => {
  const changes: Record<string, (fixture: PartitionFixture) => unknown> = {
    append: (fixture) => {
      fixture.append(10)
    },
    'start below the position': ({ log }) => {
      log.startAt(119)
    },
    'smaller ISR': (fixture) => fixture.image({ leaderEpoch: 7, partitionEpoch: 2, isr: [1, 3] }),
    'start at the position': ({ log }) => {
      log.startAt(120)
    },
    'start above the position': ({ log }) => {
      log.startAt(121)
    },
    'new leader epoch': (fixture) => fixture.image({ leaderEpoch: 8, partitionEpoch: 2 }),
    'new leader': (fixture) => fixture.image({ leaderEpoch: 8, partitionEpoch: 2, leader: 3 }),
    'replica removed': (fixture) =>
      fixture.image({ leaderEpoch: 7, partitionEpoch: 2, replicas: [1, 3] }),
    'new broker epoch': (fixture) => {
      fixture.leader().brokerRegistered(nodeId(2), brokerEpoch(200), 0)
    },
    'later fetch': (fixture) => fixture.acknowledge(2, 130),
    'failed write': ({ partition }) => {
      partition.storageFailed()
    },
  }
  const kept = Object.entries(changes).filter(([, change]) => {
    const fixture = leading()
    const position = positionOf({ leaderEpoch: 7, fetchOffset: 120, lastFetchedEpoch: 5 })
    const follower = { brokerId: nodeId(2), brokerEpoch: firstBrokerEpoch(2) }
    fixture.leader().followerFetched({ ...position, ...follower, position, nowMs: 0 })
    change(fixture)
    const isAccepted = isStillAccepted(fixture.partition, fixture.log, nodeId(2), position)
    if (isAccepted) expect(check(fixture, position)).toEqual({ type: 'serve' })
    return isAccepted
  })
  expect(kept.map(([name]) => name)).toEqual(['append', 'start below the position', 'smaller ISR'])
})
