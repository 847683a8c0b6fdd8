/** Tests the replication checker on hand-written images and replica states, with a violation for each invariant. */
import { expect, test } from 'vitest'
import {
  brokerEpoch,
  directoryId,
  epoch,
  incarnationId,
  nodeId,
  offset,
  partitionEpoch,
  topicId,
} from '../../../../src/base/id.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
} from '../../../../src/cluster/metadata/core/image/image.ts'
import {
  ReplicationChecker,
  type ReplicaView,
} from '../../../sim/scenarios/checker/replication-checker.ts'

const id = 'AAAAAAAAAAAAAAAAAAAAAg'
const ids = (...values: number[]): readonly ReturnType<typeof nodeId>[] => values.map(nodeId)

function broker(value: number, overrides: Partial<BrokerRegistration> = {}): BrokerRegistration {
  return {
    id: nodeId(value),
    epoch: brokerEpoch(10 + value),
    incarnationId: incarnationId(id),
    endpoints: [],
    directoryIds: [],
    features: [],
    uncleanLogs: [],
    isFenced: false,
    inControlledShutdown: false,
    changeOffset: offset(0),
    ...overrides,
  }
}

const healthy: PartitionRegistration = {
  replicas: ids(1, 2, 3),
  directories: [1, 2, 3].map(() => directoryId(id)),
  isr: ids(1, 2, 3),
  elr: [],
  lastKnownElr: [],
  addingReplicas: [],
  removingReplicas: [],
  leader: nodeId(1),
  leaderEpoch: epoch(1),
  uncleanElectionCount: 0,
  partitionEpoch: partitionEpoch(1),
}

function imageOf(
  partition: Partial<PartitionRegistration>,
  brokers: readonly BrokerRegistration[] = [broker(1), broker(2), broker(3)],
): MetadataImage {
  const topic = { id: topicId(id), name: 't', partitions: [{ ...healthy, ...partition }] }
  return {
    ...emptyImage,
    offset: offset(50),
    topics: emptyImage.topics.set(topic.id, topic),
    brokers: brokers.reduce((all, one) => all.set(one.id, one), emptyImage.brokers),
  }
}

function replica(
  node: number,
  durableOffset: number,
  leader?: ReplicaView['leader'],
  startOffset = 0,
): ReplicaView {
  return { node, topicId: id, partition: 0, startOffset, durableOffset, ...(leader && { leader }) }
}

function leading(highWatermark: number, ...maximalIsr: number[]): ReplicaView['leader'] {
  return { epoch: 1, highWatermark, maximalIsr }
}

function violationsOf(work: (checker: ReplicationChecker) => void): readonly string[] {
  const broken = new Set<string>()
  work(
    new ReplicationChecker(
      ({ rule }) => {
        broken.add(rule)
      },
      () => 2,
    ),
  )
  return [...broken]
}

test('a healthy partition, its shrunk ISR and its next leader pass', () => {
  const broken = violationsOf((checker) => {
    checker.observe(imageOf({}), [replica(1, 5, leading(4, 1, 2, 3)), replica(2, 4), replica(3, 4)])
    checker.observe(imageOf({ isr: ids(1, 2), partitionEpoch: partitionEpoch(2) }), [
      replica(1, 6, leading(5, 1, 2)),
      replica(2, 5),
      replica(3, 4),
    ])
    checker.observe(
      imageOf({
        isr: ids(2),
        elr: ids(1),
        leader: nodeId(2),
        leaderEpoch: epoch(2),
        partitionEpoch: partitionEpoch(3),
      }),
      [replica(1, 6), replica(2, 5, leading(5, 2)), replica(3, 4)],
    )
    expect(checker.highWatermarkOf(id, 0)).toBe(5)
  })
  expect(broken).toEqual([])
})

test('P1: a leader outside the ISR, members that are not replicas, an overlap, an unnecessary ELR', () => {
  for (const partition of [
    { isr: ids(2, 3) },
    { isr: ids(1, 9) },
    { isr: ids(1), elr: ids(1) },
    { isr: ids(1, 2), elr: ids(3) },
  ])
    expect(
      violationsOf((checker) => {
        const brokers = [broker(1), broker(2), broker(3), broker(9)]
        checker.observe(imageOf(partition, brokers), [])
      }),
    ).toEqual(['P1'])
})

test('P2: a fenced, stopping or unknown broker in an ISR', () => {
  for (const brokers of [
    [broker(1), broker(2), broker(3, { isFenced: true })],
    [broker(1), broker(2), broker(3, { inControlledShutdown: true })],
    [broker(1), broker(2)],
  ])
    expect(
      violationsOf((checker) => {
        checker.observe(imageOf({}, brokers), [])
      }),
    ).toEqual(['P2'])
})

test("P3: a leader's maximal ISR lacks a member of the committed ISR", () => {
  expect(
    violationsOf((checker) => {
      checker.observe(imageOf({}), [replica(1, 5, leading(0, 1, 2)), replica(2, 5), replica(3, 5)])
    }),
  ).toEqual(['P3'])
})

