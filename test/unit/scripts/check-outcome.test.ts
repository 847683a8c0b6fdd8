/** Tests the summary of failed tests that CI prints at the end of its output. */
import { expect, test } from 'vitest'
import { describeOutcome, outcomeOfReport } from '../../../scripts/check-outcome.ts'

const passing = { status: 'passed', fullName: 'one is one' }
const failing = {
  status: 'failed',
  fullName: 'one is two',
  failureMessages: [
    'expected 1 to be 2\n    at /tree/node_modules/vitest/run.js:1:1\n    at /tree/a.test.ts:3:5',
  ],
}

test('the summary names each failed test, and each file that failed outside a test, with the reason', () => {
  const report = {
    numPassedTests: 2,
    testResults: [
      { name: '/tree/a.test.ts', status: 'failed', assertionResults: [passing, failing] },
      { name: '/tree/b.test.ts', status: 'failed', message: 'no module', assertionResults: [] },
      { name: '/tree/c.test.ts', status: 'passed', assertionResults: [passing] },
    ],
  }
  expect(describeOutcome(outcomeOfReport(JSON.stringify(report), '/tree')).split('\n')).toEqual([
    'FAIL a.test.ts > one is two',
    '  expected 1 to be 2',
    '      at /tree/a.test.ts:3:5',
    'FAIL b.test.ts',
    '  no module',
    '2 passed, 2 failed',
    '',
  ])
})

test('long reasons do not push the first names out of the last hundred lines', () => {
  const failures = Array.from({ length: 20 }, (_, at) => ({
    name: `${at}`,
    reason: 'why\n'.repeat(500),
  }))
  expect(describeOutcome({ passed: 0, failures }).split('\n').length).toBeLessThan(100)
})
