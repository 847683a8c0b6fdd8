/** Settings of broker-side schema validation, which makes a topic accept only records with a registered schema ID. */
import { boolean } from '../../config/define.ts'

export const nodeSettings = {
  'sluice.schema.validation': boolean(
    'topic',
    false,
    'Whether the broker rejects values that do not carry a schema ID of the subject TOPIC-value. Tombstones are accepted.',
  ),
  'sluice.schema.key.validation': boolean(
    'topic',
    false,
    'Whether the broker rejects keys that do not carry a schema ID of the subject TOPIC-key. Records without a key are accepted.',
  ),
} as const

/** The keys of these settings, which are the same for a topic and a node. */
export const validationKeys = {
  value: 'sluice.schema.validation',
  key: 'sluice.schema.key.validation',
} as const

export const topicDefaults = {
  [validationKeys.value]: validationKeys.value,
  [validationKeys.key]: validationKeys.key,
} as const
