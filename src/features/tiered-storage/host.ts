/** The port of tiered storage on the real host. */
import { type HostPorts } from '../../ports/ports.ts'
import { openObjectStore, storeAddressOf } from './host/open-store.ts'

export const tieredStorage: HostPorts = () => ({
  openObjectStore: async (settings) => openObjectStore(storeAddressOf(settings)),
})
