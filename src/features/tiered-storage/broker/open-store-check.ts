/** Opens and probes a broker's object store at node startup. */
import { hasException } from '../../../config/security-policy.ts'
import { type Settings } from '../../../config/settings.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { StoreCheck } from './tiered/store-check.ts'
import { type NodeIdentity, throwIfShared } from '../../../node/directories.ts'
import { StartFailure } from '../../../node/start-failure.ts'

/** Throws `StartFailure` if the store is unusable, but not if it is merely unreachable. */
export async function openStoreCheck(
  ports: Ports,
  settings: Settings,
  identity: NodeIdentity,
): Promise<StoreCheck> {
  try {
    const store = await ports.openObjectStore?.(settings)
    if (store === undefined) throw new ObjectStoreFault('This kind of node has no object store')
    if (!hasException(settings, 'shared-directories'))
      throwIfShared(settings, await store.makePrivate?.(`${identity.clusterId}/`))
    return await StoreCheck.atStart(store, { ports, ...identity })
  } catch (cause) {
    if (!(cause instanceof ObjectStoreFault)) throw cause
    const message = `Setting remote.log.storage.url cannot be used. ${cause.message}.`
    throw new StartFailure('INVALID_CONFIG', message, { cause })
  }
}
