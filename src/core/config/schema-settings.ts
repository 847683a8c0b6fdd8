/** The settings by which a topic takes only records of its registered schemas. */
import { boolean } from './define.ts'

export const schemaSettings = {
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

/** The keys of these settings, for a topic as for a node. */
export const validationKeys = {
  value: 'sluice.schema.validation',
  key: 'sluice.schema.key.validation',
} as const
