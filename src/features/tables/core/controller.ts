/** Validates the topic configs of an Iceberg table, and keeps its mark when its topic is deleted. */
import { type TopicId } from '../../../base/id.ts'
import { reject, type Rejection } from '../../../protocol/core/api/error-code.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { clusterResource, topicResource } from '../../../config/effective-config.ts'
import { restoreKey } from '../../../config/record-origins.ts'
import { tableRetentionKey, warehouseKey, warehouseUrlOf } from '../settings.ts'
import { tableModeKey, tableNameKey } from '../../../cluster/ownership/core/names.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../cluster/metadata/core/records/config.ts'
import { SchemaError } from '../../../base/step-budget.ts'
import {
  type ConfigView,
  type TopicChange,
} from '../../../cluster/controller/core/feature-rules.ts'
import { type ControllerFeature } from '../../../cluster/controller/core/controller-feature.ts'
import { isStoreRequired, storeMarkKey, storeMarkOf } from '../../tiered-storage/core/index.ts'
import { parseJsonSchema } from '../../schemas/core/index.ts'

type Configs = Readonly<Record<string, string | undefined>>

/** Each declared schema, and the setting that must be `schema` for it to apply. */
const declarations = [
  ['sluice.iceberg.value.schema', tableModeKey],
  ['sluice.iceberg.key.schema', 'sluice.iceberg.key'],
] as const
const declarationLengthMax = 30_000

export const tableController: ControllerFeature = {
  rejectTopicConfigs: rejectTable,
  onDeletion: deletedTableRecords,
}

function rejectTable(
  { image, nodeConfig: { settings } }: ConfigView,
  change: TopicChange,
): Rejection | undefined {
  const { name, before = {}, after } = change
  const isNamed =
    (isEnabled(after) && !isEnabled(before)) || after[tableNameKey] !== before[tableNameKey]
  const rejection =
    rejectDeclarations(before, after) ??
    (isNamed ? rejectTakenName(image, name, after[tableNameKey] ?? '') : undefined)
  if (rejection !== undefined || !isEnabled(after) || isEnabled(before)) return rejection
  if (isInternalTopic(name))
    return reject(
      'INVALID_CONFIG',
      `${name} is an internal topic, and cannot have an Iceberg table.`,
    )
  // The file of a dedicated controller says nothing about the brokers, and a restore must not fail for want of a
  // table. In both cases the table reports the missing warehouse.
  const mayHaveWarehouse =
    warehouseUrlOf(settings) !== '' ||
    isStoreRequired(image) ||
    !settings['process.roles'].includes('broker') ||
    after[restoreKey] !== undefined
  if (mayHaveWarehouse) return undefined
  return reject(
    'INVALID_CONFIG',
    `${tableModeKey} needs an object store for the table. Set ${warehouseKey} on all nodes and restart them.`,
  )
}

function rejectDeclarations(before: Configs, after: Configs): Rejection | undefined {
  for (const [key, modeKey] of declarations) {
    const text = after[key] ?? ''
    if (text === '') continue
    if (isEnabled(after) && after[modeKey] !== 'schema')
      return reject(
        'INVALID_CONFIG',
        `${key} applies only with ${modeKey}=schema. Set that too, or unset ${key}.`,
      )
    if (text === before[key]) continue
    if (text.length > declarationLengthMax)
      return reject(
        'INVALID_CONFIG',
        `${key} has more than ${declarationLengthMax} characters. Register the schema in the topic's subject instead.`,
      )
    try {
      parseJsonSchema({ text, imports: [] }, { isNew: true })
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      return reject('INVALID_CONFIG', `${key} is not a valid JSON Schema: ${cause.message}`)
    }
  }
  return undefined
}

/** Engines ignore case. The error does not name the other topic, which the caller may not be allowed to see. */
function rejectTakenName(
  image: MetadataImage,
  topic: string,
  alias: string,
): Rejection | undefined {
  const wanted = alias === '' ? topic.toLowerCase() : alias
  for (const other of image.topicIds.keys()) {
    const isTaken =
      other.toLowerCase() === alias ||
      image.configs.get(topicResource(other))?.[tableNameKey] === wanted
    if (other !== topic && isTaken)
      return reject(
        'INVALID_CONFIG',
        `Another topic or table has the name ${wanted}. Choose a different ${tableNameKey}.`,
      )
  }
  return undefined
}

/**
 * A table keeps its store mark when its topic is deleted, so that a broker finds it, expires its rows and deletes its
 * garbage. The mark gets the retention, because the writer may not have stored the last change in the table.
 */
function deletedTableRecords(
  image: MetadataImage,
  topic: { readonly id: TopicId; readonly name: string },
): readonly ConfigRecord[] {
  const retention = image.configs.get(topicResource(topic.name))?.[tableRetentionKey] ?? '-1'
  const key = storeMarkKey('table', topic.id)
  const mark = storeMarkOf(image, key)
  if (mark === undefined) return []
  return [{ type: 'config', resource: clusterResource, key, value: `${mark}:${retention}` }]
}

function isEnabled(configs: Configs): boolean {
  return (configs[tableModeKey] ?? 'disabled') !== 'disabled'
}
