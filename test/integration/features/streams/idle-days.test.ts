/** The testkit skips the time in which a running application is idle. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { appFixture, type Define, numbers, pairs, serdes } from './app-fixture.ts'
import { sample } from '../../../sample.ts'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

const daily: Define = (builder) => {
  builder
    .stream(numbers('in'))
    .groupBy(() => 'all')
    .windowedBy(windows.tumbling({ sizeMs: dayMs, graceMs: 0 }), { emit: 'on-window-close' })
    .count({ store: 'counts' })
    .toStream()
    .map((count) => ['day', count ?? 0], serdes)
    .to(numbers('out'))
}

test.each(
  sample([
    {},
    { whenIdle: 'follow-clock' },
    { whenIdle: 'follow-clock', guarantee: 'at-least-once' },
  ] as const),
)('an idle day takes under 5 CPU seconds, and its window closes: %o', async (options) => {
  await using fixture = await appFixture({ in: 3, out: 1 }, options)
  await fixture.send('in', pairs(0, 100))
  await fixture.run(daily)
  const before = process.threadCpuUsage()
  await fixture.cluster.advance(dayMs + hourMs)
  const { user, system } = process.threadCpuUsage(before)
  expect(user + system).toBeLessThan(5e6)
  if (!('whenIdle' in options)) {
    await fixture.send('in', pairs(0, 1))
    await fixture.cluster.advance(5000)
  }
  expect(await fixture.read('out')).toEqual([['day', 100]])
  expect(fixture.warnings).toEqual([])
})

test('every wall-clock punctuation runs at its time while time is skipped', async () => {
  await using fixture = await appFixture({ in: 1 })
  const timesMs: number[] = []
  await fixture.run((builder) =>
    builder.stream(numbers('in')).process((context) => {
      context.schedule({ everyMs: 600_000, time: 'wall-clock' }, (nowMs) => timesMs.push(nowMs))
      return () => undefined
    }),
  )
  await fixture.cluster.advance(dayMs)
  const gapsMs = timesMs.slice(1).map((timeMs, at) => timeMs - (timesMs[at] ?? 0))
  expect(gapsMs.map((ms) => Math.round(ms / 1000))).toEqual(Array(143).fill(600))
})
