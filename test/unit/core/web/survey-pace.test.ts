/** How often brokers survey the cluster for their histories. */
import { expect, test } from 'vitest'
import { surveyPauseMs } from '../../../../src/core/web/survey-pace.ts'

const minute = 60_000
const unwatched = { tookMs: 100, unwatchedMs: Infinity }

test('all brokers together look at no more in a minute when the cluster grows', () => {
  expect(surveyPauseMs({ ...unwatched, brokerCount: 3, itemCount: 100 })).toBe(minute)
  expect(surveyPauseMs({ ...unwatched, brokerCount: 3, itemCount: 10_000 })).toBe(10 * minute)
  expect(surveyPauseMs({ ...unwatched, brokerCount: 30, itemCount: 10_000 })).toBe(100 * minute)
})

test('a broker whose console is used surveys as often as it can afford, for an hour', () => {
  const large = { brokerCount: 30, itemCount: 10_000 }
  expect(surveyPauseMs({ ...large, tookMs: 100, unwatchedMs: 59 * minute })).toBe(minute)
  expect(surveyPauseMs({ ...large, tookMs: 6000, unwatchedMs: 0 })).toBe(5 * minute)
  expect(surveyPauseMs({ ...large, tookMs: 100, unwatchedMs: 61 * minute })).toBe(100 * minute)
})
