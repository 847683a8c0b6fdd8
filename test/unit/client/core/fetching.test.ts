/**
 * Tests the consumer's pure fetch logic: how a `PartitionReader` buffers fetched batches, and how `planFetches` groups
 * partitions into requests.
 */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { epoch, nodeId, offset, partitionIndex, type NodeId } from '../../../../src/base/id.ts'
import {
  planFetches,
  type FetchInFlight,
  type FetchPlan,
} from '../../../../src/client/core/fetch-planner.ts'
import { PartitionReader } from '../../../../src/client/core/partition-reader.ts'
import { sealEmpty } from '../../../../src/log/partitions/core/compaction.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'

function batch(from: number, count: number, isControl = false): Uint8Array {
  const records = Array.from({ length: count }, () => ({ timestampMs: 0 }))
  return encodeBatch({ baseOffset: offset(from), leaderEpoch: epoch(0), records, isControl })
}

function reader(partition = 0, at = 0): PartitionReader {
  const created = new PartitionReader('t', partitionIndex(partition))
  created.seek(offset(at))
  return created
}

test('a fetch from the middle of a batch delivers records from that offset', () => {
  const target = reader(0, 3)
  expect(target.accept(concatBytes([batch(0, 5), batch(5, 2)]))).toBeUndefined()
  expect([target.position, target.fetchOffset]).toEqual([3, 7])
  expect(target.peek()?.baseOffset).toBe(0)
  target.advance(offset(5))
  expect(target.peek()?.baseOffset).toBe(5)
  target.advance(offset(7))
  expect(target.peek()).toBeUndefined()
  expect(target.bufferedBytes).toBe(0)
})

test('control batches are skipped, and advance the position', () => {
  const target = reader()
  target.accept(concatBytes([batch(0, 1, true), batch(1, 1), batch(2, 1, true)]))
  expect(target.peek()?.baseOffset).toBe(1)
  target.advance(offset(2))
  expect(target.peek()).toBeUndefined()
  expect(target.position).toBe(3)
})

test('a compaction gap is accepted, but an offset that goes backwards is not', () => {
  const target = reader()
  expect(target.accept(concatBytes([batch(0, 1), batch(10, 1)]))).toBeUndefined()
  expect(reader().accept(concatBytes([batch(10, 1), batch(10, 2)]))).toMatch('after offset')
})

test('batches emptied by compaction are skipped, and advance the position', () => {
  const one = reader()
  one.accept(concatBytes([sealEmpty(batch(0, 4)), batch(7, 2)]))
  expect(one.peek()?.baseOffset).toBe(7)
  expect(one.position).toBe(4)
})

test('a batch with a corrupt byte is rejected', () => {
  const bytes = batch(0, 3)
  bytes[bytes.length - 1] = 9
  const target = reader()
  expect(target.accept(bytes)).toBe('wrong CRC')
  expect(target.fetchOffset).toBe(0)
})

test('a partial batch at the end of a response is left for the next fetch', () => {
  const target = reader()
  expect(target.accept(concatBytes([batch(0, 2), batch(2, 2).slice(0, 30)]))).toBeUndefined()
  expect(target.fetchOffset).toBe(2)
  expect(reader().accept(batch(0, 2).slice(0, 30))).toBe('not a whole batch')
})

test('a seek discards buffered data and invalidates in-flight fetches', () => {
  const target = reader()
  target.accept(batch(0, 5))
  const { generation } = target
  target.seek(offset(2))
  expect([target.position, target.fetchOffset, target.bufferedBytes]).toEqual([2, 2, 0])
  expect(target.generation).not.toBe(generation)
})

function plan(
  readers: readonly PartitionReader[],
  inFlight: readonly FetchInFlight[] = [],
  bufferBytesMax = 100_000,
): FetchPlan {
  return planFetches({
    readers,
    leaderOf: (target): NodeId => nodeId(target.partition % 2),
    inFlight,
    limits: { fetchBytesMax: 1000, bufferBytesMax },
    nowMs: 0,
  })
}

test('lagging partitions get separate requests, two at a time if there is only one broker', () => {
  const readers = Array.from({ length: 8 }, (_, index) => reader(index))
  for (const target of readers.slice(4)) target.isBehind = false
  const { groups } = plan(readers)
  const shapes = groups.map(({ broker, isHot, readers: group }) => [broker, isHot, group.length])
  expect(shapes).toEqual([
    [0, true, 2],
    [0, false, 2],
    [1, true, 2],
    [1, false, 2],
  ])
  const ofOneBroker = readers.filter(({ partition }) => partition % 2 === 0)
  expect(plan(ofOneBroker).groups.map(({ isHot }) => isHot)).toEqual([true, true, false])
})

test('the more brokers have records, the smaller the response requested from each', () => {
  const sizes = [1, 2, 4, 100].map((count) => {
    const readers = Array.from({ length: count }, (_, index) => reader(index))
    const { groups } = planFetches({
      readers,
      leaderOf: ({ partition }): NodeId => nodeId(partition),
      inFlight: [],
      limits: { fetchBytesMax: 1000, bufferBytesMax: 1_000_000 },
      nowMs: 0,
    })
    return new Set(groups.map(({ bytesMax }) => bytesMax))
  })
  expect(sizes).toEqual([1000, 1000, 500, 125].map((bytes) => new Set([bytes])))
})

test('partitions that share requests are served fairly, even if a response only fits the first', () => {
  const readers = Array.from({ length: 6 }, (_, index) => reader(2 * index))
  const counts = new Map(readers.map((target) => [target, 0]))
  let nowMs = 0
  for (let round = 0; round < 30; round++)
    for (const { readers: group } of plan(readers).groups) {
      const [first] = group
      if (first === undefined) continue
      first.lastFetchedAtMs = ++nowMs
      counts.set(first, (counts.get(first) ?? 0) + 1)
    }
  expect([...counts.values()]).toEqual([10, 10, 10, 10, 10, 10])
})

test('a partition that is paused, in flight, full or not started is not fetched', () => {
  const paused = reader(0)
  paused.isPaused = true
  const fetching = reader(2)
  fetching.isInFlight = true
  const full = reader(4)
  full.accept(batch(0, 200))
  const unstarted = new PartitionReader('t', partitionIndex(6))
  expect(plan([paused, fetching, full, unstarted]).groups).toEqual([])
})

test('the buffer size limits concurrent fetches, but one fetch is always allowed', () => {
  const readers = Array.from({ length: 4 }, (_, index) => reader(index * 2))
  expect(plan(readers, [], 2500).groups).toHaveLength(2)
  expect(plan(readers, [], 10).groups).toHaveLength(1)
})

test('nothing more is fetched while a response awaits delivery, unless its partition is paused', () => {
  const full = reader(0)
  full.accept(batch(0, 200))
  const empty = reader(2)
  expect(plan([full, empty]).groups).toEqual([])
  full.isPaused = true
  expect(plan([full, empty]).groups).toHaveLength(1)
})

test('separate long polls to one broker are cancelled so that they can be merged', () => {
  const target = reader(0)
  target.isBehind = false
  const delayed = Array.from({ length: 4 }, () => ({ broker: nodeId(0), isHot: false }))
  expect(plan([target], delayed).cancels).toEqual([0])
  expect(plan([target], delayed.slice(1)).cancels).toEqual([])
})

test('a partition that failed is not fetched until its backoff ends', () => {
  const target = reader(0)
  target.retryAtMs = 70
  expect(plan([target])).toEqual({ groups: [], cancels: [], releases: [], wakeAtMs: 70 })
})
