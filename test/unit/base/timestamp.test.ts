import { expect, test } from 'vitest'
import { formatTimestamp } from '../../../src/base/timestamp.ts'

test('a timestamp beyond the range of dates is formatted as a number', () => {
  expect([0, 1.79e18].map(formatTimestamp)).toEqual([
    '1970-01-01T00:00:00.000Z',
    '1790000000000000000',
  ])
})
