/**
 * Compares `SharePartition`, which tracks in-flight offsets in ranges, with a model that tracks each offset separately.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import {
  decodeShare,
  encodeShare,
  initialShare,
} from '../../src/features/queues/core/partition/saved-share.ts'
import { type Holder } from '../../src/features/queues/core/partition/open-ranges.ts'
import {
  SharePartition,
  type ShareRules,
} from '../../src/features/queues/core/partition/share-partition.ts'

const [lockMs, openCountMax, deliveryCountMax, logEndOffset] = [100, 12, 3, 40]

interface InFlight {
  count: number
  holder: Holder | undefined
  untilMs: number
}

const holders = fc.constantFrom(
  ...['ann', 'bob', 'worker'].map((memberId): Holder => {
    return { memberId, isWorker: memberId === 'worker', lockMs, connectionId: 0 }
  }),
)
const ranges = fc
  .tuple(fc.nat(logEndOffset - 9), fc.nat(8))
  .map(([first, more]) => ({ first: offset(first), last: offset(first + more) }))
const actions = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      act: fc.constant('take'),
      holder: holders,
      countMax: fc.integer({ min: 1, max: 9 }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      act: fc.constant('say'),
      holder: holders,
      range: ranges,
      type: fc.constantFrom('accept', 'release', 'reject', 'renew', 'return'),
      waitMs: fc.constantFrom(0, 50),
    }),
  },
  { weight: 1, arbitrary: fc.record({ act: fc.constant('wait'), ms: fc.nat(120) }) },
  { weight: 1, arbitrary: fc.record({ act: fc.constant('fail-over') }) },
)
type Action = typeof actions extends fc.Arbitrary<infer T> ? T : never

class Model {
  readonly open = new Map<number, InFlight>()
  cursor = 0
  deadCount = 0
  nowMs = 0

  take(holder: Holder, countMax: number): readonly string[] {
    const due = [...this.open].filter(([, one]) => !one.holder && one.untilMs <= this.nowMs)
    // A record that was only returned takes no lock until it is acquired again.
    let room = openCountMax - [...this.open.values()].filter(({ count }) => count > 0).length
    const taken: typeof due = []
    for (const entry of due)
      if (taken.length < countMax && (entry[1].count > 0 || room-- > 0)) taken.push(entry)
    while (taken.length < countMax && room-- > 0 && this.cursor < logEndOffset) {
      const fresh = { count: 0, holder, untilMs: 0 }
      this.open.set(this.cursor, fresh)
      taken.push([this.cursor++, fresh])
    }
    for (const [, one] of taken)
      Object.assign(one, { count: one.count + 1, holder, untilMs: this.nowMs + lockMs })
    return taken.map(([at, { count }]) => `${at}/${count}`)
  }

  acknowledge({ holder, range, type, waitMs }: Action & { act: 'say' }): void {
    for (const [at, one] of this.open) {
      const isFinal = type === 'accept' || type === 'reject'
      const isApplied = one.holder?.memberId === holder.memberId || (holder.isWorker && isFinal)
      if (at < range.first || at > range.last || !isApplied) continue
      if (type === 'reject') this.deadCount += 1
      if (isFinal) this.open.delete(at)
      if (type === 'renew') one.untilMs = this.nowMs + lockMs
      if (type === 'release') this.#fail(at, one, waitMs)
      if (type === 'return')
        Object.assign(one, {
          count: one.count - 1,
          holder: undefined,
          untilMs: this.nowMs + waitMs,
        })
    }
  }

  wait(ms: number): void {
    this.nowMs += ms
    for (const [at, one] of this.open)
      if (one.holder && one.untilMs <= this.nowMs) this.#fail(at, one, 0)
  }

  failOver(): void {
    for (const one of this.open.values()) {
      if (one.holder?.isWorker === true) one.untilMs = this.nowMs + lockMs
      else if (one.holder || one.count === 0) Object.assign(one, { holder: undefined, untilMs: 0 })
    }
  }

  #fail(at: number, one: InFlight, waitMs: number): void {
    if (one.count >= deliveryCountMax && one.holder?.isWorker !== true) {
      this.deadCount += 1
      this.open.delete(at)
    } else Object.assign(one, { holder: undefined, untilMs: this.nowMs + waitMs })
  }
}

function each(range: { first: number; last: number; deliveryCount: number }): readonly string[] {
  const { first, last, deliveryCount } = range
  return Array.from({ length: last - first + 1 }, (_, at) => `${first + at}/${deliveryCount}`)
}

test('the same records are acquired as in the model, for any acknowledgements and leader changes', async () => {
  const property = fc.property(fc.array(actions, { maxLength: 80, size: 'max' }), (all) => {
    const model = new Model()
    const context = () => ({ nowMs: model.nowMs, wallMs: model.nowMs, logEndOffset })
    const rules = (): ShareRules => {
      return {
        ...context(),
        openCountMax,
        deliveryCountMax,
        releaseWaitMs: () => 0,
        hasDeadLetters: false,
      }
    }
    let share = new SharePartition(initialShare(0), context())
    const saved = () => share.saved(model.nowMs, model.nowMs)
    for (const one of all) {
      if (one.act === 'take') {
        const log = { first: offset(0), last: offset(logEndOffset - 1) }
        expect(share.acquire(log, one, rules()).flatMap(each)).toEqual(
          model.take(one.holder, one.countMax),
        )
      } else if (one.act === 'say') {
        share.acknowledge({ ...one.range, type: one.type, waitMs: one.waitMs }, one.holder, rules())
        model.acknowledge(one)
      } else if (one.act === 'wait') {
        model.wait(one.ms)
        share.expire(rules())
      } else {
        share = new SharePartition(decodeShare(encodeShare(saved())), context())
        model.failOver()
      }
    }
    expect(saved().open.flatMap(each)).toEqual(
      [...model.open].map(([at, { count }]) => `${at}/${count}`),
    )
    expect(saved()).toMatchObject({ endOffset: model.cursor, deadCount: model.deadCount })
  })
  await fc.assert(property, { numRuns: 300 })
})

test('if the log loses its tail, the group’s end offset moves back so that new records are not skipped', () => {
  const open = [
    { first: 3, last: 8, deliveryCount: 1, phase: 'free', waitMs: 0, workerId: '' },
  ] as const
  const share = new SharePartition(
    { ...initialShare(10), open },
    { nowMs: 0, wallMs: 0, logEndOffset: 5 },
  )
  expect(share.saved(0, 0)).toMatchObject({ endOffset: 5, open: [{ first: 3, last: 4 }] })
})

test('a redelivery delay is not extended when the new leader’s clock is behind', () => {
  const open = [
    { first: 0, last: 0, deliveryCount: 1, phase: 'free', waitMs: 500, workerId: '' },
  ] as const
  const saved = { ...initialShare(1), savedAtMs: 3_600_000, open }
  expect(
    new SharePartition(saved, { nowMs: 7, wallMs: 0, logEndOffset: 1 }).nextDeadlineMs(7),
  ).toBe(507)
})
