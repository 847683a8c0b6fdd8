/** Opens and tries the object store of a broker when its node starts. */
import { type Settings } from '../../core/config/settings.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { type Ports } from '../ports/ports.ts'
import { StoreCheck } from '../tiered/store-check.ts'
import { type NodeIdentity } from './directories.ts'
import { StartFailure } from './start-failure.ts'

/** Throws `StartFailure` for a store that is of no use, but not for one that does not answer. */
export async function openStoreCheck(
  ports: Ports,
  settings: Settings,
  identity: NodeIdentity,
): Promise<StoreCheck> {
  try {
    const store = await ports.openObjectStore?.(settings)
    if (store === undefined) throw new ObjectStoreFault('This kind of node has no object store')
    return await StoreCheck.atStart(store, { ports, ...identity })
  } catch (cause) {
    if (!(cause instanceof ObjectStoreFault)) throw cause
    const message = `Setting remote.log.storage.url cannot be used. ${cause.message}.`
    throw new StartFailure('INVALID_CONFIG', message, { cause })
  }
}
