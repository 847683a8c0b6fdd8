/**
 * Tests the producer's record accumulator: batching, lingering, sticky partitioning, memory limits, splitting and
 * retries. A frame is one produce request, and a run is the consecutive batches of one partition in it.
 */
import { expect, test } from 'vitest'
import { nodeId, type NodeId } from '../../../../src/base/id.ts'
import { Accumulator, type Frame } from '../../../../src/client/core/accumulator.ts'
import { readRecords } from '../../../../src/protocol/core/record/batch-reader.ts'
import { recordBytesMax } from '../../../../src/protocol/core/record/batch-writer.ts'
import { forEachBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../src/protocol/core/record/verify-batch.ts'

const leader = nodeId(1)

function accumulator(
  options: Partial<ConstructorParameters<typeof Accumulator>[0]> = {},
): Accumulator<string> {
  return new Accumulator<string>({
    batchBytesMax: 1000,
    bufferBytesMax: 1_000_000,
    lingerMs: 5,
    frameBytesMax: 100_000,
    framesInFlightMax: 2,
    isIdempotent: false,
    ...options,
  })
}

function put(
  target: Accumulator<string>,
  partition: number | undefined,
  value: Uint8Array,
  nowMs = 0,
): string {
  const topic = target.topic('t')
  if (topic === undefined) throw new Error('no topic')
  const input = {
    key: undefined,
    value,
    headers: [],
    timestampMs: 1,
    bytesMax: recordBytesMax(undefined, value),
  }
  return target.append({ topic, partition }, input, () => nowMs, 'token')
}

function drained(target: Accumulator<string>, nowMs = 0, isUrgent = false): Frame<string> {
  const frame = target.drain(leader, nowMs, isUrgent)
  if (frame === undefined) throw new Error('nothing to send')
  return frame
}

function partitionsOf(frame: Frame<string>): readonly number[] {
  return frame.runs.map((run) => run.queue.partition)
}

const leaders = (count: number): readonly NodeId[] => Array.from({ length: count }, () => leader)

test('a busy producer does not send small requests to each idle broker in turn', () => {
  const target = accumulator()
  const other = nodeId(2)
  target.setTopic('t', [leader, other])
  put(target, 0, new Uint8Array(10))
  const first = drained(target)
  put(target, 1, new Uint8Array(10), 1)
  target.beginDrain()
  expect(target.drain(other, 2, false)).toBeUndefined()
  expect(target.wakeAtMs).toBe(6)
  target.finishFrame(first)
  target.beginDrain()
  expect(target.drain(other, 3, false)?.bytes).toBeGreaterThan(0)
})

test('an idle producer sends a record at once, and a busy one waits for the linger time', () => {
  const target = accumulator()
  target.setTopic('t', leaders(2))
  put(target, 0, new Uint8Array(10))
  expect(partitionsOf(drained(target))).toEqual([0])
  put(target, 1, new Uint8Array(10), 1)
  target.beginDrain()
  expect(target.drain(leader, 2, false)).toBeUndefined()
  expect(target.wakeAtMs).toBe(6)
  expect(partitionsOf(drained(target, 6))).toEqual([1])
})

test('a busy outbox sends without lingering once sealed batches fill enough of a frame', () => {
  const target = accumulator({ frameBytesMax: 10_000 })
  target.setTopic('t', leaders(3))
  put(target, 0, new Uint8Array(10))
  drained(target)
  for (let index = 0; index < 8; index++) put(target, 1, new Uint8Array(800), 1)
  const frame = drained(target, 1)
  expect(partitionsOf(frame)).toEqual([1])
  expect(frame.bytes).toBeGreaterThan(5000)
  expect(frame.runs[0]?.batches).toHaveLength(8) // a long run includes its open batch
})

test('a transaction keeps its keyless records together, and sixteen consecutive transactions start in the same partition', () => {
  const target = accumulator({ isIdempotent: true, frameBytesMax: 80_000 })
  const partitions = [14, 15, 16].map((producerEpoch) => {
    target.beginTransaction({ producerId: 6, producerEpoch })
    target.setTopic('t', leaders(3))
    for (let index = 0; index < 12; index++) put(target, undefined, new Uint8Array(900))
    const frame = drained(target, 0, true)
    target.finishFrame(frame)
    for (const run of frame.runs) target.complete(run, 'taken')
    expect(frame.runs.map(({ batches }) => batches[0]?.sequenced?.producer)).toEqual(
      frame.runs.map(() => ({ id: 6, epoch: producerEpoch, baseSequence: 0 })),
    )
    return partitionsOf(frame)
  })
  // A run holds an eighth of a frame's bytes, which is ten of the twelve records.
  expect(partitions).toEqual([
    [0, 1],
    [0, 1],
    [1, 2],
  ])
})

test('one run of a partition is in flight at a time, and a retry goes first', () => {
  const target = accumulator()
  target.setTopic('t', leaders(1))
  put(target, 0, new Uint8Array([1]))
  const first = drained(target)
  put(target, 0, new Uint8Array([2]))
  expect(target.drain(leader, 100, true)).toBeUndefined()
  target.finishFrame(first)
  for (const run of first.runs) target.reenqueue(run, { atMs: 50, mayHaveHappened: true })
  expect(target.drain(leader, 10, true)).toBeUndefined()
  const again = drained(target, 60, true)
  const values: number[] = []
  for (const { bytes } of again.runs) {
    forEachBatch(bytes, (at) => {
      expect(verifyBatch(bytes, at)).toBeUndefined()
      values.push(...readRecords(bytes, at).map((record) => record.value()?.[0] ?? -1))
    })
  }
  expect(values).toEqual([1, 2])
  expect(again.runs[0]?.batches.map((batch) => batch.mayHaveHappened)).toEqual([true, false])
})

test('a frame respects its size limit, but always carries at least one batch', () => {
  const target = accumulator({ frameBytesMax: 3000 })
  target.setTopic('t', leaders(2))
  for (let index = 0; index < 8; index++) put(target, 0, new Uint8Array(900))
  expect(drained(target).bytes).toBeLessThanOrEqual(3000)
  put(target, 1, new Uint8Array(5000))
  expect(drained(target, 10).bytes).toBeGreaterThan(5000)
  expect(target.drain(leader, 100, true)).toBeUndefined() // two frames are in flight
})

test('a full buffer rejects appends until a batch completes', () => {
  const target = accumulator({ bufferBytesMax: 16_384, batchBytesMax: 16_384 })
  target.setTopic('t', leaders(1))
  expect(put(target, 0, new Uint8Array(16_000))).toBe('opened')
  expect(put(target, 0, new Uint8Array(16_000))).toBe('full')
  expect(target.unsettledCount).toBe(1)
  const frame = drained(target)
  target.finishFrame(frame)
  for (const run of frame.runs) target.complete(run, 'taken')
  expect(target.usedBytes).toBe(0)
  expect(put(target, 0, new Uint8Array(16_000))).toBe('opened')
})

test('a record larger than the buffer is accepted when the buffer is empty', () => {
  const target = accumulator({ bufferBytesMax: 16_384 })
  target.setTopic('t', leaders(1))
  expect(put(target, 0, new Uint8Array(2_000_000))).toBe('opened')
  expect(put(target, 0, new Uint8Array(1))).toBe('full')
})

test('keyless records fill a batch before switching partition, and reach all partitions', () => {
  const target = accumulator({ framesInFlightMax: 1, frameBytesMax: 16_000 })
  target.setTopic('t', leaders(4))
  for (let index = 0; index < 40; index++) put(target, undefined, new Uint8Array(400))
  const frame = drained(target)
  expect(new Set(partitionsOf(frame)).size).toBe(4)
  const counts = frame.runs.flatMap((run) => run.batches.map(({ writer }) => writer.recordCount))
  expect(Math.max(...counts)).toBe(2)
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(36)
})

test('a producer with a mostly empty buffer switches partition after each batch', () => {
  const target = accumulator({ framesInFlightMax: 1, frameBytesMax: 80_000, bufferBytesMax: 1e7 })
  target.setTopic('t', leaders(100))
  for (let index = 0; index < 20; index++) put(target, undefined, new Uint8Array(400))
  const { runs } = drained(target)
  expect(runs).toHaveLength(10)
  expect(runs.every(({ bytes }) => bytes.length <= 1000)).toBe(true)
})

test('a busy producer fills a request with keyless records before switching partition, for any number of brokers', () => {
  const target = accumulator({ frameBytesMax: 80_000, bufferBytesMax: 2_000_000 })
  target.setTopic('t', [undefined, ...[1, 2, 3, 4, 5, 6, 7, 8].map(nodeId)])
  put(target, 0, new Uint8Array(300_000)) // this partition has no leader, so it keeps the producer busy
  for (let index = 0; index < 1000; index++) put(target, undefined, new Uint8Array(400))
  const frames = target.brokers().flatMap((id) => target.drain(id, 0, true) ?? [])
  expect(frames.map(({ runs }) => runs.length)).toEqual([1, 1, 1, 1, 1, 1, 1])
  // The first run starts in a small chunk, and the last run holds the remainder.
  for (const { bytes } of frames.slice(1, -1)) expect(bytes).toBeGreaterThan(69_000)
})

test('the last free memory is allocated in a few large chunks, so that it is sent in few requests', () => {
  const target = accumulator({ frameBytesMax: 2 ** 20, bufferBytesMax: 2 ** 21 })
  const topic = target.setTopic('t', [leader, undefined, undefined])
  put(target, 1, new Uint8Array(1_500_000))
  topic.queues[0]?.expect(2 ** 20)
  put(target, 2, new Uint8Array(100_000))
  while (put(target, 0, new Uint8Array(900)) !== 'full');
  let frameCount = 0
  for (; target.brokers().length > 0; frameCount++) {
    const frame = drained(target, 0, true)
    target.finishFrame(frame)
    for (const run of frame.runs) target.complete(run, 'taken')
  }
  expect(frameCount).toBeLessThanOrEqual(5)
})

test('keyless records that are sent immediately rotate through the partitions', () => {
  const target = accumulator()
  target.setTopic('t', leaders(100))
  const partitions = [1, 2, 3].map(() => {
    put(target, undefined, new Uint8Array(400))
    const next = drained(target)
    target.finishFrame(next)
    return partitionsOf(next)[0]
  })
  expect(new Set(partitions).size).toBe(3)
})

test('records wait while a partition is leaderless, and then go to the current leader', () => {
  const target = accumulator()
  target.setTopic('t', [undefined])
  put(target, 0, new Uint8Array(1))
  expect(target.brokers()).toEqual([])
  expect([...target.leaderlessTopics()]).toEqual(['t'])
  target.setTopic('t', [nodeId(2)])
  expect(target.brokers()).toEqual([2])
  target.setTopic('t', [leader])
  expect(partitionsOf(drained(target))).toEqual([0])
})

test('expired batches are removed unless they are in flight', () => {
  const target = accumulator()
  target.setTopic('t', leaders(2))
  put(target, 0, new Uint8Array(1), 10)
  drained(target, 10)
  put(target, 0, new Uint8Array(1), 11)
  put(target, 1, new Uint8Array(1), 12)
  const removed = target.removeOlder(12)
  expect(removed.map(({ queue }) => queue.partition)).toEqual([0, 1])
  expect(target.hasIncompleteUntil(10)).toBe(true)
  expect(target.unsettledCount).toBe(1)
})

test('a run that is too large for the broker is split, preserving order and tokens', () => {
  const target = accumulator({ batchBytesMax: 4000 })
  target.setTopic('t', leaders(1))
  for (let index = 0; index < 4; index++) put(target, 0, new Uint8Array([index]))
  const original = drained(target)
  target.finishFrame(original)
  for (const run of original.runs)
    expect(target.splitRejected(run, { isTooLarge: true, nowMs: 0 })).toBe(true)
  const values: number[] = []
  for (let piece = 0; piece < 2; piece++) {
    const frame = drained(target)
    target.finishFrame(frame)
    for (const run of frame.runs) {
      expect(run.batches[0]?.tokens).toEqual(['token', 'token'])
      values.push(...readRecords(run.bytes, 0).map((record) => record.value()?.[0] ?? -1))
      target.complete(run, 'taken')
    }
  }
  expect(values).toEqual([0, 1, 2, 3])
  expect(target.usedBytes).toBe(0)
})

test('the batch size shrinks after an oversized batch, and grows back each second', () => {
  const target = accumulator({ batchBytesMax: 4000 })
  target.setTopic('t', leaders(1))
  const fill = (nowMs: number): number => {
    for (let index = 0; index < 10; index++) put(target, 0, new Uint8Array(300), nowMs)
    const frame = drained(target, nowMs, true)
    target.finishFrame(frame)
    const [run] = frame.runs
    if (run === undefined) throw new Error('no run')
    const [batch] = run.batches
    if (nowMs > 0) target.complete(run, 'taken')
    else target.splitRejected(run, { isTooLarge: true, nowMs })
    return batch?.writer.recordCount ?? 0
  }
  expect(fill(0)).toBe(10)
  const counts = [fill(1), fill(2), fill(3), fill(1100), fill(2200), fill(3300)]
  expect(counts.slice(0, 3)).toEqual([5, 5, 4])
  expect(counts.at(-1)).toBe(10)
})

test('a chunk that a transport may still read is never reused', () => {
  const target = accumulator({ bufferBytesMax: 16_384 })
  target.setTopic('t', leaders(1))
  put(target, 0, new Uint8Array([1]))
  const frame = drained(target)
  for (const run of frame.runs) {
    target.taint(run)
    const bytes = run.bytes.slice()
    target.finishFrame(frame)
    target.complete(run, 'taken')
    put(target, 0, new Uint8Array([2]))
    drained(target)
    expect(run.bytes).toEqual(bytes)
  }
})

test('if the new leader has only the first batch of a run, the run is resent batch by batch with its original sequence numbers', () => {
  const target = accumulator({ isIdempotent: true })
  target.setProducerId(7)
  target.setTopic('t', leaders(1))
  for (let index = 0; index < 3; index++) put(target, 0, new Uint8Array(800))
  const unacknowledged = drained(target)
  target.finishFrame(unacknowledged)
  for (const run of unacknowledged.runs) target.reenqueue(run, { atMs: 0, mayHaveHappened: true })
  const rejected = drained(target)
  expect(rejected.runs.map(({ batches }) => batches.length)).toEqual([3])
  target.finishFrame(rejected)
  for (const run of rejected.runs) target.outOfOrder(run, 10)
  const sequences: unknown[] = []
  for (let piece = 0; piece < 3; piece++) {
    const frame = drained(target, 10)
    target.finishFrame(frame)
    for (const run of frame.runs) {
      sequences.push(...run.batches.map(({ sequenced }) => sequenced?.producer))
      target.complete(run, 'taken')
    }
  }
  expect(sequences).toEqual([0, 1, 2].map((baseSequence) => ({ id: 7, epoch: 0, baseSequence })))
  expect(target.takeLost()).toEqual([])
  expect(target.usedBytes).toBe(0)
})
