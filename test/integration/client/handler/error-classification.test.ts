/**
 * Tests `classifyError`, which decides whether a handler's error is transient, fatal to the run, or specific to the
 * record.
 */
import { expect, test } from 'vitest'
import { errorCodes } from '../../../../src/protocol/core/api/error-code.ts'
import { classifyError } from '../../../../src/client/handler/error-classification.ts'
import { SluiceError, type SluiceErrorCode } from '../../../../src/client/errors.ts'

const codes = [
  ...errorCodes,
  'TIMED_OUT',
  'BROKER_UNREACHABLE',
  'BUFFER_FULL',
  'CLOSED',
  'SERIALIZATION_FAILED',
] as const

/** Errors that would affect every record. */
const fatalCodes: readonly SluiceErrorCode[] = [
  'UNKNOWN_TOPIC_OR_PARTITION',
  'INVALID_TOPIC_EXCEPTION',
  'TOPIC_AUTHORIZATION_FAILED',
  'GROUP_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'CLOSED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  'SASL_AUTHENTICATION_FAILED',
  'ILLEGAL_SASL_STATE',
  'UNSUPPORTED_SASL_MECHANISM',
  'UNSUPPORTED_VERSION',
  'INCONSISTENT_CLUSTER_ID',
  'INVALID_TRANSACTION_TIMEOUT',
  'PRODUCER_FENCED',
]

test('an error counts against a record only if it is not transient and would not affect the next record', () => {
  for (const code of codes) {
    const error = new SluiceError(code, 'why')
    const isTransient = error.isRetriable && code !== 'CORRUPT_MESSAGE'
    const expected = fatalCodes.includes(code) ? 'fatal' : isTransient ? 'transient' : 'record'
    const wrapped = new Error('wrapped', { cause: error })
    expect([code, classifyError(error), classifyError(wrapped)]).toEqual([code, expected, expected])
  }
})

test('a fencing that the producer recovers from is transient', () => {
  const error = new SluiceError('PRODUCER_FENCED', 'timed out', { isRetriable: true })
  expect(classifyError(error)).toBe('transient')
})

test('any other thrown value counts against the record', () => {
  const cycle = new Error('cycle')
  cycle.cause = cycle
  for (const thrown of [new Error('declined'), cycle, 'text', undefined])
    expect(classifyError(thrown)).toBe('record')
})
