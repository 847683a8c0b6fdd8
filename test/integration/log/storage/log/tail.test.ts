/** Tests which of a log's newest batches stay in the tail cache. */
import { expect, test } from 'vitest'
import { releaseSlice, retainSlice, trackBuffer } from '../../../../../src/base/buffer-refcount.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { runOf } from '../../../../../src/log/storage/log/run.ts'
import { ChunkPool, LogTail, TailCache } from '../../../../../src/log/storage/log/tail.ts'

const batchBytes = 100_000

function batchAt(at: number): Uint8Array {
  return encodeBatch({
    records: [{ value: new Uint8Array(batchBytes), timestampMs: 1 }],
    baseOffset: offset(at),
    leaderEpoch: epoch(0),
  })
}

test('batches evicted from the cache retain no memory', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(3 * batchBytes)
  const entries = Array.from({ length: 10 }, (_, index) => {
    const bytes = batchAt(index)
    const entry = tail.push(runOf([bytes]), bytes)
    cache.add(entry, 'cached', 0)
    return entry
  })
  const held = entries.filter(({ bytes, cached }) => bytes.length > 0 || cached !== undefined)
  expect(held).toEqual(entries.slice(-2))
  expect([7, 8].map((at) => tail.find(offset(at)) !== undefined)).toEqual([false, true])
})

test('an uncached batch leaves the cache at once, and takes the older batches of its log with it', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(10 * batchBytes)
  const entries = [0, 1, 2, 3].map(batchAt).map((bytes) => tail.push(runOf([bytes]), bytes))
  cache.add(entries[0], 'cached', 0)
  cache.add(entries[1], 'cached', 0)
  cache.add(entries[2], 'uncached', 0)
  expect(entries.map(({ isGone }) => isGone)).toEqual([true, true, true, false])
})

test('beyond an eighth of its limit, the cache keeps only recent batches', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(20 * batchBytes)
  const append = (at: number, nowMs: number) => {
    const bytes = batchAt(at)
    const entry = tail.push(runOf([bytes]), bytes)
    cache.add(entry, 'cached', nowMs)
    return entry
  }
  const entries = [0, 100, 200, 240, 250].map((nowMs, at) => append(at, nowMs))
  const keptCount = () => entries.filter(({ isGone }) => !isGone).length
  expect(keptCount()).toBe(5)
  entries.push(append(5, 400))
  expect(keptCount()).toBe(4)
  entries.push(append(6, 60_000))
  expect(keptCount()).toBe(2)
})

test('an uncommitted batch stays in the cache whatever its age, until the cache is full', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(8 * batchBytes)
  let highWatermark = 0
  const append = (at: number) => {
    const bytes = batchAt(at)
    tail.cacheUntilCommitted({ highWatermark: () => offset(highWatermark) })
    const entry = tail.push(runOf([bytes]), bytes)
    cache.add(entry, 'cached', at * 1000)
    return entry
  }
  const entries = [0, 1, 2, 3].map(append)
  const firstKept = () => entries.findIndex(({ isGone }) => !isGone)
  expect(firstKept()).toBe(0)
  highWatermark = 2
  entries.push(append(4))
  expect(firstKept()).toBe(2)
  entries.push(...[5, 6, 7, 8, 9, 10, 11].map(append))
  expect(entries.length - firstKept()).toBe(7) // The eighth does not fit, because of the headers.
})

function receivedBatchAt(at: number): Uint8Array {
  const frame = batchAt(at).slice()
  trackBuffer(frame.buffer, [frame])
  return frame
}

test('a received frame is freed after its eviction, once every reader has released it', () => {
  const tail = new LogTail(new ChunkPool())
  const frame = receivedBatchAt(0)
  const entry = tail.push(runOf([frame]), frame)
  const read = () => tail.read({ from: offset(0), bytesMax: batchBytes }, offset(1))?.slices ?? []
  const [early, late] = [read(), read()]
  early.forEach(releaseSlice)
  new TailCache(0).add(entry, 'cached', 0)
  expect(entry.isGone).toBe(true)
  expect(Buffer.from(late[0]).equals(batchAt(0))).toBe(true)
  late.forEach(releaseSlice)
  expect(frame).toHaveLength(0)
})

test('eviction subtracts the original size of a frame that is already freed', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(3.5 * batchBytes)
  const entries = Array.from({ length: 10 }, (_, at) => {
    const frame = receivedBatchAt(at)
    const entry = tail.push(runOf([frame]), frame)
    cache.add(entry, 'cached', 0)
    if (at === 2) tail.dropBefore(offset(3))
    return entry
  })
  expect(entries.filter(({ isGone }) => !isGone)).toEqual(entries.slice(-3))
})

test('the cache limits the number of its batches, however small they are', () => {
  const tail = new LogTail(new ChunkPool())
  const cache = new TailCache(1e9)
  const bytes = batchAt(0)
  const run = runOf([bytes])
  for (let at = 0; at < 40_000; at++)
    cache.add(tail.push({ ...run, first: at, next: at + 1 }, bytes), 'cached', 0)
  expect([5000, 10_000].map((at) => tail.find(offset(at)) !== undefined)).toEqual([false, true])
})

test('chunks that do not fit into the pool are freed, unless a reader still has them', () => {
  const pool = new ChunkPool()
  const chunks = Array.from({ length: 100 }, () => pool.copy(new Uint8Array(200_000)).chunk)
  const seen = chunks.slice(80, 90)
  for (const chunk of seen) {
    chunk.isRead = true
    retainSlice(chunk.bytes.subarray(0, 1))
  }
  for (const chunk of chunks) pool.release(chunk)
  const freed = chunks.filter(({ bytes }) => bytes.length === 0)
  expect(freed).toHaveLength(57)
  expect(seen.some((chunk) => freed.includes(chunk))).toBe(false)
})

/** A log whose first chunk is full of batches of 10 kB, all of which a call of `evict` removes. */
function chunkedTail() {
  const tail = new LogTail(new ChunkPool())
  const entries = Array.from({ length: 30 }, (_, at) => {
    const records = [{ value: new Uint8Array(10_000).fill(at), timestampMs: 1 }]
    const bytes = encodeBatch({ records, baseOffset: offset(at), leaderEpoch: epoch(0) })
    const entry = tail.push(runOf([bytes]), bytes)
    tail.detach(entry)
    return entry
  })
  const read = (at: number) =>
    tail.read({ from: offset(at), bytesMax: 1 }, offset(30))?.slices[0] ?? new Uint8Array(0)
  const evict = (): void => {
    for (const entry of entries) tail.dropFront(entry)
  }
  return { tail, entries, read, evict }
}

test('a chunk is freed when its batches are evicted and its last reader has released it', () => {
  const { read, evict } = chunkedTail()
  const [first, second] = [read(1), read(2)]
  releaseSlice(first)
  evict()
  expect(second[5000]).toBe(2)
  releaseSlice(second)
  expect(second.buffer.byteLength).toBe(0)
})

test('a chunk with a truncated batch is not freed, because a write may still use it', () => {
  const { tail, entries, read, evict } = chunkedTail()
  const written = entries[1].bytes
  releaseSlice(read(0))
  tail.truncateTo(offset(1))
  evict()
  expect(written[5000]).toBe(1)
})
