/** Validates share group configs beyond the type of each value. */
import { reject, type Rejection } from '../../api/error-code.ts'
import { parseStartRule, validateDeadLetterTopic } from '../../config/settings/group-settings.ts'
import { requireExtensions } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { type ConfigRecord } from '../../metadata/records/config.ts'

/** Rejects an empty group ID, and any group config while `metadata.version` allows older nodes. */
export function rejectGroup(image: MetadataImage, name: string): Rejection | undefined {
  if (name === '') return reject('INVALID_REQUEST', 'The group ID must not be empty.')
  return requireExtensions(image, 'A group config')
}

/** Rejects the first change that the group could not apply. */
export function rejectGroupChanges(
  image: MetadataImage,
  changes: readonly ConfigRecord[],
): Rejection | undefined {
  for (const { key, value } of changes) {
    if (value === undefined) continue
    if (key === 'share.auto.offset.reset' && parseStartRule(value) === undefined) {
      const given = JSON.stringify(value.slice(0, 100))
      const message = `${key} must be earliest, latest or a duration such as by_duration:PT1H, not ${given}.`
      return reject('INVALID_CONFIG', message)
    }
    if (key !== 'errors.deadletterqueue.topic.name' || value === '') continue
    const why = validateDeadLetterTopic(image, value)
    if (why !== undefined) return reject('INVALID_CONFIG', `${why} Create it first.`)
  }
  return undefined
}
