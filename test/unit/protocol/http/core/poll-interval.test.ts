/** Tests the interval at which brokers poll the cluster's status for their history. */
import { expect, test } from 'vitest'
import { pollIntervalMs } from '../../../../../src/protocol/http/core/poll-interval.ts'

const minute = 60_000
const unwatched = { durationMs: 100, unwatchedMs: Infinity }

test('the total polling rate does not grow with the cluster', () => {
  expect(pollIntervalMs({ ...unwatched, brokerCount: 3, itemCount: 100 })).toBe(minute)
  expect(pollIntervalMs({ ...unwatched, brokerCount: 3, itemCount: 10_000 })).toBe(10 * minute)
  expect(pollIntervalMs({ ...unwatched, brokerCount: 30, itemCount: 10_000 })).toBe(100 * minute)
})

test('a broker polls more often for an hour after its console is used', () => {
  const large = { brokerCount: 30, itemCount: 10_000 }
  expect(pollIntervalMs({ ...large, durationMs: 100, unwatchedMs: 59 * minute })).toBe(minute)
  expect(pollIntervalMs({ ...large, durationMs: 6000, unwatchedMs: 0 })).toBe(5 * minute)
  expect(pollIntervalMs({ ...large, durationMs: 100, unwatchedMs: 61 * minute })).toBe(100 * minute)
})
