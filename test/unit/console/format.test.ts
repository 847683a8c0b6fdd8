/** Tests that the console's times name their zone, that its fields accept what its pages show, and its retention text. */
import { afterEach, expect, test, vi } from 'vitest'
import { parseTime } from '../../../src/app/operations/times.ts'
import {
  clock,
  count,
  dateTime,
  localTime,
  offset,
  positionOf,
  retention,
  time,
} from '../../../src/console/format.ts'

afterEach(() => {
  vi.unstubAllEnvs()
})

test.each([
  ['UTC', '2026-07-01T12:00Z', '12:00:00 UTC'],
  ['Europe/Berlin', '2026-07-01T12:00Z', '14:00:00 UTC+02:00'],
  ['Europe/Berlin', '2026-12-01T12:00Z', '13:00:00 UTC+01:00'],
  ['America/St_Johns', '2026-12-01T01:00Z', '21:30:00 UTC-03:30'],
])('in %s, %s is shown as %s and can be typed as shown', (zone, iso, shown) => {
  vi.stubEnv('TZ', zone)
  const ms = Date.parse(iso)
  expect(clock(ms)).toBe(shown)
  for (const typed of [time(ms), dateTime(ms), localTime(ms), iso])
    expect(parseTime(positionOf(typed)), typed).toBe(ms)
})

test('an offset can be typed with or without separators', () => {
  expect([offset(1031), count(1031), '-1,031', 'latest'].map(positionOf)).toEqual([
    '1031',
    '1031',
    '-1031',
    'latest',
  ])
})

test.each([
  ['delete', 604_800_000, -1, '7 d'],
  ['delete', -1, -1, 'unlimited'],
  ['delete', Number.MAX_SAFE_INTEGER, 0, '0 B per partition'],
  ['compact,delete', 3_600_000, 2 ** 30, '1 h or 1 GiB per partition'],
  ['delete', 216_000_000, 10.5 * 2 ** 30, '60 h or 10.5 GiB per partition'],
  ['delete', 1500, 1e9, '1,500 ms or about 953.67 MiB per partition'],
  ['', 604_800_000, -1, 'unlimited'],
  ['compact', 604_800_000, -1, 'latest per key'],
])('retention of %s with %d ms and %d bytes: %s', (cleanupPolicy, ms, bytes, shown) => {
  expect(retention({ cleanupPolicy, ms, bytes, isTiered: false })).toBe(shown)
})
