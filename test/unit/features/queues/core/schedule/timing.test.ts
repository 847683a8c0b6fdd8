/** Tests the occurrences of cron expressions and intervals, especially around daylight-saving changes. */
import { expect, test } from 'vitest'
import { occurrenceAfter } from '../../../../../../src/features/queues/core/schedule/repeating/timing.ts'

function after(cron: string, timeZone: string, afterMs: number): number {
  const next = occurrenceAfter({ type: 'cron', cron, timeZone }, afterMs)
  if (!next.ok) throw new Error(next.message)
  return next.value
}

// New York skips 02:00 to 03:00 at 07:00Z on 14 March 2027, and repeats 01:00 to 02:00 at 06:00Z on 7 November.
// prettier-ignore
test.each([
  ['a skipped fixed time runs when the gap ends', '30 2 * * *', 'America/New_York', '03-13T12:00', ['03-14T07:00', '03-15T06:30']],
  ['several skipped fixed times run once', '15,45 2 * * *', 'America/New_York', '03-13T12:00', ['03-14T07:00', '03-15T06:15']],
  ['a wildcard has no occurrence in a gap', '30 * * * *', 'America/New_York', '03-14T06:00', ['03-14T06:30', '03-14T07:30', '03-14T08:30']],
  ['a repeated fixed time runs once', '30 1 * * *', 'America/New_York', '11-06T12:00', ['11-07T05:30', '11-08T06:30']],
  ['a list of fixed times runs once', '30 1,13 * * *', 'America/New_York', '11-07T00:00', ['11-07T05:30', '11-07T18:30']],
  ['a fixed time does not run in the second pass', '30 1 * * *', 'America/New_York', '11-07T06:10', ['11-08T06:30']],
  ['a wildcard runs in both passes', '*/30 * * * *', 'America/New_York', '11-07T05:00', ['11-07T05:30', '11-07T06:00', '11-07T06:30', '11-07T07:00']],
  ['a change of half an hour repeats nothing', '45 1 * * *', 'Australia/Lord_Howe', '04-03T00:00', ['04-03T14:45', '04-04T15:15']],
  ['a skipped midnight still runs', '@daily', 'America/Havana', '03-13T12:00', ['03-14T05:00', '03-15T04:00']],
  ['a gap that ends at midnight skips no day', '30 23 * * *', 'America/Nuuk', '03-27T12:00', ['03-28T01:00', '03-29T00:30']],
  ['such a gap counts for the day on which it starts', '0 15,45 23 * * SAT', 'America/Nuuk', '03-22T00:00', ['03-28T01:00', '04-04T00:15']],
  ['UTC has no changes', '0 2 * * *', 'UTC', '03-13T12:00', ['03-14T02:00', '03-15T02:00']],
  ['day and weekday are alternatives', '0 0 3 * FRI', 'UTC', '01-01T12:00', ['01-03T00:00', '01-08T00:00']],
  ['L is the last day of the month', '0 0 L * *', 'UTC', '02-01T00:00', ['02-28T00:00', '03-31T00:00']],
])('%s', (...[, cron, timeZone, from, expected]) => {
  let atMs = Date.parse(`2027-${from}Z`)
  const times = expected.map(() => new Date((atMs = after(cron, timeZone, atMs))).toISOString().slice(5, 16))
  expect(times).toEqual(expected)
})

test('the next occurrence is later, and the same from every time before it', () => {
  for (const change of ['2027-03-14T07:00Z', '2027-11-07T06:00Z'].map(Date.parse))
    for (const cron of ['30 1 * * *', '30 2 * * *', '*/20 * * * *', '0 1-3 * * *']) {
      let next = 0
      for (let atMs = change - 7_200_000; atMs < change + 7_200_000; atMs += 599_999) {
        const found = after(cron, 'America/New_York', atMs)
        expect(found).toBeGreaterThan(atMs)
        expect(found, `${cron} from ${atMs}`).toBe(atMs < next ? next : found)
        next = found
      }
    }
})

test.each([
  ['* * * *', 'UTC', /^cron "\* \* \* \*" is invalid/],
  ['61 * * * *', 'UTC', /^cron .* is invalid .*minute/],
  ['0 0 0 1 1 * 2030', 'UTC', /^cron .* is invalid/],
  ['2030-01-01T00:00:00', 'UTC', /^cron .* is invalid/],
  ['@reboot', 'UTC', /^cron .* is invalid/],
  ['', 'UTC', /^cron "" is invalid/],
  ['0 0 30 2 *', 'UTC', /^cron .* matches no future time/],
  ['* * * * *', 'Europe/Atlantis', /^timeZone "Europe\/Atlantis" is unknown/],
  ['* * * * *', '', /^timeZone "" is unknown/],
])('%j in %j is rejected by name', (cron, timeZone, message) => {
  expect(() => after(cron, timeZone, 1.8e12)).toThrow(message)
})

test('an interval does not drift', () => {
  const timing = { type: 'interval', everyMs: 1000, anchorMs: 50_123 } as const
  const times = [0, 50_123, 51_122, 51_123, 99_999].map((atMs) => occurrenceAfter(timing, atMs))
  expect(times).toMatchObject([51_123, 51_123, 51_123, 52_123, 100_123].map((value) => ({ value })))
})
