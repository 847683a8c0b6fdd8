/** What the gate has found: how much passed, and what failed and why. */
import { relative } from 'node:path'
import type { JsonTestResult, JsonTestResults } from 'vitest/node'

interface Failure {
  readonly name: string
  readonly why: string
}

/** The outcome of one step, one run of tests, or the sum of several. */
export interface Outcome {
  readonly passed: number
  readonly failures: readonly Failure[]
}

/** Logs of continuous integration are often cut to their last hundred lines. */
const linesOfReasons = 60
const charactersOfLine = 240

/** Both outcomes as one. */
export function add(one: Outcome, other: Outcome): Outcome {
  return { passed: one.passed + other.passed, failures: [...one.failures, ...other.failures] }
}

/** Reads what Vitest's reporter `json` wrote. Files are named from `root`. */
export function outcomeOfReport(json: string, root: string): Outcome {
  const report = JSON.parse(json) as JsonTestResults
  const failures = report.testResults.flatMap((file) => failuresOf(file, relative(root, file.name)))
  return { passed: report.numPassedTests, failures }
}

/** A file that does not load, or whose hook throws, fails without a failed test. */
function failuresOf(file: JsonTestResult, path: string): Failure[] {
  const tests = file.assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => ({
      name: `${path} > ${test.fullName}`,
      why: (test.failureMessages ?? []).join('\n'),
    }))
  return tests.length === 0 && file.status === 'failed'
    ? [{ name: path, why: file.message }]
    : tests
}

/** Each failure with the beginning of its reason, then the line `N passed, N failed`. */
export function describeOutcome({ passed, failures }: Outcome): string {
  const linesOfEach = Math.floor(linesOfReasons / failures.length)
  const told = failures.flatMap(({ name, why }) => [
    `FAIL ${name}`,
    ...why
      .split('\n')
      .filter((line) => line.trim() !== '' && !/^\s+at .*node_modules/.test(line))
      .slice(0, linesOfEach)
      .map((line) => `  ${line.slice(0, charactersOfLine)}`),
  ])
  return [...told, `${passed} passed, ${failures.length} failed`, ''].join('\n')
}