test('P4: a member of the ISR or ELR lacks records below the high watermark', () => {
  const broken = (partition: Partial<PartitionRegistration>): readonly string[] =>
    violationsOf((checker) => {
      checker.observe(imageOf({ ...partition, partitionEpoch: partitionEpoch(9) }), [
        replica(1, 5, leading(5, 1, 2)),
        replica(2, 5),
        replica(3, 4),
      ])
    })
  expect(broken({ isr: ids(1), elr: ids(3) })).toEqual(['P4'])
  // The leader has also left the member out of its maximal ISR, which violates P3.
  expect(broken({})).toContain('P4')
})

test('P5: epochs go back, or a leader changes in the same epoch', () => {
  for (const next of [
    { leaderEpoch: epoch(0), partitionEpoch: partitionEpoch(2) },
    { partitionEpoch: partitionEpoch(0) },
    { leader: nodeId(2), partitionEpoch: partitionEpoch(2) },
    { isr: ids(1, 2) },
  ])
    expect(
      violationsOf((checker) => {
        checker.observe(imageOf({}), [])
        checker.observe(imageOf(next), [])
      }),
    ).toEqual(['P5'])
})

test('P6: a replica that registered as unclean stays in the ISR', () => {
  const unclean = {
    brokerId: nodeId(3),
    brokerEpoch: brokerEpoch(13),
    partitions: [{ topicId: id, partition: 0 }],
  }
  const later = { ...unclean, brokerEpoch: brokerEpoch(99) }
  expect(
    violationsOf((checker) => {
      checker.registeredUnclean(later)
      checker.observe(imageOf({}), [])
    }),
  ).toEqual([])
  expect(
    violationsOf((checker) => {
      checker.registeredUnclean(unclean)
      checker.observe(imageOf({}), [])
    }),
  ).toEqual(['P6'])
  // Seed 179826960650240 of `counters`: a retried registration succeeds when the replica is back in sync.
  expect(
    violationsOf((checker) => {
      checker.registeredUnclean(unclean)
      checker.observe(imageOf({ isr: ids(1, 2) }), [])
      checker.registeredUnclean(unclean)
      checker.observe(imageOf({ partitionEpoch: partitionEpoch(9) }), [])
    }),
  ).toEqual([])
})

// Seed 179827329793794 of the `transactions` scenario.
test('P7: a replica of a deleted topic need not keep its records', () => {
  const leader = replica(1, 5, leading(5, 1, 2))
  expect(
    violationsOf((checker) => {
      checker.observe(imageOf({ isr: ids(1, 2) }), [leader, replica(2, 5)])
      checker.observe({ ...imageOf({}), topics: emptyImage.topics }, [leader, replica(2, 0)])
    }),
  ).toEqual([])
})

test('P7: a high watermark above the durable offset of a member of the maximal ISR', () => {
  expect(
    violationsOf((checker) => {
      checker.observe(imageOf({ isr: ids(1, 2) }), [
        replica(1, 5, leading(5, 1, 2, 3)),
        replica(2, 5),
        replica(3, 4),
      ])
    }),
  ).toEqual(['P7'])
})

test('P7: a member that the controller has removed may have less, unless the high watermark advances', () => {
  const viewsAt = (highWatermark: number): readonly ReplicaView[] => [
    replica(1, highWatermark, leading(highWatermark, 1, 2, 3)),
    replica(2, highWatermark),
    replica(3, 0),
  ]
  const broken = (next: number): readonly string[] =>
    violationsOf((checker) => {
      checker.observe(imageOf({ isr: ids(1, 2, 3) }), [
        replica(1, 5, leading(5, 1, 2, 3)),
        replica(2, 5),
        replica(3, 5),
      ])
      checker.observe(imageOf({ isr: ids(1, 2), partitionEpoch: partitionEpoch(2) }), viewsAt(next))
    })
  expect(broken(5)).not.toContain('P7')
  expect(broken(6)).toContain('P7')
})

test('P7: an offset that a member reached before its data loss and removal still counts', () => {
  const broken = (acknowledged: number): readonly string[] =>
    violationsOf((checker) => {
      // The leader's own disk is the slowest, so only its durable offset moves the high watermark.
      checker.observe(imageOf({ isr: ids(1, 2, 3) }), [
        replica(1, 5, leading(5, 1, 2, 3)),
        replica(2, 6),
        replica(3, acknowledged),
      ])
      checker.observe(imageOf({ isr: ids(1, 2), partitionEpoch: partitionEpoch(2) }), [
        replica(1, 6, leading(6, 1, 2, 3)),
        replica(2, 6),
        replica(3, 0),
      ])
    })
  expect(broken(6)).not.toContain('P7')
  expect(broken(5)).toContain('P7')
})

test('P9: a log that starts beyond the high watermark', () => {
  const broken = (start: number): readonly string[] =>
    violationsOf((checker) => {
      checker.observe(imageOf({}), [
        replica(1, 5, leading(5, 1, 2, 3)),
        replica(2, 5),
        replica(3, 9, undefined, start),
      ])
    })
  expect(broken(5)).toEqual([])
  expect(broken(6)).toEqual(['P9'])
})

test('P10: a leader has records that were deleted', () => {
  const broken = (start: number): readonly string[] =>
    violationsOf((checker) => {
      checker.deleted(id, 0, 3)
      checker.observe(imageOf({}), [
        replica(1, 5, leading(5, 1, 2, 3), start),
        replica(2, 5),
        replica(3, 5),
      ])
    })
  expect(broken(3)).toEqual([])
  expect(broken(2)).toEqual(['P10'])
})
