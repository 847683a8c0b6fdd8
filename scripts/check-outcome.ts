/** Collects the results of static checks and test runs, and formats the summary that `check.ts` prints. */
import { relative } from 'node:path'
import type { JsonTestResult, JsonTestResults } from 'vitest/node'

interface Failure {
  readonly name: string
  readonly reason: string
}

/** The outcome of one step, one test run, or several of them combined. */
export interface Outcome {
  readonly passed: number
  readonly failures: readonly Failure[]
}

/** Limits the summary, because CI logs are often truncated to their last hundred lines. */
const reasonLinesMax = 60
const lineLengthMax = 240

export function mergeOutcomes(one: Outcome, other: Outcome): Outcome {
  return { passed: one.passed + other.passed, failures: [...one.failures, ...other.failures] }
}

/** Parses the output of Vitest's `json` reporter. File names in the result are relative to `root`. */
export function outcomeOfReport(json: string, root: string): Outcome {
  const report = JSON.parse(json) as JsonTestResults
  const failures = report.testResults.flatMap((file) => failuresOf(file, relative(root, file.name)))
  return { passed: report.numPassedTests, failures }
}

/** A file that fails to load, or whose hook throws, is a failure even though none of its tests failed. */
function failuresOf(file: JsonTestResult, path: string): Failure[] {
  const tests = file.assertionResults
    .filter((test) => test.status === 'failed')
    .map((test) => ({
      name: `${path} > ${test.fullName}`,
      reason: (test.failureMessages ?? []).join('\n'),
    }))
  return tests.length === 0 && file.status === 'failed'
    ? [{ name: path, reason: file.message }]
    : tests
}

/** Formats each failure with the first lines of its reason, followed by the line `N passed, N failed`. */
export function describeOutcome({ passed, failures }: Outcome): string {
  const linesPerFailure = Math.floor(reasonLinesMax / failures.length)
  const lines = failures.flatMap(({ name, reason }) => [
    `FAIL ${name}`,
    ...reason
      .split('\n')
      .filter((line) => line.trim() !== '' && !/^\s+at .*node_modules/.test(line))
      .slice(0, linesPerFailure)
      .map((line) => `  ${line.slice(0, lineLengthMax)}`),
  ])
  return [...lines, `${passed} passed, ${failures.length} failed`, ''].join('\n')
}
