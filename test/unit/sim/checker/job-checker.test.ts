/** Tests that nothing that the cluster reports later excuses an attempt of a cancelled job. */
import { expect, test } from 'vitest'
import { JobChecker } from '../../../sim/scenarios/checker/job-checker.ts'

test('a higher attempt count in a later lookup does not excuse a further attempt', () => {
  const checker = new JobChecker()
  checker.cancelling('a')
  checker.cancelled('a', 'running')
  for (const attempts of [1, 2]) {
    checker.started('a', attempts)
    checker.observed('a', { id: 'a', topic: 'jobs', state: 'cancelled', attempts })
    expect(checker.violations).toHaveLength(attempts - 1)
  }
})

test('a job must not start again once its handler has seen the cancellation', () => {
  const checker = new JobChecker()
  checker.started('a', 1)
  checker.abortedAsCancelled('a')
  checker.started('a', 1)
  expect(checker.violations).toMatchObject([{ rule: 'job-cancellation' }])
})
