/** Compares a `SharePartition` that is ordered by key with a model that tracks each offset separately. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import { type Holder } from '../../src/features/queues/core/partition/open-ranges.ts'
import {
  decodeShare,
  encodeShare,
  initialShare,
} from '../../src/features/queues/core/partition/saved-share.ts'
import {
  SharePartition,
  type ShareRules,
} from '../../src/features/queues/core/partition/share-partition.ts'

const [lockMs, logEndOffset] = [100, 24]

interface Unfinished {
  count: number
  holder?: Holder | undefined
  untilMs: number
  isDiscarded?: boolean
}

const holders = fc.constantFrom(
  ...['consumer', 'ann', 'bob'].map((memberId): Holder => ({
    memberId,
    isWorker: memberId !== 'consumer',
    lockMs,
    connectionId: 0,
  })),
)
const actions = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      act: fc.constant('take'),
      holder: holders,
      countMax: fc.integer({ min: 1, max: 6 }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      act: fc.constant('say'),
      holder: holders,
      first: fc.nat(logEndOffset - 3),
      more: fc.nat(2),
      type: fc.constantFrom('accept', 'accept', 'release', 'return', 'discard'),
      waitMs: fc.constantFrom(0, 50, 3_600_000),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ act: fc.constant('wait'), ms: fc.constantFrom(60, 120, 70_000) }),
  },
  { weight: 1, arbitrary: fc.record({ act: fc.constant('fail-over') }) },
)
type Action = typeof actions extends fc.Arbitrary<infer T> ? T : never

class Model {
  readonly open = new Map<number, Unfinished>(
    Array.from({ length: logEndOffset }, (_, at) => [at, { count: 0, untilMs: 0 }]),
  )
  nowMs = 0

  /** Key 0 stands for a record without a key. */
  take(
    { holder, countMax }: Action & { act: 'take' },
    keys: readonly number[],
    concurrency: number,
  ): readonly number[] {
    const isBlocked = (at: number): boolean =>
      keys[at] !== 0 &&
      [...this.open.keys()].filter((one) => one < at && keys[one] === keys[at]).length >=
        concurrency
    const taken = [...this.open]
      .filter(([at, one]) => !one.holder && one.untilMs <= this.nowMs && !isBlocked(at))
      .slice(0, countMax)
    for (const [, one] of taken)
      Object.assign(one, { count: one.count + 1, holder, untilMs: this.nowMs + lockMs })
    return taken.map(([at]) => at)
  }

  say({ holder, first, more, type, waitMs }: Action & { act: 'say' }): void {
    for (const [at, one] of this.open) {
      if (at < first || at > first + more) continue
      const isHeld = one.holder?.memberId === holder.memberId
      if (type === 'discard' || (type === 'accept' && !isHeld && holder.isWorker)) {
        if (one.holder) one.isDiscarded = true
        else this.open.delete(at)
      } else if (isHeld && type === 'accept') this.open.delete(at)
      else if (isHeld) {
        if (type === 'return') one.count -= 1
        this.#unlock(at, one, type === 'return' ? Math.min(waitMs, 60_000) : waitMs)
      }
    }
  }

  wait(ms: number): void {
    this.nowMs += ms
    for (const [at, one] of this.open)
      if (one.holder && one.untilMs <= this.nowMs) this.#unlock(at, one, 0)
  }

  /** A consumer cannot acknowledge to the new leader, but its records stay locked. */
  failOver(): void {
    for (const one of this.open.values()) {
      if (one.holder) one.untilMs = this.nowMs + lockMs
      else if (one.count === 0) one.untilMs = 0
      if (one.holder?.isWorker === false) one.holder = { ...one.holder, memberId: '' }
    }
  }

  #unlock(at: number, one: Unfinished, waitMs: number): void {
    if (one.isDiscarded === true) this.open.delete(at)
    else Object.assign(one, { holder: undefined, untilMs: this.nowMs + waitMs })
  }
}

function offsetsOf({ first, last }: { first: number; last: number }): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}

/** Acquires as a leader does: it reads three more keys whenever no record is available. */
function take(
  share: SharePartition,
  action: Action & { act: 'take' },
  keys: readonly number[],
  rules: ShareRules,
): readonly number[] {
  const log = { first: offset(0), last: offset(logEndOffset - 1) }
  const taken: number[] = []
  for (;;) {
    const acquirer = { holder: action.holder, countMax: action.countMax - taken.length }
    taken.push(...share.acquire(log, acquirer, rules).flatMap(offsetsOf))
    const first = share.order?.firstUnindexed() ?? logEndOffset
    if (taken.length === action.countMax || first >= logEndOffset) return taken
    const last = Math.min(first + 2, log.last)
    const offsets = offsetsOf({ first, last }).filter((at) => keys[at] !== 0)
    // The hashes differ only in their high bits, so they compete for one slot of the index.
    const hashes = offsets.map((at) => (keys[at] ?? 0) * 2 ** 32)
    share.order?.index({ first, last, offsets, hashes }, rules.nowMs)
  }
}

