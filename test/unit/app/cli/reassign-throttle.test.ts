/** Tests parsing and formatting of the throttle rate of a partition reassignment. */
import { expect, test } from 'vitest'
import { throttleRate } from '../../../../src/app/cli/commands/cluster/reassign-throttle.ts'
import { rateText } from '../../../../src/app/doctor/format-units.ts'

test('a rate is a number of bytes with or without a unit, or none', () => {
  const rates = {
    '50MB': 50_000_000,
    '50mb/s': 50_000_000,
    '1.5 GB': 1_500_000_000,
    '512KiB': 524_288,
    '1000': 1000,
    none: null,
  }
  for (const [text, rate] of Object.entries(rates)) expect(throttleRate(text), text).toBe(rate)
  for (const text of ['', '0', '-5MB', '5 m', '5Mbit', '0.1', '1e9', 'fast'])
    expect(() => throttleRate(text), text).toThrow(/such as 50MB, or none/)
})

test('a rate is formatted in a human-readable unit', () => {
  const texts = [null, 1, 1500, 50_000_000, 52_428_800].map(rateText)
  expect(texts).toEqual(['no limit', '1 B/s', '1.5 kB/s', '50 MB/s', '52.4 MB/s'])
})
