import { expect, test } from 'vitest'
import { offset } from '../../../../../../src/base/id.ts'
import { UploadLag } from '../../../../../../src/features/tiered-storage/core/tiered/upload-lag.ts'

test('an idle partition has no upload lag, however old its last upload is', () => {
  const lag = new UploadLag()
  lag.sample(offset(0), offset(5), 0)
  expect(lag.lagMs(700)).toBe(700)
  lag.sample(offset(5), offset(5), 1000)
  expect(lag.lagMs(9e6)).toBe(0)
  lag.sample(offset(5), offset(6), 9e6)
  expect(lag.lagMs(9e6 + 10)).toBe(10)
})

test('the lag keeps growing while uploads succeed but are slower than writes', () => {
  const lag = new UploadLag()
  // One record is written each second, and one is uploaded every two seconds.
  for (let second = 1; second <= 10_000; second++)
    lag.sample(offset(Math.floor(second / 2)), offset(second), second * 1000)
  const exactMs = (10_000 - 5001) * 1000
  expect(lag.lagMs(10_000_000)).toBeGreaterThanOrEqual(exactMs)
  expect(lag.lagMs(10_000_000)).toBeLessThan(exactMs * (1 + 1 / 32))
})
