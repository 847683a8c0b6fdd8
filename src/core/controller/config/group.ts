/** Validates share group configs beyond the type of each value. */
import { refuse, type Refusal } from '../../api/error-code.ts'
import { startRuleOf, whyNoDeadLetters } from '../../config/group-settings.ts'
import { refuseExtension } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { type ConfigRecord } from '../../metadata/records/config.ts'

/** Rejects an empty group ID, and any group config while `metadata.version` allows older nodes. */
export function refuseGroup(image: MetadataImage, name: string): Refusal | undefined {
  if (name === '') return refuse('INVALID_REQUEST', 'The group ID must not be empty.')
  return refuseExtension(image, 'A group config')
}

/** Rejects the first change that the group could not apply. */
export function refuseGroupChanges(
  image: MetadataImage,
  changes: readonly ConfigRecord[],
): Refusal | undefined {
  for (const { key, value } of changes) {
    if (value === undefined) continue
    if (key === 'share.auto.offset.reset' && startRuleOf(value) === undefined) {
      const given = JSON.stringify(value.slice(0, 100))
      const message = `${key} must be earliest, latest or a duration such as by_duration:PT1H, not ${given}.`
      return refuse('INVALID_CONFIG', message)
    }
    if (key !== 'errors.deadletterqueue.topic.name' || value === '') continue
    const why = whyNoDeadLetters(image, value)
    if (why !== undefined) return refuse('INVALID_CONFIG', `${why} Create it first.`)
  }
  return undefined
}
