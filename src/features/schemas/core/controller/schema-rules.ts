/**
 * Protects the `_schemas` topic while the schema registry is enabled, and rejects schema validation configs while older
 * nodes may be running.
 */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { isRegistryTopic } from '../schemas-topic.ts'

/** Retention would delete schemas after a week. */
export const compacted = { key: 'cleanup.policy', value: 'compact' }

/**
 * Rejects an operation on the registry's topic, such as deleting it or adding partitions. `what` describes the
 * operation.
 */
export function rejectSchemasTopic(
  image: MetadataImage,
  name: string,
  what: string,
): Rejection | undefined {
  if (!isRegistryTopic(image, name)) return undefined
  return reject(
    'INVALID_TOPIC_EXCEPTION',
    `Topic ${name} stores the schemas of the registry: it cannot ${what}.`,
  )
}

/** Rejects topic configs that would lose schemas. */
export function rejectSchemaConfigs(
  image: MetadataImage,
  topic: string,
  configs: Readonly<Record<string, string | undefined>>,
): Rejection | undefined {
  if (isRegistryTopic(image, topic) && configs[compacted.key] !== compacted.value)
    return rejectSchemasTopic(image, topic, 'have a cleanup.policy other than compact')
  return undefined
}
