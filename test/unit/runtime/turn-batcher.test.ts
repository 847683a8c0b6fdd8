/** Tests when a `TurnBatcher` defers its step. */
import { expect, test } from 'vitest'
import { TurnBatcher } from '../../../src/runtime/turn-batcher.ts'
import { manualClock } from './manual-clock.ts'

function setUp() {
  const { clock, moveTo } = manualClock()
  const steps = { count: 0 }
  const batcher = new TurnBatcher(clock, () => {
    steps.count += 1
  })
  const endTurn = (): number => {
    moveTo(0)
    return steps.count
  }
  return { batcher, steps, endTurn }
}

test('without a backlog, the step is left to the caller', () => {
  const { batcher, endTurn } = setUp()
  expect(batcher.defer()).toBe(false)
  batcher.recordStep(100, false)
  expect(batcher.defer()).toBe(false)
  expect(endTurn()).toBe(0)
})

test('after a backlog, the requests of one turn share one step', () => {
  const { batcher, steps, endTurn } = setUp()
  batcher.recordStep(100, true)
  expect([batcher.defer(), batcher.defer(), batcher.defer()]).toEqual([true, true, true])
  expect(steps.count).toBe(0)
  expect(endTurn()).toBe(1)
  expect(batcher.defer()).toBe(true)
  expect(endTurn()).toBe(2)
})

test('eight steps without a backlog end the batching', () => {
  const { batcher, endTurn } = setUp()
  batcher.recordStep(100, true)
  for (let step = 0; step < 8; step++) {
    expect(batcher.defer()).toBe(true)
    endTurn()
    batcher.recordStep(100, false)
  }
  expect(batcher.defer()).toBe(false)
})

test('a large step ends the batching, but a scheduled step still runs exactly once', () => {
  const { batcher, endTurn } = setUp()
  batcher.recordStep(100, true)
  batcher.defer()
  batcher.recordStep(256 * 1024, true)
  expect(batcher.defer()).toBe(true)
  expect(endTurn()).toBe(1)
  expect(batcher.defer()).toBe(false)
})
