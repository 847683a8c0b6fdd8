/**
 * Guards the origins of a topic (`config/record-origins.ts`). Only a restore and a mirror set them: on any other
 * topic they would give new records the IDs of old ones.
 */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { originsKey, parseOrigins, restoreKey } from '../../../../config/record-origins.ts'
import { type TopicChange } from '../feature-rules.ts'

/** Validates a client's change of a topic's config overrides. */
export function rejectOrigins({ before, after }: TopicChange): Rejection | undefined {
  if (before !== undefined && before[restoreKey] === undefined && after[restoreKey] !== undefined)
    return reject(
      'INVALID_CONFIG',
      `${restoreKey} cannot be set on an existing topic: only a new topic can be restored.`,
    )
  if (before?.[originsKey] === after[originsKey]) return undefined
  const isClosed = parseOrigins(after[originsKey] ?? '')?.every(({ ends }) => ends !== undefined)
  if (after[restoreKey] !== undefined && isClosed === true) return undefined
  const message = `${originsKey} is read-only: only a restore or a mirror sets it. Remove it from the request.`
  return reject('INVALID_CONFIG', message)
}
