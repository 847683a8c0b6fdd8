/** Validates the regular expressions of Kafka clients. */
import { parseTopicPattern } from '../../../../base/topic-pattern.ts'
import { reject, type Rejection } from '../../../core/api/error-code.ts'

/** The coordinators also accept the syntax of earlier releases, for stored patterns and for the SDK. Kafka does not. */
export function rejectPattern(pattern: string | null): Rejection | undefined {
  if (pattern === null || pattern === '') return undefined
  const parsed = parseTopicPattern(pattern, { isRe2Only: true })
  return parsed.ok ? undefined : reject('INVALID_REGULAR_EXPRESSION', parsed.message)
}
