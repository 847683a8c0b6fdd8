/** What tiered storage and backups add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { openStoreCheck } from './broker/tiered/store-check.ts'
import { TieredStorageService } from './broker/tiered-storage-service.ts'
import { tieredController } from './core/controller.ts'
import { secretOfStore } from './ports.ts'

export const tieredStorage: NodeFeature = {
  controller: tieredController,
  openBroker: async ({ ports, settings, identity }) => {
    const hasStore = settings['remote.log.storage.url'] !== ''
    const check = hasStore ? await openStoreCheck(ports, settings, identity) : undefined
    return (deps) => new TieredStorageService(deps, check)
  },
  secretInSettings: (settings) => secretOfStore(settings['remote.log.storage.url']),
}
