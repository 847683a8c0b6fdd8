/**
 * A store mark is the metadata log's record that an external store holds something. Without it, an empty, unmounted or
 * older store would look like a new one. It is the cluster config `remote.log.mark.KIND.ID`, whose value starts with a
 * number that only grows. Older releases store and ignore it.
 */
import { clusterResource, type ConfigLayers } from '../../../../config/effective-config.ts'
import { storeMarkPrefix } from './remote-settings.ts'

/**
 * - `table`, by topic ID: the table's version. See `features/tables/core/table/table-mark.ts`.
 * - `tiered`, by topic ID: a partition that has a manifest.
 *   By `TOPIC-ID.PARTITION`: its log start offset. See `features/tiered-storage/core/tiered/start-mark.ts`.
 * - `series`, by series ID: the sequence of a restore point.
 */
export const storeKinds = ['table', 'tiered', 'series'] as const
export type StoreKind = (typeof storeKinds)[number]

export function storeMarkKey(kind: StoreKind, id: string): string {
  return `${storeMarkPrefix}${kind}.${id}`
}

export function storeMarkOf({ configs }: ConfigLayers, key: string): string | undefined {
  return configs.get(clusterResource)?.[key]
}

/** The number that a mark starts with. -1 for none. */
export function markLevel(mark: string | undefined): number {
  return Number(/^\d{1,15}/.exec(mark ?? '')?.[0] ?? -1)
}

/** The command with which an operator accepts a store as it is. */
export function unsetMarkCommand(key: string): string {
  return `sluice config unset cluster ${key}`
}

/** Whether brokers may have deleted local records that now exist only in the object store. */
export function isStoreRequired(layers: ConfigLayers): boolean {
  return layers.configs.get(clusterResource)?.['remote.log.storage.required'] === 'true'
}
