import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { counted } from '../../../src/base/counted.ts'

test('a count has the digits of the English locale', async () => {
  expect([1, 1.5].map((count) => counted(count, 'day'))).toEqual(['1 day', '1.5 days'])
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (count) => {
      expect(counted(count, 'day').split(' ')[0]).toBe(count.toLocaleString('en'))
    }),
  )
})

test('an integer is formatted without loading locale data', () => {
  using toLocaleString = vi.spyOn(Number.prototype, 'toLocaleString')
  expect(counted(1200, 'record')).toBe('1,200 records')
  expect(toLocaleString).not.toHaveBeenCalled()
})
