/** What tiered storage and backups add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type tieredStorageEndpoints } from './endpoints.ts'
import { isRemoteStorageEnabled } from './core/tiered/policy.ts'

export const tieredStorage: WebFeature<keyof typeof tieredStorageEndpoints> = {
  loadHandlers: async () => (await import('./web/storage.ts')).storageHandlers,
  hooks: { isTiered: isRemoteStorageEnabled },
}
