/** Keeps `_schemas` as the registry needs it while that is on, and the settings of validation away from older nodes. */
import { refuse, type Refusal } from '../../api/error-code.ts'
import { validationKeys } from '../../config/schema-settings.ts'
import { refuseExtension } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { keepsSchemas, takeoverOf } from '../../metadata/schemas-topic.ts'

/** Under retention schemas would be gone after a week. */
export const compacted = { key: 'cleanup.policy', value: 'compact' }

/** Refuses to delete the registry's topic or to give it partitions; `what` says which. */
export function refuseSchemasTopic(
  image: MetadataImage,
  name: string,
  what: string,
): Refusal | undefined {
  if (!keepsSchemas(image, name)) return undefined
  return refuse(
    'INVALID_TOPIC_EXCEPTION',
    `Topic ${name} stores the schemas of the registry: it cannot ${what}.`,
  )
}

/** Refuses configs that would lose schemas, and a validation that older brokers would not do. `topic` is '' for brokers. */
export function refuseSchemaConfigs(
  image: MetadataImage,
  topic: string,
  configs: Readonly<Record<string, string | undefined>>,
): Refusal | undefined {
  if (keepsSchemas(image, topic) && configs[compacted.key] !== compacted.value)
    return refuseSchemasTopic(image, topic, 'have a cleanup.policy other than compact')
  const key = Object.values(validationKeys).find((one) => /true/i.test(configs[one] ?? ''))
  return key === undefined ? undefined : refuseExtension(image, `The setting ${key}`)
}

/** Whether the image has something of the registry that older nodes do not know. */
export function usesSchemas(image: MetadataImage): boolean {
  const keys = Object.values(validationKeys)
  const validates = [...image.configs.values()].some((configs) =>
    keys.some((key) => configs[key] === 'true'),
  )
  return validates || takeoverOf(image) !== undefined
}
