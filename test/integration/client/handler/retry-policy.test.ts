/**
 * Tests the pure retry policy of consumers and queues: the step after a failed attempt, and the default action once
 * retries end.
 */
import { expect, test } from 'vitest'
import {
  consumerPolicy,
  defaultAction,
  defaultBackoff,
  nextStep,
  queuePolicy,
} from '../../../../src/client/handler/retry-policy.ts'

const error = new Error('declined')
const backoff = { initialMs: 5, maxMs: 10 }

test.each([
  ['record', 0, true, 'give-up'],
  ['record', 1, true, 'retry'],
  ['record', 2, true, 'retry'],
  ['record', 3, true, 'give-up'],
  ['record', 1, false, 'give-up'],
  ['transient', 3, true, 'repeat'],
  ['transient', 1, false, 'repeat'],
  ['fatal', 1, true, 'give-up'],
] as const)(
  'a %s error in attempt %i of 3, with retry.when %s, leads to %s',
  (errorClass, attemptCount, isSelected, type) => {
    const options = { retry: { attempts: 3, when: () => isSelected } }
    for (const policy of [consumerPolicy(options), queuePolicy(options)])
      expect(nextStep({ error, errorClass, attemptCount }, policy).type).toBe(type)
  },
)

test('a queue uses the default backoff after a transient error, and a consumer its own', () => {
  const failure = { error, errorClass: 'transient', attemptCount: 1 } as const
  const options = { retry: { backoff } }
  expect(nextStep(failure, consumerPolicy(options))).toMatchObject({ backoff })
  expect(nextStep(failure, queuePolicy(options))).toMatchObject({ backoff: defaultBackoff })
})

test('by default, only an error that is specific to the record dead-letters it', () => {
  const policies = [{}, { deadLetter: 'dead' }].flatMap((options) => [
    consumerPolicy(options),
    queuePolicy(options),
  ])
  const actions = (errorClass: 'record' | 'transient' | 'fatal') =>
    policies.map((policy) => defaultAction({ error, errorClass, attemptCount: 1 }, policy))
  expect(actions('record')).toEqual(['stop', 'dead-letter', 'dead-letter', 'dead-letter'])
  expect(new Set([...actions('transient'), ...actions('fatal')])).toEqual(new Set(['stop']))
})
