/** Tests that placement, balancing and registration account for several brokers on one host. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import {
  planBalanceMoves,
  planDrainMoves,
} from '../../../../../src/cluster/controller/core/placement/balance.ts'
import {
  placeReplicas,
  type PlacementBroker,
} from '../../../../../src/cluster/controller/core/placement/replica-placer.ts'
import { applyRecords } from '../../../../../src/cluster/metadata/core/delta/apply.ts'
import { emptyImage } from '../../../../../src/cluster/metadata/core/image/empty.ts'
import { imageRecords } from '../../../../../src/cluster/metadata/core/snapshot/image-records.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

/** Host m has the brokers m, 1000 + m, 2000 + m, and so on. */
function brokersOf(counts: readonly number[]): readonly PlacementBroker[] {
  return counts.flatMap((count, index) =>
    Array.from({ length: count }, (_, rank) => ({
      id: nodeId(1000 * rank + index + 1),
      ...(rank > 0 && { machine: nodeId(index + 1) }),
      isActive: true,
    })),
  )
}

function clusterOf(counts: readonly number[]): ControllerHarness {
  const harness = new ControllerHarness()
  for (const { id, machine } of brokersOf(counts)) {
    harness.register(id, machine === undefined ? {} : { machine })
    harness.heartbeat(id)
    harness.alive.add(id)
  }
  return harness
}

const hostCountOf = (replicas: readonly number[]): number =>
  new Set(replicas.map((id) => id % 1000)).size
const ranksOf = (replicas: readonly number[]): number =>
  new Set(replicas.map((id) => Math.floor(id / 1000))).size
const named = (all: readonly (readonly number[])[]) =>
  all.map((replicas, partition) => ({ topic: 't', partition, replicas }))
const spec = { partitionCount: 24, replicationFactor: 3, existing: [], seed: 's' }

test('placement, balancing and draining never put two replicas on one host', async () => {
  const counts = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 4, maxLength: 6 })
  await fc.assert(
    fc.property(counts, fc.string(), (each, seed) => {
      const brokers = brokersOf(each)
      const placed = placeReplicas(brokers, { ...spec, seed })
      const onFirstBrokers = named(placeReplicas(brokersOf(each.map(() => 1)), { ...spec, seed }))
      const balanced = planBalanceMoves({ brokers, partitions: onFirstBrokers })
      const drained = planDrainMoves({
        brokers: brokers.filter(({ id }) => id % 1000 !== 1),
        partitions: named(placed),
      })
      expect(drained?.length).toBeGreaterThan(0)
      const moved = [...(balanced ?? []), ...(drained ?? [])].map(({ replicas }) => replicas)
      expect(new Set([...placed, ...moved].map(hostCountOf))).toEqual(new Set([3]))
    }),
    { numRuns: 40 },
  )
})

test('on identical hosts all brokers get equal load, and each partition stays at one rank', () => {
  const placed = placeReplicas(brokersOf([4, 4, 4]), spec)
  expect(new Set(placed.map(ranksOf))).toEqual(new Set([1]))
  for (const { id } of brokersOf([4, 4, 4])) {
    expect(placed.filter(([leader]) => leader === id)).toHaveLength(2)
    expect(placed.filter((replicas) => replicas.includes(id))).toHaveLength(6)
  }
})

test('the leaders of a small topic are on different hosts', () => {
  for (const seed of ['a', 'b', 'c', 'd']) {
    const placed = placeReplicas(brokersOf([4, 4, 4]), { ...spec, partitionCount: 3, seed })
    expect(hostCountOf(placed.flatMap(([leader]) => leader ?? []))).toBe(3)
  }
})

test('brokers added to every host get their share, with each partition at one rank', () => {
  const partitions = named(placeReplicas(brokersOf([1, 1, 1]), spec))
  const moves = planBalanceMoves({ brokers: brokersOf([2, 2, 2]), partitions }) ?? []
  expect(moves.filter(({ replicas }) => replicas.some((id) => id > 1000))).toHaveLength(12)
  expect(new Set(moves.map(({ replicas }) => ranksOf(replicas)))).toEqual(new Set([1]))
})

test('balancing separates two replicas on one host, and draining never creates such a pair', () => {
  const moves = planBalanceMoves({ brokers: brokersOf([2, 1]), partitions: named([[1, 1001]]) })
  expect(moves?.map(({ replicas }) => replicas)).toEqual([[1, 2]])
  expect(planDrainMoves({ brokers: brokersOf([2]), partitions: named([[1, 2]]) })).toBeUndefined()
})

test('the number of hosts sets the default and the maximum replication factor', () => {
  const harness = clusterOf([3, 1])
  harness.create('usual', {})
  expect(harness.partition('usual', 0).replicas).toHaveLength(2)
  const message = expect.stringContaining('4 brokers are registered, on 2 hosts') as unknown
  expect(harness.create('three', { replication: 3 })).toMatchObject({
    value: { topics: [{ error: { code: 'INVALID_REPLICATION_FACTOR', message } }] },
  })
})

test('an additional broker and a node cannot take each other’s ID, even while one is down', () => {
  const harness = clusterOf([2])
  harness.startBrokers(2001)
  for (const id of [1001, 2001]) harness.fence(id)
  const rejected = { ok: false, code: 'DUPLICATE_BROKER_REGISTRATION' }
  expect(harness.register(2001, { machine: 1, directories: ['other'] })).toMatchObject(rejected)
  expect(harness.register(1001, { directories: ['other'] })).toMatchObject(rejected)
  expect(harness.register(1001, { machine: 1, directories: ['other'] })).toMatchObject({ ok: true })
})

test('a snapshot preserves the host of each broker', () => {
  const image = clusterOf([2]).image()
  const { image: again } = applyRecords(emptyImage, [...imageRecords(image)], image)
  expect(again.brokers.get(nodeId(1001))).toMatchObject({ machine: 1 })
  expect(again.brokers.get(nodeId(1))).not.toHaveProperty('machine')
})
