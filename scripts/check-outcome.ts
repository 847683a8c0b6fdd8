/** Collects the results of static checks and test runs, and formats the summary that `check.ts` prints. */
import { relative } from 'node:path'
import type { JsonTestResult, JsonTestResults } from 'vitest/node'
import { type Stage } from './check-stages.ts'

interface Failure {
  readonly name: string
  readonly reason: string
}

/** The outcome of one step, one test run, or several of them combined. */
export interface Outcome {
  readonly passed: number
  readonly failures: readonly Failure[]
  /** The file and title of each test that did not run. */
  readonly skipped: readonly string[]
}

export interface StageResult extends Outcome {
  readonly name: string
  readonly durationMs: number
}

export const noOutcome: Outcome = { passed: 0, failures: [], skipped: [] }

/** Limits the summary, because CI logs are often truncated to their last hundred lines. */
const reasonLinesMax = 60
const lineLengthMax = 240

export function mergeOutcomes(one: Outcome, other: Outcome): Outcome {
  return {
    passed: one.passed + other.passed,
    failures: [...one.failures, ...other.failures],
    skipped: [...one.skipped, ...other.skipped],
  }
}

/**
 * Parses the output of Vitest's `json` reporter. File names in the result are relative to `root`. In a sample, the
 * tests with the tag `release` do not count as skipped.
 */
export function outcomeOfReport(json: string, root: string, isSample = false): Outcome {
  const report = JSON.parse(json) as JsonTestResults
  const failures = report.testResults.flatMap((file) => failuresOf(file, relative(root, file.name)))
  // A hook that throws skips its tests, which is not a missing prerequisite.
  const skipped = report.testResults
    .filter(({ status }) => status !== 'failed')
    .flatMap((file) =>
      file.assertionResults
        .filter(
          ({ status, tags }) => status !== 'passed' && !(isSample && tags.includes('release')),
        )
        .map(({ fullName }) => `${relative(root, file.name)} > ${fullName}`),
    )
  return { passed: report.numPassedTests, failures, skipped }
}

/** Turns skipped tests into failures, except those that the stage defers to a release. */
export function requireAll({ passed, failures, skipped }: Outcome, stage: Stage): Outcome {
  const isDeferred = (name: string): boolean => stage.deferred?.test(name) === true
  const reason = `The test was skipped. Its stage needs ${stage.needs ?? 'every test to run'}.`
  const missing = skipped.filter((name) => !isDeferred(name)).map((name) => ({ name, reason }))
  return { passed, failures: [...failures, ...missing], skipped: skipped.filter(isDeferred) }
}

/** Lists the skipped tests, and then a table with one row for each stage. */
export function describeStages(results: readonly StageResult[]): string {
  const row = (name: string, ...cells: (string | number)[]): string =>
    name.padEnd(10) + cells.map((cell) => String(cell).padStart(9)).join('')
  return [
    ...results.flatMap(({ name, skipped }) =>
      skipped.map((test) => `SKIP ${name}: ${test}`.slice(0, lineLengthMax)),
    ),
    row('STAGE', 'SECONDS', 'PASSED', 'FAILED', 'SKIPPED'),
    ...results.map(({ name, durationMs, passed, failures, skipped }) =>
      row(name, Math.round(durationMs / 1000), passed, failures.length, skipped.length),
    ),
  ].join('\n')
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
