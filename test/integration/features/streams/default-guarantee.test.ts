/** By default, a failure makes no record count twice, and an application that cannot promise that does not start. */
import { expect, test } from 'vitest'
import { appFixture, type Define, numbers, pairs, rowsOf } from './app-fixture.ts'
import { scenario } from './scenario.ts'

function counting(failsAt: number): Define {
  return (builder) =>
    builder
      .stream(numbers('in'))
      .peek((value) => {
        if (value === failsAt) throw new Error('a bug')
      })
      .groupBy((value) => String(value % 2))
      .count({ store: 'counts' })
}

test('an exception in a backlog makes no record count twice', async () => {
  await using fixture = await appFixture({ in: 3 })
  await fixture.send('in', pairs(0, 20_000))
  const failing = fixture.create(counting(19_000))
  await Promise.allSettled([failing.start(), fixture.cluster.advance(4000)])
  await expect(failing.finished).rejects.toThrow('a bug')
  const fixed = await fixture.run(counting(-1))
  expect(fixture.warnings.join()).not.toContain('records-not-acknowledged')
  expect(await rowsOf(fixed, 'counts')).toEqual({ 0: 10_000, 1: 10_000 })
})

test.each([
  ['INVALID_RECORD', 1000],
  ['NOT_ENOUGH_REPLICAS', 150_000],
] as const)(
  'a write that a broker keeps rejecting with %s is logged, although its transaction is aborted',
  async (code, waitMs) => {
    await using run = await scenario({ in: 1 })
    await run.write('in', 0, [1])
    const { warnings } = run.start(
      ({ stream }) => stream('in'),
      { guarantee: 'exactly-once' },
      async (api, forward) => (api === 'produce' ? { ok: false, code, message: 'no' } : forward()),
    )
    await run.cluster.advance(waitMs)
    expect(warnings.join()).toContain('records-not-acknowledged')
  },
)

test('a run with at-least-once does not restore the aborted rows of an earlier run', async () => {
  await using fixture = await appFixture({ in: 1 })
  const define =
    (failsAt: number): Define =>
    (builder) =>
      builder
        .stream(numbers('in'))
        .peek((value) => {
          if (value === failsAt) throw new Error('a bug')
        })
        .groupByKey()
        .count({ store: 'counts' })
  await fixture.send('in', pairs(0, 20_000, 4))
  const failing = fixture.create(define(19_000), { cachedRowsMax: 2 })
  await Promise.allSettled([failing.start(), fixture.cluster.advance(4000)])
  await expect(failing.finished).rejects.toThrow('a bug')
  const fixed = await fixture.run(define(-1), { guarantee: 'at-least-once' })
  expect(await rowsOf(fixed, 'counts')).toEqual({ k0: 5000, k1: 5000, k2: 5000, k3: 5000 })
})
