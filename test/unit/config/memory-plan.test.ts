/** Tests how buffer sizes, heap limits and request item limits scale with the available memory. */
import { totalmem } from 'node:os'
import { expect, test } from 'vitest'
import { itemLimitsOf, planMemory, sizedSettings } from '../../../src/config/memory-plan.ts'
import { parseSettings } from '../../../src/config/parse.ts'
import { memoryLimits } from '../../../src/host/system/memory/memory-limits.ts'

const mib = 1024 * 1024

const jobStatusKey = 'share.coordinator.job.status.max.bytes'

function planOf(totalMib: number, values: Record<string, string>, heapMib = 4096) {
  const parsed = parseSettings([{ source: 'flag', where: '--set', values }])
  if (!parsed.ok) throw new Error(parsed.message)
  const limits = { totalBytes: totalMib * mib, heapBytes: heapMib * mib }
  return planMemory(parsed.settings, (key) => key in values, limits)
}

function plan(totalMib: number, values: Record<string, string> = {}) {
  const { settings, brokerHeapMib } = planOf(totalMib, values)
  const buffers = sizedSettings.filter((key) => key !== jobStatusKey && !key.includes('.state.'))
  return { buffersMib: buffers.map((key) => settings[key] / mib), brokerHeapMib }
}

test.each([
  [65_536, [160, 96, 32, 128, 256]],
  [2048, [160, 96, 32, 128, 256]],
  [1024, [124, 48, 16, 64, 128]],
  [512, [124, 24, 8, 32, 64]],
])('with %d MiB of memory, the buffers have %j MiB', (totalMib, buffersMib) => {
  expect(plan(totalMib).buffersMib).toEqual(buffersMib)
})

test('an explicitly configured size is kept, even if it equals the default', () => {
  expect(plan(512, { 'log.tail.cache.bytes': String(32 * mib) }).buffersMib).toEqual([
    124, 24, 32, 32, 64,
  ])
})

test.each([64, 512, 4096])(
  'state that clients create gets at most half of a heap of %d MiB',
  (heapMib) => {
    const { settings } = planOf(65_536, {}, heapMib)
    const bytes = settings['producer.state.max.bytes'] + 2 * settings['coordinator.state.max.bytes']
    expect(bytes / mib).toBeLessThanOrEqual(heapMib / 2)
  },
)

test('the broker processes of a node share its memory', () => {
  expect(plan(4096, { 'broker.processes': '4' })).toEqual({ ...plan(1024), brokerHeapMib: 512 })
  expect(plan(65_536, { 'broker.processes': '2' }).brokerHeapMib).toBe(4096)
})

test.each([
  [4096, 4096, {}, 16],
  [2048, 4096, {}, 16],
  [512, 4096, {}, 4],
  [65_536, 256, {}, 4],
  [65_536, 256, { 'share.coordinator.state.topic.num.partitions': '48' }, 1],
  [65_536, 256, { 'share.coordinator.state.topic.num.partitions': '10000' }, 1 / 16],
  [65_536, 256, { [jobStatusKey]: String(16 * mib) }, 16],
])(
  'with %d MiB of memory, a heap of %d MiB and %j, a partition holds %d MiB of job statuses',
  (totalMib, heapMib, values, statusMib) => {
    expect(planOf(totalMib, values, heapMib).settings[jobStatusKey] / mib).toBe(statusMib)
  },
)

test('the container’s memory limit applies if it is below the host’s memory', () => {
  expect(memoryLimits(512 * mib).totalBytes).toBe(512 * mib)
  // No cgroup, `max` in cgroup v2, and no limit in cgroup v1.
  for (const none of [0, 2 ** 64, 2 ** 63]) expect(memoryLimits(none).totalBytes).toBe(totalmem())
})

test.each([
  [256, 65_536, 16_384],
  [512, 131_072, 32_768],
  [1024, 250_000, 65_536],
  [4096, 250_000, 798_576],
])(
  'a heap of %d MiB allows %d items per request and %d in flight',
  (heapMib, request, inFlight) => {
    expect(itemLimitsOf(heapMib * mib)).toEqual({
      requestCountMax: request,
      inFlightCountMax: inFlight,
    })
  },
)
