/** Validates topic names, for the controller and for the APIs that look up a topic by name. */
import { topicNamePattern } from '../../../base/topic-pattern.ts'
import { reject, type Rejection } from './error-code.ts'

const reservedNames: readonly string[] = ['.', '..', '__cluster_metadata']

/** Returns a rejection, or undefined if the name is valid. */
export function validateTopicName(name: string): Rejection | undefined {
  if (topicNamePattern.test(name) && !reservedNames.includes(name)) return undefined
  return reject(
    'INVALID_TOPIC_EXCEPTION',
    `${JSON.stringify(name.slice(0, 300))} is not a valid topic name. Use 1 to 249 of the characters A-Z, a-z, 0-9, ".", "_" and "-", other than ${reservedNames.map((word) => `"${word}"`).join(', ')}.`,
  )
}
