/** How the memory pool divides its bytes among the connections of a node. */
import { expect, test } from 'vitest'
import { MemoryPool, type ConnectionMemory } from '../../../../src/protocol/listener/memory-pool.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { hostDeps } from '../grpc/fixture.ts'

const kib = 1024
const mib = 1024 * kib

function poolOf(bytesMax: number, clock: Clock = hostDeps.clock): MemoryPool {
  return new MemoryPool({ clock, bytesMax, connectionBytesMax: 32 * mib, stallMsMax: 1000 })
}

test('a connection may hold one frame larger than its limit, but nothing in addition', () => {
  const memory = poolOf(128 * mib).open()
  expect(memory.tryReserve(64 * mib)).toBe(true)
  expect(memory.tryReserve(1)).toBe(false)
  expect(memory.isFull()).toBe(true)
  memory.add(-64 * mib)
  expect([memory.tryReserve(31 * mib), memory.tryReserve(2 * mib), memory.tryReserve(mib)]).toEqual(
    [true, false, true],
  )
})

test('unauthenticated connections share a small budget, in which a short SASL message always fits', () => {
  const memoryPool = poolOf(16 * mib)
  const known = memoryPool.open()
  const [first, second] = [
    memoryPool.open({ requiresSasl: true }),
    memoryPool.open({ requiresSasl: true }),
  ]
  expect(known.fairBytes()).toBe((16 * mib) / 3)
  expect([first.tryReserve(mib), second.tryReserve(100 * kib), second.tryReserve(kib)]).toEqual([
    true,
    false,
    true,
  ])
  const taken: boolean[] = []
  second.wait(() => taken.push(second.tryReserve(100 * kib)) > 0)
  first.markAuthenticated()
  expect(taken).toEqual([true])
  expect(known.fairBytes()).toBe((16 * mib) / 6)
})

test('a frame that needs most of the pool waits until others hold little, and leaves them some memory', () => {
  const memoryPool = poolOf(120 * mib)
  const [large, other] = [memoryPool.open(), memoryPool.open()]
  other.add(21 * mib)
  expect(large.tryReserve(100 * mib)).toBe(false)
  other.add(-2 * mib)
  expect(large.tryReserve(100 * mib)).toBe(true)
  expect([other.tryReserve(mib), other.tryReserve(mib), other.tryReserve(mib)]).toEqual([
    true,
    false,
    false,
  ])
})

test('when the pool is exhausted, each connection still gets exactly its fair share', () => {
  const memoryPool = poolOf(12 * mib)
  const [greedy, ...others] = Array.from({ length: 4 }, () => memoryPool.open())
  expect(greedy?.tryReserve(8 * mib)).toBe(true)
  for (const other of others) {
    expect(other.tryReserve(mib)).toBe(true)
    expect(other.tryReserve(mib)).toBe(false)
  }
  expect(memoryPool.bytes).toBe(11 * mib)
})

test('unread responses pause the connections above their fair share until memory is released', () => {
  const memoryPool = poolOf(12 * mib)
  const [greedy, modest] = [memoryPool.open(), memoryPool.open()]
  let notifiedCount = 0
  greedy.watch(() => {
    notifiedCount += 1
  })
  greedy.add(6 * mib)
  expect(greedy.isFull()).toBe(false)
  modest.add(2.5 * mib)
  expect([greedy.isFull(), modest.isFull()]).toEqual([true, true])
  modest.add(-mib)
  expect([notifiedCount, greedy.isFull(), modest.isFull()]).toEqual([1, false, false])
})

test('a waiting connection proceeds when memory is released, and closing a connection releases all its memory', () => {
  const memoryPool = poolOf(6 * mib)
  const [first, second] = [memoryPool.open(), memoryPool.open()]
  first.tryReserve(4 * mib)
  let taken = 0
  const retry = (memory: ConnectionMemory) => () => {
    if (!memory.tryReserve(3 * mib)) return false
    taken += 1
    return true
  }
  expect(second.tryReserve(3 * mib)).toBe(false)
  second.wait(retry(second))
  first.add(-mib)
  expect(taken).toBe(0)
  first.close()
  expect([taken, memoryPool.bytes]).toEqual([1, 3 * mib])
})

test('a stalled partial frame is dropped while other connections wait for memory', () => {
  let nowMs = 0
  const due: (() => void)[] = []
  const after = (_: number, wake: () => void): { cancel: () => void } => {
    due.push(wake)
    return { cancel: () => undefined }
  }
  const memoryPool = poolOf(1.5 * mib, { ...hostDeps.clock, nowMs: () => nowMs, after })
  const [stalled, waiting] = [memoryPool.open(), memoryPool.open()]
  const ended: string[] = []
  stalled.tryReserve(mib)
  for (const [name, movedAtMs] of [
    ['rests', 0],
    ['moves', 900],
    ['not read here', Infinity],
  ] as const)
    stalled.trackFrame({ progressAtMs: () => movedAtMs, end: () => ended.push(name) })
  expect(due).toHaveLength(0)
  waiting.wait(() => false)
  nowMs = 1000
  due.shift()?.()
  expect(ended).toEqual(['rests'])
})
