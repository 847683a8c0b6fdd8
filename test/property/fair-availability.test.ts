/** Runs a `SharePartition` with limits per key against a log in an array, and checks what it offers. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import { seededRandom } from '../../src/base/random.ts'
import { type Acknowledgement } from '../../src/features/queues/core/api/share-groups.ts'
import { type KeySettings } from '../../src/features/queues/core/partition/availability.ts'
import {
  FairAvailability,
  fairRangeCountMax,
  keyBackoffCountMax,
} from '../../src/features/queues/core/partition/fair-availability.ts'
import { noKey } from '../../src/features/queues/core/partition/key-order.ts'
import { initialShare } from '../../src/features/queues/core/partition/saved-share.ts'
import { SharePartition } from '../../src/features/queues/core/partition/share-partition.ts'

const holder = { memberId: 'm', isWorker: true, lockMs: 1e9, connectionId: 0 }
/** An offset without a record, such as a transaction marker. */
const marker = -2

/** Does what `ShareReader` does. `log` has the hash of each offset. */
class Leader {
  state: SharePartition
  nowMs = 0
  readCount = 8192
  readonly #log: readonly number[]
  readonly #settings: KeySettings

  constructor(log: readonly number[], settings: Partial<KeySettings>) {
    this.#log = log
    this.#settings = { concurrency: 1, isOrdered: false, lookaheadCount: 20_000, ...settings }
    this.state = this.#load(initialShare(0))
  }

  get keyCount(): number {
    return this.state.byKey instanceof FairAvailability ? this.state.byKey.keyCount : NaN
  }

  failOver(): void {
    this.state = this.#load(this.state.saved(this.nowMs, this.nowMs))
  }

  fetch(count: number): number[] {
    const { state } = this
    const [end, rules] = [this.#log.length, this.#rules()]
    for (let first; (first = state.byKey?.nextToIndex(end, rules)) !== undefined;) {
      const last = Math.min(end, first + this.readCount) - 1
      const [offsets, hashes]: [number[], number[]] = [[], []]
      for (let at = first; at <= last; at++) {
        const hash = this.#log[at] ?? marker
        if (hash === marker) continue
        offsets.push(at)
        hashes.push(hash)
      }
      state.byKey?.index({ first, last, offsets, hashes }, this.nowMs)
    }
    state.byKey?.turnLimit(count, end, rules)
    return state
      .acquire({ first: offset(0), last: offset(end) }, { holder, countMax: count }, rules)
      .flatMap(({ first, last }) => Array.from({ length: last + 1 - first }, (_, at) => first + at))
  }

  acknowledge(at: number, type: Acknowledgement['type'] = 'accept', waitMs = 0): void {
    this.state.acknowledge(
      { first: offset(at), last: offset(at), type, waitMs },
      holder,
      this.#rules(),
    )
  }

  #load(saved: ReturnType<typeof initialShare>): SharePartition {
    const { nowMs } = this
    const state = new SharePartition(saved, { nowMs, wallMs: nowMs, logEndOffset: Infinity })
    state.setKeyLimits(this.#settings)
    return state
  }

  #rules() {
    const rest = { deliveryCountMax: 1000, releaseWaitMs: () => 0, hasDeadLetters: false }
    return { nowMs: this.nowMs, openCountMax: 2000, ...rest }
  }
}

