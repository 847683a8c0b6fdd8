/** Tests the summary of failed tests that CI prints at the end of its output. */
import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { describeOutcome, outcomeOfReport, requireAll } from '../../../scripts/check-outcome.ts'
import { stages } from '../../../scripts/check-stages.ts'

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
  expect(describeOutcome({ passed: 0, failures, skipped: [] }).split('\n').length).toBeLessThan(100)
})

test('a required test that is skipped fails, unless a release runs it', () => {
  const assertionResults = ['now', 'later'].map((fullName) => ({ status: 'skipped', fullName }))
  const report = { numPassedTests: 0, testResults: [{ name: '/tree/a.test.ts', assertionResults }] }
  const outcome = outcomeOfReport(JSON.stringify(report), '/tree')
  expect(requireAll(outcome, { name: 'a', tier: 'all', needs: 'Java', deferred: /later/ })).toEqual(
    {
      passed: 0,
      failures: [
        { name: 'a.test.ts > now', reason: 'The test was skipped. Its stage needs Java.' },
      ],
      skipped: ['a.test.ts > later'],
    },
  )
})

test('only a sample may skip the tests with the tag release', () => {
  const assertionResults = [
    { status: 'skipped', fullName: 'slow', tags: ['release'] },
    { status: 'skipped', fullName: 'fast', tags: [] },
  ]
  const json = JSON.stringify({ testResults: [{ name: '/tree/a.test.ts', assertionResults }] })
  expect(outcomeOfReport(json, '/tree', true).skipped).toEqual(['a.test.ts > fast'])
  expect(outcomeOfReport(json, '/tree', false).skipped).toHaveLength(2)
})

test('every path of a stage selects a test file', () => {
  const files = globSync('test/**/*.test.ts', { cwd: new URL('../../../', import.meta.url) })
  const paths = stages.flatMap(({ select = [], fastPaths = [] }) => [...select, ...fastPaths])
  expect(paths.filter((path) => !files.some((file) => file.startsWith(path)))).toEqual([])
})

test('every Vitest project is a stage', () => {
  const config = readFileSync(new URL('../../vitest.config.ts', import.meta.url), 'utf8')
  const names = stages.filter(({ select }) => select === undefined).map(({ name }) => name)
  expect(new Set(names)).toEqual(new Set(config.match(/(?<=project\(')[^']+/g)).add('static'))
})
