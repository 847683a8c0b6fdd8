import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import {
  shortLivedProducerIdMin,
  transactionalProducerIdMin,
} from '../../../../../src/protocol/core/api/producer-ids.ts'
import {
  crowdedCounts,
  keptCounts,
  partitionProducerCountMax,
  planProducerLevels,
  retryWindowMs,
} from '../../../../../src/log/partitions/core/producers/producer-eviction.ts'
import { ProducerState } from '../../../../../src/log/partitions/core/producers/producer-state.ts'

test.each([
  ['short-lived', shortLivedProducerIdMin],
  ['ordinary', 100],
  ['transactional', transactionalProducerIdMin],
])(
  'a flood of %s IDs evicts no earlier or returning producer, and no open transaction',
  (_, firstId) => {
    const state = new ProducerState(offset(0))
    const write = (producerId: number, firstSequence = 0) => {
      const batch = {
        producerId,
        producerEpoch: 0,
        firstSequence,
        recordCount: 1,
        baseOffset: state.endOffset(),
        appendTimeMs: -1,
      }
      state.replay(batch, batch.baseOffset * 1000)
      if (state.producerCount() > crowdedCounts.count)
        state.evict(keptCounts, batch.baseOffset * 1000)
      return batch
    }
    let nextId = firstId
    const flood = (count: number): void => {
      for (let left = count; left > 0; left--) write(nextId++)
    }
    const kept = [write(1)]
    flood(15_000)
    state.transactions.applyBatch({
      producerId: nextId,
      producerEpoch: 0,
      first: state.endOffset(),
    })
    kept.push(write(2), write(nextId++), write(2, 1))
    const evicted = write(nextId++)
    flood(partitionProducerCountMax)
    expect(state.producerCount()).toBeLessThanOrEqual(partitionProducerCountMax + 1)
    for (const batch of kept)
      expect(state.check(batch)).toMatchObject({ type: 'duplicate', baseOffset: batch.baseOffset })
    expect(state.check({ ...evicted, firstSequence: 5 })).toEqual({ type: 'accept' })
  },
)

test('a flood on many partitions takes nothing from a partition with many ordinary producers', () => {
  const flooded = Array.from({ length: 100 }, () => ({ count: 100, shortLivedCount: 100 }))
  expect(planProducerLevels([{ count: 5000, shortLivedCount: 0 }, ...flooded], 8000)).toEqual({
    count: Infinity,
    shortLivedCount: 20,
  })
})

test.each([
  { began: 'before', batchCount: 6, firstId: 0 },
  { began: 'during', batchCount: 2, firstId: 0 },
  { began: 'before', batchCount: 6, firstId: shortLivedProducerIdMin },
  { began: 'during', batchCount: 4, firstId: shortLivedProducerIdMin },
])(
  'a steady producer that began $began a flood of $batchCount batches per ID from $firstId is deduplicated',
  ({ began, batchCount, firstId }) => {
    const state = new ProducerState(offset(0))
    const write = (producerId: number, firstSequence: number) => {
      // The gap stands for the records of other producers.
      const baseOffset = offset(state.endOffset() + 1)
      const batch = { producerId, producerEpoch: 0, firstSequence, recordCount: 1, baseOffset }
      state.replay({ ...batch, appendTimeMs: -1 }, baseOffset)
      return batch
    }
    let nextId = firstId + 1
    const flood = (): void => {
      for (const endId = nextId + 200; nextId < endId; nextId++)
        for (let sequence = 0; sequence < batchCount; sequence++) write(nextId, sequence)
      state.evict({ count: 100, shortLivedCount: Infinity }, state.endOffset() + retryWindowMs)
    }
    if (began === 'during') flood()
    for (let sequence = 0; sequence < 5; sequence++) write(firstId, sequence)
    flood()
    const unacknowledged = write(firstId, 5)
    flood()
    expect(state.producerCount()).toBeLessThanOrEqual(100)
    expect(state.check(unacknowledged)).toMatchObject({ type: 'duplicate' })
  },
)

test('a replay of more producers than a partition holds keeps the latest ones', () => {
  const state = new ProducerState(offset(0))
  const batchOf = (producerId: number) => ({
    producerId,
    producerEpoch: 0,
    firstSequence: 0,
    recordCount: 1,
    baseOffset: offset(producerId),
    appendTimeMs: -1,
  })
  const count = 3 * partitionProducerCountMax
  for (let id = 0; id < count; id++) state.replay(batchOf(id), 0)
  expect(state.producerCount()).toBeLessThanOrEqual(partitionProducerCountMax)
  const latest = Array.from({ length: keptCounts.count }, (_, index) => count - 1 - index)
  expect(latest.filter((id) => state.check(batchOf(id)).type !== 'duplicate')).toEqual([])
})