test('every job is finished once, within its key’s limit and order, and idle keys are forgotten', async () => {
  const given = fc.record({
    seed: fc.nat(),
    concurrency: fc.constantFrom(1, 3, 200),
    isOrdered: fc.boolean(),
    length: fc.constantFrom(60, 600, 14_000),
  })
  const check = ({
    seed,
    concurrency,
    isOrdered,
    length,
  }: ReturnType<typeof given.generate>['value']) => {
    const random = seededRandom(seed)
    // Key 0 has more jobs than a leader keeps of one key.
    const log = Array.from({ length }, () =>
      random.chance(0.6) ? 0 : ([marker, noKey, 1, 2, 3, 4][random.below(6)] ?? 0),
    )
    const limit = length > 1000 ? 200 : concurrency
    const rate = { max: 1000, intervalMs: 1 }
    const leader = new Leader(log, { concurrency: limit, isOrdered, rate })
    const unfinished = new Set(log.keys().filter((at) => log[at] !== marker))
    const held = new Set<number>()
    const dueAtMs = new Map<number, number>()
    for (let step = 0; unfinished.size > 0; step++) {
      expect(step, 'the partition makes progress').toBeLessThan(5000)
      leader.readCount = 1 + random.below(length)
      for (const at of leader.fetch(1 + random.below(2 * limit))) {
        if (!unfinished.has(at) || held.has(at) || (dueAtMs.get(at) ?? 0) > leader.nowMs)
          expect.fail(`offset ${at} is not available`)
        held.add(at)
      }
      for (const [key, own] of Map.groupBy(held, (at) => log[at])) {
        if (key === noKey) continue
        expect(own.length).toBeLessThanOrEqual(limit)
        const first = unfinished
          .values()
          .filter((at) => log[at] === key)
          .take(limit)
        if (isOrdered) expect(new Set(own).isSubsetOf(new Set(first))).toBe(true)
      }
      for (const at of [...held].filter(() => random.chance(0.7))) {
        const type = random.chance(0.9) ? 'accept' : random.chance(0.5) ? 'release' : 'return'
        const waitMs = type === 'release' ? random.below(50) : 0
        leader.acknowledge(at, type, waitMs)
        dueAtMs.set(at, leader.nowMs + waitMs)
        held.delete(at)
        if (type === 'accept') unfinished.delete(at)
      }
      const cancelled = random.below(length)
      if (!held.has(cancelled) && unfinished.delete(cancelled))
        leader.acknowledge(cancelled, 'discard')
      if (random.chance(0.03)) leader.failOver()
      leader.nowMs += 10
    }
    for (let count = 0; count < 20; count++) expect(leader.fetch(5000)).toEqual([])
    expect([leader.state.rangeCount, leader.keyCount]).toEqual([0, 0])
  }
  await fc.assert(fc.property(given, check), { numRuns: 20 })
})

test('a key behind a million jobs of another starts at once, also when each has a transaction marker', () => {
  const log = Array.from({ length: 2_000_000 }, (_, at): number => (at % 2 === 0 ? 0 : marker))
  const leader = new Leader([...log, 1], { concurrency: 2 })
  expect(leader.fetch(10)).toEqual([0, 2, 2_000_000])
  expect(leader.state.rangeCount).toBeLessThan(5000)
  expect(leader.keyCount).toBe(2)
})

test('keys take turns although their limit is far above what the workers fetch', () => {
  const log = Array.from({ length: 30_000 }, (_, at) => Math.floor(at / 10_000))
  const leader = new Leader(log, { concurrency: 5000 })
  const keys = Array.from({ length: 6 }, () => leader.fetch(1).map((at) => log[at]))
  expect(keys.flat()).toEqual([0, 1, 2, 0, 1, 2])
})

test('a thousand keys with a backlog each lose no job when their offsets are trimmed', () => {
  const log = Array.from({ length: 300_000 }, (_, at) => Math.floor(at / 300))
  const leader = new Leader(log, { concurrency: 2 })
  let count = 0
  for (let batch; (batch = leader.fetch(2000)).length > 0; count += batch.length)
    for (const at of batch) leader.acknowledge(at)
  expect([count, leader.state.rangeCount, leader.keyCount]).toEqual([log.length, 0, 0])
})

test('the ranges that a stuck key leaves are limited, and the partition continues with it', () => {
  const log = Array.from({ length: 3 * fairRangeCountMax }, (_, at) => at % 2)
  const leader = new Leader(log, { concurrency: 1000 })
  const stuck: number[] = []
  let count = 0
  for (let batch; (batch = leader.fetch(2000)).length > 0; count += batch.length)
    for (const at of batch) {
      if (log[at] === 0) stuck.push(at)
      else leader.acknowledge(at)
    }
  expect(leader.state.byKey?.isLookaheadFull()).toBe(true)
  expect(leader.state.rangeCount).toBeLessThan(1.1 * fairRangeCountMax)
  for (let batch = stuck; batch.length > 0; count += batch.length) {
    for (const at of batch) leader.acknowledge(at)
    batch = leader.fetch(2000)
  }
  expect(count).toBe(log.length)
})

test('a key whose jobs all fail stops at its limit of backoffs, and other keys continue', () => {
  const log = [...Array.from({ length: 5000 }, () => 0), 1]
  const leader = new Leader(log, { concurrency: 10 })
  const started: number[] = []
  for (let batch; (batch = leader.fetch(10)).length > 0; started.push(...batch))
    for (const at of batch) leader.acknowledge(at, 'release', 60_000)
  expect(started).toContain(5000)
  expect(started.length).toBeLessThanOrEqual(keyBackoffCountMax + 11)
})
