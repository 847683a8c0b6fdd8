/** Validates the topic config that enables an Iceberg table, and finds the topics that have it. */
import { reject, type Rejection } from '../../api/error-code.ts'
import { isInternalTopic } from '../../api/internal-topics.ts'
import { isStoreRequired } from '../../config/effective-config.ts'
import { restoreKey } from '../../config/settings/remote-settings.ts'
import { tableModeKey, warehouseKey, warehouseUrlOf } from '../../config/settings/table-settings.ts'
import { requireLevel, tablesLevel } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { type ClusterView } from '../decision.ts'

type Configs = Readonly<Record<string, string | undefined>>

/** Validates a change of a topic's config overrides. A new topic has no `before`. */
export function rejectTable(
  { image, nodeConfig: { settings } }: ClusterView,
  change: { readonly name: string; readonly before?: Configs; readonly after: Configs },
): Rejection | undefined {
  const { name, before = {}, after } = change
  if (!isEnabled(after) || isEnabled(before)) return undefined
  if (isInternalTopic(name))
    return reject(
      'INVALID_CONFIG',
      `${name} is an internal topic, and cannot have an Iceberg table.`,
    )
  const versionRejection = requireLevel(image, tablesLevel, 'An Iceberg table')
  // The file of a dedicated controller says nothing about the brokers, and a restore must not fail for want of a
  // table. In both cases the table reports the missing warehouse.
  const mayHaveWarehouse =
    warehouseUrlOf(settings) !== '' ||
    isStoreRequired(image) ||
    !settings['process.roles'].includes('broker') ||
    after[restoreKey] !== undefined
  if (versionRejection !== undefined || mayHaveWarehouse) return versionRejection
  return reject(
    'INVALID_CONFIG',
    `${tableModeKey} needs an object store for the table. Set ${warehouseKey} on all nodes and restart them.`,
  )
}

export function usesTables({ configs }: MetadataImage): boolean {
  return [...configs.values()].some(isEnabled)
}

function isEnabled(configs: Configs): boolean {
  return (configs[tableModeKey] ?? 'disabled') !== 'disabled'
}
