/** Runs random sequences of replication steps and faults on three replicas. No sequence may lose a committed record. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ReplicaSet } from '../unit/log/partitions/core/replica-set.ts'

type Step = (replicaSet: ReplicaSet) => void

const id = fc.constantFrom(1, 2, 3)

function each(
  weight: number,
  act: (replicaSet: ReplicaSet, replica: number) => unknown,
): fc.WeightedArbitrary<Step> {
  const arbitrary = id.map((replica): Step => (replicaSet) => {
    act(replicaSet, replica)
  })
  return { weight, arbitrary }
}

const step: fc.Arbitrary<Step> = fc.oneof(
  each(4, (replicaSet, replica) => { replicaSet.produce(replica, 2) }),
  each(3, (replicaSet, replica) => { replicaSet.flush(replica) }),
  each(6, (replicaSet, replica) => replicaSet.fetch(replica)),
  each(4, (replicaSet, replica) => { replicaSet.deliver(replica) }),
  each(5, (replicaSet, replica) => replicaSet.alterIsr(replica)),
  each(2, (replicaSet, replica) => { replicaSet.crash(replica) }),
  each(4, (replicaSet, replica) => { replicaSet.restart(replica) }),
  each(1, (replicaSet, replica) => { replicaSet.elect(replica) }),
  // The consecutive steps of a healthy follower, so that random sequences make progress.
  each(8, (replicaSet, replica) => {
    replicaSet.fetch(replica)
    replicaSet.flush(replica)
    replicaSet.fetch(replica)
  }),
  each(1, (replicaSet) => { replicaSet.nowMs += 4000 }),
) // prettier-ignore

/** The committed records that any leader has reported, as values by offset. */
type Committed = Map<number, number>

function observe(replicaSet: ReplicaSet, committed: Committed): void {
  for (const { isUp, partition, log } of replicaSet.replicas) {
    const leader = partition.leader()
    if (!isUp || leader === undefined) continue
    for (let at = 0; at < leader.highWatermark(); at++) {
      const value = log.records[at]?.value
      const before = committed.get(at)
      expect(value, `a leader lacks its own committed offset ${at}`).toBeDefined()
      expect(before ?? value, `two values were committed at offset ${at}`).toBe(value)
      committed.set(at, value ?? -1)
    }
  }
  for (const member of replicaSet.registration.isr) {
    const { log } = replicaSet.replica(member)
    for (const [at, value] of committed) {
      const isDurable = log.records[at]?.value === value && at < log.durableCount
      expect(isDurable, `replica ${member} of the ISR lacks offset ${at}`).toBe(true)
    }
  }
}

test('a committed record stays on every ISR member, in any order of steps', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 120 }), (steps) => {
      const replicaSet = new ReplicaSet()
      const committed: Committed = new Map()
      for (const run of steps) {
        run(replicaSet)
        observe(replicaSet, committed)
      }
    }),
    { numRuns: 5000 },
  )
})

test('a leader’s high watermark never decreases', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 80 }), (steps) => {
      const replicaSet = new ReplicaSet()
      const seen = new Map<object, number>()
      for (const run of steps) {
        run(replicaSet)
        for (const { partition } of replicaSet.replicas) {
          const leader = partition.leader()
          if (leader === undefined) continue
          expect(leader.highWatermark()).toBeGreaterThanOrEqual(seen.get(leader) ?? 0)
          seen.set(leader, leader.highWatermark())
        }
      }
    }),
    { numRuns: 500 },
  )
})

test('once faults end, all replicas catch up, join the ISR and hold the same records', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 120 }), (steps) => {
      const replicaSet = new ReplicaSet()
      for (const run of steps) run(replicaSet)
      for (let round = 0; round < 12; round++) {
        for (const { id: replica } of replicaSet.replicas) replicaSet.restart(replica)
        for (const { id: replica } of replicaSet.replicas) replicaSet.deliver(replica)
        for (const { id: replica } of replicaSet.replicas) replicaSet.fetch(replica)
        for (const { id: replica } of replicaSet.replicas) replicaSet.flush(replica)
        for (const { id: replica } of replicaSet.replicas) replicaSet.fetch(replica)
        for (const { id: replica } of replicaSet.replicas) replicaSet.alterIsr(replica)
      }
      const [first, second, third] = replicaSet.replicas.map(({ log }) => log.records)
      expect([...replicaSet.registration.isr].sort()).toEqual([1, 2, 3])
      expect(second).toEqual(first)
      expect(third).toEqual(first)
      expect(replicaSet.leading()?.partition.highWatermark()).toBe(first?.length)
    }),
    { numRuns: 500 },
  )
})
