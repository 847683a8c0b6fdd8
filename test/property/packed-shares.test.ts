/** The short form of a share fetch says the same as the long one. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { offset, partitionIndex, topicId } from '../../src/base/id.ts'
import {
  packAccepts,
  packAcquired,
  unpackAccepts,
  unpackAcquired,
} from '../../src/features/queues/core/api/packed-shares.ts'

const partition = { topicId: topicId('A'.repeat(21) + 'Q'), partition: partitionIndex(0) }

/** Ascending ranges, which may be adjacent or further apart than a run can say. */
const ranges = fc
  .array(
    fc.tuple(
      fc.constantFrom(0, 0, 1, 1, 7, 2 ** 32 - 2, 2 ** 32),
      fc.nat(3),
      fc.constantFrom(1, 1, 2),
    ),
  )
  .map((steps) => {
    let next = 0
    return steps.map(([gap, more, deliveryCount]) => {
      const first = next + gap
      next = first + more + 1
      return { first: offset(first), last: offset(first + more), deliveryCount }
    })
  })

test('deliveries and acknowledgements survive packing, and every length fits 32 bits', async () => {
  const property = fc.property(ranges, (acquired) => {
    const fetched = { ...partition, acquired, lost: [], records: [] }
    const packed = packAcquired(fetched)
    expect(unpackAcquired(packed)).toEqual(fetched)
    expect(Math.max(0, ...(packed.firstDeliveries?.lengths ?? []))).toBeLessThan(2 ** 32)
    const acks = acquired.map(
      (one) => ({ ...one, type: one.last % 3 > 0 ? 'accept' : 'release' }) as const,
    )
    const sent = packAccepts({ ...partition, acknowledgements: acks.toReversed() })
    const received = unpackAccepts(sent).acknowledgements
    expect(received.toSorted((one, other) => one.first - other.first)).toEqual(acks)
  })
  await fc.assert(property, { numRuns: 300 })
})

test('runs alternate with gaps, and empty runs and impossible offsets accept nothing', () => {
  const unpacked = (first: number, lengths: number[]) =>
    unpackAccepts({
      ...partition,
      acknowledgements: [],
      accepted: { first: offset(first), lengths },
    }).acknowledgements.map((ack) => [ack.first, ack.last])
  expect(unpacked(5, [2, 1, 0, 1, 1, 9])).toEqual([
    [5, 6],
    [9, 9],
  ])
  expect(unpacked(Number.MAX_SAFE_INTEGER, [9])).toEqual([])
})
