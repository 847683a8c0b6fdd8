/** Tests how buffer sizes, heap limits and request item limits scale with the available memory. */
import { totalmem } from 'node:os'
import { expect, test } from 'vitest'
import {
  bufferSettings,
  itemLimitsOf,
  planMemory,
} from '../../../../src/core/config/memory-plan.ts'
import { parseSettings } from '../../../../src/core/config/parse.ts'
import { memoryLimits } from '../../../../src/edge/system/memory/memory-limits.ts'

const mib = 1024 * 1024

function plan(totalMib: number, values: Record<string, string> = {}) {
  const parsed = parseSettings([{ source: 'flag', where: '--set', values }])
  if (!parsed.ok) throw new Error(parsed.message)
  const limits = { totalBytes: totalMib * mib, heapBytes: 4096 * mib }
  const { settings, brokerHeapMib } = planMemory(parsed.settings, (key) => key in values, limits)
  return { buffersMib: bufferSettings.map((key) => settings[key] / mib), brokerHeapMib }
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

test('the broker processes of a node share its memory', () => {
  expect(plan(4096, { 'broker.processes': '4' })).toEqual({ ...plan(1024), brokerHeapMib: 512 })
  expect(plan(65_536, { 'broker.processes': '2' }).brokerHeapMib).toBe(4096)
})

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