test('the same records are acquired as in the model, for any keys, acknowledgements, discards and leader changes', async () => {
  const property = fc.property(
    fc.array(fc.nat(3), { minLength: logEndOffset, maxLength: logEndOffset }),
    fc.integer({ min: 1, max: 2 }),
    fc.array(actions, { maxLength: 60, size: 'max' }),
    (keys, concurrency, all) => {
      const model = new Model()
      const context = () => ({
        nowMs: model.nowMs,
        wallMs: model.nowMs,
        logEndOffset,
        consumerLockMs: lockMs,
      })
      const rules = (): ShareRules => ({
        nowMs: model.nowMs,
        openCountMax: 100,
        deliveryCountMax: 100,
        releaseWaitMs: () => 0,
        hasDeadLetters: false,
        isExclusive: true,
      })
      let share = new SharePartition(initialShare(0), context())
      const saved = () => decodeShare(encodeShare(share.saved(model.nowMs, model.nowMs)))
      for (const one of all) {
        share.setKeyLimits({ concurrency, isOrdered: true, lookaheadCount: 100 })
        if (one.act === 'take')
          expect(take(share, one, keys, rules())).toEqual(model.take(one, keys, concurrency))
        else if (one.act === 'say') {
          const range = { first: offset(one.first), last: offset(one.first + one.more) }
          // A worker accepts only what it was given.
          if (one.type === 'accept' && range.last >= saved().endOffset) continue
          share.acknowledge({ ...range, type: one.type, waitMs: one.waitMs }, one.holder, rules())
          model.say(one)
        } else if (one.act === 'wait') {
          model.wait(one.ms)
          share.expire(rules())
        } else {
          share = new SharePartition(saved(), context())
          model.failOver()
        }
      }
      const { open, endOffset } = saved()
      expect(open.flatMap(offsetsOf)).toEqual([...model.open.keys()].filter((at) => at < endOffset))
    },
  )
  await fc.assert(property, { numRuns: 300 })
})

const ordered = (nowMs: number): ShareRules => ({
  nowMs,
  openCountMax: 2000,
  deliveryCountMax: 100,
  releaseWaitMs: () => 0,
  hasDeadLetters: false,
})
const worker: Holder = { memberId: 'ann', isWorker: true, lockMs: 60_000, connectionId: 0 }

/** A share-partition that has indexed 2,000 records with keys in rotation, and has delivered the first of each key. */
function delivering(keyCount: number, holder = worker): SharePartition {
  const share = new SharePartition(initialShare(0), { nowMs: 0, wallMs: 0, logEndOffset: 9999 })
  share.setKeyLimits({ concurrency: 1, isOrdered: true, lookaheadCount: 20_000 })
  const read = { first: offset(0), last: offset(1999) }
  const offsets = [...offsetsOf(read)]
  share.order?.index({ ...read, offsets, hashes: offsets.map((at) => at % keyCount) }, 0)
  share.acquire(read, { holder, countMax: Infinity }, ordered(0))
  return share
}

test('reading keys pauses behind a backlog of many keys, until it shrinks or a time in proportion to the read has passed', () => {
  const share = delivering(800)
  expect([share.order?.wantsKeys(ordered(499)), share.nextDeadlineMs(0)]).toEqual([false, 500])
  expect(share.order?.wantsKeys(ordered(500))).toBe(true)
  // 400 keys still have a blocked record after the first round, and 100 after the second.
  const accept = (first: number, last: number): boolean => {
    const range = { first: offset(first), last: offset(last) }
    share.acknowledge({ ...range, type: 'accept' }, worker, ordered(1))
    share.acquire({ ...range, last: offset(1999) }, { holder: worker, countMax: 800 }, ordered(1))
    return share.order?.wantsKeys(ordered(1))
  }
  expect([accept(0, 799), accept(800, 1099)]).toEqual([false, true])
  // Neither a few keys with a backlog nor many keys without one cause a pause.
  expect([5, 1900].map((count) => delivering(count).order?.wantsKeys(ordered(0)))).toEqual([
    true,
    true,
  ])
})

test.each([
  { recordCount: 512, everyMs: 130, isReported: true },
  // Large records fill a read sooner, and each pause is shorter.
  { recordCount: 64, everyMs: 20, isReported: true },
  // The workers are busy, so that they fetch long after each pause has ended.
  { recordCount: 512, everyMs: 400, isReported: false },
])(
  'pauses are reported once they have held up reading for a second: $recordCount keys every $everyMs ms',
  ({ recordCount, everyMs, isReported }) => {
    const share = delivering(200)
    const reports = new Map<number, boolean | undefined>()
    for (let [nowMs, first] = [1000, 2000]; nowMs < 2500; nowMs += everyMs, first += recordCount) {
      expect(share.order?.wantsKeys(ordered(nowMs))).toBe(true)
      const read = { first, last: first + recordCount - 1 }
      const offsets = [...offsetsOf(read)]
      share.order?.index({ ...read, offsets, hashes: offsets.map((at) => at % 200) }, nowMs)
      reports.set(nowMs, share.order?.keys.isHeldUp(nowMs))
    }
    for (const [atMs, isHeldUp] of reports) expect(isHeldUp).toBe(isReported && atMs >= 2000)
    expect(share.order?.keys.isHeldUp(3000)).toBe(false)
  },
)

test('keys are read until as many records are ready as the locks allow', () => {
  const share = delivering(1900)
  share.acknowledge({ first: offset(0), last: offset(49), type: 'accept' }, worker, ordered(0))
  const wanted = [1900, 1901].map((openCountMax) =>
    share.order?.wantsKeys({ ...ordered(0), openCountMax }),
  )
  expect(wanted).toEqual([false, true])
})

test('a return from an earlier epoch of a worker unlocks nothing, also on the next leader', () => {
  const saved = decodeShare(encodeShare(delivering(1, { ...worker, epoch: 2 }).saved(0, 0)))
  const share = new SharePartition(saved, { nowMs: 0, wallMs: 0, logEndOffset: 9999 })
  const ack = { first: offset(0), last: offset(0), type: 'return', deliveryCount: 1 } as const
  const isLocked = [0, 1, 2].map((epoch) => {
    share.acknowledge(ack, { ...worker, epoch }, ordered(0))
    return share.hasLocks
  })
  expect(isLocked).toEqual([true, true, false])
})
