/** A schedule that resumes on a clock that was set back may produce times that an earlier pause had skipped. */
import { expect, test } from 'vitest'
import { OccurrenceChecker } from '../../../sim/scenarios/checker/occurrence-checker.ts'

const paused = ['later: occurrence paused']

test.each([
  { when: 'after the second resume', lastAtMs: 0, resumedAtMs: 5000, rules: [] },
  { when: 'during the first pause', lastAtMs: 5000, resumedAtMs: 6000, rules: paused },
  { when: 'during the second pause', lastAtMs: 0, resumedAtMs: 6000, rules: paused },
])('a record that was written $when breaks $rules', ({ lastAtMs, resumedAtMs, rules }) => {
  const checker = new OccurrenceChecker('toggled')
  checker.pausing(0)
  checker.paused(0, 30_000)
  checker.pausing(lastAtMs)
  checker.paused(lastAtMs, resumedAtMs)
  checker.delivered(5000, 'jobs-0 at 0')
  expect(checker.finish().map(({ rule }) => rule)).toEqual(rules)
})
