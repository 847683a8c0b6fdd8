/** The settings by which a topic takes only records of its registered schemas. */
import { boolean } from './define.ts'

export const schemaSettings = {
  'sluice.schema.validation': boolean(
    'topic',
    false,
    'Takes only values with the id of a schema of the subject TOPIC-value, and tombstones.',
  ),
  'sluice.schema.key.validation': boolean(
    'topic',
    false,
    'Takes only keys with the id of a schema of the subject TOPIC-key, and records without a key.',
  ),
} as const

/** The keys of these settings, for a topic as for a node. */
export const validationKeys = {
  value: 'sluice.schema.validation',
  key: 'sluice.schema.key.validation',
} as const
