/** Tests the plans that balance replicas and leaders across brokers. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  planBalanceMoves,
  type BalanceBroker,
  type PlacedReplicas,
} from '../../../../../src/cluster/controller/core/placement/balance.ts'

function brokers(...ids: readonly number[]): readonly BalanceBroker[] {
  return ids.map((id) => ({ id }))
}

function topic(...replicas: readonly (readonly number[])[]): readonly PlacedReplicas[] {
  return replicas.map((ids, partition) => ({ topic: 't', partition, replicas: ids }))
}

/** Applies a plan to the partitions. */
function after(
  partitions: readonly PlacedReplicas[],
  plan: readonly PlacedReplicas[] | undefined,
): readonly PlacedReplicas[] {
  return partitions.map(
    (one) => plan?.find((two) => two.topic === one.topic && two.partition === one.partition) ?? one,
  )
}

function counts(partitions: readonly PlacedReplicas[], ids: readonly number[]): readonly number[] {
  return ids.map((id) => partitions.filter(({ replicas }) => replicas.includes(id)).length)
}

function leaderCounts(
  partitions: readonly PlacedReplicas[],
  ids: readonly number[],
): readonly number[] {
  return ids.map((id) => partitions.filter(({ replicas }) => replicas[0] === id).length)
}

/** How many replicas have to be copied. */
function copyCount(before: readonly PlacedReplicas[], next: readonly PlacedReplicas[]): number {
  const copied = next.flatMap(({ replicas }, at) =>
    replicas.filter((id) => before[at]?.replicas.includes(id) === false),
  )
  return copied.length
}

test('a new broker gets its share of replicas and leaders, and nothing else moves', () => {
  const partitions = topic(...Array.from({ length: 8 }, (_, at) => rotated([1, 2, 3], at)))
  const next = after(partitions, planBalanceMoves({ brokers: brokers(1, 2, 3, 4), partitions }))
  expect(counts(next, [1, 2, 3, 4])).toEqual([6, 6, 6, 6])
  expect(leaderCounts(next, [1, 2, 3, 4])).toEqual([2, 2, 2, 2])
  expect(copyCount(partitions, next)).toBe(6)
})

test('a balanced cluster needs no reassignment', () => {
  const partitions = topic([1, 2], [2, 3], [3, 1])
  expect(planBalanceMoves({ brokers: brokers(1, 2, 3), partitions })).toEqual([])
})

test('an unlisted broker is drained, and there is no plan if too few brokers remain', () => {
  const partitions = topic([1, 2, 3], [2, 3, 1])
  const next = after(partitions, planBalanceMoves({ brokers: brokers(1, 2, 4), partitions }))
  expect(counts(next, [1, 2, 3, 4])).toEqual([2, 2, 0, 2])
  expect(planBalanceMoves({ brokers: brokers(1, 2), partitions })).toBeUndefined()
})

test('a broker that is temporarily down neither gains nor loses replicas', () => {
  const partitions = topic([1, 2], [1, 2], [1, 2], [1, 2])
  const next = after(
    partitions,
    planBalanceMoves({ brokers: brokers(2, 3), resting: brokers(1), partitions }),
  )
  expect(counts(next, [1, 2, 3])).toEqual([4, 2, 2])
})

test('partitions stay spread across racks', () => {
  const racks = [1, 2, 3, 4].map((id) => ({ id, rack: id < 3 ? 'a' : 'b' }))
  const partitions = topic([1, 3], [1, 3], [1, 3], [1, 3])
  const next = after(partitions, planBalanceMoves({ brokers: racks, partitions }))
  expect(counts(next, [1, 2, 3, 4])).toEqual([2, 2, 2, 2])
  for (const { replicas } of next)
    expect(new Set(replicas.map((id) => (id < 3 ? 'a' : 'b'))).size).toBe(2)
})

test('any layout is balanced by moving only the excess replicas', async () => {
  const ids = [1, 2, 3, 4, 5]
  const replicas = fc.shuffledSubarray(ids, { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(fc.array(replicas, { maxLength: 30 }), (layout) => {
      const partitions = topic(...layout)
      const next = after(partitions, planBalanceMoves({ brokers: brokers(...ids), partitions }))
      const before = counts(partitions, ids)
      const now = counts(next, ids)
      expect(Math.max(...now) - Math.min(...now)).toBeLessThan(2)
      const excess = before.map((count, at) => Math.max(0, count - (now[at] ?? 0)))
      expect(copyCount(partitions, next)).toBe(excess.reduce((sum, count) => sum + count, 0))
      next.forEach((one, at) => {
        expect(one.replicas).toHaveLength(layout[at]?.length ?? 0)
        expect(new Set(one.replicas).size).toBe(one.replicas.length)
      })
    }),
  )
})

function rotated(ids: readonly number[], by: number): readonly number[] {
  const at = by % ids.length
  return [...ids.slice(at), ...ids.slice(0, at)]
}
